"""The workers that a router knows: each of one revision and role, registered for a time.

A pod's address is given to another pod when it is gone: an address is registered once, and who does not renew
it loses it.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field

from gitops_rollout.api.router_api import Crew, Known


@dataclass(eq=False, slots=True)
class Worker:
    """One server of a model; `until`: when its registration ends, on the clock of its registry."""

    name: str
    url: str
    revision: str
    role: str
    until: float = float("inf")
    routable: bool = False
    late: int = 0
    """How often in a row it did not say in time whether it answers: a busy one may be late."""
    busy: int = 0
    """Requests that it is answering now."""

    @property
    def authority(self) -> str:
        """Give host and port."""
        return self.url.partition("://")[2]

    @contextmanager
    def answering(self) -> Iterator[None]:
        """Count a request that it answers, as long as it lasts."""
        self.busy += 1
        try:
            yield
        finally:
            self.busy -= 1


@dataclass
class Workers:
    """All workers by name, and the requests that need each revision."""

    clock: Callable[[], float]
    known: dict[str, Worker] = field(default_factory=dict)
    flights: Counter[str] = field(default_factory=Counter)

    def register(self, worker: Worker) -> Worker:
        """Take in a worker; one that is known stays the same, and is renewed."""
        for name, other in list(self.known.items()):
            if name == worker.name or other.url == worker.url:
                same = (other.name, other.url, other.revision, other.role)
                if same == (worker.name, worker.url, worker.revision, worker.role):
                    other.until = worker.until
                    return other
                del self.known[name]
        self.known[worker.name] = worker
        return worker

    def replace(self, source: str, workers: Iterable[Worker]) -> None:
        """Take in all that a source shows now; their names begin with it, and who is gone is forgotten."""
        shown = {worker.name: worker for worker in workers}
        for name in [one for one in self.known if one.startswith(source) and one not in shown]:
            del self.known[name]
        for worker in shown.values():
            self.register(worker)

    def forget(self, name: str) -> bool:
        """Send a worker nothing more; what it is answering goes on. Says whether it was known."""
        return self.known.pop(name, None) is not None

    def __iter__(self) -> Iterator[Worker]:
        """Give those whose registration lasts; the others are forgotten."""
        now = self.clock()
        self.known = {name: one for name, one in self.known.items() if one.until > now}
        return iter(tuple(self.known.values()))

    def idlest(self, role: str, revision: str, but: Collection[Worker] = ()) -> Worker | None:
        """Give the worker that answers the fewest requests, of those that answer; None: there is none."""
        fit = (one for one in self._of(role, revision) if one.routable and one not in but)
        return min(fit, key=lambda one: one.busy, default=None)

    def last_hope(self, role: str, revision: str) -> Worker | None:
        """Give one that did not answer when it was asked last: where there is no other it may do by now."""
        return min(self._of(role, revision), key=lambda one: one.busy, default=None)

    def _of(self, role: str, revision: str) -> Iterator[Worker]:
        return (one for one in self if (one.role, one.revision) == (role, revision))

    @contextmanager
    def needed(self, revisions: Collection[str]) -> Iterator[None]:
        """Count a request for each revision whose workers it needs, as long as it lasts."""
        self.flights.update(revisions)
        try:
            yield
        finally:
            self.flights.subtract(revisions)

    def by_revision(self) -> Mapping[str, Known]:
        """Give what is known of each revision."""
        found: dict[str, dict[str, Crew]] = {name: {} for name, many in self.flights.items() if many}
        for one in self:
            crews = found.setdefault(one.revision, {})
            crew = crews.get(one.role, Crew())
            crews[one.role] = Crew(crew.registered + 1, crew.routable + one.routable)
        return {name: Known(crews, self.flights[name]) for name, crews in found.items()}
