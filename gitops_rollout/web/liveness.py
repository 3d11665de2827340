"""Whether the service lives and is ready, pipeline by pipeline. Pure: instants are arguments, in seconds."""

from collections.abc import Collection
from dataclasses import dataclass, field

HUNG = 1800.0
"""A pass that is on for longer than this hangs: everything that it asks has a deadline far below."""


@dataclass(slots=True)
class Liveness:
    """When passes began and ended."""

    on: dict[str, float] = field(default_factory=dict)
    done: set[str] = field(default_factory=set)

    def began(self, pipeline: str, now: float) -> None:
        """Note that a pass begins."""
        self.on[pipeline] = now

    def ended(self, pipeline: str) -> None:
        """Note that it has ended, however."""
        self.on.pop(pipeline, None)
        self.done.add(pipeline)

    def hangs(self, now: float) -> list[str]:
        """Name the pipelines whose pass hangs: only a new process helps."""
        return sorted(name for name, since in tuple(self.on.items()) if now - since > HUNG)

    def missing(self, pipelines: Collection[str]) -> list[str]:
        """Name those that nobody has looked at since the start."""
        return sorted({*pipelines} - self.done)
