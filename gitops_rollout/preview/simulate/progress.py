"""Track the progress of a rollout, so that the simulation knows when to stop waiting for it.

Progress is read from the published objects, never from the planner's own clocks, and a return to a
configuration that was published before is not progress.

A rollout is overdue if its status claims that nobody needs to act for longer than the longest soak,
`retireDelay`, all four `timeouts` and 15 minutes together, not counting freezes and closed windows.
"""

from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.planner.state.gate import rollout_steps
from gitops_rollout.planner.state.metric_window import soak_seconds
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.workload_status import status_of

_SLACK = timedelta(minutes=15)
"""Time allowed for polls, syncs and pod starts, on top of the waits in the policy."""
_UNATTENDED = ("nobody", "the service")
"""How a status names the party that it waits for, if no person has to act."""


@dataclass
class Progress:
    """Tracks progress during one round-robin phase of a run."""

    world: World
    _progressed_at: datetime = field(init=False)
    _attended_at: datetime = field(init=False)
    """When the rollout last made progress, or waited for a person or the calendar."""
    published: set[str] = field(default_factory=set)
    """The configurations that were published so far."""
    last_commit: str | None = None

    def __post_init__(self) -> None:
        self.restart_clock()

    def restart_clock(self) -> None:
        # After the clock was set back, waits that began earlier end that much later.
        self._progressed_at = self._attended_at = max(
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
        return self.world.now <= self._progressed_at + self.time_limit or bool(
            self.describe_unattended_wait()
        )

    def record(self, snapshot: WorldSnapshot) -> None:
        """Note the progress of one step."""
        # The bound counts from the moment at which the last model has loaded.
        if loaded_at := max(self.world.loading.ready_at.values(), default=None):
            self._progressed_at = self._attended_at = max(loaded_at, self._attended_at)
        head, state = snapshot.head, snapshot.state
        if head is None or state is None or head.commit == self.last_commit:
            return
        self.last_commit = head.commit
        traffic = [manifest.value.get("spec") for manifest in head.traffic.values()]
        position = (state.stable, state.candidate, state.offered, state.published.step, state.bindings)
        published = repr((position, head.specs, traffic))
        if published not in self.published:
            self.published.add(published)
            self._progressed_at = self._attended_at = max(snapshot.now, self._attended_at)

    def record_idle(self) -> None:
        """Note that an unfinished rollout is idle. A wait for a person or the calendar may last any time."""
        if not self.describe_unattended_wait():
            self._attended_at = max(self.world.now, self._attended_at)

    @property
    def time_unattended(self) -> timedelta:
        """Return how long the rollout has made no progress although it waits for nobody."""
        return self.world.now - self._attended_at

    @property
    def is_overdue(self) -> bool:
        return self.time_unattended > self.time_limit

    def describe_unattended_wait(self) -> str:
        """Return the status if it tells users that they need not act, else an empty string."""
        service = self.world.services[0]
        if service.report is None or service.is_blocked:
            return ""
        status = status_of(service.report)
        # `Closed` is a freeze or a closed rollout window, which may last any time.
        if status.waiting is None or status.reason == Reason.CLOSED:
            return ""
        return f"{status.reason}: {status.message}" if status.waiting.who.startswith(_UNATTENDED) else ""
