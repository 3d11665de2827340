"""Decide how long to wait after status 429. A rate limit says nothing about a revision. No I/O."""

from contextlib import suppress
from datetime import datetime
from email.utils import parsedate_to_datetime

_MAX_TRIES = 7
"""The pause doubles, so that these outlast a limit for each minute."""
_MAX_PAUSE = 90
_MAX_TOTAL = 600


class RateLimited(Exception):
    def __init__(self, server: str) -> None:
        super().__init__(f"{server} keeps answering with status 429; raise its rate limit, or try later")


def choose_pause(tries: int, retry_after: float, *, first_pause: float, waited: float) -> float | None:
    """Return the seconds until the next try, or None to give up. `waited` covers the whole probe."""
    pause: float = max(retry_after, first_pause * 2 ** (tries - 1))
    return pause if tries < _MAX_TRIES and pause <= _MAX_PAUSE and waited + pause <= _MAX_TOTAL else None


def parse_retry_after(header: str, now: datetime) -> float:
    """Read the header as seconds or as a date; 0 if it is neither."""
    with suppress(ValueError):
        return max(0, float(header))
    with suppress(ValueError, TypeError, OverflowError):
        return max(0, (parsedate_to_datetime(header) - now).total_seconds())
    return 0
