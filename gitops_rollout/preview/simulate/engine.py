"""The simulation loop: one actor acts per step.

A run first publishes the old spec and lets it settle, then changes the source. Without faults the actors take
turns until the rollout ends, and the clock jumps to the next deadline whenever all are idle. With faults a
chaos phase comes first, in which actors are picked at random from a seed, so that the run is reproducible.
Then the faults stop, users clean up and merge carefully, and the rollout has to end.

Users can also hold a rollout on purpose, by a partition, a pause, `suspend` or a freeze.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.actors.actions import Actor, Actors
from gitops_rollout.preview.simulate.actors.disruptions import Disruptions
from gitops_rollout.preview.simulate.actors.git_outage import GitOutage
from gitops_rollout.preview.simulate.actors.pod_faults import PodFaults
from gitops_rollout.preview.simulate.actors.service import POLL_INTERVAL
from gitops_rollout.preview.simulate.capacity_meter import CapacityMeter
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.cluster.model_loading import ModelLoading
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.progress import Progress
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.source import AFTER
from gitops_rollout.preview.simulate.world import World
from gitops_rollout.reconcile.guards.contender import Contender
from gitops_rollout.reconcile.guards.managed_pods import ManagedPods
from gitops_rollout.reconcile.guards.neighbours import make_room_for_neighbours
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.protocol import Kind

_CALENDAR_HOLDS = (HoldKind.FREEZE, HoldKind.WINDOW)


def describe_deliberate_hold(kind: Kind, report: WorkloadReport | None) -> str:
    """Describe where users hold a rollout on purpose and how to release it; empty if they do not."""
    state = report.state if report is not None else None
    if report is None or state is None or report.problems:
        return ""
    status = status_of(report)
    remedy = status.waiting.how if status.waiting is not None else ""
    is_deliberate: dict[str, bool] = {
        Reason.SUSPENDED: True,
        Reason.NOTHING_RUNS: state.candidate is None,
        Reason.CLOSED: report.hold is not None and report.hold.kind in _CALENDAR_HOLDS,
        Reason.PAUSED_BY_PARTITION: _is_held_by_source(kind, state),
    }
    if not is_deliberate.get(status.reason):
        return ""
    return f"{_describe_position(state)}: {status.message}" + (f" ({remedy})" if remedy else "")


def _is_held_by_source(kind: Kind, state: State) -> bool:
    """Return whether a pause or partition in the source is what stops the rollout at this point."""
    controls = state.accepted.controls
    floors = kind.floors(controls)  # the partitions that the source itself sets
    above_source_partition = any(
        number > floors.get(name, 0) for name, number in (state.partition or {}).items()
    )
    # Controls are the spec fields outside the revision. `floor` is the source's own partition.
    held_in_source = controls.get("floor") or controls.get("paused")
    # With per-component replicas, a partition on one component also holds the others back, beyond their own
    # partitions.
    per_component = kind.parallel is not None or kind.component_partitions is not None
    return bool(held_in_source) and (
        not above_source_partition or per_component or bool(controls.get("paused"))
    )


def _describe_position(state: State) -> str:
    numbers = sorted((state.partition or {}).items())
    listed = ", ".join(f"{name} {number}" if name != WHOLE else str(number) for name, number in numbers)
    step = f"step {state.published.step}" if state.published.step is not None else "stable"
    return f"partition {listed}" if any(number for _, number in numbers) else step


NO_FAULTS = Faults()
STEP_DURATION = timedelta(seconds=5)
"""The simulated time that one step takes."""
_MAX_LOAD_MINUTES = 120
_MAX_STEPS = 4000  # limit on the steps of one round-robin phase
_STALLED_WAITS = 500  # idle waits after which no later window will move an unfinished rollout
_STALLED_TIME = timedelta(days=45)  # the same, for a service that opens and closes a gate with each window
_BROKEN_TIME = timedelta(days=1)  # after which a person repairs the pods of a stalled rollout
_IDLE_POLLS = 20  # idle polls after which the interval grows to this fraction of the time bound


@dataclass
class Simulation:
    """One run of the simulator. Iterate over `snapshots` to execute it."""

    world: World
    chaos_steps: int = 400
    """The number of steps in the chaos phase."""
    unfinished_reason: str = ""
    """The reason why the rollout has not ended when the run is over; empty if it has."""
    deliberate_hold: str = ""
    """Where and why users hold the rollout on purpose; empty if they do not."""
    actors: Actors = field(init=False)
    pod_faults: PodFaults = field(init=False)
    _idle_polls: int = 0
    """The number of consecutive polls after which no actor did anything."""
    pool: GpuPool | None = None
    """The GPUs that are free while the old spec runs; None for no limit."""
    load_time: timedelta = timedelta()
    """How long the pods that start after the change need to become ready."""
    disruptions: Disruptions = field(init=False)

    def __post_init__(self) -> None:
        self.actors, self.pod_faults = Actors(self.world), PodFaults(self.world)
        self.disruptions = Disruptions(self.world)

    def snapshots(self) -> Iterator[WorldSnapshot]:
        """Run the simulation to its end, and yield the snapshot after each step."""
        world = self.world
        faults = world.faults
        yield from self.begin()
        if faults:
            world.faults = faults
            if faults.slow_load and not self.load_time and world.rng.random() < faults.slow_load:
                world.loading = ModelLoading(timedelta(minutes=world.rng.randint(1, _MAX_LOAD_MINUTES)))
            yield from self._run_chaos()
            # Stop all faults but those of pods, and let the CRD keep the partition field again.
            world.faults, world.controller.prunes = Faults(**faults.pod_fault_rates), False
            if world.faults:
                # Broken pods do not heal by themselves: the rollout has to deal with them, or ask for help.
                yield from self._calm()
            world.faults = NO_FAULTS
            for _ in range(2):
                # Clean up twice: a state that was restored from an older rollout file may itself be declined.
                yield from self._recover()
                yield from self._calm()
        else:
            yield from self._calm()
        self.conclude()

    def begin(self) -> Iterator[WorldSnapshot]:
        """Turn the faults off, publish the old spec and let it settle. Then change the source."""
        world = self.world
        faults = world.faults
        world.faults = NO_FAULTS
        yield from self._calm()
        world.meter = CapacityMeter(sizes=world.meter.sizes)
        world.monitor.on_change(world)
        if self.pool is not None:
            world.scheduler.limit_to(self.pool, world.controller, world.now)
            if not world.scheduler.placed:
                raise BadSettings("--spare-gpus: no pod of this workload requests a GPU")
        if self.load_time or self.pool is not None:
            world.loading = ModelLoading(self.load_time or STEP_DURATION)
        self.disruptions.draw(faults, self.load_time)
        world.source_state = world.source.state(AFTER)
        yield world.step("source", "changes to the new spec")

    def conclude(self) -> None:
        """Find out whether the rollout has ended, or is held on purpose."""
        self.unfinished_reason = self._unfinished()
        self.deliberate_hold = self._describe_hold()
        self.world.monitor.on_end(self)

    def _describe_hold(self) -> str:
        """Describe the deliberate hold that keeps the rollout from ending, if there is one."""
        if not self.unfinished_reason or self.actors.unmergeable_gate:
            return ""
        return describe_deliberate_hold(self.world.snapshot.kind, self.world.services[0].report)

    def _calm(self) -> Iterator[WorldSnapshot]:
        """Let the actors take turns until all are idle and no poll or deadline is pending.

        Also stop when the rollout exceeds its time bound, or after `_MAX_STEPS` steps.
        """
        start, progress = self.world.tick, Progress(self.world)
        while self.world.tick - start < _MAX_STEPS:
            tick = self.world.tick
            self.actors.observer.turn = self._find_turn()
            yield from self.take_turns(progress)
            if self.world.tick == tick and not self._wait(progress):
                return
        self.unfinished_reason = f"the simulation does not settle within {_MAX_STEPS} ticks"

    def _find_turn(self) -> Hold | None:
        """Return the hold of a canary that has the GPUs of a pod which its own stable has lost."""
        world = self.world
        key = world.location.key
        rendered = world.services[0].last_rendered
        if rendered is None or rendered.state.stable not in rendered.plan.seen.capacity_waits:
            return None
        contender = Contender.from_plan(key, rendered.previous_state, rendered.state, rendered.plan)
        pods = ManagedPods(ClusterObserver(lambda: ApiView(world)), {key: world.source.kind}, {})
        return make_room_for_neighbours([contender], pods, world.now).get(key)

    def take_turns(self, progress: Progress) -> Iterator[WorldSnapshot]:
        """Give each actor one turn, and yield a snapshot for each that acts."""
        for name, act in [*self._pop_events(), ("pods", self.pod_faults.act), *self.actors.regular_actors()]:
            if description := act():
                # Pod faults recur by themselves, so they do not end an idle period.
                self._idle_polls = self._idle_polls if name == "pods" else 0
                snapshot = self._finish_step(name, description)
                progress.record(snapshot)
                self.world.monitor.on_turn(self.world, progress)
                yield snapshot
            if self.disruptions.git_outage:
                yield from self._run_without_git()
                progress.restart_clock()

    def _run_without_git(self) -> Iterator[WorldSnapshot]:
        """Run the outage that has just begun, if any, to its end. Other events wait for that."""
        outage, self.disruptions.git_outage = self.disruptions.git_outage, None
        for name, act in GitOutage(self.actors, *outage).take_turns() if outage else ():
            if name == "watch" and (description := self.pod_faults.act()):
                yield self._finish_step("pods", description)
            if description := act():
                yield self._finish_step(name, description)

    def _pop_events(self) -> list[Actor]:
        return [(event.actor, event.act) for event in iter(self.disruptions.pop_due, None)]

    def _run_chaos(self) -> Iterator[WorldSnapshot]:
        """Pick actors and faults at random for `chaos_steps` steps."""
        for _ in range(self.chaos_steps):
            for name, act in [*self._pop_events(), self.actors.pick_random()]:
                yield self._finish_step(name, act())
                yield from self._run_without_git()
            if description := self.pod_faults.act():
                yield self._finish_step("pods", description)

    def _finish_step(self, name: str, description: str) -> WorldSnapshot:
        """Advance the clock by one turn, and let the world record the step."""
        if (
            name != "pods" or not self.world.faults.pod_fault_rates
        ):  # otherwise crashes alone could keep a run going
            self.world.now += STEP_DURATION
        return self.world.step(name, description)

    def _recover(self) -> Iterator[WorldSnapshot]:
        """Let users clean up after the faults: restore the replicas, retry, and abort a deadlock."""
        for name, act in self.actors.recovery_actions():
            description = act()
            if description:
                yield self._finish_step(name, description)

    def _wait(self, progress: Progress) -> bool:
        """Advance the clock to the next poll or deadline.

        Return False if there is none, or if the rollout has exceeded its time bound.
        """
        service = self.world.services[0]
        unfinished = bool(self._unfinished())
        if unfinished:
            progress.record_idle()
        self.world.monitor.on_idle(self.world, progress, is_unfinished=unfinished)
        if unfinished and progress.is_overdue:
            return False
        # Polling never ends by itself, so wait for a poll only while the rollout may still move.
        polls = unfinished and service.polls and progress.may_continue
        times = self.list_due_times()
        is_idle = self._idle_polls >= (_STALLED_WAITS if unfinished else _IDLE_POLLS)
        patience = _BROKEN_TIME if self.world.faults.pod_fault_rates else _STALLED_TIME
        if not polls and (is_idle or progress.time_without_progress > patience):
            # A rollout window opens and closes for ever, and the service may wake for that.
            times = [time for time in times if time != service.wake_at]
        if polls:
            times.append(self._next_poll(progress))
        due = min(times, default=None)
        self.world.monitor.on_wait(self.world, due)
        if due is None:
            return False
        self._idle_polls += 1
        self.world.now = due
        return True

    def list_due_times(self) -> list[datetime]:
        """Return the future times at which a deadline passes, a fault acts, or a pod is ready or gone."""
        world = self.world
        times = (
            world.services[0].wake_at,
            *(agent.stalled_until for agent in world.sync_agents),
            *world.loading.ready_at.values(),
            *(replica.gone_at for replica in world.scheduler.terminating.values()),
            *(self.pool.list_due_times() if self.pool is not None else ()),
            *(event.time for event in self.disruptions.events[:1]),
        )
        return [time for time in times if time is not None and time > world.now]

    def _next_poll(self, progress: Progress) -> datetime:
        """Poll less often during a long wait, and skip the time by which the clock was set back."""
        world = self.world
        # After that many polls, wait 1/_IDLE_POLLS of the time bound, rounded down to whole poll intervals.
        if self._idle_polls < _IDLE_POLLS or self._drain_costs_capacity() or world.monitor.wants_poll(world):
            return world.now + POLL_INTERVAL
        return max(
            world.now
            + max(POLL_INTERVAL, progress.time_limit // _IDLE_POLLS // POLL_INTERVAL * POLL_INTERVAL),
            world.latest_time,
        )

    def _drain_costs_capacity(self) -> bool:
        """Return whether capacity is missing only until the old pods have drained.

        Only a poll sees the end of a drain, so rarer polls would add minutes of reduced capacity.
        """
        world, snapshot = self.world, self.world.snapshot
        state = snapshot.state
        if state is None or state.phase.abandons_candidate or world.meter.capacity >= 1:
            return False
        has_no_traffic = snapshot.traffic_split.plain.keys() == {state.candidate}
        return has_no_traffic and snapshot.are_pods_ready and snapshot.can_serve(state.stable)

    def _unfinished(self) -> str:
        """Return why the rollout has not ended, or an empty string if it has."""
        state = self.world.snapshot.state
        if self.unfinished_reason:
            return self.unfinished_reason
        if state is None:
            return "nothing is published"
        # No revision is being rolled out (`candidate`) or proposed by a gate (`offered`).
        if state.phase is RolloutPhase.IDLE and not self.actors.unmergeable_gate:
            # Waiting does not remove the pods that tampering has left.
            return "" if self.world.is_tampered else self.describe_leftovers()
        notes = [note.message for note in self.world.services[0].notes]
        return (
            self.actors.unmergeable_gate
            or "; ".join(notes)
            or f"{state.offered or state.candidate} is still rolling out"
        )

    def describe_leftovers(self) -> str:
        """Describe the pods that still run another revision than stable after the rollout.

        Some Kthena versions leave such pods after a rollback.
        """
        snapshot = self.world.snapshot
        state = snapshot.state
        if state is None or state.phase is not RolloutPhase.IDLE or snapshot.kind.parallel is not None:
            return ""
        pod_revisions = [snapshot.revisions_of(pod) for pod in snapshot.pods]
        leftovers = [revisions for revisions in pod_revisions if revisions and state.stable not in revisions]
        return f"{len(leftovers)} pods still run {min(leftovers[0])}" if leftovers else ""
