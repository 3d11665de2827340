"""Run urgent passes beside a long pass, so that no abort or automatic rollback waits for it to end.

They run in a thread, with a copy of the cache. Whatever would have started a pass starts one: the interval, a
webhook or a change in the cluster. The long pass then loses its race to push, and plans again only the
workloads that have changed.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import count
from threading import Event, Thread

from gitops_rollout.service.trigger import FOLLOW_UP_SECONDS

LONG_PASS_SECONDS = 2.0
"""The age of a pass at which the first urgent pass starts."""


@dataclass(frozen=True, slots=True)
class UrgentPasses:
    run: Callable[[str, int], None]
    """Runs one, given the pipeline's name and a number that counts up."""
    _requests: dict[str, Event] = field(default_factory=dict)
    _turns: dict[str, Iterator[int]] = field(default_factory=dict)

    def request(self, name: str) -> None:
        """Start an urgent pass if the pipeline is in a long pass."""
        if (requested := self._requests.get(name)) is not None:
            requested.set()

    @contextmanager
    def beside_pass(self, name: str, interval: float) -> Iterator[None]:
        """Run urgent passes for as long as the block takes."""
        ended = Event()
        requested = self._requests[name] = Event()
        turns = self._turns.setdefault(name, count())

        def repeat() -> None:
            ended.wait(LONG_PASS_SECONDS)
            while not ended.is_set():
                self.run(name, next(turns))
                if not ended.wait(FOLLOW_UP_SECONDS):
                    requested.wait(interval)
                    requested.clear()

        thread = Thread(target=repeat)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            self._requests.pop(name).set()
            thread.join()
