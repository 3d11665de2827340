"""Compute the partition to publish when both revisions share one object.

Replicas below the partition stay on stable, and the others run the candidate. The rollout file also records
the lowest partition published so far, because replicas above it may still run the candidate after the
partition has risen again.
"""

from dataclasses import replace

from gitops_rollout.planner.abort.stop_candidate import revert_shared_object
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Published
from gitops_rollout.planner.state.partition_math import lowest_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.empty_steps import forget_filled


def update_partition(inputs: PlanInput, builder: PlanBuilder, *, ends_at_floor: bool) -> PlanBuilder:
    """Set the partition for the current phase of the rollout or rollback.

    With `ends_at_floor`, the partition drops to its lowest allowed value once the last step is approved.
    """
    # After a switch from the parallel strategy, keep only stable's object, under its existing name.
    if (graph := builder.state.graph(builder.state.stable)) is not None:
        builder = builder.with_state(graphs=(replace(graph, replicas=None),))
    state = builder.state
    if state.candidate is None:
        return builder.with_state(published=Published())
    if not builder.rolling_out:
        builder = builder.with_published(goal=None, vacated=())
    if builder.rolling_back:
        return revert_shared_object(inputs, builder)
    bounds = replica_bounds(inputs.kind, builder.history, state)
    current, lowest = state.partition or {}, state.lowest_partition or {}
    # A newer revision is waiting to replace the candidate. Nothing moves until its first gate is merged.
    if state.phase is RolloutPhase.REPLACING:
        return builder.with_partition(current, lowest)
    if ends_at_floor and state.published.goal is None and gates.everything_approved(inputs.kind, state):
        current = lowest_partition(current, bounds.lowest_allowed)
        if bounds.is_scaled_to_zero and state.published.weight == 100 and not state.published.diverted:
            current = lowest_partition(current, bounds.floors)  # stable's last replica is gone already
    return forget_filled(builder.with_partition(current, lowest_partition(lowest, current)), bounds)
