"""Track which passes are running and which pipelines have finished one.

The health probes use this to detect a hanging pass, and the scheduler to defer a requested pass. It does no
I/O: times are arguments, in seconds of the monotonic clock.
"""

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

    def record_start(self, pipeline: str, now: float) -> None:
        self.running_since[pipeline] = now

    def record_end(self, pipeline: str) -> None:
        """Record that a pass has ended, successfully or not."""
        self.running_since.pop(pipeline, None)
        self.finished_once.add(pipeline)

    def hung_pipelines(self, now: float) -> list[str]:
        """Return the pipelines whose pass hangs. Only a restart of the process ends such a pass."""
        return sorted(
            name for name, since in tuple(self.running_since.items()) if now - since > HUNG_AFTER_SECONDS
        )

    def awaiting_first_pass(self, pipelines: Collection[str]) -> list[str]:
        """Return those of `pipelines` that have not finished a pass yet."""
        return sorted({*pipelines} - self.finished_once)
