"""Test that a partition in percent, which an autoscaled workload has, is not read as a replica count."""

import pytest

from gitops_rollout.reconcile.report.workload_view import view_of
from tests.journeys.cases import Case, policy_yaml
from tests.journeys.journey import NEW, OLD, Journey

pytestmark = pytest.mark.slow


def test_a_step_is_not_proven_while_its_pods_are_not_ready(server, tmp_path):
    case = Case("groups", "never-ready", route=False, soak=False, checks=False, automatic=True)
    journey = Journey(case, server, tmp_path, None)
    stage = journey.stage
    policy = policy_yaml(case).replace("namespace: serving", f"namespace: {stage.namespace}")
    stage.team.commit({"policy.yaml": policy + "  replicasFrom: Cluster\n"})
    stage.once()
    journey._advance_cluster()
    journey.changed, journey.old_templates = True, {pod.made_from for pod in journey.operator.controller.pods}
    stage.change(OLD, NEW)
    for _ in range(5):
        journey._advance_cluster()
        (report,) = stage.once().workloads
    assert (report.state.published.step, report.state.since.proven) == ("50pct", None)
    rows = view_of(report, stage.now).revisions
    assert [(row.role, row.pods) for row in rows] == [("stable", 2), ("candidate", 2)]


def test_a_step_that_rounds_to_no_group_updates_one(server, tmp_path):
    case = Case("groups", "never-ready", route=True, soak=False, checks=False, automatic=True)
    journey = Journey(case, server, tmp_path, None)
    stage = journey.stage
    policy = policy_yaml(case).replace("namespace: serving", f"namespace: {stage.namespace}")
    policy = policy.replace("replicas: 50%, traffic: {weight: 50}", "replicas: 10%, traffic: {weight: 10}")
    stage.team.commit({"policy.yaml": policy + "  replicasFrom: Cluster\n"})
    stage.once()
    journey._advance_cluster()
    journey.changed, journey.old_templates = True, {pod.made_from for pod in journey.operator.controller.pods}
    stage.change(OLD, NEW)
    for _ in range(7):
        journey._advance_cluster()
        (report,) = stage.once().workloads
    assert (report.state.published.step, report.state.published.has_traffic) == ("10pct", False)
    rows = view_of(report, stage.now).revisions
    assert [(row.role, row.pods) for row in rows] == [("stable", 3), ("candidate", 1)]
