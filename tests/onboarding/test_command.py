"""Test the options of `init`, and that it only ever creates files."""

import os
import subprocess
from pathlib import Path

import pytest

from tests import gitrepo
from tests.cli.shell import run
from tests.onboarding.specs import serving
from tests.servers import canned_http


def new_files(desk):
    return gitrepo.git(desk.checkout, "status", "--porcelain").splitlines()


def test_nothing_is_overwritten_or_pushed(desk):
    desk.has({"specs/chat.yaml": serving(), "specs/chat-rollout.yaml": "# notes\n"})
    before = gitrepo.branches(desk.origin)
    desk("init")
    assert run("init").code == 2
    assert new_files(desk) == ["?? gitops-rollout.yaml", "?? specs/chat-rollout-2.yaml"]
    assert gitrepo.branches(desk.origin) == before


def test_dry_run_prints_the_files_of_a_new_workload(desk):
    desk.has({"specs/chat.yaml": serving()})
    desk("init", "--no-policy")
    assert "kind: RevisionRollout" in desk("init", "--dry-run").out
    assert new_files(desk) == ["?? gitops-rollout.yaml"]


def test_failure_to_write_leaves_no_file(desk):
    desk.has({"specs/chat.yaml": serving()})
    assert (run("init", "-c", "missing/settings.yaml").code, new_files(desk)) == (2, [])


def test_next_commands_work_as_printed(desk):
    desk.has({"my specs/chat.yaml": serving()})
    commands = desk("init").out.partition("Next\n")[2]
    identity = {f"GIT_{who}_{part}": "test" for who in ("AUTHOR", "COMMITTER") for part in ("NAME", "EMAIL")}
    subprocess.run(["bash", "-ec", commands], env=os.environ | identity, check=True, capture_output=True)
    assert "my specs/chat-rollout.yaml" in gitrepo.paths(desk.origin)
    assert "rollouts" in gitrepo.branches(desk.origin)


def test_checkout_without_an_origin_is_its_own_source(desk):
    desk.has({"specs/chat.yaml": serving()})
    gitrepo.git(desk.checkout, "remote", "remove", "origin")
    assert "push" not in desk("init").out
    desk("once")
    assert "rollouts" in gitrepo.branches(desk.checkout)


@pytest.mark.parametrize("source", ["specs.git", "missing.git"])
def test_empty_or_unreachable_source_still_gets_settings(desk, monkeypatch, source):
    monkeypatch.chdir(desk.folder)
    result = desk("init", source, "output.git", "-o", "json")
    assert result.json["settings"]["pipelines"][0]["source"]["paths"] == ["specs"]
    assert "no specs were read" in result.err


def test_token_in_the_origin_stays_out_of_the_settings(desk):
    desk.has({"specs/chat.yaml": serving()})
    with canned_http.serve() as server:
        server.reply, url = canned_http.Reply(403), server.url
        gitrepo.git(
            desk.checkout, "remote", "set-url", "origin", url.replace("//", "//ci:hunter2@") + "/specs"
        )
        result = desk("init")
    assert "hunter2" not in result.out + result.err + Path("gitops-rollout.yaml").read_text(encoding="utf-8")
    assert "credentials" in result.err
    assert Path("specs/chat-rollout.yaml").is_file()


@pytest.mark.parametrize(
    "options",
    [
        ["--path", "missing"],
        ["--path", "../.."],
        ["--gateway", "a/b/c"],
        ["--gateway-implementation", "other"],
        ["--hostname", "{model}.example.com"],
        ["--automatic"],
        ["--apply"],
        ["--gateway", "edge", "--no-policy"],
        ["--context", "prod=a"],
        ["--context", "a", "--context", "b"],
        ["--kubeconfig", "missing"],
        ["--namespace", "No"],
        ["--prometheus", "prometheus"],
        ["--forge", "other"],
    ],
    ids=" ".join,
)
def test_bad_option_is_refused_before_anything_is_written(desk, options):
    desk.has({"specs/chat.yaml": serving()})
    result = run("init", *options)
    assert (result.code, new_files(desk)) == (2, [])
    assert options[0] in result.err


def test_outside_a_checkout_the_repositories_must_be_named(desk, monkeypatch):
    monkeypatch.chdir(desk.folder)
    result = run("init")
    assert (result.code, "SOURCE" in result.err) == (2, True)
