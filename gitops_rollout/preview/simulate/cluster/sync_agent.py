"""A simulated Argo CD or Flux, which applies one folder of the output branch to the cluster.

A workload's `capacity/` and `traffic/` folders have one agent each, and the two never wait for each other.
Faults make an agent lag, stall, skip commits, reorder objects, stop halfway or retry an old commit.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from random import Random

from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.preview.simulate.cluster.api_server import SimulatedApiServer
from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest, ManifestCache
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.repository import MemoryRepository

_RETRY_DEPTH = 12  # a retried sync picks one of this many most recent commits


@dataclass
class SyncAgent:
    """Applies the objects of one folder, one at a time, and prunes those that have left it."""

    folder: str
    protection_annotation: str
    """The annotation that protects an object from being pruned by this agent."""
    branch: MemoryRepository
    cluster: SimulatedApiServer
    manifest_cache: ManifestCache
    commit: str | None = None
    """The commit that is being synced."""
    inventory: set[KindAndName] = field(default_factory=set)
    """The objects that this agent has applied and not pruned."""
    stalled_until: datetime | None = None
    _stalled_on: str | None = None
    read_others: Callable[[str], Mapping[KindAndName, Manifest]] = lambda _commit: {}
    """Returns the objects of a commit that this agent applies besides its folder. They are never retried."""
    paused_for: EmergencyStop | None = None

    def end_pause(self) -> None:
        self.paused_for = self.stalled_until = self._stalled_on = None

    def stall(self, until: datetime) -> None:
        """Stop syncing. The next sync is then that of today's head, like a retry that finally succeeds."""
        self.stalled_until, self._stalled_on = until, self._stalled_on or self.branch.head

    def resume_if_due(self, now: datetime) -> bool:
        """End a stall whose time is over; return whether there was one."""
        is_due = self.stalled_until is not None and self.stalled_until <= now
        if is_due:
            self.stalled_until = None
        return is_due

    def sync(self, faults: Faults, rng: Random) -> bool:
        """Run one sync, subject to the faults; return whether the cluster changed."""
        if self.branch.head is None or self.stalled_until is not None or rng.random() < faults.lag:
            return False
        self.commit = self._stalled_on or self._next_commit(self.branch.head, faults, rng)
        self._stalled_on = None
        commit = self.commit
        if rng.random() < faults.retry_old:
            # Argo CD retries a failed sync with the commit that the sync began with.
            commit = rng.choice(list(self.branch.ancestry(self.commit))[:_RETRY_DEPTH])
        desired = self.manifest_cache.read_folder(self.branch.files_at(commit), self.folder)
        desired |= self.read_others(self.commit)
        keys = sorted(desired)
        if rng.random() < faults.reorder:
            rng.shuffle(keys)
        complete = rng.random() >= faults.partial
        if not complete:
            keys = keys[: rng.randrange(len(keys) + 1)]
        changed = [self._apply(desired[key]) for key in keys]
        if any(self.cluster.is_refused(desired[key]) for key in keys):
            return any(changed)  # a failed sync prunes nothing
        return (self._prune(set(desired)) if complete else False) or any(changed)

    def _next_commit(self, head: str, faults: Faults, rng: Random) -> str:
        """Return the commit to apply next.

        That is the head, unless the agent lags. It then advances by one commit, or with the `skip` fault by
        several.
        """
        if not faults.lag or self.commit is None or not self.branch.is_ancestor(self.commit, head):
            return head
        ahead = self.branch.commits_between(self.commit, head) or [head]
        return rng.choice(ahead) if rng.random() < faults.skip else ahead[0]

    def _apply(self, manifest: Manifest) -> bool:
        self.inventory.add(manifest.key)
        return self.cluster.apply(manifest)

    def _prune(self, desired: set[KindAndName]) -> bool:
        pruned = False
        for key in sorted(self.inventory - desired):
            live = self.cluster.live.get(key)
            if live is None or not live.is_protected(self.protection_annotation):
                self.inventory.discard(key)
                pruned = self.cluster.delete(key) or pruned
        return pruned
