"""A time in which nobody can read or write Git. The service watches with the production rules.

Its emergency stop reaches the cluster at once, as with direct apply or with on call at the keyboard. The sync
of each changed folder is paused until the stop is recorded. The others apply the last commit if they have it.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import timedelta

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import with_at
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.emergency_stop import MARK, EmergencyStop
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.actors.actions import Actor, Actors
from gitops_rollout.preview.simulate.actors.service import POLL_INTERVAL
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.guards.live_changes import Effect, LiveChange, Versions, find_live_changes
from gitops_rollout.reconcile.guards.outage import Outage, Watch
from gitops_rollout.reconcile.rendered_plan import RenderedPlan

_NEED_GIT = ("service", "people")


@dataclass
class GitOutage:
    actors: Actors
    length: timedelta
    abort_after: timedelta | None = None
    """When a user runs `abort`."""
    was_fetched: bool = True
    """Whether the sync tool has the last commit. Otherwise it applies nothing."""

    @property
    def world(self) -> World:
        return self.actors.world

    def take_turns(self) -> Iterator[Actor]:
        """Yield the actors until Git is back, and advance the clock between the service's passes."""
        world = self.world
        began = world.now
        outage = world.services[0].outage or Outage(began, 2 * POLL_INTERVAL.total_seconds())
        for service in world.services:
            service.drop_pushes()
            service.outage = outage
        for agent in () if self.was_fetched else world.sync_agents:
            agent.stall(began + self.length)
        while world.now < began + self.length:
            next_pass = world.now + POLL_INTERVAL
            if self.abort_after is not None and began + self.abort_after <= world.now:
                self.abort_after = None
                yield "on call", lambda: self.watch(Command.ABORT)
            yield "watch", self.watch
            tick = None
            while tick != world.tick and world.now < next_pass:
                tick = world.tick
                yield from (actor for actor in self.actors.regular_actors() if actor[0] not in _NEED_GIT)
            world.now = max(world.now, next_pass)
        yield "outside", lambda: "Git is back"

    def watch(self, command: Command | None = None) -> str:
        world, observer = self.world, self.actors.observer
        outside = replace(observer.outside_systems(), admission=None)
        if outside.cluster is None:
            return ""
        service = world.services[0]
        try:
            watch = service.watch(world.now, command, observer.observe, outside)
        except Refused:
            return ""
        for other in world.services[1:]:
            other.outage = service.outage
        if watch is None or watch.stop is None or watch.target is None:
            return ""
        return self._stop(watch, watch.stop, watch.target)

    def _stop(self, watch: Watch, stop: EmergencyStop, target: RenderedPlan) -> str:
        world = self.world
        cluster = ClusterObserver(lambda: ApiView(world))
        found = find_live_changes(watch, self._pair_services(watch, target), cluster.live)
        if not found.changes:
            return ""
        applied = [self._apply(change) for change in found.changes]
        stop = replace(stop, weight=100 if found.weight is None else found.weight)
        for agent in world.sync_agents:
            if any(_folder_of(change) == agent.folder.rpartition("/")[2] for change in found.changes):
                agent.paused_for = stop
        world.monitor.on_emergency_stop(world, watch, stop, applied)
        if found.having(Effect.TRAFFIC):
            leaving = target.state.stable if stop.is_rollback else stop.revision
            return f"lowers the traffic of {leaving} to {stop.weight}% without Git"
        return "grows stable without Git" if found.having(Effect.GROWTH) else "marks the rollout as aborted"

    def _apply(self, change: LiveChange) -> tuple[Manifest, Manifest]:
        """Change a live object, and return it before and after."""
        world = self.world
        before = world.cluster.live[Manifest(b"", change.live).key]
        value = change.manifest or with_at(before.value, ("metadata", "annotations", MARK), change.mark)
        manifest = world.manifest_cache.read(canonical_bytes(value)) or before
        world.cluster.apply(manifest)
        return before, manifest

    def _pair_services(self, watch: Watch, target: RenderedPlan) -> Versions:
        known, planned = map(self.world.users_services, (watch.published.file.state, target.state))
        return {
            f"traffic/{key[1]}": (known[key].value, planned[key].value) for key in known if key in planned
        }


def _folder_of(change: LiveChange) -> str:
    return change.path.split("/")[-2]
