"""Decide whether an open page is current.

A page has the `Freshness.stamp` of its rendering, and asks for the present one every few seconds. These short
requests hold none of the six connections that a browser has for all its tabs, as an event stream would.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from secrets import token_hex

from gitops_rollout.api.settings.settings import Settings
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.service.dashboard.status_board import StatusBoard

_PROCESS = token_hex(4)
"""A restarted service, or another replica, counts its versions anew."""
_LEAST_PASS_SECONDS = 30
"""The time that a pass may take before it counts as late, unless the interval is longer."""


@dataclass(frozen=True, slots=True)
class Lag:
    """A pipeline whose passes fail, hang or are slow, so that its rows may be out of date."""

    pipeline: str
    since: str
    """The end of its last successful pass, in RFC 3339; empty if it has had none."""


@dataclass(frozen=True, slots=True)
class Freshness:
    place: str
    """The rollout that the page shows; empty for the list."""
    version: int
    lags: tuple[Lag, ...]

    @property
    def stamp(self) -> str:
        return " ".join([_PROCESS, str(self.version), *(lag.pipeline for lag in self.lags)])


def read_freshness(board: StatusBoard, settings: Settings | None, place: str, now: datetime) -> Freshness:
    """Call this before reading the board, so that a change in between causes a further refresh."""
    version, passed_at, late = board.version_of(place), dict(board.passed_at), {*board.pass_errors}
    if settings is not None:
        seconds = settings.interval + settings.jitter + max(settings.interval, _LEAST_PASS_SECONDS)
        late |= {
            pipeline.name
            for pipeline in settings.pipelines
            if pipeline.name not in passed_at or now - passed_at[pipeline.name] > timedelta(seconds=seconds)
        }
    lags = (
        Lag(name, format_timestamp(passed_at[name]) if name in passed_at else "")
        for name in sorted(late)
        if not place or place.startswith(f"{name}/")
    )
    return Freshness(place, version, tuple(lags))
