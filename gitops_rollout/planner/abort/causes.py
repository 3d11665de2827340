"""The events that give a return to stable its cause, and so decide whether its waits have deadlines."""

from dataclasses import replace

from gitops_rollout.planner.abort.record import with_abort, with_cause, without_wait
from gitops_rollout.planner.state.abort import Cause
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.traffic.route_kinds import route_of


def postpone(builder: PlanBuilder) -> PlanBuilder:
    """Withdraw a candidate that has no room. Nothing has failed, so its traffic waits without a deadline."""
    return with_cause(builder, Cause.POSTPONED) if builder.state.published.has_traffic else builder


def supersede(builder: PlanBuilder, *, is_reverted: bool) -> PlanBuilder:
    """Make way for another revision. That is routine, unless a revert or `rollback` asks for it."""
    state = builder.state
    is_routine = state.held is None and state.published.has_traffic and not is_reverted
    return with_cause(builder, Cause.SUPERSEDED) if is_routine else builder


def make_urgent(builder: PlanBuilder) -> PlanBuilder:
    """Record that a person wants stable. If the candidate is leaving already, deadlines apply from now on."""
    return with_cause(builder, Cause.REQUESTED)


def apply_force(builder: PlanBuilder, command: Command) -> PlanBuilder:
    """Let a candidate behind a Service stop without a drain, if the command has `--force`."""
    state = builder.state
    is_forced = command.force and state.candidate is not None and route_of(state).selects_pods
    return with_cause(builder, Cause.FORCED) if is_forced else builder


def mark_failing(builder: PlanBuilder) -> PlanBuilder:
    """Stop counting a candidate with traffic as capacity: it fails its requests, or a person says so."""
    state = builder.state
    if not state.published.has_traffic:
        return builder
    return with_abort(builder, replace(state.abort, is_failing=True))


def end_rollout(builder: PlanBuilder) -> PlanBuilder:
    """End a rollout or its abort, with any cause and wait, now that one revision is left."""
    ended = with_cause(builder.clear_rollout(), Cause.NONE)
    return replace(ended, state=without_wait(ended.state))
