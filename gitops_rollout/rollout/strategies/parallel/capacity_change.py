"""Apply a changed `capacity` to the step that is running, whose pods may be waiting for room."""

from gitops_rollout.rollout.allocation import refit
from gitops_rollout.rollout.allocation.describe import describe
from gitops_rollout.rollout.allocation.publish import publish_move
from gitops_rollout.rollout.state.builder import PlanBuilder, end_attempt
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.strategies.parallel import downtime


def apply_capacity(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Resize both revisions. The rest of the step follows in rounds, like any that does not fit at once."""
    state = builder.state
    graph = state.graph(state.candidate)
    if not builder.rolling_out or graph is None or state.published.traffic_percent == 100:
        return builder
    # A candidate that has traffic has found room beside stable.
    if not state.published.traffic_percent and downtime.must_stop_stable(inputs, builder, graph):
        message = "downtime is now accepted: the candidate stops, then a new gate opens"
        return end_attempt(builder).note("DRAINS_FIRST", message)
    move = refit.fit_new_budget(describe(inputs.kind, builder.history, state))
    return publish_move(inputs.kind, builder, move)
