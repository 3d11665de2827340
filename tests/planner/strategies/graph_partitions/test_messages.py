"""Gate texts, conditions, commit messages and pod labels of an InPlace rollout."""

from typing import Any

import pytest

from gitops_rollout.output.commit_message import summarize_transition
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.message_layout import render_gate_message
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.rendered_plan import offered_impact, revision_display_names
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from tests.planner.support.graphs import graph
from tests.planner.support.in_place import NEXT, InPlaceStage, graph_changing, mid_rollout, resting
from tests.planner.support.in_place_routers import UNROUTED, unlabelled
from tests.planner.support.observed import NEW, OLD


def gate_text(stage: InPlaceStage) -> str:
    """Return the full text of the open gate."""
    assert stage.last is not None
    plan, gate = stage.last.plan, stage.gate
    assert gate is not None
    impact, kind = offered_impact(stage.kind, stage.key, plan), stage.kind.under(plan.state.strategy)
    context = GateContext(
        plan.state, impact, gate.revision, workload_ref(stage.key), kind, plan.pruned_history
    )
    return render_gate_message(stage.key, context, gate, "main:out")


def conditions(stage: InPlaceStage) -> dict[str, tuple[str, str]]:
    assert stage.last is not None
    plan = stage.last.plan
    report = WorkloadReport(
        stage.key,
        plan.state,
        revision_display_names(plan.history, plan.state),
        gate=plan.gate,
        gate_branch="gate" if plan.gate_to_open else "",
        unproven=plan.unproven,
        notes=plan.notes,
    )
    status = status_of(report)
    return {condition.type: (condition.status, condition.message) for condition in status.conditions} | {
        "reason": (status.reason, "")
    }


def test_a_gate_says_how_many_replicas_of_each_component_it_gives() -> None:
    stage = mid_rollout("1")
    new = stage.revision_of(NEW)
    assert f"- Decode: 1 → 2 of 4 replicas on {new}" in gate_text(stage)
    assert "Frontend:" not in gate_text(stage).partition("after this")[0].partition(f"replicas on {new}")[0]
    assert "ordinal" not in gate_text(stage)


def test_a_gate_says_what_waits_for_the_last_step() -> None:
    small = {"Frontend": 1, "Decode": 4, "Prefill": 4}
    stage = resting(wanted=graph(OLD, small)).source(graph(NEW, small)).settle()
    assert f"- Frontend: stays on {stage.state.stable} for now (1 replica)" in gate_text(stage)


def test_a_gate_of_a_third_revision_says_what_it_takes_over() -> None:
    stage = mid_rollout("1", "50pct").source(graph(NEXT)).settle()
    text = gate_text(stage)
    assert f"- Decode: 0 → 2 of 4 replicas on {stage.revision_of(NEXT)}" in text
    assert f"- {stage.revision_of(NEW)} is abandoned: its pods restart" in text


def test_gate_reports_unchanged_workers_as_unchanged() -> None:
    stage = mid_rollout(wanted=graph_changing(NEW, "Decode"))
    assert "Prefill: NO_CHANGE" in gate_text(stage)
    assert "WORKERS_ROLL_TOGETHER" not in gate_text(stage)


def test_condition_reports_whether_the_crd_keeps_the_rollout_field() -> None:
    stage = mid_rollout("1")
    assert conditions(stage)["RolloutFieldKept"] == ("True", "")
    stage.unknown = frozenset({FactType.KEPT})
    stage.run_pass()
    status, message = conditions(stage)["RolloutFieldKept"]
    assert (status, "spec.rollout" in message) == ("False", True)
    assert conditions(stage)["reason"] == ("WaitingForProof", "")


def test_graph_without_replicas_is_not_promoted() -> None:
    none = dict.fromkeys(("Frontend", "Decode", "Prefill"), 0)
    stage = resting(wanted=graph(OLD, none)).source(graph(NEW, none)).settle()
    assert stage.gate is None
    assert (stage.state.stable, conditions(stage)["reason"]) == (stage.revision_of(OLD), ("NothingRuns", ""))


def test_commit_message_lists_the_partitions() -> None:
    head, after = resting().head(), mid_rollout("1").state
    assert isinstance(head, PublishedState)
    assert (
        summarize_transition(head, after).stored
        == f"{after.candidate} at partition Decode 3, Frontend 1, Prefill 3"
    )


def test_no_warning_when_the_crd_keeps_the_rollout_field() -> None:
    assert "NOT_KEPT" not in mid_rollout("1", "50pct", "100pct").all_codes


@pytest.mark.parametrize("reads", [True, False])
def test_revision_label_is_injected_only_if_a_template_reads_it(reads: bool) -> None:
    wanted: Any = graph(NEW)
    field = {"fieldPath": f"metadata.labels['{REVISION_LABEL if reads else 'app'}']"}
    (main,) = wanted["spec"]["components"][0]["podTemplate"]["spec"]["containers"]
    main["env"] = [{"name": "REVISION", "valueFrom": {"fieldRef": field}}]
    plan = unlabelled(UNROUTED).source(wanted).run_pass().plan
    offered = plan.history[plan.state.offered or ""]
    assert offered.injection.labels_for("Decode").get(REVISION_LABEL) == (offered.id if reads else None)
