"""Scale a workload during a rollout when both revisions share one object.

Scaling changes the share of the replicas that run the candidate: Kthena deletes the replicas above the
partition first, and new replicas start on stable. So the candidate's traffic is lowered first, and the new
counts and the adjusted partition are published in a later commit.
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.state import gate as gates
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.gate import everything_approved
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.partition_math import (
    ReplicaBounds,
    partition_after_raised_floor,
    partition_after_scaling,
)
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.state.router_state import is_stable_unbound
from gitops_rollout.rollout.strategies.bounds import replica_bounds
from gitops_rollout.rollout.strategies.in_place import partitions
from gitops_rollout.rollout.traffic import draining, routing
from gitops_rollout.rollout.traffic.routing import ReplicaSplit

PartitionAdjuster = Callable[[Kind, PlanBuilder, ReplicaBounds, ReplicaBounds], PlanBuilder]
"""A function that adjusts the partition from the old replica bounds to the new ones."""


def apply_scaling(
    inputs: PlanInput, builder: PlanBuilder, new_controls: Object, adjust_partition: PartitionAdjuster
) -> PlanBuilder:
    """Accept `new_controls`. During a rollout, also call `adjust_partition`."""
    kind, state = inputs.kind, builder.state
    revision = state.candidate or state.offered
    before = replica_bounds(kind, builder.history, state, revision)
    builder = builder.with_state(accepted=replace(state.accepted, controls=new_controls))
    if state.partition is None or builder.rolling_back:
        return builder
    return adjust_partition(
        kind, builder, before, replica_bounds(kind, builder.history, builder.state, revision)
    )


def lower_traffic_before_scaling(
    inputs: PlanInput, builder: PlanBuilder, new_controls: Object, *, by_counts: bool
) -> tuple[PlanBuilder, bool]:
    """Lower the candidate's traffic to what it can carry under `new_controls`.

    `by_counts` is set for InPlace, whose partitions scale with the replicas. The returned flag is True if the
    controls must wait, because this commit moves traffic or requests are still draining.

    For example, under Ordinals the candidate has 2 of 4 replicas and weight 50, and the user scales to 3. It
    will keep 1 of 3, so the weight falls to 33 and requests drain before the replica is removed.
    """
    before = routing.component_splits(inputs.kind, builder.history, builder.state)
    counts = inputs.kind.counts(new_controls)
    scales_down = any(counts.get(name, 0) < split.total for name, split in before.items())
    counts_unchanged = all(counts.get(name, 0) == split.total for name, split in before.items())
    # During a drain, adding replicas is safe, but removing them could cut off requests.
    if builder.state.since.drain is not None:
        return builder, scales_down
    published = builder.state.published
    # There is no traffic to lower, no reason to lower it, or stable could not serve it because its routers
    # were removed from the router policy ("unbound").
    if not published.has_traffic or counts_unchanged or is_stable_unbound(builder.state):
        return builder, False
    after = _splits_after_scaling(inputs, builder, new_controls, by_counts=by_counts)
    floors = inputs.kind.floors(new_controls)
    max_weight = min(
        _max_weight(published.weight or 0, split, floors.get(name, 0)) for name, split in after.items()
    )
    header, weight = bool(published.header) and max_weight > 0, min(published.weight or 0, max_weight)
    if (header, weight) == (bool(published.header), published.weight or 0):
        return builder, False
    builder = builder.with_published(header=header or None, weight=weight or None)
    if scales_down:
        builder = draining.start_wait(inputs, builder)
    return builder, True


def _splits_after_scaling(
    inputs: PlanInput, builder: PlanBuilder, new_controls: Object, *, by_counts: bool
) -> dict[str, ReplicaSplit]:
    """Predict each component's replica split under the new controls."""
    kind, state, history = inputs.kind, builder.state, builder.history
    before = routing.component_splits(kind, history, state)
    if by_counts and state.partition is not None and not builder.rolling_back:
        return routing.component_splits(
            kind, history, apply_scaling(inputs, builder, new_controls, partitions.rescale_partitions).state
        )
    counts, after = kind.counts(new_controls), {}
    for name, split in before.items():
        total = counts.get(name, 0)
        stable_gets_added = total >= split.total and not everything_approved(kind, state)
        candidate = split.candidate if stable_gets_added else max(0, total - split.stable)
        after[name] = ReplicaSplit(total, total - candidate)
    return after


def _max_weight(weight: int, after: ReplicaSplit, floor: int) -> int:
    """Return the highest weight that the candidate can keep.

    If the component is scaled to zero, a weight of 100 is kept, and any other falls to 0.
    """
    if after.total == 0:
        return 100 if weight == 100 else 0
    return after.max_candidate_weight(floor)


def rescale_ordinals(
    kind: Kind, builder: PlanBuilder, before: ReplicaBounds, after: ReplicaBounds
) -> PlanBuilder:
    """Raise the partition for added replicas and for a raised floor. No remaining replica is released.

    For example, the user merged a step to partition 2 of 4, and then scales to 8. The partition rises to 8,
    so that ordinals 4 to 7 start on stable, while 2 and 3 keep running the candidate. Once the last step is
    approved, added replicas run the candidate instead.
    """
    state, partition = builder.state, builder.state.partition or {}
    guarantees = kind.guarantees(state.accepted.controls)
    if not guarantees.can_raise_partition:
        return _keep_partition(builder, before, after)
    on_candidate_until = f"on the candidate {guarantees.candidate_lifetime}"
    if not gates.everything_approved(kind, state):
        adjusted = partition_after_scaling(partition, before.counts, after.counts)
        if adjusted != partition:
            builder = builder.note(
                "CANDIDATE_UNPINNED",
                f"scaled up in mid-rollout: new replicas start on stable; "
                f"updated replicas stay {on_candidate_until}",
            )
        partition = _expose_surplus(adjusted, state.lowest_partition or adjusted, before, after)
    # A candidate that is about to be replaced keeps its partition, because its successor takes it over.
    if state.phase is RolloutPhase.ROLLING_OUT:
        raised = partition_after_raised_floor(partition, before.floors, after.floors)
        if raised != partition:
            builder = builder.note(
                "PARTITION_RAISED",
                f"the partition was raised in the source: updated replicas stay {on_candidate_until}; "
                "to roll back, run `gitops-rollout abort`",
            )
        partition = raised
    return builder.with_partition(partition, state.lowest_partition or partition)


def _expose_surplus(
    partition: Thresholds, lowest: Thresholds, before: ReplicaBounds, after: ReplicaBounds
) -> Thresholds:
    """Let a raised partition follow a scale-down, so that the highest ordinals are the ones to go.

    Among protected replicas Kthena deletes the unready ones first, which may be all of stable's. It then
    takes the candidate for the current revision, and creates every later replica from it.
    """
    exposed = dict(partition)
    for name, count in after.counts.items():
        if name in partition and count < before.counts.get(name, count):
            exposed[name] = min(partition[name], max(count, lowest.get(name, 0)))
    return exposed


def _keep_partition(builder: PlanBuilder, before: ReplicaBounds, after: ReplicaBounds) -> PlanBuilder:
    """Keep the partition, on a controller that restarts stable's pods when it rises, and warn the user."""
    partition = builder.state.partition or {}
    if partition_after_raised_floor(partition, before.floors, after.floors) == partition:
        return builder
    message = "the source's partition waits: this Kthena restarts groups of stable if it rises in mid-rollout"
    return builder.note("PARTITION_RAISED", f"{message}; to roll back, run `gitops-rollout abort`")
