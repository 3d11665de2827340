"""Invariants of graph partitions, where one DynamoGraphDeployment runs both revisions.

A partition per component in `spec.rollout` sets how many replicas stay on the stable revision; the others run
the candidate. Each check returns a description of the violation, or an empty string.
"""

from collections.abc import Mapping
from fractions import Fraction

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.timeline.rows import ReplicaCount
from tests.preview.simulate.judge.commit_checks import CommitChange
from tests.preview.simulate.judge.snapshot import JudgedSnapshot


def nothing_runs_where_the_field_is_pruned(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that only stable runs while the CRD prunes spec.rollout, as nothing could hold a
    candidate back.
    """
    state = after.state
    if state is None or not after.crd_drops_partition:
        return ""
    others = [pod for pod in after.pods if state.stable not in after.revisions_of(pod)]
    return f"a {others[0].component} pod runs {after.revision_of(others[0])}" if others else ""


def components_keep_their_partition(_before: JudgedSnapshot, after: JudgedSnapshot) -> str:
    """Check that each component keeps as many stable replicas as the lowest partition published so far."""
    state, lowest = after.state, after.ledger.lowest_partitions
    if state is None or lowest is None or state.candidate is None:
        return ""
    stable_replicas: dict[str, ReplicaCount] = dict(after.component_counts.get(state.stable, {}))
    for name, number in _capped_partitions(lowest, after).items():
        existing = stable_replicas.get(name, ReplicaCount()).existing
        added = after.added_replicas(name, after.desired_replicas.get(name, 0))
        if existing + added + after.lost_replicas(state.stable, name) < number:
            return f"{name} has {existing} stable replicas, but its partition is {number}"
    return ""


def _capped_partitions(lowest: Thresholds, snapshot: JudgedSnapshot) -> Thresholds:
    return {name: min(number, snapshot.desired_replicas.get(name, number)) for name, number in lowest.items()}


def partitions_fit(change: CommitChange) -> str:
    """Check that no partition exceeds its component's replicas: the operator would refuse the object."""
    state = change.after.state
    if state is None or not change.after.intact:
        return ""
    for manifest in change.after.workloads:
        partitions = change.kind.read_partition(manifest.value, state.accepted.controls)
        desired = change.desired_replicas_of(manifest)
        above = [name for name, number in partitions.items() if number > desired.get(name, number)]
        if above:
            return f"{above[0]} has partition {partitions[above[0]]} but only {desired[above[0]]} replicas"
    return ""


def stable_keeps_complete_groups(change: CommitChange) -> str:
    """Check that stable keeps replicas of all changed components of a release group, or of none.

    Replicas of one component cannot serve without the rest of their group.
    """
    state, kind = change.after.state, change.kind
    if state is None or state.phase is not RolloutPhase.ROLLING_OUT or not change.after.intact:
        return ""
    before, after = (
        kind.components(change.revision_specs.get(revision, {}))
        for revision in (state.stable, state.candidate or "")
    )
    counts, groups = kind.counts(state.accepted.controls), [*sizing.release_groups(kind, state).values()]
    changed = {name for name, template in after.items() if before.get(name) != template and counts.get(name)}
    for manifest in change.after.workloads:
        partitions = kind.read_partition(manifest.value, state.accepted.controls)
        # A release group is a set of components that serve requests together, such as prefill and decode. If
        # none is declared, all changed components form one.
        for group in groups or [frozenset(changed)]:
            stable_shares = {
                name: Fraction(partitions.get(name, 0), counts[name]) for name in group & changed
            }
            emptied = [name for name in sorted(stable_shares) if not stable_shares[name]]
            if emptied and any(stable_shares.values()):
                return f"stable keeps replicas of {_largest_share(stable_shares)} but none of {emptied[0]}"
    return ""


def _largest_share(shares: Mapping[str, Fraction]) -> str:
    return max(sorted(shares), key=lambda name: shares[name])
