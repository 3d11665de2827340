"""Write an abort's cause, wait and progress to the state. Only this package may import the module."""

from dataclasses import replace
from datetime import datetime

from gitops_rollout.planner.state.abort import RESTORING_STEP, Abort, Cause
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.timestamps import format_timestamp


def with_abort(builder: PlanBuilder, abort: Abort) -> PlanBuilder:
    """Store an abort's progress. Its stage follows from this and the traffic; `with_cause` has its cause."""
    state = builder.state
    published = replace(
        state.published,
        step=RESTORING_STEP if abort.has_restored else state.published.step,
        emptied=abort.was_stable_emptied,
        failing=abort.is_failing,
        awaitsPods=abort.awaits_pods,
    )
    stored = replace(
        state,
        published=published,
        since=replace(state.since, drain=_format(abort.since), unsynced=_format(abort.unsynced_at)),
        selectedAlone=state.attempt if abort.was_selected_alone else state.selectedAlone,
    )
    return replace(builder, state=stored)


def with_cause(builder: PlanBuilder, cause: Cause) -> PlanBuilder:
    """Store why the candidate leaves in this attempt. `REQUESTED` gives a routine return its deadlines."""
    state = builder.state
    is_routine = cause in (Cause.SUPERSEDED, Cause.POSTPONED)
    forced = state.attempt if cause is Cause.FORCED else state.forced
    stored = replace(state, superseded=state.attempt if is_routine else None, forced=forced)
    return replace(builder, state=stored)


def start_wait(builder: PlanBuilder, now: datetime) -> PlanBuilder:
    """Start or restart the wait."""
    return builder.with_state(since=replace(builder.state.since, drain=_format(now), unsynced=None))


def without_wait(state: State) -> State:
    return replace(state, since=replace(state.since, drain=None, unsynced=None))


def _format(time: datetime | None) -> str | None:
    return format_timestamp(time) if time is not None else None
