"""Track which passes are running and which pipelines have finished one.

The health probes use this to detect a pass that hangs or does not start, and the scheduler to defer a
requested pass. It does no I/O: times are arguments, in seconds of the monotonic clock.
"""

import math
from collections.abc import Collection
from dataclasses import dataclass, field

HUNG_AFTER_SECONDS = 1800.0
"""A pass that runs longer than this is considered hung. Every request that it makes times out far sooner."""


@dataclass(slots=True)
class Liveness:
    """The progress of passes, by pipeline name."""

    running_since: dict[str, float] = field(default_factory=dict)
    """Pipeline → the start time of its running pass."""
    finished_once: set[str] = field(default_factory=set)
    """The pipelines that have finished at least one pass since the process started."""
    _idle_since: dict[str, float] = field(default_factory=dict)
    """Pipeline → the end of its last pass, or the time since which passes are expected."""
    _longest_idle: float = math.inf

    def expect_passes(self, pipelines: Collection[str], within: float, now: float) -> None:
        """Expect each of these pipelines to start a pass `within` seconds from now, and from each end."""
        self._idle_since, self._longest_idle = dict.fromkeys(pipelines, now), within

    def record_start(self, pipeline: str, now: float) -> None:
        self.running_since[pipeline] = now

    def record_end(self, pipeline: str, now: float) -> None:
        """Record that a pass has ended, successfully or not."""
        self._idle_since[pipeline] = now
        self.running_since.pop(pipeline, None)
        self.finished_once.add(pipeline)

    def hung_pipelines(self, now: float) -> list[str]:
        """Return the pipelines whose pass hangs. Only a restart of the process ends such a pass."""
        return sorted(
            name for name, since in tuple(self.running_since.items()) if now - since > HUNG_AFTER_SECONDS
        )

    def stalled_pipelines(self, now: float) -> list[str]:
        """Return the pipelines whose next pass is long overdue."""
        idle = tuple(self._idle_since.items())
        return sorted(
            name
            for name, since in idle
            if name not in self.running_since and now - since > self._longest_idle
        )

    def forget(self, pipeline: str) -> None:
        self.finished_once.discard(pipeline)
        self._idle_since.pop(pipeline, None)

    def awaiting_first_pass(self, pipelines: Collection[str]) -> list[str]:
        """Return those of `pipelines` that have not finished a pass yet."""
        return sorted({*pipelines} - self.finished_once)
