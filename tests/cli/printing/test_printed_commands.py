"""Test that the commands the program prints work when pasted, also with several pipelines."""

import shlex
from pathlib import Path

import pytest
import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.report.printed_commands import complete_text
from tests import gitrepo
from tests.cli.shell import Team, run
from tests.cli.support.printed_commands import (
    SETTINGS,
    commands_in,
    paste,
    prepared,
    two,
)
from tests.cli.support.rollouts import CHAT

pytestmark = pytest.mark.slow

__all__ = ["prepared", "two"]


def test_bare_status_covers_every_pipeline_and_its_commands_work(two: Team) -> None:
    rows = [line.split()[1:3] for line in run("status", *SETTINGS).out.splitlines()[3:6]]
    assert rows == [["staging", "ms/chat"], ["prod", "ms/chat"], ["staging", "ms/lab"]]
    result = run("status", "chat", *SETTINGS)
    printed = [command for command in commands_in(result.out) if "ms/chat" in command]
    assert (result.code, len(printed)) == (0, 4)
    assert [paste(command).out.split()[0] for command in printed] == ["Approved", "Aborted"] * 2


def test_bare_status_as_json_lists_the_pipelines_that_can_be_read(two: Team) -> None:
    assert [report["pipeline"] for report in run("status", "-o", "json", *SETTINGS).json] == [
        "staging",
        "prod",
    ]
    settings = yaml.safe_load(Path(SETTINGS[1]).read_text())
    settings["pipelines"][0]["output"]["url"] = str(two.folder / "missing.git")
    Path(SETTINGS[1]).write_text(yaml.safe_dump(settings))
    result = run("status", "-o", "json", *SETTINGS)
    assert (result.code, [report["pipeline"] for report in result.json]) == (1, ["prod"])
    assert result.err.startswith("error: pipeline staging: ")
    assert run("abort", *CHAT, *SETTINGS).code == 2  # ambiguous: the unreadable pipeline may have it too


def test_a_workload_of_one_pipeline_needs_no_pipeline_name(two: Team) -> None:
    prod = gitrepo.head(two.output, "prod")
    result = run("abort", "ms/lab", "-n", "serving", *SETTINGS)
    assert (result.code, result.out.split()[0], gitrepo.head(two.output, "prod")) == (0, "Aborted", prod)
    (retry,) = (command for command in commands_in(result.out) if "retry" in command)
    assert paste(retry).out.startswith("Retried ms/lab")


def test_a_workload_of_several_pipelines_gets_a_command_for_each(two: Team) -> None:
    before = gitrepo.branches(two.output)
    result = run("abort", *CHAT, "--reason", "p99 is 9s", *SETTINGS)
    assert (result.code, gitrepo.branches(two.output)) == (2, before)
    _, for_prod = commands_in(result.err)
    assert paste(for_prod).code == 0
    assert [gitrepo.head(two.output, name) == before[name] for name in ("staging", "prod")] == [True, False]


def test_the_command_in_a_refusal_works(two: Team) -> None:
    prod = (*CHAT, *SETTINGS, "--pipeline", "prod")
    run("promote", *prod, "--to", "100%")
    run("gate", "approve", *prod)
    (rollback,) = commands_in(run("abort", *prod).err)
    assert paste(rollback).out.startswith("Rollback published for ms/chat")


def test_the_command_in_a_warning_of_the_planner_works(two: Team) -> None:
    prod = (*SETTINGS, "--pipeline", "prod")
    run("gate", "approve", *CHAT, *prod)
    path = "rollouts/serving/chat/capacity/modelserving.yaml"
    edited = gitrepo.read(two.output, "prod", path).replace("engine:2", "engine:9")
    gitrepo.commit_files(two.output, "prod", {path: f"{edited}\n"})
    (rollback,) = commands_in(run("once", *prod).err)
    assert shlex.split(rollback) == ["gitops-rollout", "rollback", *CHAT, *prod]


def test_the_command_in_a_gate_works(two: Team) -> None:
    Path("gitops-rollout.yaml").write_text(Path(SETTINGS[1]).read_text())
    messages = gitrepo.git(two.output, "for-each-ref", "--format=%(contents)", "refs/heads/gitops-rollout")
    aborts = [command for command in commands_in(messages) if "abort ms/chat" in command]
    assert [paste(command).out.split()[0] for command in aborts] == ["Aborted", "Aborted"]


@pytest.mark.parametrize(
    ("text", "completed"),
    [
        ("run `gitops-rollout abort`", "run `gitops-rollout abort ms/chat -n serving -p a`"),
        ("gitops-rollout render ms/a.b -n x | cat", "gitops-rollout render ms/a.b -n x -p a | cat"),
        ("gitops-rollout adopt --take. Then", "gitops-rollout adopt --take -p a. Then"),
        ("gitops-rollout resume ms/b -n x.", "gitops-rollout resume ms/b -n x -p a."),
        ("gitops-rollout once --pipeline b", "gitops-rollout once --pipeline b"),
        (
            "gitops-rollout abort --reason 'a b'",
            "gitops-rollout abort ms/chat -n serving -p a --reason 'a b'",
        ),
        ("gitops-rollout explain X", "gitops-rollout explain X"),
        ("gitops-rollout planned it", "gitops-rollout planned it"),
    ],
)
def test_options_are_added_where_a_command_needs_them(text: str, completed: str) -> None:
    assert complete_text(text, " -p a", WorkloadKey("serving", "ModelServing", "chat")) == completed
