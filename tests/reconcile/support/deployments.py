"""A model server that is a plain Deployment, and a cluster that runs the output's Deployments."""

import hashlib
import json
from collections import Counter

import yaml

from tests.reconcile.support.applied_output import AppliedOutput


def deployment(image="engine:1", name="chat", replicas=1, labels=None, **container):
    labels = labels or {"app": name}
    container = {
        "name": "engine",
        "image": image,
        "ports": [{"name": "http", "containerPort": 8000}],
        "resources": {"limits": {"nvidia.com/gpu": 1}},
        **container,
    }
    spec = {
        "selector": {"matchLabels": dict(labels)},
        "template": {"metadata": {"labels": dict(labels)}, "spec": {"containers": [container]}},
    }
    spec |= {} if replicas is None else {"replicas": replicas}
    metadata = {"name": name, "namespace": "serving"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def dump(*values):
    return yaml.safe_dump_all(values)


class RunningOutput(AppliedOutput):
    """Each published Deployment has its pods at once, owned by a ReplicaSet."""

    def __init__(self, output):
        super().__init__(output)
        self.deployments = [value for value in self.objects if value.get("kind") == "Deployment"]
        self.pods = [pod for value in self.deployments for pod in list_pods(value)]

    def listed(self, version, kind, namespace, labels):
        if kind != "Pod":
            return super().listed(version, kind, namespace, labels)
        return tuple(
            pod
            for pod in self.pods
            if all(
                name in _labels(pod) and value in ("", _labels(pod)[name]) for name, value in labels.items()
            )
        )

    def selected(self, selector):
        """Count the pods that a selector matches, by the tag of their image."""
        pods = (pod for pod in self.pods if selector.items() <= _labels(pod).items())
        return Counter(pod["spec"]["containers"][0]["image"].partition(":")[2] for pod in pods)


def _labels(pod):
    return pod["metadata"]["labels"]


def list_pods(value):
    template = value["spec"]["template"]
    digest = hashlib.sha256(json.dumps(template, sort_keys=True).encode()).hexdigest()[:10]
    owner = f"{value['metadata']['name']}-{digest}"
    for index in range(value["spec"].get("replicas", 1)):
        metadata = {
            "name": f"{owner}-{index}",
            "namespace": "serving",
            "uid": f"{owner}-{index}",
            "labels": template["metadata"]["labels"] | {"pod-template-hash": digest},
            "ownerReferences": [{"kind": "ReplicaSet", "name": owner}],
        }
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
        yield {"metadata": metadata, "spec": template["spec"], "status": status}
