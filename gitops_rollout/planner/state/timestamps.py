"""Format and parse the timestamps in the rollout file."""

from datetime import datetime


def format_timestamp(now: datetime) -> str:
    """Format a UTC time for the rollout file."""
    return f"{now.isoformat()[:19]}Z"


def parse_timestamp(timestamp: str) -> datetime:
    """Parse a timestamp from the rollout file."""
    return datetime.fromisoformat(timestamp)
