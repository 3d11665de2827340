"""Texts for people have no internal names, and the cause of a failure fits into its sentence."""

import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from gitops_rollout.output.gates.text.rollback_notice import RollbackCause, rollback_line
from gitops_rollout.output.gates.text.step_gates.checklist import _ANY_FACT_TEXT
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.state.model import Rejected
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.reconcile.pending_gate import PendingGate
from gitops_rollout.reconcile.publisher import build_report
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.workloads.registry import kind_named
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.sweep import sweep_source

pytestmark = pytest.mark.slow

FACTS = "|".join(sorted(set(FactType) - {FactType.ACCEPTED}))  # `Accepted` is also a condition of Gateway API
INTERNAL = re.compile(rf"(?<!`)\b({FACTS}|None)\b|\(restored\)|\b[A-Z]\w+\.[A-Z_]{{2,}}\b")
IDLE = "its ready pods had no traffic for 1h, in place of stable's, and waited for the merge of gate all"


def simulate(shape, terms, **rates):
    """Yield the report and the gate's text of each pass."""
    simulation = prepare_simulation(sweep_source(shape, terms), Faults(**rates))
    for _ in simulation.snapshots():
        if rendered := simulation.world.services[0].last_rendered:
            kind = kind_named(rendered.key.kind)
            report = build_report(SimpleNamespace(kind=kind), rendered, lambda _: ("", ""))
            describer = PendingGate(
                SimpleNamespace(has=lambda _: False), "main:rollouts", True, report.impact
            )
            gate, wait_reason = describer.select_gate(rendered.plan)
            yield report, describer.describe(kind, rendered, gate, wait_reason) if gate else ""


def list_texts(report, gate_text):
    view = StatusFormatter(Tense.DID).view(report)
    conditions = (condition.message for condition in view.status.conditions)
    notes = (note.message for note in report.notes)
    return [
        view.cause,
        str(view.status.waiting or ""),
        report.shown_change,
        *conditions,
        *notes,
        *gate_text.splitlines(),
    ]


@pytest.mark.parametrize("shape", ["groups", "parallel-routed", "new-graph-managed"])
@pytest.mark.parametrize("rates", [{}, {"orders": 0.05, "unknown_facts": 0.1}], ids=["calm", "troubled"])
def test_the_texts_of_a_rollout_have_no_internal_names(shape, rates):
    texts = {text for result in simulate(shape, "checks", **rates) for text in list_texts(*result)}
    assert any("waits for the cluster to sync" in text for text in texts)
    assert sorted(filter(INTERNAL.search, texts)) == []


def test_a_gate_has_words_for_every_fact():
    assert set(_ANY_FACT_TEXT) == set(FactType)


@pytest.mark.parametrize(
    ("cause", "status", "brief"),
    [
        ({"said": "errors: 3%"}, "failed its check errors: 3%", "failed check errors: 3%"),
        ({"said": IDLE}, f"failed: {IDLE}", IDLE),
        ({"unhealthy": "is unhealthy: a pod crashed"}, "is unhealthy: a pod crashed", "a pod crashed"),
        ({"unhealthy": "was not applied"}, "was not applied", "it was not applied"),
    ],
)
def test_the_cause_of_a_failure_fits_into_each_sentence(cause, status, brief):
    started = next(report for report, _ in simulate("groups", "checks") if report.state.candidate)
    rejected = Rejected(started.state.candidate, "", 1, "1", "failed", **cause)
    returning = replace(started.state, offered=None, rejected=rejected)
    view = StatusFormatter(Tense.DID).view(
        WorkloadReport(started.key, state=replace(returning, candidate=None))
    )
    assert view.status.message.endswith(f"{rejected.revision} {status}")
    assert view.cause == f"rolled back: {brief}"
    assert rollback_line(returning, RollbackCause(), "v2") == f"v2 failed: `{cause.get('said', brief)}`"
