"""Keep the record of a postponed rollout, hold its next step, and explain its wait for room.

`observation/waiting_for_room.py` decides when a rollout is postponed.
"""

from dataclasses import replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.text.wording import plural
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.inputs import PlanInput, Presence
from gitops_rollout.rollout.state.model import RolloutApproval
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.state.timestamps import parse_timestamp


def update_postponement(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Hand the record's approvals to the attempt that continues the rollout, or drop an obsolete record."""
    state = builder.state
    record = state.postponed
    if record is None:
        return builder
    is_unwanted = state.phase is RolloutPhase.IDLE and inputs.desired.presence is Presence.PRESENT
    is_replaced = state.offered not in (None, record.revision) or state.attempt > record.attempt
    if is_unwanted or is_replaced or state.rejected is not None:
        return builder.drop_postponement()
    if state.offered is None or builder.previous is None or builder.previous.attempt == state.attempt:
        return builder
    verdicts = record.verdicts if record.policy == state.accepted.policy_digest else ()
    builder = builder.renew_approval() if record.steps else builder.require_merge()
    if any(verdict.vectorsChanged for verdict in verdicts):
        builder = builder.with_state(changedVectors=state.attempt)
    return builder.with_state(
        approvedOnce=RolloutApproval(state.attempt, record.revision, record.policy) if record.once else None,
        verdicts=tuple(replace(verdict, attempt=state.attempt) for verdict in verdicts),
    )


def find_retry_hold(inputs: PlanInput, builder: PlanBuilder) -> Hold | None:
    """Return a hold until it is time for the next try."""
    record = builder.state.postponed
    if record is None or record.retryAt is None or parse_timestamp(record.retryAt) <= inputs.now:
        return None
    return Hold(
        HoldKind.CAPACITY,
        f"its next try to find room, at {record.retryAt}",
        until=parse_timestamp(record.retryAt),
        remedy=f"make room, then run `gitops-rollout gate retry {workload_ref(inputs.key)}`",
    )


def note_wait(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Note that the candidate's pods wait for room, or were withdrawn for lack of it."""
    state = builder.state
    record = state.postponed
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if record is not None and state.is_postponed:
        message = (
            f"{record.revision} is postponed, because it found no room{_cause(record.gpus, record.message)}"
        )
    elif wait is not None and state.waiting_since is not None:
        message = f"{state.candidate} waits for room{_cause(wait.gpus, wait.message)}"
    else:
        return builder
    return builder.note("WAITING_FOR_ROOM", message)


def _cause(gpus: int, words: str) -> str:
    missing = f" for {plural(gpus, 'GPU')}" if gpus else ""
    return f"{missing}: {words}"
