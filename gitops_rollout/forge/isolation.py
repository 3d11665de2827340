"""Keep a forge error on one gate from stopping the others, and a cosmetic write from stopping anything.

A cosmetic write is one that no merge depends on, such as a label, a text or a reply. If the forge refuses
one, it is paused for a while, because every attempt counts against the forge's write limit.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.forge.cache import ForgeCache
from gitops_rollout.output.gates.metadata import GateMetadata

_PAUSE_MINUTES = 30
_MAX_SECONDS_LOST = 20
"""A sync ends once failed requests have taken this long. The next pass may be a rollback."""


@dataclass
class FailureIsolation:
    """Turns the forge errors of one sync into warnings, and records their consequences."""

    cache: ForgeCache
    warn: Callable[[Exception], None]
    _now: float = field(default_factory=time.time)
    _held: set[WorkloadKey] = field(default_factory=set)
    _failed_writes: set[str] = field(default_factory=set)
    _seconds_lost: float = 0.0

    def begin(self, now: datetime) -> None:
        """Forget the refusals whose pause is over, and warn of the others."""
        self._now = now.timestamp()
        for name, (refused_at, message) in list(self.cache.refused_writes.items()):
            if 0 <= self._now - refused_at < _PAUSE_MINUTES * 60:
                self.warn(ForgeRefused(message))
            else:
                del self.cache.refused_writes[name]

    @contextmanager
    def isolate(self, *gates: GateMetadata) -> Iterator[None]:
        """Continue after a forge error in this block, but hold the workloads of `gates`."""
        began = time.monotonic()
        try:
            yield
        except (ForgeRefused, ForgeChanged, ForgeUnavailable) as error:
            self.hold(*gates)
            self._seconds_lost += time.monotonic() - began
            if isinstance(error, ForgeUnavailable) and self._seconds_lost > _MAX_SECONDS_LOST:
                raise
            self.warn(error)

    @contextmanager
    def cosmetic(self, name: str) -> Iterator[None]:
        """Isolate a cosmetic write, and pause it if it fails. `name` describes and identifies it."""
        with self.isolate():
            try:
                yield
            except ForgeRefused as error:
                message = f"{name} is refused, and tried again every {_PAUSE_MINUTES} minutes: {error}"
                self.cache.refused_writes[name] = (self._now, message)
                raise ForgeRefused(message) from None
            except ForgeChanged, ForgeUnavailable:
                self._failed_writes.add(name)
                raise
            self.cache.refused_writes.pop(name, None)

    def is_paused(self, name: str) -> bool:
        """Check whether a cosmetic write was refused recently, or has failed in this sync."""
        return name in self.cache.refused_writes or name in self._failed_writes

    def hold(self, *gates: GateMetadata) -> None:
        """Note that an abort, a closing or a failed check may have been missed on these gates."""
        self._held.update(key for gate in gates for key, _ in gate.workload_attempts)

    def is_held(self, gate: GateMetadata) -> bool:
        """Check whether a gate must be neither merged nor reopened in this sync."""
        return any(key in self._held for key, _ in gate.workload_attempts)


def raise_error(error: Exception) -> None:
    """A `warn` function for callers that want no isolation."""
    raise error
