"""Soak, drain and progress deadline each have their own clock."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.planner.phases.observation.soak import MAX_PAUSES
from gitops_rollout.planner.plan import why_command_refused
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.observed import NEW, OLD, SOAKED, mid_rollout
from tests.planner.support.waiting import DAY_AT_HALF

pytestmark = pytest.mark.slow


def soak_end(stage):
    return stage.last.plan.gate_from


def test_soak_starts_when_the_route_is_accepted():
    stage = mid_rollout(terms=SOAKED).merge()
    stage.unknown = frozenset({FactType.ACCEPTED})
    stage.run(minutes=60, times=2)
    stage.unknown = frozenset()
    assert stage.run(minutes=10, times=4).gate is None
    assert stage.run(minutes=10, times=1).gate is not None


@pytest.mark.parametrize("about", [FactType.DRAINED, FactType.ROUTABLE])
def test_soak_starts_whatever_stable_does(about):
    stage = mid_rollout(terms=DAY_AT_HALF).merge()
    stage.no = frozenset({Fact(about, stage.revision_of(OLD))})
    assert soak_end(stage.run(times=4)) is not None


@pytest.mark.parametrize("about", [FactType.LIVE, FactType.ACCEPTED, FactType.ROUTABLE])
def test_unreadable_cluster_postpones_the_soak_by_the_outage(about):
    stage = mid_rollout("half", terms=DAY_AT_HALF).run(minutes=23 * 60, times=1)
    end = soak_end(stage)
    stage.unknown = frozenset({about})
    assert not stage.run(times=3).last.plan.stuck
    stage.unknown = frozenset()
    assert soak_end(stage.run(times=1)) == end + timedelta(minutes=3)


def test_traffic_that_returns_after_a_blip_continues_the_soak():
    stage = mid_rollout("half", terms=DAY_AT_HALF).run(minutes=600, times=1)
    end, progress, candidate = soak_end(stage), stage.state.since.progress, stage.revision_of(NEW)
    stage.counted = {candidate: {"Frontend": 1, "Decode": 1, "Prefill": 2}}
    stage.no = frozenset({Fact(FactType.ROUTABLE, candidate)})
    assert stage.run(times=1).state.published.weight == 25
    stage.counted, stage.no = {}, frozenset()
    assert stage.run(times=2).state.published.weight == 50
    assert (soak_end(stage), stage.state.since.progress) == (end + timedelta(minutes=2), progress)


def test_scaling_restarts_no_clock():
    stage = mid_rollout("half", terms=DAY_AT_HALF)
    before = stage.state.since
    after = stage.source(graph(NEW, {**SIZES, "Decode": 8})).run(times=3).state.since
    assert after.changed > before.changed
    assert replace(after, changed=before.changed) == before


def test_starting_the_soak_does_not_restart_the_drain():
    since = mid_rollout("half", terms=DAY_AT_HALF).state.since
    assert since.traffic < since.proven == since.changed


def test_a_paused_soak_reaches_the_progress_deadline():
    stage = mid_rollout("half", terms=DAY_AT_HALF)
    stage.unknown = frozenset({FactType.ACCEPTED})
    assert "Accepted" in stage.run(minutes=30, times=3).last.plan.stuck


def test_a_flaky_api_server_causes_a_bounded_number_of_commits():
    stage = mid_rollout("half", terms=DAY_AT_HALF)
    before = stage.state.seq
    for unknown in [frozenset(FactType), frozenset()] * (MAX_PAUSES + 5):
        stage.unknown = unknown
        stage.run(times=1)
    assert (stage.state.seq - before, stage.state.rejected) == (2 * MAX_PAUSES, None)


def test_soak_stays_paused_while_suspend_keeps_the_traffic_lowered():
    stage = mid_rollout("half", terms=DAY_AT_HALF)
    stage.policy, candidate = replace(DAY_AT_HALF, suspend=True), stage.revision_of(NEW)
    stage.counted = {candidate: {"Frontend": 1, "Decode": 0, "Prefill": 2}}
    stage.no = frozenset({Fact(FactType.ROUTABLE, candidate)})
    stage.run(times=3)
    stage.counted, stage.no = {}, frozenset()
    assert stage.run(times=3).state.since.paused is not None


def test_promote_does_not_skip_a_soak_that_has_not_begun():
    stage = mid_rollout(terms=SOAKED).merge().run(times=1)
    stage.unknown = frozenset({FactType.ACCEPTED})
    inputs = stage.run(times=2).plan_input(Command(CommandKind.PROMOTE, step="all"))
    assert "has not begun; to skip that" in why_command_refused(inputs, stage.head())
