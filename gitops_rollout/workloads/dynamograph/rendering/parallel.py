"""Strategy Parallel: each revision runs as a separate DynamoGraphDeployment.

Each graph has its own Dynamo namespace, the scope in which routers discover workers. A revision's routers
therefore reach only its own workers, with no further configuration. This module names the graphs and computes
their replicas.
"""

from collections.abc import Collection

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.workload import Thresholds, WorkloadKey
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.planner import planned_components
from gitops_rollout.workloads.dynamograph.revision.controls import (
    component_replicas,
    components_with_scaling_adapter,
    controls_of,
)
from gitops_rollout.workloads.validation.names import revision_object_name


def dynamo_namespace(namespace: str, name: str) -> str:
    """Return the Dynamo namespace that the operator derives for a graph."""
    return f"{namespace}-{name.replace('.', '-')}"


def find_overlapping_namespace(namespace: str, others: Collection[str]) -> str:
    """Return a namespace in `others` that is a prefix of `namespace` or extends it, or "" if there is none.

    Frontends and endpoint pickers match worker namespaces by prefix, so one graph's routers would use the
    workers of both.
    """
    return next(
        (other for other in sorted(others) if other.startswith(namespace) or namespace.startswith(other)), ""
    )


def graph_name(key: WorkloadKey, digest: str, others: Collection[str], limit: int | None = None) -> str:
    """Choose a name for a revision's graph whose Dynamo namespace overlaps none of `others`, or return ""."""
    return revision_object_name(
        key,
        digest,
        lambda name: not find_overlapping_namespace(dynamo_namespace(key.namespace, name), others),
        limit,
    )


def component_counts(controls: Object) -> Thresholds:
    """Return the desired replicas of every component."""
    return {name: component_replicas(controls, name) for name in mapping(controls.get("components"))}


def parallel_floors(controls: Object) -> Thresholds:
    """Return how many replicas of each component the user's partition keeps on stable.

    At least one replica may always run the candidate, because it runs next to stable and takes nothing from
    it.
    """
    desired = component_counts(controls)
    partitions = {name: at(controls, "floor", name) for name in desired}
    return {
        name: min(number, max(0, desired[name] - 1)) if isinstance(number, int) else 0
        for name, number in partitions.items()
    }


def with_replicas(controls: Object, replicas: Thresholds) -> Object:
    """Return the controls with the replicas of the components in `replicas` set to those values."""
    components: Object = {
        name: {**mapping(entry), **({"replicas": replicas[name]} if name in replicas else {})}
        for name, entry in mapping(controls.get("components")).items()
    }
    return {**controls, "components": components}


def scale_to_zero(published: Object) -> Object:
    """Return a graph of either API version scaled to zero, except for its autoscaled components."""
    autoscaled = autoscaled_components(published, controls_of(published))

    def empty(name: str, entry: Json) -> Json:
        return entry if name in autoscaled else {**mapping(entry), "replicas": 0}

    return {**published, "spec": map_components(published.get("spec"), empty)}


def autoscaled_components(source_text: Object, controls: Object) -> frozenset[str]:
    """Return the components whose replicas are owned by something in the cluster.

    That is a scaling adapter, or the graph's planner.
    """
    adapted = components_with_scaling_adapter(controls) & GraphManifest(source_text).by_name().keys()
    return adapted | planned_components(source_text, controls)


def components_scaled_down_last(source_text: Object) -> frozenset[str]:
    """Return the prefill components, which pass their key-value cache to decode until the last request."""
    return frozenset(
        component.name for component in GraphManifest(source_text).components() if component.type == "prefill"
    )
