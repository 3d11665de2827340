"""Pin the keys of the `-o json` output of the commands."""

from pathlib import Path
from typing import Any

import pytest

from tests.cli.shell import Team, run
from tests.cli.support.json_keys import (
    CHANGE,
    COMPONENT,
    GATE,
    IMPACT,
    KEY,
    PASS,
    PROBLEM,
    REVISION,
    WAITING,
    WORKLOAD,
)
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow

CHAT = ("ms/chat", "-n", "serving")


@pytest.fixture
def offered(stable: Team) -> Team:
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    return stable


def assert_workload_keys(workload: dict[str, Any]) -> None:
    impact = workload["impact"]
    assert (set(workload), set(workload["gate"]), set(workload["waiting"])) == (WORKLOAD, GATE, WAITING)
    assert (set(impact), set(impact["components"][0])) == (IMPACT, COMPONENT)
    assert set(impact["changes"][0]) == CHANGE
    assert {condition["type"] for condition in workload["conditions"]} >= {"Ready", "Progressing", "Stalled"}


@pytest.mark.parametrize("command", ["plan", "status", "once"])
def test_a_pass_has_these_keys(offered: Team, command: str) -> None:
    output = offered.json(command)
    assert set(output) == PASS
    assert_workload_keys(output["workloads"][0])
    assert (set(output["errors"]), output["due"]) == (set(), command != "once")


@pytest.mark.parametrize("command", ["plan", "status"])
def test_read_only_commands_report_a_due_pass_and_no_commits(offered: Team, command: str) -> None:
    output = offered.json(command)
    assert (output["commits"], output["due"]) == ([], True)
    assert len(offered.json("once")["commits"]) == 1
    assert offered.json(command)["due"] is False


def test_a_plan_explains_policies_when_asked(stable: Team) -> None:
    policies = stable.json("plan", "--explain-policy")["policies"]
    (fields,) = policies.values()
    assert {"field": "steps", "value": "1: 1, 50pct: 50%, 100pct: 100%"}.items() <= fields[0].items()
    assert all(set(field) == {"field", "value", "from"} for field in fields)


def test_gate_list_returns_workload_entries(offered: Team) -> None:
    offered("once")
    (workload,) = offered.json("gate", "list")
    assert_workload_keys(workload)
    assert workload["gate"]["branch"] == offered.gates()[0]


@pytest.mark.parametrize(
    "orders", [[["gate", "approve"]], [["gate", "decline"], ["gate", "retry"]], [["abort"]]]
)
def test_command_returns_its_result_and_the_following_pass(offered: Team, orders: list[list[str]]) -> None:
    offered("once")
    for command in orders:
        output = offered.json(*command, *CHAT)
        assert (set(output), set(output["result"])) == (PASS | {"result"}, {"done", "message", "pullRequest"})
        assert len(output["commits"]) == 1


def test_a_history_has_these_keys(offered: Team) -> None:
    offered("once")
    output = offered.json("history", *CHAT)
    assert set(output) == KEY | {"revisions", "events", "olderEvents", "deleted"}
    assert [set(revision) for revision in output["revisions"]] == [REVISION, REVISION]
    assert [revision["role"] for revision in output["revisions"]] == ["offered", "stable"]


def test_a_validation_has_these_keys(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(serving("a"))
    (tmp_path / "b.yaml").write_text(serving("b", replicas=-1))
    output = run("validate", tmp_path, "-o", "json").json
    assert set(output) == {"workloads", "errors", "warnings"}
    assert (set(output["workloads"][0]), set(output["errors"][0])) == (KEY, PROBLEM)


def test_init_answers_with_the_file_and_the_settings(tmp_path: Path) -> None:
    output = run("init", "a.git", "b.git", "--config", tmp_path / "s.yaml", "-o", "json").json
    assert set(output) == {"file", "settings"}


def test_an_error_leaves_standard_output_empty(team: Team) -> None:
    result = team("once", "-o", "json")
    assert (result.code, result.out) == (1, "")
