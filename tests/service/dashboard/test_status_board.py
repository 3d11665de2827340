"""Test how the StatusBoard accumulates pass reports, how a row is rendered, and how a hung pass is
detected.
"""

from dataclasses import replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.rollout_page import RolloutPage
from gitops_rollout.service.dashboard.rows import build_row
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.liveness import HUNG_AFTER_SECONDS, Liveness

CHAT = WorkloadKey("serving", "ModelServing", "chat")


def report(*workloads: WorkloadReport, idle: bool = False) -> Report:
    return Report("default", "a", "b", workloads, idle=idle)


def test_skipped_workload_keeps_its_row() -> None:
    board = StatusBoard()
    board.record_pass(report(WorkloadReport(CHAT)))
    other = WorkloadReport(WorkloadKey("serving", "ModelServing", "other"))
    board.record_pass(replace(report(other), skippable_workloads={str(CHAT): "fingerprint"}))
    assert [row.name for row in board.sorted_rows()] == ["chat", "other"]


def test_removed_workload_loses_its_row() -> None:
    board = StatusBoard()
    board.record_pass(report(WorkloadReport(CHAT)))
    board.record_pass(report(WorkloadReport(CHAT, removed=True)))
    assert board.sorted_rows() == ()


def test_row_links_the_pull_request_and_shows_the_age_of_a_finding() -> None:
    fact, since = Fact(FactType.ROUTABLE, "r1"), "2026-05-01T12:00:00Z"
    seen = Observation({fact: Answer.NO}, findings={fact: Finding(Answer.NO, "1 of 4 answers", since)})
    row = build_row(
        "default",
        WorkloadReport(
            CHAT, pull_request_url="https://git.example.test/a/b/pulls/7", seen=seen, unproven=(fact,)
        ),
    )
    shown = render_page("rollout.html", {"page": RolloutPage(row), "error": "", "failures": {}})
    assert 'href="https://git.example.test/a/b/pulls/7"' in shown
    assert f'1 of 4 answers (began <time datetime="{since}"' in shown
    assert build_row("default", WorkloadReport(CHAT, pull_request_url="javascript:alert(1)")).link == ""


def test_identical_report_does_not_change_the_version() -> None:
    board = StatusBoard()
    board.record_pass(report(WorkloadReport(CHAT)))
    before = board.version
    board.record_pass(report(WorkloadReport(CHAT)))
    board.record_pass(report(idle=True))
    assert board.version == before


def test_error_lasts_until_a_pass_succeeds() -> None:
    board = StatusBoard()
    board.record_error("default", Problem(code="Unexpected", message="away"))
    assert board.pass_errors == {"default": "away [Unexpected]"}
    board.record_pass(report(idle=True))
    assert board.pass_errors == {}


def test_pass_that_runs_too_long_is_reported_as_hung() -> None:
    liveness = Liveness()
    liveness.record_start("default", 0)
    assert (liveness.hung_pipelines(HUNG_AFTER_SECONDS), liveness.hung_pipelines(HUNG_AFTER_SECONDS + 1)) == (
        [],
        ["default"],
    )
    liveness.record_end("default", 0.0)
    assert liveness.hung_pipelines(HUNG_AFTER_SECONDS + 1) == []
