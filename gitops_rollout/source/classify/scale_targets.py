"""Find the workloads that an autoscaler scales: a HorizontalPodAutoscaler, KEDA's or Kthena's."""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from gitops_rollout.api.json_values import Object
from gitops_rollout.workloads.autoscalers.targets import find_targets


class ScaleTarget(NamedTuple):
    """A workload that an autoscaler refers to at `path`."""

    path: str
    namespace: str
    kind: str
    name: str
    scales_roles: bool


def find_scale_targets(
    manifest: Object, namespace: str, workload_kinds: Collection[str]
) -> Iterator[ScaleTarget]:
    """Yield the targets that are of a workload kind. `namespace` is that of the autoscaler."""
    for target in find_targets(manifest):
        if target.kind in workload_kinds:
            path = "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in target.path)
            yield ScaleTarget(
                f"spec{path}", target.namespace or namespace, target.kind, target.name, target.scales_roles
            )
