"""Test `wait` and `status --watch` against real repositories."""

import math
from itertools import islice

import pytest

from gitops_rollout.cli.handlers import status
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.reconcile.report.pass_report import Report
from tests.cli.shell import Team, start_process
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import key
from tests.service.dashboard_server import team_settings

pytestmark = pytest.mark.slow

CHAT = ("ms/chat", "-n", "serving")


@pytest.fixture(autouse=True)
def _poll_quickly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(status, "_POLL_SECONDS", 0.01)


@pytest.mark.parametrize(
    ("goal", "code"), [("stable", 0), ("rolled-back", 0), ("gate", 1)], ids=["stable", "back", "gate"]
)
def test_idle_workload_satisfies_stable_and_rolled_back_but_not_gate(
    stable: Team, goal: str, code: int
) -> None:
    result = stable("wait", *CHAT, "--for", goal, "--timeout", "0")
    assert (result.code, "✔ ms/chat  stable" in result.out) == (code, True)


def test_wait_succeeds_for_an_open_gate_and_fails_after_a_decline(stable: Team) -> None:
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable("once")
    assert stable("wait", *CHAT, "--for", "gate").code == 0
    stable("gate", "decline", *CHAT)
    result = stable("wait", *CHAT)
    assert (result.code, "gate retry ms/chat" in result.err) == (1, True)


def test_watch_reports_again_after_a_source_commit(stable: Team) -> None:
    config = team_settings(stable)
    reports: list[Report] = []
    aim = SelectedWorkload(SelectedPipeline(config, config.pipelines[0]), key())
    for report in islice(status.poll_reports(aim, math.inf), 2):
        reports.append(report)
        stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    assert [report.workloads[0].change_summary != "" for report in reports] == [False, True]


def test_a_wrong_timeout_is_one_clear_error(stable: Team) -> None:
    result = stable("wait", *CHAT, "--timeout", "soon")
    assert (result.code, "write a duration such as 90s" in result.err) == (2, True)


def test_watch_prints_again_when_a_workload_changes(stable: Team) -> None:
    with start_process("status", "--watch", *stable.where, PYTHONUNBUFFERED="1", LC_ALL="C.UTF-8") as process:
        rows = (line for line in process.stdout if "ms/chat" in line)
        try:
            first = next(rows)
            stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
            second = next(rows)
        finally:
            process.terminate()
    assert ("stable" in first, "next pass" in second) == (True, True)
