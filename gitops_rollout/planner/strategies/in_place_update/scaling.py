"""Scale a workload during a rollout when both revisions share one object.

Scaling changes the share of the replicas that run the candidate: Kthena deletes the replicas above the
partition first, and new replicas start on stable. So the candidate's traffic is lowered first, and the new
counts and the adjusted partition are published in a later commit.
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.abort import waits
from gitops_rollout.planner.allocation.publish import publish_traffic
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import everything_approved
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.partition_math import (
    ReplicaBounds,
    partition_after_raised_floor,
    partition_after_scaling,
)
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import is_stable_unbound
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.empty_steps import record_scale_down
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.routing import ReplicaSplit
from gitops_rollout.workloads.protocol import Kind

PartitionAdjuster = Callable[[Kind, PlanBuilder, ReplicaBounds, ReplicaBounds], PlanBuilder]
"""A function that adjusts the partition from the old replica bounds to the new ones."""
_RAISED = (
    "the partition was raised in the source: stable keeps {}, so the candidate's replicas among them return "
    "to stable"
)
"""The note for a floor that the user raised in mid-rollout. Takes the list of changed partitions."""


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

    `by_counts` is set for a graph's partitions, which scale with the replicas. The returned flag is True if
    the controls must wait, because this commit moves traffic or requests are still draining.

    For example, with ordinals the candidate has 2 of 4 replicas and weight 50, and the user scales to 3. It
    will keep 1 of 3, so the weight falls to 33 and requests drain before the replica is removed.
    """
    before = routing.component_splits(inputs.kind, builder.history, builder.state)
    counts = inputs.kind.counts(new_controls)
    scales_down = any(counts.get(name, 0) < split.total for name, split in before.items())
    counts_unchanged = all(counts.get(name, 0) == split.total for name, split in before.items())
    # During a drain, adding replicas is safe, but removing them could cut off requests.
    if builder.state.is_draining:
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
    builder = publish_traffic(builder, weight, header=header)
    if scales_down:
        builder = waits.drain_before_stopping(inputs, builder)
    return builder, True


def _splits_after_scaling(
    inputs: PlanInput, builder: PlanBuilder, new_controls: Object, *, by_counts: bool
) -> dict[str, ReplicaSplit]:
    """Predict each component's replica split under the new controls."""
    kind, state, history = inputs.kind, builder.state, builder.history
    before = routing.component_splits(kind, history, state)
    if by_counts and state.partition is not None and not builder.rolling_back:
        return routing.component_splits(
            kind, history, apply_scaling(inputs, builder, new_controls, rescale_partitions).state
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
    return record_scale_down(builder.with_partition(partition, state.lowest_partition or partition), after)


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


def rescale_partitions(
    kind: Kind, builder: PlanBuilder, before: ReplicaBounds, after: ReplicaBounds
) -> PlanBuilder:
    """Adjust GraphPartitions's partitions to new replica counts and floors, without advancing the rollout.

    A component that has reached its step stays at that step, so prefill and decode keep their proportion. One
    that is paused or between two steps keeps its candidate count, and stable keeps at least one replica. So
    does one whose step equals the next step at the new counts, because that step is not approved.

    For example, the user merged a 50% step and then scales decode from 4 to 8 replicas: its partition goes
    from 2 to 4. Had decode been paused with 1 candidate replica, it would go from 3 to 7.
    """
    state, partition = builder.state, builder.state.partition or {}
    step = state.published.step or ""
    old_step, new_step = (
        gates.step_partitions(kind, state, replace(bounds, paused={})).get(step, {})
        for bounds in (before, after)
    )
    is_last_step = gates.everything_approved(kind, state)

    def rescale(name: str, current: int) -> int:
        count = after.counts.get(name)
        if count is None:
            return current
        old_count, floor = before.counts.get(name, count), after.floors.get(name, 0)
        if not is_last_step:
            # Lowering the floor in the source is not an approval, so the old floor still counts, up to the
            # new replica count.
            floor = max(floor, min(before.floors.get(name, 0), count))
        elif current == 0:
            return floor  # fully updated, so added replicas run the candidate

        has_reached_step = current == old_step.get(name) or old_count == 0
        if has_reached_step and name in new_step and name not in after.paused:
            step_partition = max(new_step[name], floor)
            # After scaling, or at the last step, the step's partition applies. Otherwise only the floor can
            # have changed: the partition may rise with it, but lowering it needs a gate.
            return step_partition if is_last_step or count != old_count else max(current, step_partition)
        if count == old_count:
            return max(current, floor)
        # Paused or between two steps: the candidate keeps its count, and stable absorbs the change. 2 on
        # stable and 2 on the candidate become 6 and 2 when scaled to 8, and 1 and 1 when scaled to 2.
        old_candidate, max_candidate = max(0, old_count - current), max(0, count - min(current, 1))
        return max(count - min(old_candidate, max_candidate), floor)

    adjusted = {name: rescale(name, number) for name, number in partition.items()}
    raised = [
        f"{name} {partition[name]} → {number} of {after.counts[name]}"
        for name, number in sorted(adjusted.items())
        if number > partition[name] and before.counts.get(name) == after.counts.get(name)
    ]
    if raised:
        builder = builder.note("PARTITION_RAISED", _RAISED.format(", ".join(raised)))
    return builder.with_partition(adjusted, state.lowest_partition or adjusted)
