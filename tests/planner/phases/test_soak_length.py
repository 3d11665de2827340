"""A step soaks once, however many rounds it takes, and under `soak: Auto` only until its checks are clear."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.policy.amounts import Amount
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.policy.strategy import Capacity
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, PodHealth, Restarts
from tests.bench.checks import parse_check
from tests.planner.support.gpu_pool import Pool
from tests.planner.support.graphs import graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage
from tests.planner.support.routed import step

CHECKS = (parse_check("{preset: errors, engine: VLLM}"), parse_check("{preset: ttft, engine: VLLM}"))
QUERY = parse_check("{name: ttft, query: 'min(up{pods})', min: 1}")
PASSING = Finding(Answer.YES)
CLEAR = Finding(Answer.YES, is_clear=True)
NO_SURGE = Capacity(max_surge=Amount(0), max_unavailable=Amount(1))
STEPS = (step("25%", weight=10, name="canary"), step("75%", weight=50, name="half"), step("100%", name="all"))


def with_results(observation, errors, ttft=CLEAR):
    findings = {Fact(FactType.PASSED, "errors"): errors, Fact(FactType.PASSED, "ttft"): ttft}
    answers = {fact: found.answer for fact, found in findings.items()}
    return replace(observation, answers={**observation.answers, **answers}, findings=findings)


class CheckedStage(ObservedStage):
    errors = CLEAR
    restarts = ()

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        seen = with_results(inputs.observation, self.errors)
        if self.restarts:
            seen = replace(seen, pods=replace(seen.pods or PodHealth(), restarts=self.restarts))
        return replace(inputs, observation=seen)


def soaking(**changes):
    steps = (
        replace(each, **{"checks": CHECKS, "soak": 600, "has_auto_soak": True, **changes}) for each in STEPS
    )
    stage = CheckedStage(graph(OLD), policy(*steps, proof=Proof.CLUSTER))
    stage.settle()
    stage.through("attach")
    stage.source(graph(NEW)).settle().through("canary")
    while not (stage.state.since.proven and stage.state.published.weight):
        stage.run(minutes=0.5, times=1)
    return stage


def minutes_until_gate(stage):
    return next(minute for minute in range(1, 20) if stage.run(minutes=1, times=1).gate is not None)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "minutes"),
    [({}, 2), ({"has_auto_soak": False}, 10), ({"checks": (CHECKS[0], QUERY)}, 10), ({"checks": ()}, 10)],
)
def test_only_clear_presets_end_only_an_auto_soak(changes, minutes):
    assert minutes_until_gate(soaking(**changes)) == minutes


@pytest.mark.slow
@pytest.mark.parametrize("doubt", [{"errors": PASSING}, {"restarts": (Restarts("pod", "main", 1),)}])
def test_one_doubt_keeps_the_whole_soak(doubt):
    stage = soaking()
    vars(stage).update(doubt)
    assert minutes_until_gate(stage) == 10


def test_gate_stays_open_until_a_check_fails_and_the_next_step_soaks_anew():
    stage = soaking().run(minutes=1, times=3)
    stage.errors = Finding(Answer.NO)
    assert stage.run(minutes=1, times=1).gate is None
    stage.errors = PASSING
    stage.run(minutes=1, times=1).through("half")
    assert minutes_until_gate(stage) > 10


class CheckedPool(Pool):
    errors = PASSING

    def _observe(self):
        super()._observe()
        for workload in self.workloads:
            workload.observation = with_results(workload.observation, self.errors)


def start_rounds(capacity=NO_SURGE, free=0, steps=STEPS):
    pool = CheckedPool(free, timedelta(minutes=5))
    return pool, pool.add(capacity, steps=[replace(each, soak=1500, checks=CHECKS) for each in steps])


def list_soaks(pool, chat):
    """Run to the end, and return the candidate's replicas and weight in each soak."""
    soaks = {}

    def is_finished():
        if chat.last.plan.gate_from is not None:
            soaks[chat.split[1:]] = None
        return chat.is_updated

    pool.run(8, is_finished)
    return [*soaks]


@pytest.mark.slow
@pytest.mark.parametrize(("capacity", "free"), [(NO_SURGE, 0), (Capacity(max_surge=Amount(1)), 1)])
def test_each_step_soaks_once_with_all_its_replicas_and_traffic(capacity, free):
    steps = (STEPS[0], step("75%", weight=75, name="most"), STEPS[2])
    assert list_soaks(*start_rounds(capacity, free, steps)) == [(1, 10), (3, 75), (4, 100)]


@pytest.mark.slow
def test_the_only_step_also_soaks_before_stable_is_gone():
    assert list_soaks(*start_rounds(steps=STEPS[2:])) == [(3, 75), (4, 100)]


@pytest.mark.slow
@pytest.mark.parametrize("answer", [Answer.NO, Answer.UNKNOWN])
def test_check_that_fails_or_cannot_measure_holds_the_next_round(answer):
    pool, chat = start_rounds()
    pool.run(3, lambda: chat.split[1] == 2)
    pool.errors = Finding(answer)
    assert pool.watch(chat, 1)[-1] == 4
    assert chat.split == (2, 2, 50)


@pytest.mark.slow
def test_failure_during_a_load_is_not_forgotten_when_the_round_restarts_the_checks():
    pool, chat = start_rounds()
    pool.run(3, lambda: chat.split[1] == 2)
    pool.errors = Finding(Answer.NO)
    pool.run(0.1).errors = PASSING
    assert (2, 50) in list_soaks(pool, chat)


@pytest.mark.slow
@pytest.mark.parametrize("steps", [STEPS, STEPS[2:]])
def test_retire_delay_restarts_no_check_and_waits_for_none(steps):
    pool, chat = start_rounds(steps=steps)
    chat.policy = replace(chat.policy, retire_delay=900)
    pool.run(6, lambda: chat.split == (1, 3, 100))
    pool.errors = Finding(Answer.UNKNOWN, "its first window is not complete", is_measuring=True)
    published = pool.now
    pool.run(1, lambda: chat.split[0] == 0)
    assert pool.now - published == timedelta(minutes=5 + 15)  # it counts from the pass that sees the route
