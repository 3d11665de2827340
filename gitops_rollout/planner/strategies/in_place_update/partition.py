"""Compute the partition to publish when both revisions share one object.

Replicas below the partition stay on stable, and the others run the candidate. The rollout file also records
the lowest partition published so far, because replicas above it may still run the candidate after the
partition has risen again.
"""

from dataclasses import replace

from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Published
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.live_ordinals import uncover_candidate
from gitops_rollout.planner.traffic import routing


def _omits_partition(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a rollback omits the partition.

    Some controllers need that, because a replica that is lost below the partition would return as the
    candidate. A rollback that already reverts replicas with a partition keeps it to the end. A partition of
    `{}` records that it was omitted.
    """
    previous, guarantees = builder.previous, inputs.kind.guarantees(builder.state.accepted.controls)
    reverts_with_partition = (
        previous is not None and routing.is_reverting_replicas(previous) and previous.partition != {}
    )
    # With `parking` (a 100% partition between rollouts), groups may still have an older controller's hash.
    # Only the partition protects them.
    return guarantees.rollback_omits_partition and not reverts_with_partition and not builder.policy.parking


def _reorder_roles_for_rollback(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Reorder stable's roles at the start of a rollback, if the controller would otherwise ignore it.

    `State.turns` counts the reorderings, and rendering applies them.
    """
    previous = builder.previous
    if previous is None or not builder.rolling_back or (previous.phase is RolloutPhase.ROLLING_BACK):
        return builder  # not the first commit of a rollback
    if not inputs.kind.guarantees(builder.state.accepted.controls).rollback_needs_reorder:
        return builder
    return builder.with_state(turns=previous.turns + 1)


def update_partition(inputs: PlanInput, builder: PlanBuilder, *, ends_at_floor: bool) -> PlanBuilder:
    """Set the partition for the current phase of the rollout or rollback.

    With `ends_at_floor`, the partition drops to its lowest allowed value once the last step is approved.
    """
    # After a switch from the parallel strategy, keep only stable's object, under its existing name.
    if (graph := builder.state.graph(builder.state.stable)) is not None:
        builder = builder.with_state(graphs=(replace(graph, replicas=None),))
    builder = _reorder_roles_for_rollback(inputs, builder)
    state = builder.state
    if state.candidate is None:
        return builder.with_state(published=Published())
    if not builder.rolling_out:
        builder = builder.with_published(goal=None)
    bounds = replica_bounds(inputs.kind, builder.history, state)
    current, lowest = state.partition or {}, state.lowest_partition or {}
    # A rollback changes no replicas here while it waits for stable to recover or for requests to drain.
    if builder.rolling_back and state.is_draining:
        return builder.with_partition(current, lowest)
    if builder.rolling_back:
        # Raising an ordinal partition does not revert pods. So stable's template is published with the lowest
        # partition of this rollout, even if that is below the source's floor.
        if _omits_partition(inputs, builder):
            return builder.with_partition({}, lowest)
        lowest = uncover_candidate(inputs, builder, lowest)
        return builder.with_partition(lowest, lowest)
    # A newer revision is waiting to replace the candidate. Nothing moves until its first gate is merged.
    if state.phase is RolloutPhase.REPLACING:
        return builder.with_partition(current, lowest)
    if ends_at_floor and state.published.goal is None and gates.everything_approved(inputs.kind, state):
        current = lowest_partition(current, bounds.lowest_allowed)
        if bounds.is_scaled_to_zero and state.published.weight == 100 and not state.published.diverted:
            current = lowest_partition(current, bounds.floors)  # stable's last replica is gone already
    return builder.with_partition(current, lowest_partition(lowest, current))
