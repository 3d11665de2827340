"""Every check ends: in a verdict, in a gate that names the cause, or in a postponement."""

from copy import replace

import pytest

from gitops_rollout.api.policy.policy import GateMode, Proof
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.migrations import migrate
from tests.bench.checks import parse_check
from tests.planner.support.graphs import SIZES, graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage
from tests.planner.support.routed import step

ERRORS = "{preset: errors, engine: VLLM, onFailure: Rollback}"
PROBE = "{preset: probe, onFailure: Rollback}"
PASSED = Finding(Answer.YES, requests=1)
FAILED = Finding(Answer.NO, "it fails")
LOGIN = Finding(Answer.UNKNOWN, "its proxy asks for a login")
OUTAGE = Finding(Answer.UNKNOWN, "Prometheus: refused", is_outage=True)
NO_DATA = Finding(Answer.UNKNOWN, "there is no data", missing_metric="requests", has_timed_out=True)


class JudgedStage(ObservedStage):
    """The test sets the results of the checks. Both revisions have all their replicas ready."""

    probe = None
    errors = None
    has_prometheus = True
    missing_metrics = None
    stable_serves = True

    def plan_input(self, command=None):
        inputs = super().plan_input(command)
        seen = inputs.observation
        if self.errors:
            fact = Fact(FactType.PASSED, "errors")
            seen = replace(
                seen, answers={**seen.answers, fact: self.errors.answer}, findings={fact: self.errors}
            )
        if self.errors and self.stable_serves:
            seen = replace(seen, serving_replicas={self.state.stable: SIZES})
        return replace(
            inputs,
            observation=seen,
            probe_results={"probe": self.probe} if self.probe and self.state.candidate else {},
            has_prometheus=self.has_prometheus,
            missing_metrics=self.missing_metrics,
        )

    @property
    def question(self):
        """The reason for which the open gate needs a merge."""
        assert self.gate is not None
        return next(note.message for note in self.notes if note.code == "CHECK_INCONCLUSIVE")

    @property
    def weight(self):
        return self.state.published.weight or 0

    def finish(self):
        self.run(minutes=5, times=14)
        assert (self.state.offered, self.sizes, self.state.inconclusive) == (None, {NEW: SIZES}, ())


def offer(check, gate=GateMode.AUTOMATIC, proof=Proof.CLUSTER, **results):
    steps = step("25%", weight=10, name="canary"), step("100%", weight=100, name="all")
    checked = (replace(each, checks=(parse_check(check),), soak=600, gate=gate) for each in steps)
    stage = JudgedStage(graph(OLD), policy(*checked, proof=proof))
    stage.settle()
    stage.through("attach")
    vars(stage).update(results)
    return stage.source(graph(NEW)).run(minutes=0.5, times=6)


def test_probe_without_a_verdict_asks_before_traffic_and_one_merge_is_enough():
    stage = offer(PROBE, probe=LOGIN)
    assert stage.gate is None
    stage.run(minutes=60, times=3)
    assert (stage.weight, "probe: its proxy asks for a login" in stage.question) == (0, True)
    stage.merge().finish()


@pytest.mark.parametrize(("result", "weight"), [(PASSED, 10), (FAILED, 0)])
def test_late_verdict_closes_the_gate(result, weight):
    stage = offer(PROBE, probe=LOGIN).run(minutes=5, times=3)
    stage.probe = result
    stage.run(minutes=0.5, times=3)
    assert (stage.gate, stage.weight, bool(stage.state.rejected)) == (None, weight, not weight)


def test_failure_that_arrives_with_the_merge_still_counts():
    stage = offer(PROBE, probe=LOGIN).run(minutes=5, times=3)
    stage.probe = FAILED
    assert stage.merge().state.rejected.said == "probe: it fails"


def test_probe_that_only_needs_time_asks_nobody():
    stage = offer(PROBE, probe=replace(LOGIN, is_measuring=True)).run(minutes=10, times=3)
    assert (stage.gate, stage.weight) == (None, 0)


def test_pass_that_left_a_model_out_needs_a_merge():
    stage = offer(PROBE, probe=replace(PASSED, untested="lora not compared"))
    assert (stage.weight, "lora not compared" in stage.question) == (0, True)
    stage.merge().finish()


@pytest.mark.parametrize("gate", [GateMode.AUTOMATIC, GateMode.ONCE])
@pytest.mark.parametrize(
    ("known", "text"),
    [
        ({"has_prometheus": False}, "no Prometheus"),
        ({"missing_metrics": {"errors": "unscraped"}}, "unscraped"),
    ],
)
def test_known_lack_of_metrics_costs_one_merge_before_any_pod_starts(gate, known, text):
    stage = offer(ERRORS, gate, **known)
    assert (stage.state.candidate, text in stage.question) == (None, True)
    stage.errors = NO_DATA
    stage.merge().finish()


