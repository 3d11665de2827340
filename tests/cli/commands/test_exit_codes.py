"""Exit code 0 means that the command's effect has happened."""

import shutil

import pytest
import yaml

from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.specs import policy, serving

CHAT = ("ms/chat", "-n", "serving")
SECRET = "{apiVersion: v1, kind: Secret, metadata: {name: hub, namespace: serving}, stringData: {a: b}}"


def with_secret(image="engine:1", **reference):
    value = yaml.safe_load(serving(image=image))
    pod = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]
    pod["containers"][0]["envFrom"] = [{"secretRef": {"name": "hub", **reference}}]
    return yaml.safe_dump(value)


def publish(team, text=None, **files):
    team.commit({"specs/chat.yaml": text or serving(image="engine:1"), **files})
    return team("once")


def test_a_rollback_beyond_the_window_opens_a_gate_unless_now_forbids_that(team):
    files = {"specs/policy.yaml": policy(spec="{rollbackWindow: 1}")}
    for number in (1, 2, 3):
        publish(team, serving(image=f"engine:{number}", policy="steps"), **files)
        while team.gates():
            team("gate", "approve", *CHAT)
    refused = team("rollback", *CHAT, "--to", "1", "--now")
    assert (refused.code, "Leave out --now" in refused.err, team.gates()) == (1, True, [])
    gated = team("rollback", *CHAT, "--to", "1")
    assert ("only opens a gate" in gated.out, "rollbackWindow" in gated.err) == (True, True)
    assert (len(team.gates()), "engine:1" in team.published()) == (1, False)


def test_once_fails_if_the_forge_fails(team, monkeypatch):
    monkeypatch.delenv("NO_TOKEN", raising=False)
    team.configure("forge: {type: gitea, url: 'http://127.0.0.1:1', repository: a/b, tokenEnv: NO_TOKEN}")
    result = publish(team)
    assert (result.code, "forge" in result.err, "engine:1" in team.published()) == (1, True, True)


def test_once_fails_for_as_long_as_a_workload_is_blocked(team):
    gitrepo.commit_files(team.output, "main", {"rollouts/serving/chat/capacity/modelserving.yaml": "a: b\n"})
    assert [publish(team).code, team("once").code, team("once").code] == [1, 1, 1]


def test_a_withheld_secret_that_pods_need_is_refused_and_the_abort_still_works(team):
    result = publish(team, with_secret(), **{"specs/hub.yaml": SECRET})
    assert (result.code, "need Secret hub" in result.err, "remove it" in result.err) == (3, True, True)
    assert "secret-hub" not in gitrepo.git(team.output, "ls-tree", "-r", "main")
    publish(team, with_secret("engine:2"))
    team("gate", "approve", *CHAT)
    assert "engine:2" in team.published()
    assert (team("abort", *CHAT).code, "engine:1" in team.published()) == (0, True)


@pytest.mark.parametrize("text", [serving(), with_secret(optional=True)], ids=["unused", "optional"])
def test_another_withheld_secret_only_gets_a_warning(team, text):
    result = publish(team, text, **{"specs/hub.yaml": SECRET})
    assert (result.code, "SECRET_NOT_PUBLISHED" in result.err) == (0, True)


def test_validate_refuses_no_secret_without_settings(tmp_path):
    (tmp_path / "chat.yaml").write_text(f"{with_secret()}---\n{SECRET}")
    assert run("validate", tmp_path).code == 0


def lose_output(team):
    gitrepo.git(team.output, "update-ref", "-d", "refs/heads/main")
    shutil.rmtree(team.folder / "cache")


def markers(team):
    refs = gitrepo.git(team.output, "for-each-ref", "--format=%(refname)").split()
    return [ref for ref in refs if "/published/" in ref]


def refuse_refs(team, pattern):
    hook = team.output / "hooks" / "update"
    hook.parent.mkdir(exist_ok=True)
    hook.write_text(f'#!/bin/sh\ncase "$1" in {pattern}) exit 1;; esac\n')
    hook.chmod(0o755)


@pytest.mark.parametrize("case", ["deleted", "replaced", "hidden refs refused", "earlier release"])
def test_a_lost_output_stops_the_pass_until_its_marker_is_deleted(team, case):
    if case == "hidden refs refused":
        refuse_refs(team, "refs/gitops-rollout/*")
    assert publish(team).code == 0
    if case == "earlier release":
        gitrepo.git(team.output, "update-ref", "-d", *markers(team))
        team("once")
    lose_output(team)
    if case == "replaced":
        gitrepo.commit_files(team.output, "main", {"README.md": "A new start\n"})
    before = gitrepo.branches(team.output)
    result = team("once")
    (marker,) = markers(team)
    assert (result.code, f"--delete {marker}" in result.err) == (1, True)
    assert gitrepo.branches(team.output) == before
    gitrepo.git(team.output, "update-ref", "-d", marker)
    assert (team("once").code, "engine:1" in team.published()) == (0, True)


def test_a_server_that_refuses_the_marker_still_gets_the_output(team):
    refuse_refs(team, "*/published/*")
    result = publish(team)
    assert (result.code, "OUTPUT_UNMARKED" in result.err, "engine:1" in team.published()) == (0, True, True)
