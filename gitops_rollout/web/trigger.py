"""Asks for passes before their time, and loses nobody who rings while one is on."""

from collections.abc import Callable
from dataclasses import dataclass, field

from gitops_rollout.web.liveness import Liveness

GAP = 1.0
"""So many seconds are between a pass and the next one that was rung for: many may ring at once."""


@dataclass(frozen=True, slots=True)
class Trigger:
    """Any number of threads may ring. `call` starts the pass of a pipeline in so many seconds."""

    liveness: Liveness
    call: Callable[[str, float], None]
    _rung: set[str] = field(default_factory=set)

    def ring(self, pipeline: str) -> None:
        """Ask for a pass: now, or after the one that is on, for that may have looked already."""
        # Noted before the question whether one is on: a pass that ends in between sees the note.
        self._rung.add(pipeline)
        if pipeline not in self.liveness.on:
            self._rung.discard(pipeline)
            self.call(pipeline, 0.0)

    def over(self, pipeline: str) -> None:
        """A pass is over, and another one may begin."""
        if pipeline in self._rung:
            self._rung.discard(pipeline)
            self.call(pipeline, GAP)
