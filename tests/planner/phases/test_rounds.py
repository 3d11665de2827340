"""Holds act between rounds: capacity that stable has given up never stays idle."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.calendar import Freeze
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.api.problems import Problem
from gitops_rollout.planner.state.check_verdict import CheckVerdict
from gitops_rollout.planner.state.inputs import Command, CommandKind, Presence
from tests.planner.support.gpu_pool import STEPS, Pool, gpu_graph
from tests.planner.support.routed import step
from tests.planner.support.stage import NOON

pytestmark = pytest.mark.slow

NO_SURGE = Capacity(max_surge=Amount(0), max_unavailable=Amount(1))
DOWNTIME = Capacity(max_surge=Amount(0), max_unavailable=Amount(1), accepts_downtime=True)
ALL = (step("100%", name="all"),)
LOAD = timedelta(minutes=10)
EVALUATED = (replace(ALL[0], checks=(Check(name="eval", external=True, before_traffic=True),)),)

HOLDS = {
    "freeze": {
        "freezes": (Freeze(name="year-end", start=NOON, end=NOON + timedelta(days=6), reason="year end"),)
    },
    "suspend": {"policy": None, "suspended": True},
    "refused": {"presence": Presence.REFUSED, "spec": None, "problems": (Problem(message="a typo"),)},
    "unreachable": {"presence": Presence.UNSEEN, "spec": None, "policy": None},
    **{
        kind.value: {"holds": (Hold(kind, "something"),)}
        for kind in (HoldKind.ENVIRONMENT, HoldKind.STABLE_NEEDED, HoldKind.DRY_RUN_REFUSED, HoldKind.ROOM)
    },
}


def reach(split, capacity=NO_SURGE, replicas=4, steps=ALL, free=0):
    pool = Pool(free, LOAD)
    chat = pool.add(capacity, replicas, steps=steps)
    return pool.run(6, lambda: chat.split == split), chat


def report(chat, passed):
    state = chat.state
    return chat.run_command(
        Command(CommandKind.CHECK, verdict=CheckVerdict("eval", state.offered, state.attempt, passed))
    )


@pytest.mark.parametrize("hold", HOLDS)
def test_hold_does_not_prolong_a_downtime(hold):
    pool, chat = reach((0, 1, 0), DOWNTIME, replicas=1)
    chat.desired = HOLDS[hold]
    serving = pool.watch(chat, 1, merges=False)
    assert serving.count(0) <= 4
    assert chat.split == (0, 1, 100)


@pytest.mark.parametrize("hold", HOLDS)
@pytest.mark.parametrize(("loading", "held"), [((3, 1, 0), (3, 1, 25)), ((1, 3, 66), (1, 3, 75))])
def test_hold_lets_the_round_finish_and_stops_the_next(hold, loading, held):
    pool, chat = reach(loading)
    chat.desired = HOLDS[hold]
    assert pool.watch(chat, 1, merges=False)[-1] == 4
    assert chat.split == held


@pytest.mark.parametrize("hold", HOLDS)
def test_hold_never_leaves_the_last_replica_idle(hold):
    pool, chat = reach((1, 3, 100))
    chat.desired = HOLDS[hold]
    assert pool.watch(chat, 1, merges=False)[-1] == 4
    assert (chat.split == (1, 3, 75)) == (hold in ("StableNeeded", "Room"))
    chat.desired = {}
    pool.finish(2)


def test_round_under_a_hold_keeps_to_the_weight_of_its_step():
    pool, chat = reach((3, 1, 0), steps=STEPS)
    chat.desired = HOLDS["freeze"]
    pool.run(1)
    assert chat.split == (3, 1, 5)


def test_last_step_soaks_while_every_replica_serves():
    pool, chat = reach((1, 1, 50), replicas=2, steps=(replace(ALL[0], soak=3600),))
    assert set(pool.watch(chat, 1)) == {2}
    assert pool.watch(chat, 1).count(1) <= 5
    assert chat.split == (0, 2, 100)


def test_stable_that_the_rollout_has_stopped_is_not_called_unhealthy():
    pool = Pool(0, LOAD)
    chat = pool.add(NO_SURGE, 2, steps=ALL)
    codes = set()
    pool.run(3, lambda: codes.update(chat.codes) or chat.is_updated)
    assert "STABLE_UNHEALTHY" not in codes


@pytest.mark.parametrize(("capacity", "replicas"), [(DOWNTIME, 1), (NO_SURGE, 2)])
def test_stable_returns_if_a_check_that_holds_fails_before_the_traffic(capacity, replicas):
    pool, chat = reach((replicas - 1, 1, 0), capacity, replicas, EVALUATED)
    pool.run(0.25)
    report(chat, passed=False)
    assert pool.watch(chat, 1)[-1] == replicas
    assert chat.state.rejected.said.startswith("eval")


def test_stable_returns_if_a_verdict_does_not_come_during_a_downtime():
    pool, chat = reach((0, 1, 0), DOWNTIME, 1, EVALUATED)
    assert pool.watch(chat, 1)[-1] == 1
    assert "waited for the verdict of check eval" in chat.state.rejected.said


def test_verdict_in_time_ends_the_downtime():
    pool, chat = reach((0, 1, 0), DOWNTIME, 1, EVALUATED)
    pool.run(0.25)
    report(chat, passed=True)
    pool.finish(1)


def test_candidate_without_its_gateway_policy_gets_no_traffic_and_stable_returns():
    pool, chat = reach((0, 1, 0), DOWNTIME, 1)
    chat.desired = {"holds": (Hold(HoldKind.POLICY_NOT_ATTACHED, "the sync of auth"),)}
    weights = set()
    pool.run(2, lambda: weights.add(chat.split[2]) or (chat.state.rejected and pool.count_serving(chat)))
    assert weights == {0}


def test_decline_in_a_downtime_brings_stable_back():
    pool, chat = reach((0, 1, 0), DOWNTIME, 1)
    chat.run_command(Command.DECLINE)
    assert pool.watch(chat, 1)[-1] == 1
    assert chat.split == (1, 0, 0)


@pytest.mark.parametrize("hold", ["freeze", "suspend", "Room"])
def test_downtime_merged_just_after_a_hold_began_is_not_applied(hold):
    pool = Pool(0, LOAD)
    chat = pool.add(DOWNTIME, 1)
    chat.applies = True
    pool.run(1, lambda: chat.gate is not None, merges=False)
    chat.desired = HOLDS[hold]
    chat.merge(settle=False).run_pass()
    assert "MERGE_WITHHELD" in chat.codes
    assert set(pool.watch(chat, 0.5)) == {1}
    chat.desired = {}
    pool.finish(2)


class TestDeadStable:
    @pytest.fixture
    def diverted(self):
        pool = Pool(8, LOAD)
        chat = pool.add(gate=GateMode.MERGE)
        pool.run(2, lambda: chat.split == (4, 1, 5))
        for pod in pool.pods[:4]:
            pod.ready_at = pool.now + timedelta(days=1)
        pool.run(0.25, merges=False)
        return pool, chat

    def test_candidate_gets_all_traffic_but_no_further_step(self, diverted):
        _, chat = diverted
        assert chat.split == (4, 1, 100)
        assert chat.gate.step == "half"

    def test_traffic_returns_with_stable(self, diverted):
        pool, chat = diverted
        for pod in pool.pods[:4]:
            pod.ready_at = pool.now
        pool.run(0.25, merges=False)
        assert chat.split == (4, 1, 5)

    def test_rollout_ends_without_a_request_to_stable(self, diverted):
        pool, chat = diverted
        weights = set()
        pool.run(4, lambda: chat.is_updated or weights.add(chat.split[2]))
        assert weights == {100}
        assert chat.merges == 3

    def test_abort_keeps_the_traffic_until_stable_has_pods(self, diverted):
        pool, chat = diverted
        chat.run_command(Command.ABORT)
        assert set(pool.watch(chat, 0.5, merges=False)) == {1}
        for pod in pool.pods[:4]:
            pod.ready_at = pool.now
        pool.run(1, lambda: chat.split == (4, 0, 0))

    def test_candidate_that_awaits_its_check_gets_none(self):
        pool = Pool(8, LOAD)
        chat = pool.add(steps=(replace(STEPS[0], checks=EVALUATED[0].checks), *ALL))
        pool.run(1, lambda: chat.split == (4, 1, 0))
        for pod in pool.pods[:4]:
            pod.ready_at = pool.now + timedelta(days=1)
        pool.run(1)
        assert chat.split == (4, 1, 0)


def test_newer_commit_takes_no_serving_pod_away_from_a_stable_without_room():
    pool = Pool(3, LOAD)
    chat = pool.add(gate=GateMode.MERGE, steps=(step("75%", weight=50, name="half"), *ALL))
    pool.run(2, lambda: chat.split == (4, 3, 50))
    pool.queue_foreign_pods(6)
    pool.run(1, lambda: chat.split == (2, 3, 50), merges=False)
    chat.source(gpu_graph("engine:3.0.0"))
    assert min(pool.watch(chat, 3, merges=False)) == 4


class TestServingPodsComeFirst:
    def test_pending_canary_gives_way_before_a_downtime(self):
        pool = Pool(0, LOAD)
        sibling = pool.add(gate=GateMode.MERGE)
        pool.run(1, lambda: sibling.state.waiting_since)
        chat = pool.add(DOWNTIME, 1)
        assert pool.watch(chat, 2).count(0) <= 5
        assert chat.is_updated

    @pytest.mark.parametrize("canary_first", [True, False])
    def test_rollouts_of_one_commit_do_not_race_for_a_freed_gpu(self, canary_first):
        pool = Pool(0, LOAD)
        if canary_first:
            pool.add(gate=GateMode.AUTOMATIC)
        chat = pool.add(NO_SURGE, 2, GateMode.AUTOMATIC, ALL)
        if not canary_first:
            pool.add(gate=GateMode.AUTOMATIC)
        assert pool.watch(chat, 3).count(1) <= 10
        assert chat.is_updated

    def test_canary_that_took_the_freed_gpu_gives_it_back(self):
        pool = Pool(0, LOAD * 6)
        sibling = pool.add(gate=GateMode.MERGE)
        chat = pool.add(DOWNTIME, 1)
        pool.run(1, lambda: sibling.gate and chat.gate, merges=False)
        for workload in (sibling, chat):
            workload.merge(settle=False).run_pass()
        pool.run(2, lambda: pool.count_serving(chat) == 0, merges=False)
        pool.run(2, lambda: pool.count_serving(chat) == 1, merges=False)
        assert sibling.state.is_postponed

    def test_unmerged_gate_does_not_keep_a_canary_queued_for_ever(self):
        pool = Pool(0, LOAD)
        sibling = pool.add(gate=GateMode.AUTOMATIC)
        pool.add(DOWNTIME, 1)
        pool.run(2, lambda: sibling.state.is_postponed, merges=False)
        pool.free = 4
        pool.run(8, lambda: sibling.is_updated, merges=False)
