"""A world whose pipeline observes a cluster that is held in memory."""

import json
from contextlib import contextmanager
from copy import replace
from dataclasses import dataclass, field

import yaml

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.settings.integrations import ClusterSettings, MetricsSettings
from gitops_rollout.cluster.client.batching import BatchedCluster
from tests import gitrepo
from tests.reconcile.support.world import World, unwrapped
from tests.servers.api_server import Answer
from tests.servers.kthena import KthenaPlayer


@dataclass
class MemoryCluster:
    """Objects by plural and name, in one namespace. It serves both the pipeline and `KthenaPlayer`."""

    objects: dict = field(default_factory=dict)
    last_version: int = 0
    requests: list = field(default_factory=list)
    reachable: bool = True

    def write(self, plural, value):
        """Create or replace an object. As in Kubernetes, writing the same content changes no version."""
        key = plural, value["metadata"]["name"]
        old = self.objects.get(key, {"metadata": {"uid": f"uid-{self._next_version()}", "generation": 0}})
        metadata = {**old["metadata"], "namespace": "serving", **value["metadata"]}
        metadata["generation"] += old.get("spec") != value.get("spec")
        new = {**old, **value, "metadata": metadata}
        if new != old:
            metadata["resourceVersion"] = str(self._next_version())
        self.objects[key] = json.loads(json.dumps(new))

    def ask(self, method, path, body=None, _content_type=""):
        plural, name, *_ = *path.partition("/namespaces/serving/")[2].split("/"), ""
        if method == "POST":
            self.write(
                plural, {"apiVersion": "apps/v1", "kind": "ControllerRevision", **body}
            )  # pods have both
            return Answer(201, {})
        if (plural, name) not in self.objects:
            return Answer(404, {})
        if method == "PATCH":
            self.write(plural, {**self.objects[plural, name], **body})
        return Answer(
            200, self.objects.pop((plural, name)) if method == "DELETE" else self.objects[plural, name]
        )

    def live(self, _version, kind, _namespace, name):
        return self._read(kind).get(name)

    def listed(self, _version, kind, _namespace, labels):
        return tuple(
            value
            for _, value in sorted(self._read(kind).items())
            if all(
                name in (own := value["metadata"].get("labels", {})) and wanted in ("", own[name])
                for name, wanted in labels.items()
            )
        )

    def close(self):
        pass

    def _next_version(self):
        self.last_version += 1
        return self.last_version

    def _read(self, kind):
        self.requests.append(kind)
        if not self.reachable:
            raise ClusterUnavailable("it does not answer")
        wanted = f"{kind.lower()}s".replace("policys", "policies")
        return {name: value for (plural, name), value in self.objects.items() if plural == wanted}


@dataclass
class ObservedWorld(World):
    """The output reaches the cluster, and the controllers act, only when the test calls `sync`."""

    cluster: MemoryCluster = field(default_factory=MemoryCluster)
    controllers: dict = field(default_factory=dict)
    metrics: object = None

    def __post_init__(self):
        super().__post_init__()
        self.configure(cluster=ClusterSettings(context="unused"))

    @contextmanager
    def open(self, around=unwrapped):
        with super().open(around) as runner:
            runner.cluster_observer.connect = lambda: BatchedCluster(self.cluster)
            named = MetricsSettings(url="http://127.0.0.1:1") if self.metrics else runner.pipeline.metrics
            yield replace(runner, metrics=self.metrics, pipeline=replace(runner.pipeline, metrics=named))

    def sync(self):
        paths = [
            path
            for path in gitrepo.paths(self.output)
            if "/serving/" in path and path.endswith(".yaml") and path.count("/") > 3
            if not path.endswith("kustomization.yaml")
        ]
        for path in paths:
            value = yaml.load(self.read(path), yaml.CSafeLoader)
            self.cluster.write(f"{value['kind'].lower()}s", value)
        for plural, name in list(self.cluster.objects):
            if plural == "modelservings":
                controller = self.controllers.setdefault(name, KthenaPlayer(self.cluster, "serving", name))
                controller.settle()
                controller.tick()
