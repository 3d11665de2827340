"""Where to look before a rollout is called over: pods are counted by their labels."""

from collections.abc import Iterator

from gitops_rollout.api.workload import WHOLE, WorkloadKey
from gitops_rollout.render.question import Question
from gitops_rollout.revision.record import Revision


def left_behind(key: WorkloadKey, question: Question) -> list[str]:
    """Give the commands that list what is left of the revision that goes; none: its status tells."""
    state, history = question.state, question.history
    count_labels = question.kind.promises(state.accepted.controls).count_labels
    stable, candidate = history.get(state.stable), history.get(state.candidate)
    if count_labels is None or stable is None or candidate is None:
        return []
    back = state.offered is None
    goes, stays = (candidate, stable) if back else (stable, candidate)
    name, component = count_labels
    lines = []
    for one, label in _distinct_labels(goes, stays):
        whose = "" if one == WHOLE else f",{component}={one}"
        lines.append(f"`kubectl get pods -n {key.namespace} -l {name}={key.name}{whose},{label}`")
    return lines


def _distinct_labels(goes: Revision, stays: Revision) -> Iterator[tuple[str, str]]:
    """Give the labels that only what goes carries, or else those that it lacks, by component."""
    before, after = goes.injection.labels, stays.injection.labels
    for name in sorted(before.keys() | after.keys()):
        old, new = before.get(name, {}), after.get(name, {})
        if old == new:
            continue
        only = [f"{label}={value}" for label, value in sorted(old.items()) if new.get(label) != value]
        lacks = [f"{label}!={value}" for label, value in sorted(new.items()) if old.get(label) != value]
        yield name, (only or lacks)[0]
