"""Ordinary mistakes of users in the source and on the output branch, and their repair."""

from dataclasses import dataclass

from gitops_rollout.preview.simulate.mistakes import Mistake
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.preview.simulate.world import World


@dataclass
class Mishaps:
    """Each method returns a description for the timeline, or an empty string if nothing happened."""

    world: World
    _lost_head: str | None = None

    def toggle_mistake(self, *mistakes: Mistake) -> str:
        """Repair the source, or else commit one of the mistakes."""
        world = self.world
        state = world.source_state
        mistake = None if state.mistake else world.rng.choice(mistakes)
        world.source_state = world.source.state(state.name, state.replicas, mistake)
        return f"changes to {world.source_state}"

    def restore_backup(self) -> str:
        """Reset the output branch to a random recent commit, and empty the caches."""
        if not self.world.users.rewind_branch(self.world.rng):
            return ""
        self._empty_caches()
        return "restores a backup of the output branch"

    def lose_branch(self) -> str:
        """Delete the output branch with its gates, and empty the caches."""
        if self.world.branch.head is None:
            return ""
        self._lost_head = self.world.branch.head
        self.world.branch.ref_targets.clear()
        self._empty_caches()
        return "deletes the output branch"

    def push_lost_branch(self) -> str:
        """Push the lost branch from a clone, unless the service has begun a new one."""
        if self.world.branch.head is not None or self._lost_head is None:
            return ""
        self.world.branch.ref_targets[MAIN] = self._lost_head
        return "pushes the output branch again"

    def _empty_caches(self) -> None:
        for service in self.world.services:
            service.crash()
