"""Faults that begin at a drawn time and last for up to hours, so that they meet loads and soaks."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import partial
from random import Random

from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source_edits import SourceEdits
from gitops_rollout.preview.simulate.world import World

_MINUTE = timedelta(minutes=1)
_EVICTIONS = 3


@dataclass(frozen=True, slots=True)
class Event:
    time: datetime
    actor: str
    act: Callable[[], str]
    """Returns a description for the timeline."""


@dataclass
class Disruptions:
    """The scheduled events. Their random draws do not affect which actor is next."""

    world: World
    events: list[Event] = field(default_factory=list)
    git_outage: tuple[timedelta, timedelta | None, bool] | None = None
    """The arguments of a `GitOutage` that has just begun."""

    def draw(self, faults: Faults, load_time: timedelta) -> None:
        """Schedule the faults. Call it just before the source changes to the new spec."""
        world = self.world
        rng = Random(f"disruptions {world.seed}")  # noqa: S311  # runs are reproducible
        horizon = 3 * load_time // _MINUTE + 20

        def draw_start() -> timedelta:
            return timedelta(seconds=rng.randrange(60 * horizon))

        def draw_length() -> timedelta:
            return rng.randint(20, 180) * _MINUTE

        if rng.random() < faults.closing_windows:
            self.close_window(min(rng.randint(3, horizon), 180))
        if rng.random() < faults.freezes:
            self.freeze(draw_start(), draw_length())
        if rng.random() < faults.timed_suspends:
            self.suspend(draw_start(), draw_length())
        if rng.random() < faults.node_drains:
            self.drain_node(draw_start(), load_time, rng)
        pool = world.scheduler.pool
        if pool and rng.random() < faults.queued_pods:
            self.queue_pods(draw_start() * rng.randrange(2), draw_length(), rng.randint(1, 3))
        if pool and rng.random() < faults.node_autoscaler:
            pool.node_delay = rng.randint(2, 20) * _MINUTE
        if pool and rng.random() < faults.unmatched_selector:
            self.misspell_selector(draw_length())
        self._draw_git_outage(faults, rng, draw_start(), draw_length())

    def _draw_git_outage(self, faults: Faults, rng: Random, start: timedelta, length: timedelta) -> None:
        if rng.random() < faults.git_outage:
            self.lose_git(
                start,
                length,
                rng.choice((None, timedelta(), length * rng.random())),
                was_fetched=rng.random() < 0.5,
            )

    def schedule(self, delay: timedelta, actor: str, act: Callable[[], str]) -> None:
        self.events.append(Event(self.world.now + delay, actor, act))
        self.events.sort(key=lambda event: event.time)

    def pop_due(self) -> Event | None:
        return self.events.pop(0) if self.events and self.events[0].time <= self.world.now else None

    def lose_git(
        self,
        start: timedelta,
        length: timedelta,
        abort_after: timedelta | None = None,
        *,
        was_fetched: bool = True,
    ) -> None:
        def begin() -> str:
            self.git_outage = length, abort_after, was_fetched
            return "Git goes down"

        self.schedule(start, "outside", begin)

    def close_window(self, minutes: int) -> None:
        self._edit(replace(self._edits, window_minutes=minutes))

    def freeze(self, start: timedelta, length: timedelta) -> None:
        self.schedule(start, "source", lambda: self._edit(replace(self._edits, freeze=True), "gets a freeze"))
        self.schedule(
            start + length,
            "source",
            lambda: self._edit(replace(self._edits, freeze=False), "ends the freeze"),
        )

    def suspend(self, start: timedelta, length: timedelta) -> None:
        self.schedule(start, "source", lambda: self._edit(replace(self._edits, suspend=True), "suspends"))
        self.schedule(
            start + length, "source", lambda: self._edit(replace(self._edits, suspend=False), "resumes")
        )

    def misspell_selector(self, length: timedelta) -> None:
        self._edit(replace(self._edits, unmatched_selector=True))
        self.schedule(
            length,
            "source",
            lambda: self._edit(replace(self._edits, unmatched_selector=False), "corrects the nodeSelector"),
        )

    def queue_pods(self, start: timedelta, length: timedelta, count: int) -> None:
        def queue() -> str:
            pool = self.world.scheduler.pool
            if pool is None:
                return ""
            for _ in range(count):
                pool.queue_foreign_pod(self.world.now, length, patience=length)
            return "another team queues pods"

        self.schedule(start, "outside", queue)

    def drain_node(self, start: timedelta, load_time: timedelta, rng: Random) -> None:
        """Evict a few pods, each when the one before has had the time to come back."""
        for number in range(rng.randint(1, _EVICTIONS)):
            self.schedule(start + number * (load_time + 2 * _MINUTE), "pods", partial(self._evict, rng))

    def _evict(self, rng: Random) -> str:
        world = self.world
        ready = [pod for pod in world.controller.pods if pod.ready]
        if not ready or world.controller.hurt:
            return ""
        pod = rng.choice(ready)
        world.routers.record_failure(pod)
        world.controller.die(pod.uid)
        world.scheduler.evict(pod.uid, world.now)
        world.evictions += 1
        return "a node drain evicts a pod"

    @property
    def _edits(self) -> SourceEdits:
        return self.world.source.edits

    def _edit(self, edits: SourceEdits, description: str = "") -> str:
        world = self.world
        state = world.source_state
        world.source = world.source.with_edits(edits)
        world.source_state = world.source.state(state.name, state.replicas, state.mistake)
        return description
