"""A return to stable as one value: its cause, its stage and its deadline.

The rollout file stores it in eight keys. Only this module reads and writes them, and `State.abort` returns
the value. `allocation.abort` decides how it advances.
"""

from dataclasses import dataclass, replace
from datetime import datetime
from enum import Enum, auto
from typing import TYPE_CHECKING

from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.time_limits import TimeLimits
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp

if TYPE_CHECKING:
    from gitops_rollout.planner.state.model import Since, State

RESTORING_STEP = "(restored)"
"""The value of `published.step` once traffic has had to wait for stable. No policy's step has this name."""


class Cause(Enum):
    """Why the candidate leaves."""

    NONE = auto()
    """It stays. A rollout may still drain pods, as after a reverted approval, and uses these stages too."""
    REQUESTED = auto()
    """`abort`, `rollback` or a revert in the source. Also any routine cause, if it had no traffic."""
    FORCED = auto()
    """`abort --force` behind a Service. With any route, that option also sets `Abort.is_failing`."""
    FAILED = auto()
    """A check has failed, or its pods have."""
    SUPERSEDED = auto()
    """The source has a newer revision."""
    POSTPONED = auto()
    """It has found no room."""
    REPLACED = auto()
    """A newer revision will replace its pods in the same object, so only its traffic returns."""


class Stage(Enum):
    NONE = auto()
    RECORDED = auto()
    """The candidate has been given up, and nothing has moved yet. The same plan leaves this stage."""
    RESTORING = auto()
    """The candidate keeps some traffic until stable can take it."""
    DRAINING = auto()
    """Pods have lost their traffic, and finish their requests."""
    STOPPING = auto()
    """The candidate's pods stop, or restart as stable's."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Abort:
    cause: Cause = Cause.NONE
    stage: Stage = Stage.NONE
    since: datetime | None = None
    """When the current wait began."""
    deadline: datetime | None = None
    """When the current wait may end without a merge or a proof. See `with_deadline`."""
    unsynced_at: datetime | None = None
    """When a drain outlasted its deadline, because the live route was not the published one."""
    is_failing: bool = False
    """Whether the candidate does not count as capacity: most requests fail, or a user has said so."""
    awaits_pods: bool = False
    """Whether stable's pods were seen starting."""
    was_stable_emptied: bool = False
    """Whether the removal of stable's last replicas had been published, which a late sync may yet apply."""
    was_selected_alone: bool = False
    """The same for a Service that selects only the candidate."""
    has_restored: bool = False
    """Whether it is or was at `RESTORING`."""

    def with_deadline(self, limits: TimeLimits, moved_at: datetime) -> "Abort":
        """Set the deadline of the current wait. `moved_at` is the rollout's last move, such as a new wait."""
        if self.since is None or self.unsynced_at is not None or self.waits_without_deadline:
            deadline = None
        elif self.awaits_pods:
            deadline = moved_at + limits.load
        else:
            deadline = self.since + (limits.reload if self.stage is Stage.RESTORING else limits.drain)
        return replace(self, deadline=deadline)

    @property
    def is_rollback(self) -> bool:
        """Return whether stable gets its replicas back, and not only its traffic."""
        return self.cause not in (Cause.NONE, Cause.REPLACED)

    @property
    def is_routine(self) -> bool:
        """Return whether the candidate leaves although nothing has failed, and nobody has asked for it."""
        return self.cause in (Cause.SUPERSEDED, Cause.POSTPONED)

    @property
    def has_traffic_to_move(self) -> bool:
        return self.stage in (Stage.RECORDED, Stage.RESTORING)

    @property
    def waits_without_deadline(self) -> bool:
        return self.is_routine and self.has_traffic_to_move


_NO_ABORT = Abort()


def read_abort(state: "State") -> Abort:
    published = state.published
    cause = _find_cause(state)
    has_restored = published.step == RESTORING_STEP
    if cause is Cause.NONE and not (has_restored or published.failing or state.since.drain):
        return _NO_ABORT
    abort = Abort(
        cause=cause,
        stage=_find_stage(state, cause),
        since=_parse(state.since.drain),
        unsynced_at=_parse(state.since.unsynced),
        is_failing=published.failing,
        awaits_pods=published.awaitsPods,
        was_stable_emptied=published.emptied,
        was_selected_alone=state.selectedAlone == state.attempt,
        has_restored=has_restored,
    )
    return abort.with_deadline(state.limits, parse_timestamp(state.since.last_progress))


def _find_cause(state: "State") -> Cause:
    phase = state.phase
    if phase is not RolloutPhase.ROLLING_BACK:
        return Cause.REPLACED if phase.abandons_candidate and not state.is_replacing_load else Cause.NONE
    if state.superseded == state.attempt:
        return Cause.POSTPONED if state.is_postponed else Cause.SUPERSEDED
    if state.forced == state.attempt:
        return Cause.FORCED
    return Cause.FAILED if state.rejected is not None and state.rejected.why == "failed" else Cause.REQUESTED


def _find_stage(state: "State", cause: Cause) -> Stage:
    if state.published.has_traffic and state.published.step == RESTORING_STEP:
        return Stage.RESTORING
    if state.published.has_traffic and cause is not Cause.NONE:
        return Stage.RECORDED
    if state.since.drain is not None:
        return Stage.DRAINING
    return Stage.NONE if cause is Cause.NONE else Stage.STOPPING


def write_abort(state: "State", abort: Abort) -> "State":
    """Store an abort's progress. Its stage follows from this and the traffic; `write_cause` has its cause."""
    published = replace(
        state.published,
        step=RESTORING_STEP if abort.has_restored else state.published.step,
        emptied=abort.was_stable_emptied,
        failing=abort.is_failing,
        awaitsPods=abort.awaits_pods,
    )
    return replace(
        state,
        published=published,
        since=replace(state.since, drain=_format(abort.since), unsynced=_format(abort.unsynced_at)),
        selectedAlone=state.attempt if abort.was_selected_alone else state.selectedAlone,
    )


def write_cause(state: "State", cause: Cause) -> "State":
    """Store why the candidate leaves in this attempt. `REQUESTED` gives a routine return its deadlines."""
    is_routine = cause in (Cause.SUPERSEDED, Cause.POSTPONED)
    forced = state.attempt if cause is Cause.FORCED else state.forced
    return replace(state, superseded=state.attempt if is_routine else None, forced=forced)


def write_wait(state: "State", start: datetime | None) -> "State":
    """Start the current wait, or end it with None."""
    return replace(state, since=replace(state.since, drain=_format(start), unsynced=None))


def copy_wait(source: "Since", target: "Since") -> "Since":
    return replace(target, drain=source.drain, unsynced=source.unsynced)


def _parse(timestamp: str | None) -> datetime | None:
    return parse_timestamp(timestamp) if timestamp is not None else None


def _format(time: datetime | None) -> str | None:
    return format_timestamp(time) if time is not None else None
