"""The manifests of a model server, and random commits to them."""

from dataclasses import dataclass, replace
from enum import StrEnum
from random import Random

import yaml

IMAGE = "registry.example.com/llama.cpp"


@dataclass(frozen=True)
class Application:
    tag: int = 1
    replicas: int = 1
    gpus: int = 1
    strategy: str = ""
    port: int = 8000
    proxy: int = 0
    """The port of a sidecar that forwards to the engine."""
    port_name: str = ""
    """The name by which the Service finds the port."""
    target: int = 0
    """A target port that the Service keeps whatever the pods do."""
    version: str = ""
    """A pod label that all selectors include."""
    secret_key: str = "token"
    setting: str = "a"
    claim: str = "weights"
    has_metrics_port: bool = False
    has_headless_service: bool = False
    has_network_policy: bool = False

    @property
    def labels(self):
        return {"app": "chat"} | ({"version": self.version} if self.version else {})

    @property
    def services(self):
        return ["chat", "chat-pods"] if self.has_headless_service else ["chat"]

    def template(self):
        def listen(port):
            name = {"name": self.port_name} if self.port_name and port == (self.proxy or self.port) else {}
            return {"args": [f"--port={port}"], "ports": [{"containerPort": port, **name}]}

        engine = {
            "name": "main",
            "image": f"{IMAGE}:server-{self.tag}",
            **listen(self.port),
            "env": [
                {"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "hub", "key": self.secret_key}}},
                {"name": "SETTING", "valueFrom": {"configMapKeyRef": {"name": "engine", "key": "setting"}}},
            ],
            "readinessProbe": {"httpGet": {"path": "/health", "port": self.port}},
            "resources": {"limits": {"nvidia.com/gpu": self.gpus}},
            "volumeMounts": [{"name": "weights", "mountPath": "/models"}],
        }
        proxy = {"name": "proxy", "image": "registry.example.com/proxy:1", **listen(self.proxy)}
        spec = {
            "containers": [engine, proxy] if self.proxy else [engine],
            "volumes": [{"name": "weights", "persistentVolumeClaim": {"claimName": self.claim}}],
        }
        return {"metadata": {"labels": self.labels}, "spec": spec}

    def objects(self, namespace):
        def build(api_version, kind, name, **fields):
            metadata = {"name": name, "namespace": namespace}
            return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}

        spec = {"replicas": self.replicas, "selector": {"matchLabels": {"app": "chat"}}}
        spec |= {"strategy": {"type": self.strategy}} if self.strategy else {}
        yield build("apps/v1", "Deployment", "chat", spec=spec | {"template": self.template()})
        target = self.target or self.port_name or self.proxy or self.port
        ports = [{"name": "http", "port": 80, "targetPort": target}]
        if self.has_metrics_port:
            ports.append({"name": "metrics", "port": 9090, "targetPort": self.port})
        for name in self.services:
            address = {} if name == "chat" else {"clusterIP": "None"}
            yield build("v1", "Service", name, spec={"selector": self.labels, "ports": ports, **address})
        yield build("v1", "Secret", "hub", data={self.secret_key: "dGVzdA=="})
        yield build("v1", "ConfigMap", "engine", data={"setting": self.setting})
        size = {"accessModes": ["ReadOnlyMany"], "resources": {"requests": {"storage": "1Gi"}}}
        yield build("v1", "PersistentVolumeClaim", self.claim, spec=size)
        if self.has_network_policy:
            rules = [{"ports": [{"port": self.proxy or self.port}]}]
            allow = {"podSelector": {"matchLabels": self.labels}, "ingress": rules}
            yield build("networking.k8s.io/v1", "NetworkPolicy", "deny", spec={"podSelector": {}})
            yield build("networking.k8s.io/v1", "NetworkPolicy", "allow", spec=allow)

    def to_yaml(self, namespace):
        return yaml.safe_dump_all(self.objects(namespace))


class Decision(StrEnum):
    APPROVE = "approve"
    IGNORE = "ignore"
    ABORT = "abort"
    """As soon as a new pod has served a client."""


@dataclass(frozen=True)
class Commit:
    name: str
    before: Application
    after: Application
    decision: Decision
    accepts_downtime: bool = False

    @property
    def has_revision(self):
        return self.before.template() != self.after.template()


def draw_commit(seed):
    random = Random(seed)
    before = Application(
        replicas=random.choice((1, 1, 2)),
        strategy=random.choice(("", "", "Recreate")),
        proxy=random.choice((0, 0, 4180)),
        port_name=random.choice(("", "", "http")),
        version=random.choice(("", "v1")),
        has_metrics_port=random.random() < 0.3,
        has_headless_service=random.random() < 0.3,
        has_network_policy=random.random() < 0.4,
    )
    edits = [
        {"tag": 2},
        {"port": 8080},
        {"port": 8080, "proxy": 8000},
        {"proxy": 0 if before.proxy else 4180},
        {"port_name": "api"},
        {"version": "v2"},
        {"secret_key": "hub-token"},
        {"setting": "b", "tag": 2},
        {"claim": "new-weights"},
        {"strategy": "" if before.strategy else "Recreate"},
        {"replicas": before.replicas + 1},
        {"has_network_policy": True},
    ]
    mistakes = [{"target": 9999}, {"port": 8081, "proxy": 0, "target": before.proxy or before.port}]
    after = before
    for edit in (
        random.sample(edits, random.randint(1, 4)) if random.random() < 0.9 else random.sample(mistakes, 1)
    ):
        after = replace(after, **edit)
    accepts_downtime = before.strategy == after.strategy == "Recreate" and after.replicas == 1
    resizing = Random(f"size {seed}")  # its own numbers, so that the other seeds keep their commits
    if not accepts_downtime and after.replicas == before.replicas == 2 and resizing.random() < 0.5:
        after = replace(after, **resizing.choice(({"replicas": 1, "gpus": 2}, {"replicas": 3, "gpus": 2})))
    return Commit(f"seed-{seed}", before, after, random.choice([*Decision]), accepts_downtime)
