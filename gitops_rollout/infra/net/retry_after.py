"""Obey the Retry-After header: parse it, and pause the requests to a server until it has passed."""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from threading import Lock

from gitops_rollout.api.json_values import parse_natural

LONGEST_PAUSE = 3600
"""In seconds. Capped so that a faulty proxy cannot block the service's requests indefinitely."""


def parse_retry_after(header: str, date: str = "") -> float | None:
    """Return the seconds to wait, given as a number or as an HTTP date; None for anything else.

    A date counts from the response's `date`, if it has one, because our clock may differ from the server's.
    """
    if (seconds := parse_natural(header.strip())) is not None:
        return float(seconds)
    try:
        now = parsedate_to_datetime(date) if date else datetime.now(UTC)
        return max(0.0, (parsedate_to_datetime(header) - now).total_seconds())
    except ValueError, TypeError, OverflowError:
        return None


@dataclass
class Pauses:
    """The time until which each server has asked for no requests. Thread-safe."""

    clock: Callable[[], float] = time.monotonic
    sleep: Callable[[float], None] = time.sleep
    _until: dict[str, float] = field(default_factory=dict)
    _lock: Lock = field(default_factory=Lock)

    def start(self, server: str, seconds: float) -> None:
        """Start a pause, unless a longer one is already running."""
        with self._lock:
            now = self.clock()
            self._until = {name: until for name, until in self._until.items() if until > now}
            self._until[server] = max(self._until.get(server, now), now + min(seconds, LONGEST_PAUSE))

    def wait(self, server: str, deadline: float) -> bool:
        """Sleep until the pause is over. Return False at once if it lasts until the deadline."""
        while (until := self._until.get(server, -math.inf)) > (now := self.clock()):
            if until >= deadline:
                return False
            self.sleep(until - now)
        return True
