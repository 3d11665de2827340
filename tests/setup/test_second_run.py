"""A second `init` with more options revises the files that nobody has edited."""

from pathlib import Path

import pytest

from tests.cli.shell import run
from tests.setup.specs import GRAPH, overlays, serving

pytestmark = pytest.mark.slow

GATEWAY = ("--gateway", "gateways/edge")
TWO = {"specs/chat.yaml": GRAPH, "specs/coder.yaml": GRAPH.replace("chat", "coder")}


def edit(name, addition="# mine\n"):
    content = Path(name).read_text() + addition
    Path(name).write_text(content)
    return content


@pytest.mark.parametrize(
    "files",
    [
        {"specs/chat.yaml": GRAPH},
        overlays("staging", "production"),
        {"chat.yaml": serving(), "kustomization.yaml": "resources: [chat.yaml]"},
    ],
    ids=["graph", "overlays", "root"],
)
def test_options_in_several_runs_give_the_files_of_one_run(user, files):
    user.has(files)
    groups = [("--kthena", "v1.0"), ("--deploy", ".install", "--sync", "flux"), GATEWAY, ("--image", "a:2")]
    for group in groups:
        user("init", *group, "--commit")
    assert user.git("status", "--porcelain") == ""
    stepwise = user.git("rev-parse", "HEAD").strip()
    user.git("reset", "--hard", "@{upstream}")
    user("init", *(word for group in groups for word in group), "--commit")
    assert user.git("diff", stepwise) == ""


def test_edited_files_are_kept_and_named(user):
    user.has(TWO)
    user("init", "--deploy", "install", "--gateway", "gateways/old")
    names = ("specs/chat-rollout.yaml", "gitops-rollout.yaml", "install/kustomization.yaml")
    edited = {name: edit(name) for name in names}
    assert user("init", *GATEWAY, "-o", "json").json["kept"].keys() == edited.keys()
    assert {name: Path(name).read_text() for name in names} == edited
    assert "edge" in Path("specs/coder-rollout.yaml").read_text()


@pytest.mark.parametrize("folder", ["", "apps/"])
def test_an_edited_policy_of_a_kustomization_is_still_read(user, folder):
    files = {**TWO, "kustomization.yaml": f"resources: {list(TWO)}"}
    user.has({folder + name: content for name, content in files.items()})
    first = user.init("--gateway", "gateways/old")
    before = user.pipelines
    edit(first["workloads"][0]["file"])
    assert user.init(*GATEWAY)["files"].keys() < first["files"].keys()
    assert user.pipelines == before


def test_edited_settings_must_get_the_new_values_by_hand(user):
    user.has(TWO)
    user("init")
    edit("gitops-rollout.yaml")
    refused = run("init", "--namespace", "llm")
    assert (refused.code, "pipelines[0].defaultNamespace" in refused.err) == (2, True)
    edit("gitops-rollout.yaml", "  defaultNamespace: llm\n")
    user("init", "--namespace", "llm")


def test_a_dry_run_and_a_rejected_commit_change_nothing(user):
    user.has(TWO)
    user("init", "--commit")
    assert "edge" in user.init(*GATEWAY, "--dry-run")["files"]["specs/chat-rollout.yaml"]
    user.write({".git/hooks/pre-commit": "#!/bin/sh\nexit 1\n"})
    Path(".git/hooks/pre-commit").chmod(0o755)
    assert run("init", *GATEWAY, "--commit").code
    assert user.git("status", "--porcelain") == ""
