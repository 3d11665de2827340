"""Bounds on the time and the commits that a rollout may take without making progress.

They apply while all actors take turns. Progress is read from the published objects, never from the planner's
own clocks, and a return to a configuration that was published before is not progress.

The status may claim that nobody needs to act for at most the longest soak, `retireDelay`, all four `timeouts`
and 15 minutes together, not counting freezes and closed windows. The service may write at most 10 commits
while no pod changes and nobody acts.
"""

from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.metric_window import soak_seconds
from gitops_rollout.preview.simulate.invariants.catalog import BOUNDED_COMMITS, BOUNDED_TIME
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.workload_status import status_of

MAX_IDLE_COMMITS = 10
_SLACK = timedelta(minutes=15)
"""Time allowed for polls, syncs and pod starts, on top of the waits in the policy."""
_UNATTENDED = ("nobody", "the service")
"""How a status names the party that it waits for, if no person has to act."""
_OUTSIDE_ACTORS = ("people", "pods", "controller", "source", "outside")
"""The actors whose actions may rightly cause further commits of the service."""


@dataclass
class Liveness:
    """Tracks progress during one round-robin phase of a run."""

    world: World
    _progressed_at: datetime = field(init=False)
    _excused_at: datetime = field(init=False)
    """When the rollout last made progress, or waited for a person or the calendar."""
    _published: set[str] = field(default_factory=set)
    """The configurations that were published so far."""
    _last_commit: str | None = None
    _idle_commits: int = 0
    """The service's commits since the last progress or outside change."""

    def __post_init__(self) -> None:
        self.restart_clock()

    def restart_clock(self) -> None:
        # After the clock was set back, waits that began earlier end that much later.
        self._progressed_at = self._excused_at = max(
            self.world.now, self.world.latest_time, *self.world.loading.ready_at.values()
        )

    @property
    def time_limit(self) -> timedelta:
        """Return the longest time without progress: every wait that the policy allows, one after another."""
        snapshot = self.world.snapshot
        policy = snapshot.state.accepted.parsed_policy if snapshot.state is not None else BUILT_IN_POLICY
        steps = rollout_steps(snapshot.kind, snapshot.state) if snapshot.state is not None else ()
        soak = max((soak_seconds(step, policy.proof) for step in steps), default=0)
        timeouts = (snapshot.state or policy).timeouts
        waits = timeouts.drain + timeouts.rollback + timeouts.progress + timeouts.settle
        return timedelta(seconds=soak + policy.retire_delay + waits) + _SLACK

    @property
    def time_without_progress(self) -> timedelta:
        return self.world.now - self._progressed_at

    @property
    def may_continue(self) -> bool:
        """Return whether the rollout could still continue by itself, so that waiting is worthwhile."""
        return self.world.now <= self._progressed_at + self.time_limit or bool(self._unattended_wait())

    def record(self, snapshot: WorldSnapshot) -> None:
        """Note the progress of one step, and check the bound on commits."""
        if snapshot.actor in _OUTSIDE_ACTORS:
            self._idle_commits = 0
        # The bound counts from the moment at which the last model has loaded.
        if loaded_at := max(self.world.loading.ready_at.values(), default=None):
            self._progressed_at = self._excused_at = max(loaded_at, self._excused_at)
        head, state = snapshot.head, snapshot.state
        if head is None or state is None or head.commit == self._last_commit:
            return
        self._last_commit = head.commit
        traffic = [manifest.value.get("spec") for manifest in head.traffic.values()]
        position = (state.stable, state.candidate, state.offered, state.published.step, state.bindings)
        published = repr((position, head.specs, traffic))
        violation = ""
        # A new configuration is progress. A known one that the service commits again is an idle commit.
        if published not in self._published:
            self._published.add(published)
            self._progressed_at = self._excused_at = max(snapshot.now, self._excused_at)
            self._idle_commits = 0
        elif snapshot.actor == "service":
            self._idle_commits += 1
            # Report only the first commit beyond the limit.
            if self._idle_commits == MAX_IDLE_COMMITS + 1:
                violation = (
                    f"{self._idle_commits} commits in a row changed nothing; the last: {snapshot.description}"
                )
        self.world.judge(BOUNDED_COMMITS, violation)

    def check_time(self) -> bool:
        """Check the bound on time while an unfinished rollout is idle; return whether it holds."""
        world, wait = self.world, self._unattended_wait()
        if not wait:
            self._excused_at = max(world.now, self._excused_at)
        waited = world.now - self._excused_at
        if waited <= self.time_limit:
            world.judge(BOUNDED_TIME)
            return True
        description = f"no progress for {waited // timedelta(minutes=1)} minutes, and the status is {wait}"
        world.judge(BOUNDED_TIME, description)
        return False

    def _unattended_wait(self) -> str:
        """Return the status if it tells users that they need not act, else an empty string."""
        service = self.world.services[0]
        if service.report is None or service.is_blocked:
            return ""
        status = status_of(service.report)
        # `Closed` is a freeze or a closed rollout window, which may last any time.
        if status.waiting is None or status.reason == Reason.CLOSED:
            return ""
        return f"{status.reason}: {status.message}" if status.waiting.who.startswith(_UNATTENDED) else ""
