"""Check that `replicas` can be dropped from a published manifest without scaling the workload down.

When the only manager of a field stops applying it, server-side apply removes the value, and the default of 1
takes its place. A ModelServing with four groups would lose three. Another manager, such as an autoscaler,
must therefore own the field first.
"""

from collections.abc import Collection

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.fields.managers import Path, appliers_of, managers_of
from gitops_rollout.cluster.observe.read_results import Live, Unreadable
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.planned_counts import CountOwner


def check_replicas_co_owned(live: Live, names: Collection[str]) -> Finding:
    """Check that a manager other than the GitOps tool owns the replica count of each named component."""
    if live is None or isinstance(live, Unreadable):
        return live.finding if live is not None else Finding(Answer.UNKNOWN, "it is not in the cluster")
    appliers = appliers_of(live)
    others: list[str] = []
    for name in sorted(names):
        path = _replicas_path(live, name)
        co_owners = [manager for manager in managers_of(live, path) if manager not in appliers]
        if not co_owners:
            message = f"only {' and '.join(appliers) or 'the GitOps tool'} owns {_dotted(path)}"
            return Finding(Answer.NO, f"{message}: without it the count falls back to the default, 1")
        others.append(f"{co_owners[0]} owns {_dotted(path)}")
    return Finding(Answer.YES, ", ".join(others))


def is_count_released(live: Object, name: str) -> bool:
    """Return whether the GitOps tool applies the object without this component's replica count."""
    appliers = set(appliers_of(live))
    return bool(appliers) and appliers.isdisjoint(managers_of(live, _replicas_path(live, name)))


def find_count_owner(live: Object, name: str) -> CountOwner:
    """Return who owns a component's replica count. This also works before the output's first sync.

    An applier owns the component's type too. Flux takes over the fields of `kubectl`, so that counts as one.
    """
    path = _replicas_path(live, name)
    managers = set(managers_of(live, path))
    appliers = {*appliers_of(live)}
    for field in ("type", "componentType"):
        appliers.update(managers_of(live, (*path[:-1], field)))
    if any(not manager.startswith("kubectl") for manager in managers - appliers):
        return CountOwner.CONTROLLER
    return CountOwner.APPLIER if managers else CountOwner.NOBODY


def _replicas_path(live: Object, name: str) -> Path:
    """Return the path of a component's replica count. The name `WHOLE` means the workload's own count."""
    if name == WHOLE:
        return "spec", "replicas"
    if name in mapping(at(live, "spec", "services")):
        return "spec", "services", name, "replicas"
    components = [at(component, "name") for component in sequence(at(live, "spec", "components"))]
    return "spec", "components", components.index(name) if name in components else 0, "replicas"


def _dotted(path: Path) -> str:
    return ".".join(map(str, path))
