"""Test that a short name finds its workload, and that no command guesses."""

from pathlib import Path

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.cli.support.printed_commands import SETTINGS, commands_in, paste, prepared, two
from tests.reconcile.support.specs import serving

pytestmark = pytest.mark.slow

__all__ = ["prepared", "two"]


@pytest.mark.parametrize("name", ["chat", "ms/chat", "modelserving.workload.serving.volcano.sh/chat"])
def test_a_unique_name_needs_no_kind_or_namespace(stable, name):
    assert stable.json("status", name)["workloads"][0]["namespace"] == "serving"


def test_a_kind_without_a_namespace_never_changes_another_namespace(two):
    before = gitrepo.branches(two.output)
    result = run("abort", "ms/chat", *SETTINGS, "--pipeline", "prod")
    assert (result.code, "is it ms/chat -n serving?" in result.err) == (1, True)
    assert gitrepo.branches(two.output) == before
    assert run("abort", "ms/nope", "-n", "serving", *SETTINGS).code == 2


def test_a_name_in_two_namespaces_lists_commands_that_work(stable):
    stable.commit({"other.yaml": serving().replace("namespace: serving", "namespace: lab")})
    stable("once")
    result = stable("history", "chat", "-o", "json")
    assert (result.code, result.out) == (2, "")
    assert [paste(command).json["namespace"] for command in commands_in(result.err)] == ["lab", "serving"]
    assert stable.json("history", "chat", "-n", "lab")["namespace"] == "lab"


@pytest.mark.parametrize(("name", "code"), [(["caht"], 2), (["ms/chatt", "-n", "serving"], 1)])
def test_a_typo_gets_a_suggestion(stable, name, code):
    result = stable("abort", *name)
    assert (result.code, "is it ms/chat -n serving?" in result.err) == (code, True)


@pytest.mark.parametrize("command", ["once", "plan"])
def test_a_pass_covers_all_pipelines_although_one_fails(two, command):
    two.commit({"all/bad.yaml": "a: ["})
    result = run(command, *SETTINGS, "-o", "json")
    assert (result.code, [report["pipeline"] for report in result.json]) == (3, ["staging", "prod"])
    settings = yaml.safe_load(Path(SETTINGS[1]).read_text())
    settings["pipelines"][0]["output"]["url"] = str(two.folder / "missing.git")
    Path(SETTINGS[1]).write_text(yaml.safe_dump(settings))
    two.commit({"all/bad.yaml": None, "all/new.yaml": serving("new")})
    result = run(command, *SETTINGS)
    assert (result.code, "prod: source" in result.out, "ms/new" in result.out) == (1, True, True)
    assert result.err.endswith("error: the command failed for staging\n")


def test_an_unreadable_pipeline_stops_the_guess_but_not_the_abort(two):
    settings = yaml.safe_load(Path(SETTINGS[1]).read_text())
    settings["pipelines"][0]["output"]["url"] = str(two.folder / "missing.git")
    Path(SETTINGS[1]).write_text(yaml.safe_dump(settings))
    before = gitrepo.branches(two.output)
    result = run("abort", "chat", *SETTINGS)
    assert (result.code, gitrepo.branches(two.output)) == (2, before)
    for_prod = next(command for command in commands_in(result.err) if command.endswith("prod"))
    assert paste(for_prod).out.startswith("Aborted ms/chat -n serving.")
    overview = run("status", *SETTINGS)
    assert (overview.code, "Pipeline staging cannot be read" in overview.out) == (1, True)
    assert "! ms/chat" in overview.out


def test_a_revision_is_named_by_its_number_or_a_prefix(stable):
    stable.commit({"chat.yaml": serving(image="engine:2", policy="steps")})
    stable("once")
    stable("promote", "chat", "--to", "100%")
    stable("gate", "approve", "chat")
    new, old = (row["revision"] for row in stable.json("history", "chat")["revisions"])
    assert "engine:1 → engine:2" in stable("history", "chat", "--diff", "1", new[:5]).out
    assert "r is ambiguous" in stable("rollback", "chat", "--to", "r").err
    assert stable("rollback", "chat", "--to", old[:6], "--now").code == 0
    assert "engine:1" in stable.published()
