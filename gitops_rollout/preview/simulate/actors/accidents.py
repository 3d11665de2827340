"""Random events that no user causes: pod deaths, router restarts, autoscaling, upgrades, clock jumps."""

from dataclasses import dataclass
from datetime import timedelta

from gitops_rollout.preview.simulate.source_scalers import MAX_LOAD
from gitops_rollout.preview.simulate.world import World


@dataclass
class Accidents:
    """Injects random events into the world.

    Each method returns a description for the timeline, or an empty string if nothing happened.
    """

    world: World
    hashes_changed: bool = False
    """Whether an upgrade of the controller has changed the revision hashes."""

    def restart_router(self) -> str:
        """Restart a random router inside its pod, so that it loses its policy."""
        routers = [pod for pod in self.world.pods if pod.uid in self.world.routers.policies]
        if not routers:
            return ""
        world, pod = self.world, self.world.rng.choice(routers)
        world.routers.restart(pod)
        world.pod_statuses = {
            **world.pod_statuses,
            pod.uid: world.pod_statuses[pod.uid].crash(world.now).restart(world.now),
        }
        return "a router restarts"

    def autoscale(self) -> str:
        """Let the autoscaler choose a random replica count."""
        world = self.world
        count = world.rng.randint(1, MAX_LOAD)
        if world.has_scalers:
            world.set_load(count)
            return f"sees a load of {count} replicas"
        world.controller.scale(count)
        world.monitor.on_autoscale(world)
        return "changes the replica count"

    def kill_pod(self) -> str:
        """Kill a random pod."""
        pods = self.world.controller.pods
        if not pods:
            return ""
        pod = self.world.rng.choice(pods)
        self.world.routers.record_failure(pod)
        self.world.controller.die(pod.uid)
        return "a pod dies"

    def upgrade_controller(self) -> str:
        if not self.world.controller.upgrade():
            return ""
        self.hashes_changed = True
        return "is upgraded"

    def jump_clock(self) -> str:
        """Move the clock by up to three days in either direction."""
        self.world.now += timedelta(minutes=self.world.rng.randrange(-4320, 4320))
        return "jumps"