def test_accepted_lack_of_metrics_excuses_no_failure():
    stage = offer(ERRORS, missing_metrics={"errors": "unscraped"}).merge()
    stage.errors = FAILED
    assert stage.run(times=4).state.rejected.why == "failed"


def test_rollout_starts_by_itself_once_its_pods_are_scraped():
    stage = offer(ERRORS, missing_metrics={"errors": "unscraped"})
    stage.missing_metrics, stage.errors = {}, PASSED
    stage.finish()


def run_until_postponed(stage):
    for _ in range(20):
        if stage.run(minutes=5, times=1).state.is_unjudged:
            return stage.run(minutes=2, times=10)
    raise AssertionError(stage.state)


@pytest.mark.parametrize("finding", [OUTAGE, NO_DATA])
def test_unjudged_candidate_gives_its_traffic_back_and_is_offered_again(finding):
    stage = run_until_postponed(offer(ERRORS, errors=finding)).run(minutes=600, times=2)
    state = stage.state
    assert (stage.traffic, state.candidate, state.rejected, state.vetoes) == (
        ([], [(OLD, 100)]),
        None,
        None,
        (),
    )
    assert finding.description in stage.question
    assert "WAITING_FOR_ROOM" not in stage.codes
    stage.merge().finish()


def test_rollout_resumes_after_an_outage_of_prometheus_but_only_once():
    stage = run_until_postponed(offer(ERRORS, errors=OUTAGE))
    stage.missing_metrics = {}
    assert stage.run(minutes=0.5, times=6).weight == 10
    assert run_until_postponed(stage).run(minutes=60, times=2).state.candidate is None
    assert stage.run_command(Command.ABORT).state.offered is None


def test_brief_outage_under_an_old_gate_takes_no_traffic():
    stage = offer(ERRORS, GateMode.MERGE, errors=PASSED).merge().run(times=4).run(minutes=600, times=2)
    for finding in (OUTAGE, PASSED, OUTAGE):
        stage.errors = finding
        assert stage.run(minutes=10, times=2).weight == 10


@pytest.mark.parametrize(
    ("check", "results"),
    [
        (ERRORS, {"errors": OUTAGE, "stable_serves": False}),
        (ERRORS.replace("Rollback", "Hold"), {"errors": OUTAGE}),
        (ERRORS, {"errors": replace(NO_DATA, inconclusive=Inconclusive.NO_VERDICT)}),
    ],
    ids=["outage", "Hold", "stable is not scraped either"],
)
def test_gate_asks_where_the_traffic_must_stay(check, results):
    stage = offer(check, **results).run(minutes=10, times=8)
    assert (stage.weight, results["errors"].description in stage.question) == (10, True)
    stage.merge().finish()


@pytest.mark.parametrize(
    ("cause", "merges"), [(Inconclusive.NO_REQUESTS, 1), (Inconclusive.SUSPECTED_FAULT, 2)]
)
def test_failed_requests_need_a_merge_in_each_step_and_missing_ones_only_once(cause, merges):
    quiet = Finding(Answer.UNKNOWN, "low traffic", is_measuring=True, lacks_requests=True, inconclusive=cause)
    stage = offer(ERRORS, errors=quiet)
    for _ in range(merges):
        assert "low traffic" in stage.run(minutes=5, times=6).question
        stage.merge()
    stage.finish()


def test_check_that_holds_for_requests_keeps_waiting():
    quiet = Finding(Answer.UNKNOWN, is_measuring=True, lacks_requests=True)
    stage = offer(ERRORS, errors=quiet).run(minutes=600, times=4)
    assert (stage.gate, stage.weight) == (None, 10)


@pytest.mark.parametrize(("reaction", "is_rejected"), [("Rollback", True), ("Hold", False)])
def test_failed_check_aborts_under_manual_proof(reaction, is_rejected):
    stage = offer(ERRORS.replace("Rollback", reaction), GateMode.MERGE, Proof.MANUAL)
    stage.through("canary", "canary-traffic")
    stage.errors = FAILED
    assert bool(stage.run(times=1).state.rejected) is is_rejected


@pytest.mark.parametrize("waits", [True, False])
def test_changed_answers_of_an_older_file_keep_their_need_for_a_merge(waits):
    verdict = {"check": "probe", "revision": "new", "attempt": 3, "passed": True}
    stored = {"offered": "new", "attempt": 3, "changedAnswers": verdict} | ({"rewound": 3} if waits else {})
    state = migrate(stored, 7)
    assert (state.keys() & {"rewound", "changedAnswers"}, state["inconclusive"][0]["accepted"]) == (
        set(),
        not waits,
    )
