"""Render the pins of a parallel rollout: autoscalers that hold an object at the size of the current step."""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.output.render.context import RenderContext
from gitops_rollout.output.render.object_files import render_live_object
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.autoscaling import Size, required_sizes
from gitops_rollout.workloads.autoscalers.targets import ADAPTER, API_VERSIONS, HPA, scale_target_name
from gitops_rollout.workloads.routes.pools import owner_labels

_NO_MAXIMUM = 10_000
_ADAPTER_API_VERSION = "nvidia.com/v1alpha1"
"""The version that every Dynamo release with scaling adapters serves."""


def pin_items(state: State) -> list[str]:
    """List the pins as kind/name."""
    return [f"{HPA}/{name}" for name, _ in _pins(state)]


def pin_paths(state: State) -> list[str]:
    """List the files of the pins, relative to the workload's folder, with those that the first gate adds."""
    names = [name for name, _ in _pins(state)]
    offered = state.graph(state.offered)
    if state.autoscaling is not None and offered is not None and offered.stage == "named":
        names += [_name(offered.name, component) for component in state.autoscaling.components]
    return [*map(_path, names)]


def render_pins(context: RenderContext, state: State, seq: int) -> dict[str, bytes]:
    """Render the files of the pins. They need no prune protection: deleting one changes no count."""
    return {
        _path(name): render_live_object(
            _build_pin(context.key, context.kind.api_versions[0], name, size),
            context.reusable_file(_path(name)),
            seq,
            protect=False,
        )
        for name, size in _pins(state)
    }


def _pins(state: State) -> Iterator[tuple[str, Size]]:
    sizes = [size for size in required_sizes(state) if size.pinned]
    for graph in state.graphs:
        for name, record in state.planned.get(graph.name, {}).items():
            if record.pin is not None:
                sizes.append(
                    Size(graph.revision, graph.name, name, record.pin, pinned=True, may_exceed=record.atLeast)
                )
    for size in sizes:
        yield _name(size.object_name, size.component), size


def _name(object_name: str, component: str) -> str:
    return f"{scale_target_name(object_name, component)}-step"


def _path(name: str) -> str:
    return f"capacity/hpa-{name}.yaml"


def _build_pin(key: WorkloadKey, api_version: str, name: str, size: Size) -> Object:
    whole = size.component == WHOLE
    target: Object = {
        "apiVersion": api_version if whole else _ADAPTER_API_VERSION,
        "kind": key.kind if whole else ADAPTER,
        "name": scale_target_name(size.object_name, size.component),
    }
    # Kubernetes enforces the limits before it reads any metric, so this needs no metrics server.
    spec: Object = {"scaleTargetRef": target, "minReplicas": size.replicas, "maxReplicas": size.replicas}
    if size.may_exceed:
        spec["maxReplicas"] = max(size.replicas, _NO_MAXIMUM)
        spec["behavior"] = {
            "scaleUp": {"selectPolicy": "Disabled"},
            "scaleDown": {"selectPolicy": "Disabled"},
        }
    return {
        "apiVersion": API_VERSIONS[HPA],
        "kind": HPA,
        "metadata": {"name": name, "namespace": key.namespace, "labels": owner_labels(key)},
        "spec": spec,
    }
