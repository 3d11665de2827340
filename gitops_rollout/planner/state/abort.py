"""A return to stable as one value: its cause, its stage and its deadline.

The rollout file stores it in eight keys. Only this module reads them, and `State.abort` returns the value.
Only `abort.record` writes them.
"""

from dataclasses import dataclass, replace
from datetime import datetime
from enum import Enum, auto
from typing import Protocol

from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.time_limits import TimeLimits
from gitops_rollout.planner.state.timestamps import parse_timestamp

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

    def with_deadline(self, limits: TimeLimits, moved_at: datetime) -> Abort:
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


class _Published(Protocol):
    @property
    def step(self) -> str | None: ...
    @property
    def has_traffic(self) -> bool: ...
    @property
    def failing(self) -> bool: ...
    @property
    def emptied(self) -> bool: ...
    @property
    def awaitsPods(self) -> bool: ...  # noqa: N802


class _Since(Protocol):
    @property
    def drain(self) -> str | None: ...
    @property
    def unsynced(self) -> str | None: ...
    @property
    def last_progress(self) -> str: ...


class _Rejected(Protocol):
    @property
    def why(self) -> str: ...


class _State(Protocol):
    """The members of `model.State` from which an abort follows."""

    @property
    def attempt(self) -> int: ...
    @property
    def phase(self) -> RolloutPhase: ...
    @property
    def published(self) -> _Published: ...
    @property
    def since(self) -> _Since: ...
    @property
    def limits(self) -> TimeLimits: ...
    @property
    def rejected(self) -> _Rejected | None: ...
    @property
    def superseded(self) -> int | None: ...
    @property
    def forced(self) -> int | None: ...
    @property
    def selectedAlone(self) -> int | None: ...  # noqa: N802
    @property
    def is_postponed(self) -> bool: ...
    @property
    def is_replacing_load(self) -> bool: ...


def read_abort(state: _State) -> Abort:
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


def _find_cause(state: _State) -> Cause:
    phase = state.phase
    if phase is not RolloutPhase.ROLLING_BACK:
        return Cause.REPLACED if phase.abandons_candidate and not state.is_replacing_load else Cause.NONE
    if state.superseded == state.attempt:
        return Cause.POSTPONED if state.is_postponed else Cause.SUPERSEDED
    if state.forced == state.attempt:
        return Cause.FORCED
    return Cause.FAILED if state.rejected is not None and state.rejected.why == "failed" else Cause.REQUESTED


def _find_stage(state: _State, cause: Cause) -> Stage:
    if state.published.has_traffic and state.published.step == RESTORING_STEP:
        return Stage.RESTORING
    if state.published.has_traffic and cause is not Cause.NONE:
        return Stage.RECORDED
    if state.since.drain is not None:
        return Stage.DRAINING
    return Stage.NONE if cause is Cause.NONE else Stage.STOPPING


def _parse(timestamp: str | None) -> datetime | None:
    return parse_timestamp(timestamp) if timestamp is not None else None
