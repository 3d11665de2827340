"""Several simulated workloads with one clock and one pool of GPUs. The production rule gives them turns."""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.reconcile.concurrency import _as_contender
from gitops_rollout.reconcile.rules import turns
from gitops_rollout.simulate.actors.surroundings import NO_OUTSIDE_SYSTEMS
from gitops_rollout.simulate.invariants.capacity_checks import judge_wait
from gitops_rollout.simulate.invariants.liveness import Liveness
from tests.simulate.support.full_cluster import prepare

_LONGEST_POLL = timedelta(minutes=15)


class Member:
    def __init__(self, source, pool):
        self.simulation = prepare(source, 0)
        self.simulation.pool = pool
        self.world = self.simulation.world
        self.key = source.key
        *_, start = self.simulation.begin()
        self.snapshots = [start]
        self.liveness = Liveness(self.world)
        self.demands = turns.find_demands(self.world.source_state.desired.spec)
        self.contender = None
        self.is_parked = False
        """It has no candidate and waits only for its turn, if at all. Skipping it saves most of the time."""

    @property
    def is_updated(self):
        return self.world.snapshot.state.stable != self.snapshots[0].state.stable

    def update_contender(self):
        world = self.world
        service = world.services[0]
        plan = service.last_rendered
        if world.snapshot.state.is_postponed:  # its last plan had a hold
            observation = self.simulation.actors.observer.observe()
            inputs = service._plan_input(world.source_state, world.now, None, observation)
            published = world.location.published_state(world.branch.head)
            plan = service._decide(published, inputs, world.source_state, NO_OUTSIDE_SYSTEMS)
        contender = _as_contender(self.key, plan)
        self.contender = contender and replace(contender, demands=self.demands)

    def act(self, hold):
        if self.is_parked and (hold or self.contender is None):
            return False
        self.simulation.actors.observer.turn = hold
        snapshots = list(self.simulation.take_turns(self.liveness))
        self.snapshots += snapshots
        is_quiet = not (snapshots or self.world.snapshot.state.candidate or self.world.scheduler.terminating)
        self.is_parked = is_quiet and (hold is not None or not self.simulation._unfinished())
        return bool(snapshots)


class Fleet:
    """One commit has changed all sources."""

    def __init__(self, sources, pool):
        self.members = [Member(source, pool) for source in sources]
        self.now = max(member.world.now for member in self.members)

    @property
    def violations(self):
        return [
            (member.key.name, found.tick, found.invariant.id, found.description)
            for member in self.members
            for found in member.world.violations
        ]

    def run(self, hours, until=lambda: False):
        """Run until all rollouts have ended, for at most `hours`."""
        end = self.now + timedelta(hours=hours)
        acted_at = self.now
        while self.now < end and not until():
            if self._act():
                acted_at = self.now
            elif all(member.is_parked and not member.contender for member in self.members):
                return
            else:
                self._wait(min(_LONGEST_POLL, self.now - acted_at + timedelta(minutes=2)))

    def _act(self):
        for member in self.members:
            member.world.now = self.now
            if not member.is_parked:
                member.update_contender()
        contenders = [member.contender for member in self.members if member.contender]
        holds = turns.assign_turns(contenders, self.now)
        acted = [member.act(holds.get(member.key)) for member in self.members]
        self.now = max(member.world.now for member in self.members)
        return any(acted)

    def _wait(self, poll):
        times = [self.now + poll]
        for member in self.members:
            if not member.is_parked:
                judge_wait(member.world)
                times += member.simulation.list_due_times()
        self.now = min(times)
