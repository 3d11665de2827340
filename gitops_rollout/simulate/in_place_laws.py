"""What holds where one object holds both revisions, and a field of it says how much stays (InPlace)."""

from collections.abc import Mapping
from fractions import Fraction

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.picture.rows import Count
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.simulate.commit_laws import Change
from gitops_rollout.simulate.moments import Moment


def nothing_runs_where_the_field_is_pruned(_before: Moment, after: Moment) -> str:
    """Where nothing can hold a candidate back, nothing of it runs (R26)."""
    state = after.state
    if state is None or not after.prunes:
        return ""
    others = [pod for pod in after.pods if state.stable not in after.revisions(pod)]
    return f"{others[0].component} of {after.revision(others[0])} runs" if others else ""


def components_keep_their_partition(_before: Moment, after: Moment) -> str:
    """Of each component as much of stable stays as the lowest partition says that was ever shown."""
    state, low = after.state, after.ledger.low
    if state is None or low is None or state.candidate is None or after.ledger.scaled:
        return ""
    parts: dict[str, Count] = dict(after.parts.get(state.stable, {}))
    for name, number in _least(low, after).items():
        if parts.get(name, Count()).existing < number and not after.is_hurt(state.stable):
            return f"{parts.get(name, Count()).existing} of {number} {name} of stable are left"
    return ""


def _least(low: Thresholds, moment: Moment) -> Thresholds:
    return {name: min(number, moment.wanted.get(name, number)) for name, number in low.items()}


def partitions_fit(change: Change) -> str:
    """No partition is above the replicas of its component: the operator refuses such an object."""
    state = change.after.state
    if state is None or not change.after.intact:
        return ""
    for one in change.after.workloads:
        shown, wanted = change.kind.read_partition(one.value, state.accepted.controls), change.wanted(one)
        above = [name for name, number in shown.items() if number > wanted.get(name, number)]
        if above:
            return f"{above[0]} keeps {shown[above[0]]} of {wanted[above[0]]} replicas"
    return ""


def stable_stays_whole(change: Change) -> str:
    """What is left to stable can serve: a share of one component is nothing without the rest of its group."""
    state, kind = change.after.state, change.kind
    if state is None or state.offered is None or state.offered != state.candidate or not change.after.intact:
        return ""
    before, after = (kind.components(change.texts.get(one, {})) for one in (state.stable, state.candidate))
    counts, groups = kind.counts(state.accepted.controls), [*sizing.groups(kind, state).values()]
    moving = {name for name, form in after.items() if before.get(name) != form and counts.get(name)}
    for one in change.after.workloads:
        shown = kind.read_partition(one.value, state.accepted.controls)
        for group in groups or [frozenset(moving)]:
            left = {name: Fraction(shown.get(name, 0), counts[name]) for name in group & moving}
            short = [name for name in sorted(left) if not left[name]]
            if short and any(left.values()):
                return f"stable keeps {_most(left)}, and no {short[0]} that serves with it"
    return ""


def _most(left: Mapping[str, Fraction]) -> str:
    return max(sorted(left), key=lambda name: left[name])
