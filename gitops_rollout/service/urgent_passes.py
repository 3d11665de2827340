"""Run urgent passes beside a long pass, so that no abort or automatic rollback waits for it to end.

They run in threads, each with a copy of the cache. Whatever would have started a pass starts one: the
interval, a webhook or a change in the cluster. The long pass then loses its race to push, and plans again
only the workloads that have changed.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import count
from threading import Event, Lock, Thread

from gitops_rollout.reconcile.urgent import LONG_PASS_SECONDS
from gitops_rollout.service.trigger import FOLLOW_UP_SECONDS


class StopSource(Enum):
    """Where an urgent pass looks for stops. Each has its own thread, so a hanging one delays no other."""

    CLUSTER = auto()
    """The output branch, the pods, and the probes that have finished."""
    METRICS = auto()
    COMMENTS = auto()


@dataclass(slots=True)
class _Lane:
    """The urgent passes of one pipeline for one source."""

    requested: Event = field(default_factory=Event)
    running: Lock = field(default_factory=Lock)
    turns: Iterator[int] = field(default_factory=count)


@dataclass(frozen=True, slots=True)
class UrgentPasses:
    run: Callable[[str, int, StopSource], None]
    """Runs one, given the pipeline's name and a number that counts up."""
    _lanes: dict[str, dict[StopSource, _Lane]] = field(default_factory=dict)

    def request(self, name: str) -> None:
        """Start urgent passes if the pipeline is in a long pass."""
        for lane in self._lanes.get(name, {}).values():
            lane.requested.set()

    @contextmanager
    def beside_pass(self, name: str, interval: float) -> Iterator[None]:
        """Run urgent passes for as long as the block takes. The next pass does not wait for them."""
        ended = Event()
        lanes = self._lanes.setdefault(name, {source: _Lane() for source in StopSource})

        def repeat(source: StopSource, lane: _Lane, requested: Event) -> None:
            ended.wait(LONG_PASS_SECONDS)
            while not ended.is_set():
                with lane.running:
                    if ended.is_set():
                        return
                    self.run(name, next(lane.turns), source)
                if not ended.wait(FOLLOW_UP_SECONDS):
                    requested.wait(interval)
                    requested.clear()

        for source, lane in lanes.items():
            lane.requested = Event()
            Thread(target=repeat, args=(source, lane, lane.requested)).start()
        try:
            yield
        finally:
            ended.set()
            self.request(name)

    def close(self) -> None:
        """Wait for the urgent passes that have outlasted their long pass."""
        for lanes in self._lanes.values():
            for lane in lanes.values():
                with lane.running:
                    pass
