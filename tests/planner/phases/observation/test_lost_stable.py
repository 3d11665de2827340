"""The steps are skipped only for a stable that has no ready pod, and will get none."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.policy.policy import GateMode
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.facts import CapacityWait, Fact, FactType, ObservedPod, PodState
from gitops_rollout.planner.state.gate import gate_mode
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.strategies.graphs import replicas_of
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.observed import CLUSTER, mid_rollout


@pytest.fixture
def break_stable(monkeypatch):
    """Return a function that shows stable without a ready replica, and with these unready pods."""

    def show(stage, *pods, minutes=5, shortage=None):
        stable = stage.state.stable
        since = format_timestamp(stage.now - timedelta(minutes=minutes))
        observed = tuple(ObservedPod("pod", "Decode", (stable,), *pod, since=since) for pod in pods)
        waits = {stable: CapacityWait(1, since=since, shortage=shortage)} if shortage else {}
        stage.counted = {stable: dict.fromkeys(SIZES, 0)}
        stage.no = frozenset({Fact(FactType.ROUTABLE, stable)})
        plan_input = stage.plan_input

        def with_pods(command=None):
            inputs = plan_input(command)
            seen = replace(inputs.observation, observed_pods=observed, capacity_waits=waits)
            return replace(inputs, observation=seen)

        monkeypatch.setattr(stage, "plan_input", with_pods)
        return stage.run(times=2)

    return show


CRASHING = (PodState.FAILING, "CrashLoopBackOff")
LOADING = (PodState.STARTING, "")
STOPPING = (PodState.TERMINATING, "")
PENDING = (PodState.FAILING, "Unschedulable")
CASES = {
    "no pod exists": ((), {}, True),
    "all crash": ((CRASHING, STOPPING), {}, True),
    "the image is gone": (((PodState.FAILING, "ImagePullBackOff"),), {}, True),
    "a load never ends": ((LOADING,), {"minutes": 90}, True),
    "no node matches": ((PENDING,), {"shortage": Shortage.NO_MATCHING_NODE}, True),
    "one is loading": ((CRASHING, LOADING), {}, False),
    "a Ready pod does not serve yet": (((PodState.READY, ""),), {}, False),
    "all are being replaced": ((STOPPING,), {}, False),
    "they wait for GPUs": ((PENDING,), {"minutes": 90, "shortage": Shortage.NODES_FULL}, False),
    "a quota refuses them": ((), {"shortage": Shortage.QUEUE_FULL}, False),
}


@pytest.mark.parametrize(("pods", "details", "is_lost"), CASES.values(), ids=CASES)
def test_repair_starts_at_full_size_only_if_stable_is_lost(break_stable, pods, details, is_lost):
    stage = break_stable(mid_rollout(), *pods, **details)
    stage.merge().run_pass()
    state = stage.state
    assert (replicas_of(state, state.candidate) == SIZES) == is_lost
    assert replicas_of(state, state.stable) == (dict.fromkeys(SIZES, 0) if is_lost else SIZES)


def test_controller_gets_a_minute_to_create_the_pods_of_a_new_commit(break_stable, monkeypatch):
    stage = mid_rollout()
    changed = parse_timestamp(stage.state.since.changed)
    plan_input = stage.plan_input
    monkeypatch.setattr(stage, "plan_input", lambda command=None: replace(plan_input(command), now=changed))
    assert not break_stable(stage).state.lostStable


def test_lost_stable_keeps_its_replicas_until_the_last_step_is_approved(break_stable):
    stage = mid_rollout(CLUSTER.steps[0].name)
    before = replicas_of(stage.state, stage.state.stable)
    state = break_stable(stage, CRASHING).run().state
    assert (state.lostStable, replicas_of(state, state.stable)) == (True, before)
    assert stage.run_pass().plan.gate.step == CLUSTER.steps[-1].name


def test_repair_leaves_a_stable_that_the_policy_keeps(break_stable):
    stage = break_stable(mid_rollout(terms=replace(CLUSTER, capacity=Capacity(keep_stable=True))), CRASHING)
    stage.merge().run_pass()
    state = stage.state
    assert replicas_of(state, state.candidate) == replicas_of(state, state.stable) == SIZES


def test_repair_needs_a_merge_if_a_step_that_it_skips_does(break_stable):
    *earlier, last = CLUSTER.steps
    terms = replace(CLUSTER, steps=(*earlier, replace(last, gate=GateMode.AUTOMATIC)))
    stage = break_stable(mid_rollout(terms=terms), CRASHING).run()
    planned = stage.run_pass().plan
    assert (planned.gate.step, stage.state.candidate) == (last.name, None)
    assert (
        gate_mode(stage.plan_input().kind.under(stage.state.strategy), stage.state, planned.gate)
        is GateMode.MERGE
    )


def test_next_commit_does_not_wait_for_a_repair_that_serves_nothing(break_stable):
    stage = break_stable(mid_rollout(), CRASHING)
    repair = stage.state.offered
    stage.no |= {Fact(FactType.ROUTABLE, repair)}
    assert stage.merge().run(times=2).state.candidate == repair
    assert stage.source(graph("engine:3.0.0")).run(times=1).state.offered != repair
