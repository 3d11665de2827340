"""Several simulated workloads with one clock and one pool of GPUs. The production rule gives them turns."""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.preview.simulate.actors.service import POLL_INTERVAL
from gitops_rollout.preview.simulate.cluster.api_view import ApiView
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.progress import Progress
from gitops_rollout.preview.simulate.repository import MAIN
from gitops_rollout.reconcile.concurrency import _as_contender
from gitops_rollout.reconcile.guards import turns
from gitops_rollout.reconcile.guards.managed_pods import ManagedPods
from gitops_rollout.reconcile.publisher import GATE_REF_PATTERN
from tests.preview.simulate.judge.capacity_checks import judge_wait
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.judge.shortfall import judge_shortfall
from tests.preview.simulate.support.full_cluster import LOAD_TIME

_LONGEST_POLL = timedelta(minutes=15)
_PATIENCE = timedelta(hours=3)
"""A fleet is at rest when nobody has acted for this long, and nothing is due."""


class Member:
    """One workload. Of the faults, only those that `Disruptions` schedules take effect."""

    def __init__(self, source, pool, faults=None, seed=0, load_time=LOAD_TIME):
        self.simulation = prepare_simulation(source, faults or Faults(), seed, load_time=load_time)
        self.simulation.pool = pool
        self.world = self.simulation.world
        self.key = source.key
        *_, start = self.simulation.begin()
        self.snapshots = [start]
        self.progress = Progress(self.world)
        self.contender = None
        self.review_time = timedelta()
        """How long a gate is reviewed, from when it first opens."""
        self.peak_surplus = 0
        """The most GPUs beyond the workload's size that its pods have asked the scheduler for."""
        self._opened_at = {}
        self._merge = self.simulation.actors.merge
        self.simulation.actors.merge = self._merge_after_review
        self._run_service = self.simulation.actors.run_service
        self.simulation.actors.run_service = self._run_if_planning
        self._is_planning = True
        self._is_idle = False
        self._polled_at = start.now

    @property
    def is_updated(self):
        return self.world.snapshot.state.stable != self.snapshots[0].state.stable

    @property
    def has_ended(self):
        return self._is_idle and not self.simulation._unfinished() and not self.world.scheduler.pending

    def list_due_times(self):
        reviews = map(self._opened_at.get, self._list_gates())
        merges = [opened_at + self.review_time for opened_at in filter(None, reviews)]
        return self.simulation.list_due_times() + [time for time in merges if time > self.world.now]

    def is_asleep(self, now):
        """Return whether a poll would find nothing new. Skipping those saves most of the time."""
        world = self.world
        due = self.list_due_times()
        if not self._is_idle or any(time <= now for time in due) or world.scheduler.pending:
            return False
        if self.has_ended:
            return True
        if self._polled_at < world.snapshot.now + POLL_INTERVAL or _is_draining(world):
            return False
        plan = world.services[0].last_rendered.plan
        if world.loading.ready_at:
            return not (plan.room.replaced and world.scheduler.pool._list_queue())
        is_held = plan.hold is not None and plan.hold.kind not in (HoldKind.FREEZE, HoldKind.WINDOW)
        return bool(due) and not (is_held or world.meter.capacity < 1 or world.scheduler.pool._list_queue())

    def wake(self):
        self._is_idle = False

    def update_contender(self, *, has_pool_changed):
        """Describe the rollout by the plan that it gets without a hold, as a pass does."""
        world = self.world
        service = world.services[0]
        if has_pool_changed:
            service.idle_pass = None
        if service.has_pushes:
            return
        observer = self.simulation.actors.observer
        observation = observer.observe()
        if idle := service.idle_pass:
            refs = tuple(sorted(world.branch.refs(MAIN, GATE_REF_PATTERN).items()))
            changes = {"refs": refs, "source_state": world.source_state, "observation": observation}
            if idle.allows_skipping(replace(idle, ran_at=world.now, **changes)):
                return
        inputs = service._plan_input(world.source_state, world.now, None, observation)
        published = world.location.published_state(world.branch.head)
        outside = replace(observer.outside_systems(), turn=None)
        plan = service._decide(published, inputs, world.source_state, outside)

        def decide_once(*arguments):
            is_same = arguments[1] == inputs and arguments[3].turn is None
            return plan if is_same else type(service)._decide(service, *arguments)

        service._decide = decide_once
        contender = _as_contender(self.key, plan)
        demands = turns.find_demands(world.source_state.desired.spec)
        self.contender = contender and replace(contender, demands=demands)

    def act(self, hold, *, is_planning):
        self._is_planning = is_planning
        self.simulation.actors.observer.turn = hold
        self._polled_at = self.world.now
        snapshots = list(self.simulation.take_turns(self.progress))
        vars(self.world.services[0]).pop("_decide", None)
        self.snapshots += snapshots
        scheduler = self.world.scheduler
        pending = sum(replica.gpus for replica in scheduler.pending.values())
        self.peak_surplus = max(self.peak_surplus, scheduler.surplus + pending)
        self._is_idle = is_planning and not snapshots
        return snapshots

    def _run_if_planning(self, service):
        return self._run_service(service) if self._is_planning or service.has_pushes else ""

    def _merge_after_review(self):
        now = self.world.now
        opened = [self._opened_at.setdefault(gate, now) for gate in self._list_gates()]
        return "" if any(now < time + self.review_time for time in opened) else self._merge()

    def _list_gates(self):
        return [(gate.approval.attempt, gate.approval.step) for gate in self.world.users.open_gates()]


