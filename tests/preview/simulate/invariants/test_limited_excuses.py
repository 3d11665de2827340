"""An excuse needs its simulated cause, and ends. Each planted mistake passed while that was not so."""

from dataclasses import replace
from datetime import timedelta

import pytest

from gitops_rollout.planner.abort import machine
from gitops_rollout.planner.phases.observation import unhealthy_stable
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.cluster.scheduler import GpuPool
from tests.preview.simulate.judge.catalog import CHECKED
from tests.preview.simulate.judge.excuses import Excuse
from tests.preview.simulate.support.capacity_mutations import reload_stable
from tests.preview.simulate.support.fleet import Fleet
from tests.preview.simulate.support.random_policies import build_source

pytestmark = pytest.mark.slow


def list_violated(world):
    return {violation.invariant.id for violation in world.monitor.violations}


def test_stable_that_reloads_is_not_lost():
    world = reload_stable()
    assert (list_violated(world), world.monitor.ledger.lost_stable) == (set(), None)
    assert world.monitor.coverage.all_ticks["checks-hold-steps"].excused == 0


def test_planner_cannot_excuse_a_skipped_check_by_its_own_flag(monkeypatch):
    monkeypatch.setattr(unhealthy_stable, "_cannot_start", lambda _pod: True)
    assert {"only-faults-lose-stable", "checks-hold-steps"} <= list_violated(reload_stable())


def abort_beside_a_worker_that_never_loads():
    policy = {"proof": "Cluster", "strategy": "Parallel", "renames": "Accepted", "soak": "1h"}
    policy |= {"steps": ["50%", "100%"], "route": "Service/chat-frontend"}
    fleet = Fleet([build_source("chat", "graph", 4, policy)], GpuPool(8))
    (member,) = fleet.members
    world = member.world
    fleet.run(hours=3, until=lambda: world.snapshot.count(world.snapshot.state.stable).ready < 9)
    assert member.simulation.actors._ordered(Command.ABORT)
    member.wake()
    fleet.run(hours=0.1)
    ready_at = world.loading.ready_at
    world.loading = replace(
        world.loading, ready_at={**ready_at, min(ready_at): world.now + timedelta(days=2)}
    )
    fleet.run(hours=6)
    member.wake()
    fleet.run(hours=0.1)
    return world


def test_last_frontend_is_excused_until_the_aborts_deadline():
    world = abort_beside_a_worker_that_never_loads()
    assert list_violated(world) == set()
    assert world.monitor.coverage.all_ticks["abort-uses-ready-stable"].by_excuse[Excuse.LAST_FRONTEND] > 0


def test_last_frontend_is_not_excused_for_ever(monkeypatch):
    monkeypatch.setattr(machine, "_is_overdue", lambda *_: False)
    assert list_violated(abort_beside_a_worker_that_never_loads()) == {"abort-uses-ready-stable"}


def test_excuse_that_the_catalog_does_not_list_is_a_violation():
    assert CHECKED.read_result(Excuse.STABLE_LOST) == ("", {Excuse.STABLE_LOST})
    violation, excuses = CHECKED.read_result(Excuse.ABORT)
    assert (bool(violation), excuses) == (True, set())
