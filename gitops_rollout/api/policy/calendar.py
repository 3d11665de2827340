"""Deployment windows and freezes, which decide when a rollout may advance.

A rollout may advance while one of its policy's windows is open (or it has none) and no freeze is active. In
doubt the calendar is closed: a freeze without an end never expires, and a window that cannot be computed
never opens. Rollbacks and aborts do not consult the calendar.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Annotated
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError
from pydantic import (
    AfterValidator,
    BeforeValidator,
    Field,
    WithJsonSchema,
)

from gitops_rollout.api.base_model import DURATION_SCHEMA
from gitops_rollout.api.duration import format_duration, parse_duration_value
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Json, text
from gitops_rollout.api.policy.fields import (
    DURATION,
    StoredModel,
)
from gitops_rollout.api.spelling.instants import parse_instant, parse_zone
from gitops_rollout.api.value_model import UNCOMPARED, Derived, Items, OrNull, ValueModel

LONGEST_WINDOW = 31 * 86_400
_CRON_FIELD = re.compile(r"[0-9A-Za-z*,/#-]{1,80}", re.ASCII)
_NAMESPACE = re.compile(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", re.ASCII)
_A_MONDAY = datetime(2001, 1, 1, tzinfo=UTC)
_MAX_ADJACENT_WINDOWS = 5_000
"""After this many consecutive windows without a gap, the calendar counts as open forever."""


def check_cron(cron: str) -> str:
    """Return `cron` if it has five fields and ever fires; otherwise raise ValueError for the user.

    The syntax is that of Debian's cron(8): 0 and 7 are Sunday, names such as MON are accepted, and if both
    date and weekday are restricted, a day matches by either.
    """
    fields = cron.split()
    if len(fields) != 5 or not all(map(_CRON_FIELD.fullmatch, fields)):
        raise ValueError(
            f"{cron[:40]!r} is not a cron expression; write five fields (minute, hour, day, month, "
            'weekday), such as "0 9 * * 1-5"'
        )
    try:
        next(CronSim(cron, _A_MONDAY))
    except StopIteration:
        raise ValueError(f"{cron[:40]!r} matches no date; write a day that exists") from None
    except (CronSimError, ValueError, AssertionError) as error:
        raise ValueError(f"{cron[:40]!r} is not a cron expression: {str(error)[:60].lower()}") from None
    return cron


def check_length(duration: int) -> int:
    """Return `duration` if it is a valid window length; otherwise raise ValueError for the user."""
    if not 0 < duration <= LONGEST_WINDOW:
        raise ValueError("a window must last more than 0 seconds and at most 31d")
    return duration


_Length = Annotated[
    int, BeforeValidator(parse_duration_value), AfterValidator(check_length), DURATION_SCHEMA, DURATION
]


class Window(StoredModel):
    """One window: when it opens and for how long."""

    cron: Annotated[str, AfterValidator(check_cron)] = Field(
        description="When the window opens, in cron syntax: minute, hour, day, month, weekday, such as "
        '"0 9 * * 1-5".'
    )
    """A start in a skipped hour moves to the end of that hour; one in a repeated hour happens once."""
    duration: _Length = Field(description="How long the window stays open, such as 8h; at most 31d.")
    """Elapsed seconds, so an 8h window lasts 8 hours across a daylight saving change in `tz` too."""
    tz: Annotated[str, AfterValidator(parse_zone)] = Field(
        description="The time zone of the cron line, such as Europe/Berlin or UTC."
    )

    def __post_init__(self) -> None:
        check_cron(self.cron)
        check_length(self.duration)
        parse_zone(self.tz)

    def end(self, now: datetime) -> datetime | None:
        """Return when the window closes (UTC) if it is open at `now`, otherwise None."""
        try:
            latest = self._latest_start(now)
            end = latest + timedelta(seconds=self.duration) if latest else None
        except OverflowError:
            return None  # beyond the range of datetime, as after a freeze until 9999: treat as closed
        return end if end and end > now else None

    def next_start(self, now: datetime) -> datetime | None:
        """Return the first start after `now`, in UTC; None if none can be computed."""
        # In a repeated hour the search begins at the hour's first occurrence, so skip starts up to `now`.
        return next((opening for opening in self._starts(now, reverse=False) if opening > now), None)

    def _latest_start(self, now: datetime) -> datetime | None:
        # Starts within a repeated hour belong to its first occurrence. During the second one, search back
        # from a day later so that none is missed.
        local = now.astimezone(ZoneInfo(self.tz))
        start = now + timedelta(days=1 if local.fold else 0, seconds=1)
        return next((opening for opening in self._starts(start, reverse=True) if opening <= now), None)

    def _starts(self, start: datetime, *, reverse: bool) -> Iterator[datetime]:
        # Python compares datetimes of one zone by wall-clock time, so yield only UTC.
        try:
            local = start.astimezone(ZoneInfo(self.tz)).replace(microsecond=0)
            for opening in CronSim(self.cron, local, reverse=reverse):
                yield opening.astimezone(UTC)
        except OverflowError, ValueError:
            return  # beyond the range of datetime

    def __str__(self) -> str:
        return f'"{self.cron}" for {format_duration(self.duration)} {self.tz}'


def _parse_instant(value: Json) -> datetime:
    return parse_instant(text(value))


def _check_namespaces(value: tuple[str, ...]) -> tuple[str, ...]:
    if not value:
        raise ValueError("an empty list freezes nothing; leave namespaces out to freeze all of them")
    return value


def _check_namespace(value: str) -> str:
    if not _NAMESPACE.fullmatch(value):
        raise ValueError(
            f"{value[:40]!r} is not a namespace name; use at most 63 characters: a-z, 0-9 and inner dashes"
        )
    return value


_Instant = Annotated[datetime, BeforeValidator(_parse_instant), WithJsonSchema({"type": "string"})]
_Namespaces = Annotated[
    Items[Annotated[str, AfterValidator(_check_namespace)]], AfterValidator(_check_namespaces)
]


class Freeze(ValueModel):
    """A period in which no rollout advances."""

    name: Derived[str] = ""
    start: Annotated[_Instant | None, Field(alias="from")] = Field(
        None, description="Start of the freeze, such as 2026-12-20T00:00:00+01:00; immediately by default."
    )
    end: Annotated[_Instant | None, Field(alias="until")] = Field(
        None, description="End of the freeze, exclusive; by default it lasts until you remove the file."
    )
    reason: OrNull[str] = Field("", description="The reason, shown wherever a step waits.")
    namespaces: OrNull[_Namespaces] = Field((), description="Namespaces to freeze; all by default.")
    file: Annotated[Derived[str], UNCOMPARED] = ""
    document: Annotated[Derived[int], UNCOMPARED] = 0
    """The position of the YAML document in `file`, from 1."""

    def __post_init__(self) -> None:
        for instant in (self.start, self.end):
            if instant is not None and instant.utcoffset() is None:
                raise ValueError("a time needs an offset, such as 2026-12-20T00:00:00+01:00")
        if self.start is not None and self.end is not None and self.end <= self.start:
            raise ValueError("`until` must be later than `from`")

    def applies_to(self, namespace: str) -> bool:
        return not self.namespaces or namespace in self.namespaces

    def is_active(self, now: datetime) -> bool:
        """Return whether the freeze is active at `now`. The start is inclusive, the end exclusive."""
        return (self.start is None or self.start <= now) and (self.end is None or now < self.end)

    def __str__(self) -> str:
        # Both appear in gate descriptions, so reduce each to one short line.
        name, reason = (" ".join(value.split())[:200] for value in (self.name, self.reason))
        return f"freeze {name or 'without a name'}" + (f" ({reason})" if reason else "")


@dataclass(frozen=True, slots=True)
class Closure:
    """The reason why rollouts may not advance at the moment."""

    why: str
    until: datetime | None
    """When they may advance again (UTC); None if unknown, as with a freeze without an end."""
    since: datetime | None = None
    """When the closure began; None if unknown, as with a freeze without a start."""
    freezes: tuple[str, ...] = field(default=(), compare=False)
    """The names of the active freezes. Without one, only the windows are closed."""

    @property
    def hold(self) -> Hold:
        if not self.freezes:
            return Hold(HoldKind.WINDOW, self.why, until=self.until)
        remedy = "" if self.until else "end it, or remove its file"
        return Hold(HoldKind.FREEZE, self.why, self.freezes, self.until, remedy)


@dataclass(frozen=True, slots=True)
class Calendar:
    """The windows and freezes for workloads in one namespace."""

    windows: Sequence[Window]
    freezes: Sequence[Freeze]
    namespace: str

    def closure_at(self, now: datetime) -> Closure | None:
        """Return why rollouts may not advance at `now`; None if they may."""
        return current_closure(self.windows, self.freezes, self.namespace, now)

    def next_closing(self, now: datetime) -> datetime | None:
        """Return the next instant at which rollouts may no longer advance; None for never."""
        return next_closing_time(self.windows, self.freezes, self.namespace, now)


def current_closure(
    windows: Sequence[Window], freezes: Sequence[Freeze], namespace: str, now: datetime
) -> Closure | None:
    """Return why rollouts in `namespace` may not advance at `now`, an aware datetime; None if they may.

    Without windows, only freezes close the calendar. Overlapping windows are merged.
    """
    now = now.astimezone(UTC)
    applicable = [freeze for freeze in freezes if freeze.applies_to(namespace)]
    active = [freeze for freeze in applicable if freeze.is_active(now)]
    reasons = [str(freeze) for freeze in active]
    starts = [freeze.start for freeze in active if freeze.start is not None]
    if windows and _open_until(windows, now) is None:
        reasons.append("outside the windows " + ", ".join(map(str, windows)))
    since = min(starts).astimezone(UTC) if starts and len(starts) == len(reasons) else None
    if not reasons:
        return None
    names = tuple(freeze.name for freeze in active)
    return Closure("; ".join(reasons), _next_opening(windows, applicable, now), since, names)


def next_closing_time(
    windows: Sequence[Window], freezes: Sequence[Freeze], namespace: str, now: datetime
) -> datetime | None:
    """Return the next instant (UTC) at which the calendar closes: `now` if it is closed, None for never.

    More than `_MAX_ADJACENT_WINDOWS` consecutive windows count as never closing.
    """
    now = now.astimezone(UTC)
    applicable = [freeze for freeze in freezes if freeze.applies_to(namespace)]
    if any(freeze.is_active(now) for freeze in applicable):
        return now
    starts = [
        freeze.start.astimezone(UTC)
        for freeze in applicable
        if freeze.start is not None and freeze.start > now
    ]
    limit = min(starts, default=None)
    return _first_gap(windows, now, limit) if windows else limit


def _first_gap(windows: Sequence[Window], now: datetime, limit: datetime | None) -> datetime | None:
    """Find the first instant from `now` on that is in no window, or `limit` if that comes first."""
    at = now
    for _ in range(_MAX_ADJACENT_WINDOWS):
        if limit is not None and at >= limit:
            return limit
        end = _open_until(windows, at)
        if end is None:
            return at
        at = end
    return limit


def _next_opening(windows: Sequence[Window], freezes: Sequence[Freeze], now: datetime) -> datetime | None:
    """Find the first instant from `now` on that is in a window and in no freeze.

    Each iteration skips past a freeze or enters a window, so two iterations per freeze are enough.
    """
    at = now
    for _ in range(2 * len(freezes) + 2):
        active_ends = [freeze.end for freeze in freezes if freeze.is_active(at)]
        ends = [end for end in active_ends if end is not None]
        if len(ends) < len(active_ends):
            return None
        if ends:
            at = max(ends).astimezone(UTC)
        elif windows and _open_until(windows, at) is None:
            starts = [start for window in windows if (start := window.next_start(at)) is not None]
            if not starts:
                return None
            at = min(starts)
        else:
            return at
    return None


def _open_until(windows: Sequence[Window], at: datetime) -> datetime | None:
    """Return the latest end among the windows that are open at `at`; None if all are closed."""
    return max((end for window in windows if (end := window.end(at)) is not None), default=None)
