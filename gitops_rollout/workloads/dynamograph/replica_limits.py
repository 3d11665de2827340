"""The replica counts that Dynamo accepts for a component of a graph that a rollout scales.

A component with `minAvailable` has at least that many replicas, or none, and the field is immutable. An
endpoint picker has exactly one, so it runs until its graph is deleted.
"""

from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.values import read_count


def min_replicas(controls: Object) -> Thresholds:
    """Return the smallest count above 0 of each component that sets `minAvailable`, in either place."""
    components = {name: mapping(entry) for name, entry in mapping(controls.get("components")).items()}
    own = {name: entry["minAvailable"] for name, entry in components.items() if "minAvailable" in entry}
    return {name: read_count(count, 1) for name, count in (mapping(controls.get("minimums")) | own).items()}


def keep_endpoint_pickers(manifest: Object) -> Object:
    """Return a graph of either API version in which no endpoint picker is scaled to zero."""
    pickers = {
        component.name for component in GraphManifest(manifest).components() if component.type == "epp"
    }
    if not pickers:
        return manifest

    def keep(name: str, entry: Json) -> Json:
        is_stopped = name in pickers and mapping(entry).get("replicas") == 0
        return {**mapping(entry), "replicas": 1} if is_stopped else entry

    return {**manifest, "spec": map_components(manifest.get("spec"), keep)}
