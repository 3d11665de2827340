"""The invariants that a rollout ends, within bounds on its time and commits without progress.

The bounds apply while all actors take turns. `Progress` defines the one on time. The service may write at
most 10 commits while no pod changes and nobody acts.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta

from gitops_rollout.preview.simulate.cluster.manifests import KindAndName, Manifest
from gitops_rollout.preview.simulate.engine import Simulation
from gitops_rollout.preview.simulate.progress import Progress
from gitops_rollout.preview.simulate.snapshots import PublishedCommit
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.workloads.autoscalers.targets import SOURCE_SPEC
from tests.preview.simulate.judge.catalog import BOUNDED_COMMITS, BOUNDED_TIME, ENDS
from tests.preview.simulate.judge.excuses import Excuse

MAX_IDLE_COMMITS = 10
_OUTSIDE_ACTORS = ("people", "pods", "controller", "source", "outside")
"""The actors whose actions may rightly cause further commits of the service."""


@dataclass
class IdleCommits:
    """Counts the service's commits since the last progress or outside change, in one round-robin phase."""

    progress: Progress
    _count: int = 0
    _last_commit: str | None = None
    _configurations: int = 0

    def judge_turn(self, world: World) -> None:
        snapshot, progress = world.snapshot, self.progress
        if snapshot.actor in _OUTSIDE_ACTORS:
            self._count = 0
        if progress.last_commit == self._last_commit:
            return
        self._last_commit = progress.last_commit
        violation = ""
        # A new configuration is progress. A known one that the service commits again is an idle commit.
        if len(progress.published) > self._configurations:
            self._count, self._configurations = 0, len(progress.published)
        elif snapshot.actor == "service":
            self._count += 1
            # Report only the first commit beyond the limit.
            if self._count == MAX_IDLE_COMMITS + 1:
                violation = (
                    f"{self._count} commits in a row changed nothing; the last: {snapshot.description}"
                )
        world.monitor.judge(world, BOUNDED_COMMITS, violation)


def judge_time(world: World, progress: Progress) -> None:
    """Check the bound on time while an unfinished rollout is idle."""
    violation = ""
    if progress.is_overdue:
        minutes = progress.time_unattended // timedelta(minutes=1)
        violation = (
            f"no progress for {minutes} minutes, and the status is {progress.describe_unattended_wait()}"
        )
    world.monitor.judge(world, BOUNDED_TIME, violation)


def judge_end(simulation: Simulation) -> None:
    """Check that the rollout has ended, or is held on purpose."""
    world = simulation.world
    head, is_careless = world.snapshot.head, world.monitor.ledger.careless_user
    reason = "" if simulation.deliberate_hold else simulation.unfinished_reason
    if is_careless and reason == simulation.describe_leftovers():
        reason = ""
    blocked = (
        simulation.deliberate_hold
        or simulation.actors.unmergeable_gate
        or world.services[0].is_blocked
        # For example, a protected object awaits manual deletion.
        or (head is not None and _first_out_of_sync(head, world.snapshot.live) is not None)
    )
    # A blocked rollout is no violation if a careless user may have caused it.
    world.monitor.judge(world, ENDS, reason, (Excuse.CARELESS_USER,) if is_careless and blocked else ())


def _first_out_of_sync(head: PublishedCommit, live: Mapping[KindAndName, Manifest]) -> KindAndName | None:
    """Return an object that differs between the head and the cluster, or None if they are in sync."""
    published = {**head.capacity, **head.traffic}
    outdated = next((key for key, manifest in published.items() if live.get(key) is not manifest), None)
    return outdated or next(
        (
            key
            for key in live
            if key not in published and key not in head.pools and SOURCE_SPEC not in live[key].annotations
        ),
        None,
    )
