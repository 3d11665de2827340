"""The `ParallelObjects` methods of a kind whose objects are independent and scale by `spec.replicas`."""

from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.workloads.protocol import DEFAULT_REPLICAS, ParallelObjects
from gitops_rollout.workloads.values import read_count


class SingleCountObjects(ParallelObjects):
    """A subclass adds `name`. The methods are documented on `ParallelObjects`."""

    def scope(self, namespace: str, name: str) -> str:
        # Pods are selected by exact labels, so the trailing slash keeps one scope from being a prefix of
        # another.
        return f"{namespace}/{name}/"

    def with_replicas(self, controls: Object, replicas: Thresholds) -> Object:
        return {**controls, "replicas": replicas[WHOLE]} if WHOLE in replicas else controls

    def replicas(self, published: Object) -> Thresholds:
        return {WHOLE: read_count(at(published, "spec", "replicas"), DEFAULT_REPLICAS)}

    def scale_to_zero(self, published: Object) -> Object:
        return {**published, "spec": {**mapping(published.get("spec")), "replicas": 0}}
