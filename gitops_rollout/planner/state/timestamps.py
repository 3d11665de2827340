"""Format and parse the timestamps in the rollout file, and compute the end of a soak."""

from datetime import datetime, timedelta
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from gitops_rollout.planner.state.model import State


def format_timestamp(now: datetime) -> str:
    """Format a UTC time for the rollout file."""
    return f"{now.isoformat()[:19]}Z"


def parse_timestamp(timestamp: str) -> datetime:
    """Parse a timestamp from the rollout file."""
    return datetime.fromisoformat(timestamp)


def soak_ends_at(state: "State", soak_length: int) -> datetime | None:
    """Return when the current step's soak ends; None while it is paused or has not started."""
    since = state.since
    # `proven` is when the soak started.
    if since.proven is None or since.paused is not None:
        return None
    return parse_timestamp(since.proven) + timedelta(seconds=soak_length + since.pausedSeconds)
