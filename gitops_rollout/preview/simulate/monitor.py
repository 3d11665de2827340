"""The hook through which a caller follows a simulation. The tests check their invariants behind it."""

from collections.abc import Sequence
from datetime import datetime
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from gitops_rollout.planner.state.emergency_stop import EmergencyStop
    from gitops_rollout.planner.state.inputs import Command
    from gitops_rollout.preview.simulate.actors.service import SimulatedService
    from gitops_rollout.preview.simulate.actors.surroundings import OutsideSystems
    from gitops_rollout.preview.simulate.cluster.manifests import Manifest
    from gitops_rollout.preview.simulate.engine import Simulation
    from gitops_rollout.preview.simulate.progress import Progress
    from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
    from gitops_rollout.preview.simulate.world import World
    from gitops_rollout.reconcile.guards.outage import Watch


class Monitor:
    """Receives the events of one world, and ignores them. Only `wants_poll` may influence the run."""

    def on_change(self, world: World) -> None:
        """The old spec has settled, and the source is about to change."""

    def on_input(self) -> None:
        """A user, the clock or a router has given the service a new reason to write."""

    def on_autoscale(self, world: World) -> None:
        """The load, or the replica count of an autoscaler, has changed."""

    def on_pass(
        self,
        world: World,
        service: SimulatedService,
        command: Command | None,
        outside: OutsideSystems,
        observed: WorldSnapshot,
    ) -> None:
        """A pass is planned and its pushes are queued. Its observation dates from `observed`."""

    def on_push(self, world: World, service: SimulatedService, ref: str) -> None:
        """The service has pushed a commit to the output branch or a gate branch."""

    def on_command(self, world: World, process: SimulatedService) -> None:
        """A user's command has made all its pushes."""

    def on_emergency_stop(
        self, world: World, watch: Watch, stop: EmergencyStop, applied: Sequence[tuple[Manifest, Manifest]]
    ) -> None:
        """The service has changed live objects without Git. `applied` has each before and after."""

    def before_step(self, world: World, actor: str) -> None:
        """An actor has acted, and the world is about to read the new commits."""

    def on_commit(self, world: World, commit: str) -> None:
        """The world has read a new commit of the output branch."""

    def extend_snapshot(self, _world: World, snapshot: WorldSnapshot) -> WorldSnapshot:
        """Return the snapshot that the world keeps, which may be of a subclass with further fields."""
        return snapshot

    def after_step(self, world: World, before: WorldSnapshot) -> None:
        """The world has a new snapshot."""

    def on_turn(self, world: World, progress: Progress) -> None:
        """`progress` has recorded a step in which the actors take turns."""

    def on_idle(self, world: World, progress: Progress, *, is_unfinished: bool) -> None:
        """No actor has anything to do."""

    def wants_poll(self, _world: World) -> bool:
        """Return whether to keep the real poll interval during a long wait."""
        return False

    def on_wait(self, world: World, until: datetime | None) -> None:
        """The clock is about to jump to `until`. None means that nothing is due."""

    def on_end(self, simulation: Simulation) -> None:
        """The run is over."""