def _is_draining(world):
    """Return whether a drain runs. Only a poll sees its end."""
    plan = world.services[0].last_rendered.plan
    return any(fact.type is FactType.DRAINED for fact in plan.unproven)


class _FleetView:
    """One API server for all members. Only its own member's view gives a pod annotations and true times."""

    def __init__(self, members):
        self._views = [ApiView(member.world) for member in members]

    def live(self, *address):
        return next(filter(None, (view.live(*address) for view in self._views)), None)

    def listed(self, version, kind, namespace, labels):
        found = {}
        for view in self._views:
            for value in view.listed(version, kind, namespace, labels):
                name = value["metadata"]["name"]
                if name not in found or "annotations" in value["metadata"]:
                    found[name] = value
        return tuple(found.values())


class Fleet:
    """One commit has changed all sources. `members` replaces them with prepared workloads."""

    def __init__(self, sources, pool, members=(), *, is_eager=True):
        self.is_eager = is_eager
        """Whether passes also run while syncs and controllers are at work. That takes more time."""
        self._has_acted = False
        self.members = [*members, *(Member(source, pool) for source in sources)]
        self.pool = pool
        self.now = max(member.world.now for member in self.members)
        self._holds = {}
        self._queue = []
        self.loaded_at = self.now
        """When a pod last loaded a model."""

    @property
    def violations(self):
        return [
            (member.key.name, found.tick, found.invariant.id, found.description)
            for member in self.members
            for found in member.world.monitor.violations
        ]

    def run(self, hours, until=lambda: False):
        """Run until all rollouts have ended or are at rest, for at most `hours`."""
        end = self.now + timedelta(hours=hours)
        acted_at = self.now
        while self.now < end and not until():
            if self._act():
                acted_at = self.now
                continue
            due = [time for member in self.members for time in member.list_due_times()]
            is_whole = all(member.world.meter.capacity >= 1 for member in self.members)
            if is_whole and all(member.has_ended for member in self.members):
                if not any(member.simulation.disruptions.events for member in self.members):
                    break
            elif not due and self.now - acted_at > _PATIENCE:
                break
            self._wait(min(end, self._next_poll(self.now - acted_at), *due))
        for member in self.members:
            member.world.now = self.now
            member.world.step("end", "")

    def _next_poll(self, quiet):
        """Poll at the real interval for a while if capacity is missing for no load, and else back off."""
        worlds = [member.world for member in self.members]
        is_short = any(world.meter.capacity < 1 and not world.loading.ready_at for world in worlds)
        if is_short and (quiet < _LONGEST_POLL or any(map(_is_draining, worlds))):
            return self.now + POLL_INTERVAL
        return self.now + min(2 * quiet + POLL_INTERVAL, max(_LONGEST_POLL, quiet))

    def _act(self):
        awake = [member for member in self.members if not member.is_asleep(self.now)]
        self.pool.advance(self.now)
        for member in self.members:
            member.world.now = self.now
        is_planning = self.is_eager or not self._has_acted
        holds = self._assign_turns(awake) if is_planning else self._holds
        acted = [
            member.act(holds.get(member.key), is_planning=is_planning)
            for member in self.members
            if member in awake or holds.get(member.key) != self._holds.get(member.key)
        ]
        self._holds = holds
        if any(member.world.loading.ready_at for member in self.members):
            self.loaded_at = self.now
        self.now = max(member.world.now for member in self.members)
        for member in self.members:
            # The actions of the others take time, in which this member's wait goes on.
            if member._is_idle and member.world.monitor.shortfall.spent and member.world.now < self.now:
                judge_shortfall(member.world, self.now, [other.world for other in self.members])
        self._has_acted = any(acted)
        return self._has_acted or not is_planning

    def _assign_turns(self, awake):
        queue = self.pool._list_queue()
        for member in awake:
            member.update_contender(has_pool_changed=queue != self._queue)
        self._queue = queue
        contenders = [member.contender for member in self.members if member.contender]
        kinds = {member.key: member.world.source.kind for member in self.members}
        specs = {member.key: member.world.source_state.desired.spec for member in self.members}
        cluster = ClusterObserver(lambda: _FleetView(self.members))
        is_short = queue or any(contender.room.blocked for contender in contenders)
        pods = ManagedPods(cluster, kinds, specs) if is_short else None
        return turns.assign_turns(contenders, self.now, pods)

    def _wait(self, until):
        for member in self.members:
            if member._polled_at == self.now:
                judge_wait(member.world)
            judge_shortfall(member.world, until, [other.world for other in self.members])
        self.now = until
