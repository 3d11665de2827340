"""Test the health that a workload's checks imply, and how its change is named."""

from datetime import UTC, datetime

import pytest

from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.model import Accepted, Identity, Since, State
from gitops_rollout.reconcile.report.check_rows import CheckResult, CheckRow
from gitops_rollout.reconcile.report.health import Evidence, diagnose
from gitops_rollout.reconcile.report.outline import Outline, RevisionOutline
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Health, Reason
from gitops_rollout.reconcile.report.replica_counts import ComponentReplicas
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.reconcile.report.workload_view import view_of

KEY = WorkloadKey("serving", "ModelServing", "chat")
NOW, SOAK_END = datetime(2026, 1, 5, 12, tzinfo=UTC), datetime(2026, 1, 5, 12, 12, tzinfo=UTC)


def soaking(**fields):
    state = State(
        seq=2,
        workload=Identity(KEY.kind),
        accepted=Accepted("", {}, BUILT_IN_POLICY.to_json()),
        stable="r1",
        candidate="r2",
        offered="r2",
        since=Since("2026-01-05T12:00:00Z"),
        installation="prod",
    )
    return view_of(WorkloadReport(KEY, state, gate_from=SOAK_END, **fields), NOW)


@pytest.mark.parametrize(
    ("finding", "health", "cause"),
    [
        (Finding(Answer.YES, "p95 0.4 s (limit 1 s)"), Health.PROGRESSING, "soaking, 12m left"),
        (Finding(Answer.NO, "p95 3 s (limit 1 s)"), Health.FAILED, "check ttft failed: p95 3 s (limit 1 s)"),
        (
            Finding(Answer.UNKNOWN, "warming up for another 1m", is_measuring=True),
            Health.PROGRESSING,
            "soaking, 12m left",
        ),
        (Finding(Answer.UNKNOWN, "there is no data"), Health.WARNING, "check ttft has no data"),
        (Finding(Answer.UNKNOWN, missing_metric="a:b"), Health.WARNING, "check ttft has no data from a:b"),
        (Finding(Answer.UNKNOWN, "warming up"), Health.WARNING, "check ttft has no data"),
    ],
)
def test_a_check_decides_the_health_of_a_soak(finding, health, cause):
    view = soaking(seen=Observation(findings={Fact(FactType.PASSED, "ttft"): finding}))
    assert (view.health, view.cause_at(NOW)) == (health, cause)


@pytest.mark.parametrize(
    ("old", "new", "summary"),
    [
        ("host:5000/vllm:1 proxy:1", "host:5000/vllm:2 proxy:1", "vllm 1 → 2"),
        ("vllm:1", "sglang:2", "vllm 1 → sglang 2"),
        ("vllm", f"vllm@sha256:{'a' * 64}", "vllm latest → aaaaaaaaaaaa"),
        ("old.example/vllm:1", "new.example/vllm:1", "vllm → new.example/vllm:1"),
    ],
)
def test_the_change_names_the_images_that_differ(old, new, summary):
    revisions = {"r1": RevisionOutline(tuple(old.split())), "r2": RevisionOutline(tuple(new.split()))}
    assert soaking(outline=Outline(revisions=revisions)).change.summary == summary


def test_a_candidate_without_ready_pods_is_the_cause_of_missing_data():
    report = WorkloadReport(KEY, soaking().state, unproven=(Fact(FactType.ROUTABLE, "r2"),))
    candidate = RevisionRow("candidate", "r2", "chat", (), (ComponentReplicas("decode", 1, 0),), 1, 0, 1, 0)
    check = CheckRow("errors", CheckResult.NO_DATA, "", aborts=True)
    evidence = Evidence(report, Reason.SOAKING, [candidate], [check], [], NOW)
    assert diagnose(evidence).cause == "waiting for pods: 0/1 ready"
