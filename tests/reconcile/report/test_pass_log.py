"""Test the log of `run`: events carry their fields, and a lasting problem is logged only when it starts and
ends.
"""

import json
import logging
from dataclasses import replace

import pytest

from gitops_rollout.api.errors import RemoteUnavailable
from gitops_rollout.api.problems import Problem
from gitops_rollout.reconcile.report.pass_log import JsonLogFormatter, PassLogger, TextLogFormatter
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from tests.reconcile.support.world import key

DONE = Report("default", "s", "o", (WorkloadReport(key(), change_summary="offer r1"),), commits=("c" * 40,))
IDLE = replace(DONE, workloads=(), commits=(), idle=True)


def test_a_transition_is_one_line_in_utc(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    PassLogger("default").log_pass(DONE)
    (record,) = caplog.records
    record.created = 0
    line = TextLogFormatter().format(record)
    assert line.startswith("1970-01-01T00:00:00Z INFO default ModelServing/chat")
    assert line.endswith("offer r1 [cccccccccc]")
    fields = json.loads(JsonLogFormatter().format(record))
    assert list(fields) == ["time", "level", "pipeline", "workload", "commit", "message"]


def test_error_is_logged_when_it_begins_and_when_it_ends(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    logger = PassLogger("default")
    for _ in range(3):
        logger.log_error(RemoteUnavailable("no route"))
    for _ in range(2):
        logger.log_pass(IDLE)
    assert [record.getMessage() for record in caplog.records] == [
        "RemoteUnavailable: no route",
        "RemoteUnavailable is resolved: passes succeed again",
    ]


def test_refused_spec_is_logged_once_and_again_when_fixed(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    problem = Problem("specs/chat.yaml", code="RANGE", message="-1 is negative")
    refused = replace(
        DONE, workloads=(WorkloadReport(key(), problems=(problem,)),), commits=(), problems=(problem,)
    )
    logger = PassLogger("default")
    for report in (refused, refused, IDLE, replace(DONE, workloads=(), commits=())):
        logger.log_pass(report)
    assert [record.getMessage() for record in caplog.records] == [str(problem), f"resolved: {problem}"]


def test_commit_without_a_workload_change_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    PassLogger("default").log_pass(replace(DONE, workloads=()))
    assert len(caplog.records) == 1


@pytest.mark.parametrize(("code", "level"), [("PROVEN", "INFO"), ("CHECK_FAILED", "WARNING")])
def test_normal_progress_is_no_warning(code: str, level: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    workload = WorkloadReport(key(), notes=(Problem("", code=code, message="a note"),))
    PassLogger("default").log_pass(replace(DONE, workloads=(workload,), commits=()))
    assert [record.levelname for record in caplog.records] == [level]
