"""Under Cluster proof a rollout advances only after its checks pass, and a failed check can roll it back."""

from collections.abc import Mapping
from copy import replace
from types import MappingProxyType

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.policy.policy import GateMode, Policy, Proof
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding
from gitops_rollout.planner.state.inputs import Command, CommandKind, PlanInput
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.planner.support.graphs import SIZES, graph, policy
from tests.planner.support.observed import NEW, OLD, ObservedStage, mid_rollout
from tests.planner.support.routed import step

pytestmark = pytest.mark.slow

TTFT = Check(name="ttft", preset=Preset.TTFT, engine=Engine.VLLM, maximum=2)
FINAL = replace(TTFT, on_failure=OnFailure.ROLLBACK)
SLOW = "p95 time to first token at worst 3.1 s (2026-05-01T12:07:00Z); good is at most 2 s"
YES, NO, UNKNOWN = Answer.YES, Answer.NO, Answer.UNKNOWN


class CheckedStage(ObservedStage):
    """A stage in which the test sets the results of the metric checks."""

    measured: Mapping[str, Answer] = MappingProxyType({})
    has_timed_out = False

    def plan_input(self, command: Command | None = None) -> PlanInput:
        inputs = super().plan_input(command)
        results = {Fact(FactType.PASSED, name): answer for name, answer in self.measured.items()}
        findings = {
            fact: Finding(answer, SLOW, has_timed_out=self.has_timed_out) for fact, answer in results.items()
        }
        seen = replace(
            inputs.observation, answers={**inputs.observation.answers, **results}, findings=findings
        )
        return replace(inputs, observation=seen)


def steps(check: Check = TTFT, soak: int = 1800, gate: GateMode = GateMode.MERGE) -> Policy:
    first = replace(step("25%", header=True, name="quarter"), checks=(check,), soak=soak)
    return policy(first, replace(step("100%", weight=100, name="all"), gate=gate), proof=Proof.CLUSTER)


def soaking(terms: Policy, answer: Answer = YES, minutes: float = 40) -> CheckedStage:
    """Return a graph whose first step has had traffic for `minutes`, with this check result."""
    stage = CheckedStage(graph(OLD), terms)
    stage.settle()
    stage.through("attach")
    stage.source(graph(NEW)).settle()
    stage.through("quarter").run(minutes=0.2, times=4)
    assert stage.traffic == ([(NEW, 1)], [(OLD, 100)])
    stage.measured = {"ttft": answer}
    return stage.run(minutes=minutes / 4, times=4)


@pytest.mark.parametrize(("answer", "asked"), [(YES, True), (NO, False), (UNKNOWN, False)])
def test_next_gate_opens_only_when_checks_pass(answer: Answer, asked: bool) -> None:
    assert (soaking(steps(), answer).gate is not None) is asked


@pytest.mark.parametrize("answer", [NO, UNKNOWN])
def test_automatic_step_waits_for_checks(answer: Answer) -> None:
    stage = soaking(steps(gate=GateMode.AUTOMATIC), answer)
    assert stage.sizes[OLD] != {}
    stage.measured = {"ttft": YES}
    assert stage.run(minutes=2).sizes == {NEW: SIZES}


def test_check_without_a_result_holds_the_rollout() -> None:
    stage = soaking(steps())
    stage.measured = {}
    assert stage.run(times=1).gate is None


def test_stuck_rollout_names_the_check_it_waits_for() -> None:
    stage = soaking(steps(), NO, minutes=120)
    assert stage.last is not None
    assert stage.last.plan.stuck == "all waits for Passed ttft"


def test_step_with_checks_soaks_five_minutes_by_default() -> None:
    assert soaking(steps(soak=0), minutes=4).gate is None
    assert soaking(steps(soak=0), minutes=6).gate is not None


def test_failed_check_with_on_failure_rollback_rolls_back_at_once() -> None:
    stage = soaking(steps(FINAL), minutes=4)
    stage.measured = {"ttft": NO}
    assert stage.run_pass().change_summary == f"no request to {stage.revision_of(NEW)}: ttft: {SLOW}"
    assert "CHECK_FAILED" in stage.codes
    stage.run()
    assert (stage.sizes, stage.traffic) == ({OLD: SIZES}, ([], [(OLD, 100)]))
    message = status_of(WorkloadReport(stage.key, stage.state)).message
    assert message.endswith(f"failed its check ttft: {SLOW}")


@pytest.mark.parametrize(
    ("check", "has_timed_out", "minutes", "is_rolled_back"),
    [(FINAL, True, 95, True), (FINAL, True, 60, False), (FINAL, False, 95, False), (TTFT, True, 95, False)],
)
def test_a_check_that_has_timed_out_rolls_back_at_the_progress_deadline(
    check: Check, has_timed_out: bool, minutes: int, is_rolled_back: bool
) -> None:
    stage = soaking(steps(check), UNKNOWN, minutes)
    stage.has_timed_out = has_timed_out
    stage.run()
    assert (stage.traffic == ([], [(OLD, 100)])) is is_rolled_back
    assert ("undecided at the progress deadline" in str(stage.state.rejected)) is is_rolled_back


def test_a_candidate_that_failed_is_not_offered_again() -> None:
    stage = soaking(steps(FINAL), NO).run()
    assert stage.measured == {"ttft": NO}
    assert (stage.state.offered, stage.gate) == (None, None)
    assert stage.run_command(Command.RETRY).gate is not None


@pytest.mark.parametrize("answer", Answer)
def test_rollback_does_not_wait_for_checks(answer: Answer) -> None:
    stage = soaking(steps(), answer).source(graph(OLD)).run()
    assert (stage.sizes, stage.traffic) == ({OLD: SIZES}, ([], [(OLD, 100)]))


def test_promote_skips_a_check_only_with_a_reason() -> None:
    stage = soaking(steps(), NO)
    command = Command(CommandKind.PROMOTE, step="all")
    assert (
        stage.refusal(command) == f"ttft has not passed: {SLOW}; to skip that, add --skip-soak and --reason"
    )
    stage.run_command(replace(command, skip_soak=True, reason="a drill"))
    assert stage.run().sizes == {NEW: SIZES}


def test_an_automatic_step_waits_for_the_soak_before_it() -> None:
    canary = replace(step(1, header=True, name="canary"), soak=1800)
    last = replace(step("100%", weight=100, name="all"), gate=GateMode.AUTOMATIC)
    stage = mid_rollout("canary", terms=policy(canary, last, proof=Proof.CLUSTER))
    assert stage.traffic == ([(NEW, 1)], [(OLD, 100)])
    assert stage.run(minutes=5).sizes == {NEW: SIZES}
