"""Make traffic, partitions and pools consistent with the rest of the state.

Phases record decisions, such as "this revision is no longer offered". They then call `settle`, which works
out what must be committed to the output branch as a result.
"""

from dataclasses import replace

from gitops_rollout.planner.abort import publish
from gitops_rollout.planner.phases.source_spec.spec_changes import correct_soak_clock
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.strategies import own_sizes
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.planner.traffic import pool_lifecycle


def with_accepted_strategy[AnyPlanInput: PlanInput](
    inputs: AnyPlanInput, builder: PlanBuilder
) -> AnyPlanInput:
    """Return the inputs with `kind` configured for the strategy of the accepted policy."""
    kind = inputs.kind.under(builder.state.strategy)
    return inputs if kind == inputs.kind else replace(inputs, kind=kind)


def settle(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take traffic from an abandoned candidate first, then update the partitions and the pools."""
    builder = _with_current_counts(inputs, correct_soak_clock(inputs, builder))
    return update_capacity_and_pools(inputs, publish.drain_abandoned_candidate(inputs, builder))


def _with_current_counts(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    state = own_sizes.with_current_counts(inputs.kind, builder.state)
    return builder if state is builder.state else replace(builder, state=state)


def update_capacity_and_pools(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Update the partitions and replica counts for the current step, then the pools."""
    builder = strategy_of(inputs.kind).update_replicas(inputs, _with_current_counts(inputs, builder))
    return pool_lifecycle.update_pools(inputs, builder)
