"""A step that passes on low traffic is recorded, and its probe runs again before the next gate."""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.state.external_checks import has_probe
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.quiet_steps import describe_quiet_steps
from tests.bench.checks import parse_check
from tests.planner.support.graphs import graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage
from tests.planner.support.routed import step

pytestmark = pytest.mark.slow

ERRORS = Fact(FactType.PASSED, "errors")
CHECKS = ("{preset: errors, engine: VLLM, lowTraffic: Pass}", "{preset: probe, onFailure: Rollback}")


class QuietStage(ObservedStage):
    probe = Answer.YES
    answers = 1
    errors = Finding(Answer.YES, lacks_requests=True, requests=3)

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        answers = {**inputs.observation.answers, ERRORS: self.errors.answer}
        seen = replace(inputs.observation, answers=answers, findings={ERRORS: self.errors})
        results = {"probe": Finding(self.probe, "as scripted", requests=self.answers)} if self.probe else {}
        return replace(inputs, observation=seen, probe_results=results)


def soaking():
    steps = step("25%", weight=10, name="canary"), step("100%", weight=100, name="all")
    checked = (replace(each, checks=tuple(map(parse_check, CHECKS)), soak=600) for each in steps)
    stage = QuietStage(graph(OLD), policy(*checked, proof=Proof.CLUSTER))
    stage.settle()
    stage.through("attach")
    stage.source(graph(NEW)).settle()
    stage.through("canary").run(minutes=0.5, times=6)
    assert (stage.state.published.weight, stage.state.quietSteps) == (10, ())
    stage.probe = None
    return stage


def test_gate_waits_for_the_repeated_probe_and_the_record_outlasts_the_rollout():
    stage = soaking().run(minutes=5, times=4)
    assert (stage.gate, stage.state.verdicts, stage.state.published.weight) == (None, (), 10)
    stage.probe = Answer.YES
    state = stage.run(minutes=1, times=2).state
    assert state.quietSteps[0].probed > state.quietSteps[0].at
    assert stage.run(minutes=60, times=2).state == state
    stage.through("all").run(minutes=5, times=12)
    assert stage.state.candidate is None
    assert describe_quiet_steps(stage.state.quietSteps) == (
        "low traffic: step canary passed on 3 requests, step all passed on 3 requests"
    )


def test_failure_of_the_repeated_probe_rolls_back():
    stage = soaking().run(minutes=5, times=4)
    stage.probe = Answer.NO
    state = stage.run(minutes=5, times=8).state
    assert (state.rejected.said, state.candidate, state.quietSteps) == ("probe: as scripted", None, ())


def test_probe_that_got_no_answer_is_no_evidence_and_is_not_repeated(monkeypatch):
    assert has_probe(soaking().state)
    monkeypatch.setattr(QuietStage, "answers", 0)
    stage = soaking().run(minutes=5, times=4)
    assert (has_probe(stage.state), stage.state.quietSteps[0].repeatsProbe) == (False, False)


def test_full_verdict_needs_no_second_probe():
    stage = soaking()
    stage.errors = Finding(Answer.YES)
    assert stage.run(minutes=5, times=4).gate is not None
    assert stage.state.quietSteps == ()


def test_low_traffic_is_reported_during_the_soak():
    stage = soaking()
    stage.errors = Finding(Answer.UNKNOWN, lacks_requests=True)
    assert "LOW_TRAFFIC" in stage.run(minutes=0.1).codes
