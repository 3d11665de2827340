"""The ways in which a pod fails, each as a change to one sound pod."""

import re
from typing import Any, NamedTuple

ENGINE = "registry.test/engine:1"
TERMINATION_MESSAGE = "download failed: 401 Unauthorized"
SETTINGS = "settings"
"""The name of a Secret and of a ConfigMap that exist, each with the key `present`."""


def pod_spec(container=(), **pod):
    engine = {
        "name": "engine",
        "image": ENGINE,
        "ports": [{"name": "http", "containerPort": 8000}],
        "readinessProbe": _probe("/health", failureThreshold=1),
        "lifecycle": {"preStop": {"sleep": {"seconds": 3}}},
        **dict(container),
    }
    return {"containers": [engine], "terminationGracePeriodSeconds": 5, **pod}


def mentions(text, words):
    """Check for words, however the text has quoted, escaped or wrapped them."""
    text, words = (re.sub(r"\\n|[\W_]+", "", each) for each in (text, words))
    return words in text


def _probe(path, port=8000, **fields):
    return {"httpGet": {"path": path, "port": port}, "periodSeconds": 2, "timeoutSeconds": 10, **fields}


def _variable(source, name, key):
    return pod_spec({"env": [{"name": "HF_TOKEN", "valueFrom": {source: {"name": name, "key": key}}}]})


def _volume(container=(), **source):
    mounts = [{"name": "cache", "mountPath": "/cache"}]
    return pod_spec({"volumeMounts": mounts, **dict(container)}, volumes=[{"name": "cache", **source}])


def _init(**fields):
    return pod_spec(initContainers=[{"name": "download", "image": ENGINE, **fields}])


def _image(name, **fields):
    return pod_spec({"image": name, **fields})


class Fault(NamedTuple):
    spec: Any
    cause: str
    """Words of the kubelet or the scheduler that name the true cause."""

    @property
    def public_cause(self):
        """The cause as Git, pull requests and notifications may have it: without a container's own text."""
        return "exited with code 1" if self.cause == TERMINATION_MESSAGE else self.cause


_NO_TAG = "registry.test/engine:no-such-tag"
_CRASH = ["--fault=crash"]
FAULTS = {
    "missing-image": Fault(_image(_NO_TAG), "no-such-tag: not found"),
    "missing-init-image": Fault(_init(image=_NO_TAG), "no-such-tag: not found"),
    "registry-401": Fault(_image("registry.test/unauthorized:1"), "401 Unauthorized"),
    "registry-403": Fault(_image("registry.test/forbidden:1"), "403 Forbidden"),
    "registry-429": Fault(_image("registry.test/limited:1"), "429 Too Many Requests"),
    "registry-503": Fault(_image("registry.test/unavailable:1"), "503 Service Unavailable"),
    "registry-down": Fault(_image("down.registry.test/engine:1"), "connection refused"),
    "registry-unknown": Fault(_image("unknown.registry.test/engine:1"), "no such host"),
    "invalid-image": Fault(_image("registry.test/Engine:${TAG}"), "invalid reference format"),
    "never-pull": Fault(
        _image("registry.test/engine:local", imagePullPolicy="Never"), "pull policy of Never"
    ),
    "missing-secret": Fault(
        _variable("secretKeyRef", "no-such-secret", "present"), '"no-such-secret" not found'
    ),
    "missing-secret-key": Fault(_variable("secretKeyRef", SETTINGS, "no-such-key"), "find key no-such-key"),
    "missing-secret-volume": Fault(
        _volume(secret={"secretName": "no-such-secret"}), '"no-such-secret" not found'
    ),
    "missing-config-map": Fault(
        _variable("configMapKeyRef", "no-such-map", "present"), '"no-such-map" not found'
    ),
    "missing-config-volume": Fault(_volume(configMap={"name": "no-such-map"}), '"no-such-map" not found'),
    "missing-config-key": Fault(
        _volume(configMap={"name": SETTINGS, "items": [{"key": "no-such-key", "path": "a"}]}),
        "non-existent config key: no-such-key",
    ),
    "missing-claim": Fault(
        _volume(persistentVolumeClaim={"claimName": "no-such-claim"}), '"no-such-claim" not found'
    ),
    "missing-command": Fault(pod_spec({"command": ["no-such-command"]}), "executable file not found"),
    "root-image": Fault(pod_spec({"securityContext": {"runAsNonRoot": True}}), "image will run as root"),
    "crash": Fault(pod_spec({"args": _CRASH}), TERMINATION_MESSAGE),
    "oom": Fault(
        pod_spec({"args": ["--fault=memory"], "resources": {"limits": {"memory": "64Mi"}}}), "OOMKilled"
    ),
    "init-crash": Fault(_init(args=_CRASH), TERMINATION_MESSAGE),
    "startup-probe": Fault(
        pod_spec({"startupProbe": _probe("/health", 8001, failureThreshold=5)}), "startup probe"
    ),
    "liveness-probe": Fault(
        pod_spec({"livenessProbe": _probe("/no-such-path", initialDelaySeconds=10)}), "liveness probe"
    ),
    "eviction": Fault(
        _volume({"args": ["--fault=disk"]}, emptyDir={"sizeLimit": "1Mi"}), 'exceeds the limit "1Mi"'
    ),
    # If the container obeys SIGTERM in time, the pod may end as Succeeded, and only an event says why.
    "eviction-clean-exit": Fault(
        _volume({"args": ["--fault=disk-clean-exit"]}, emptyDir={"sizeLimit": "1Mi"}),
        'exceeds the limit "1Mi"',
    ),
    "unready": Fault(pod_spec({"args": ["--fault=unready"]}), "statuscode: 503"),
}
