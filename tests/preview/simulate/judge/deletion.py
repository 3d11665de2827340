"""The components of a graph that only its deletion stops."""

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.rendering.parallel import autoscaled_components
from gitops_rollout.workloads.dynamograph.revision.controls import (
    components_with_scaling_adapter,
    controls_of,
)


def components_stopped_by_deletion(manifest: Object) -> frozenset[str]:
    """Return the components that a rollout cannot scale to zero, and that run until their graph is deleted.

    The operator refuses that for an endpoint picker, and an adapter or an unobserved planner owns a count.
    """
    pickers = {part.name for part in GraphManifest(manifest).components() if part.type == "epp"}
    return (
        autoscaled_components(manifest, {}) | components_with_scaling_adapter(controls_of(manifest)) | pickers
    )
