"""Keep the record of a postponed rollout, hold its next step, and explain its wait for room.

`observation/waiting_for_room.py` and `observation/unjudged.py` decide when a rollout is postponed.
"""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.text.wording import plural
from gitops_rollout.planner.state.approvals import RolloutApproval
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput, Presence
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.postponement import Postponement
from gitops_rollout.planner.state.suggested_commands import suggest_retry
from gitops_rollout.planner.state.timestamps import parse_timestamp


def update_postponement(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Hand the record's approvals to the attempt that continues the rollout, or drop an obsolete record."""
    state = builder.state
    record = state.postponed
    if record is None:
        return builder
    if _is_obsolete(record, state, inputs.desired.presence):
        return builder.drop_postponement()
    # The approvals are handed over once, in the pass that offers the revision again.
    is_new_attempt = builder.previous is not None and builder.previous.attempt != state.attempt
    if state.offered is None or not is_new_attempt:
        return builder
    builder = _carry_approvals(builder, record)
    return _carry_verdicts(builder, record)


def _is_obsolete(record: Postponement, state: State, presence: Presence) -> bool:
    """Return whether the postponed rollout will not continue."""
    if state.rejected is not None:
        return True
    if state.phase is RolloutPhase.IDLE and presence is Presence.PRESENT:
        return True  # the source was read, and asks for no rollout
    offers_other_revision = state.offered is not None and state.offered != record.revision
    return offers_other_revision or state.attempt > record.attempt


def _carry_approvals(builder: PlanBuilder, record: Postponement) -> PlanBuilder:
    """Approve the current attempt as far as the postponed one was approved."""
    builder = builder.with_state(rewound=None) if record.steps else builder.require_merge()
    approved_once = None
    if record.once:
        approved_once = RolloutApproval(builder.state.attempt, record.revision, record.policy)
    return builder.with_state(approvedOnce=approved_once)


def _carry_verdicts(builder: PlanBuilder, record: Postponement) -> PlanBuilder:
    """Copy the check results of the postponed attempt to the new attempt, unless the policy has changed."""
    state = builder.state
    if record.policy != state.accepted.policy_digest:
        return builder.with_state(verdicts=())  # another policy may have other checks
    verdicts = tuple(replace(verdict, attempt=state.attempt) for verdict in record.verdicts)
    if any(verdict.vectorsChanged for verdict in verdicts):
        builder = builder.with_state(changedVectors=state.attempt)
    return builder.with_state(verdicts=verdicts)


def find_retry_hold(inputs: PlanInput, builder: PlanBuilder) -> Hold | None:
    """Return a hold until it is time for the next try."""
    record = builder.state.postponed
    if record is None or record.retryAt is None:
        return None
    retry_time = parse_timestamp(record.retryAt)
    if retry_time <= inputs.now:
        return None
    return Hold(
        HoldKind.CAPACITY,
        f"its next try to find room, at {record.retryAt}",
        until=retry_time,
        remedy=f"make room, then run `{suggest_retry(inputs.key, record.revision)}`",
    )


def note_wait(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Note that the candidate's pods wait for room, or were withdrawn for lack of it."""
    state = builder.state
    record = state.postponed
    if record is not None and state.is_unjudged:
        message = f"{record.revision} is postponed, because it could not be judged: {record.message}"
        return builder if state.offered else builder.note("CHECK_INCONCLUSIVE", message)
    if record is not None and state.is_postponed:
        room = _describe_room(record.gpus)
        message = f"{record.revision} is postponed, because it found no {room}: {record.message}"
        return builder.note("WAITING_FOR_ROOM", message)
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if wait is not None and state.waiting_since is not None:
        message = f"{state.candidate} waits for {_describe_room(wait.gpus)}: {wait.message}"
        return builder.note("WAITING_FOR_ROOM", message)
    return builder


def _describe_room(gpus: int) -> str:
    return f"room for {plural(gpus, 'GPU')}" if gpus else "room"
