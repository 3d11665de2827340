"""A cache whose values are loaded by one background thread, so that viewers cannot overload a backend.

However many viewers there are, one load runs at a time, and a value is reloaded only when it has expired.
A value that was slow to load lives longer. Nothing is loaded while nobody looks.
"""

import logging
import time
from collections import OrderedDict
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from threading import Condition, Thread

log = logging.getLogger("gitops_rollout")

_REST_FACTOR = 10
"""A value lives at least this many times as long as its load took."""
_MAX_STALE_SECONDS = 300
"""A value that expired longer ago is dropped: after a night without viewers it would pass for current."""


@dataclass(slots=True)
class BackgroundCache[Value]:
    """Thread-safe. A value expires after `lifetime` seconds, and is still returned while it is reloaded."""

    lifetime: float
    capacity: int = 128
    """The most values that are kept, and the most loads that may be pending."""
    clock: Callable[[], float] = time.monotonic
    _entries: OrderedDict[Hashable, tuple[Value | None, float]] = field(default_factory=OrderedDict)
    """Each value with the time at which it expires; the least recently loaded comes first."""
    _queue: dict[Hashable, Callable[[], Value]] = field(default_factory=dict)
    """The pending loads. The first is running."""
    _changed: Condition = field(default_factory=Condition)

    def get(self, key: Hashable, load: Callable[[], Value], wait: float = 0) -> Value | None:
        """Return the cached value, after waiting up to `wait` seconds for a due load; None without one."""
        with self._changed:
            if key in self._entries and self._entries[key][1] + _MAX_STALE_SECONDS < self.clock():
                del self._entries[key]
            is_due = key not in self._entries or self._entries[key][1] <= self.clock()
            if is_due and key not in self._queue and len(self._queue) < self.capacity:
                if not self._queue:
                    Thread(target=self._load_queued, name="dashboard-cache", daemon=True).start()
                self._queue[key] = load
                # Only this caller waits, so a backend that hangs cannot tie up the web server's threads.
                self._changed.wait_for(lambda: key not in self._queue, wait)
            return self._entries[key][0] if key in self._entries else None

    def _load_queued(self) -> None:
        more = True
        while more:
            with self._changed:
                key, load = next(iter(self._queue.items()))
            started, value = self.clock(), None
            try:
                value = load()
            except Exception:  # a bug must be logged, but must not stop the other loads
                log.exception("dashboard: unexpected error; please report it")
            now = self.clock()
            with self._changed:
                self._entries.pop(key, None)
                self._entries[key] = value, now + max(self.lifetime, _REST_FACTOR * (now - started))
                if len(self._entries) > self.capacity:
                    self._entries.popitem(last=False)
                del self._queue[key]
                more = bool(self._queue)
                self._changed.notify_all()
