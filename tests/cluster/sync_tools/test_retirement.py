"""The hand-over ends in a commit. It survives a new cluster, and `give-back` reverses it."""

import subprocess
from pathlib import Path

import pytest

from gitops_rollout.api.json_values import at
from gitops_rollout.cli.handlers import give_back
from gitops_rollout.cluster.sync_tools import hand_over
from tests.cluster.sync_tools.environment import _remove_sync_objects
from tests.reconcile.support.specs import policy, serving
from tests.servers.sync_tools import argocd
from tests.servers.sync_tools.objects import reference

pytestmark = [pytest.mark.real, pytest.mark.slow]


def git(*arguments):
    return subprocess.run(["git", *map(str, arguments)], check=True, capture_output=True, text=True).stdout


@pytest.fixture(params=["child", "member"])
def root(request, environment):
    """The object that a team applies to an empty cluster."""
    old = environment.syncing("old", "specs")
    if request.param == "member":
        if environment.tool.name == "flux":
            pytest.skip("only Argo CD has ApplicationSets")
        generators = [{"list": {"elements": [{"name": "old"}]}}]
        template = {"metadata": {"name": "{{.name}}"}, "spec": old["spec"]}
        spec = {"goTemplate": True, "generators": generators, "template": template}
        old = reference(*argocd.SET, "argocd", "models") | {"spec": spec}
    environment.commit_objects("cluster/old.yaml", old)
    return environment.syncing("root", "cluster")


@pytest.fixture
def handed_over(environment, root, tmp_path, monkeypatch):
    """Leave the process in a checkout, and return the uids from before the hand-over."""
    if not environment.tool.real:
        monkeypatch.setattr(hand_over, "_ROUND_SECONDS", 0.2)
        monkeypatch.setattr(give_back, "_ROUND_SECONDS", 0.2)
    pipeline = environment.pipeline
    pipeline.commit({"chat.yaml": serving(replicas=1)})
    environment.apply(root)
    environment.until(lambda: "ModelServing/chat" in environment.uids())
    environment.kthena.settle()
    environment.tool.resync()
    before = environment.uids()
    environment.commit_objects("install/sync.yaml", *environment.shipped())
    pipeline.commit({"policy.yaml": policy()})
    assert "run this in a checkout" in pipeline("adopt", "--take").err
    assert "would start it again" in pipeline("doctor", "-o", "json").out

    git("clone", "-q", "-b", "main", pipeline.team.source, tmp_path / "checkout")
    monkeypatch.chdir(tmp_path / "checkout")
    git("config", "user.name", "Test")
    git("config", "user.email", "test@example.com")
    taken = pipeline("adopt", "--take")
    assert ("git push" in taken.err, "can stay there" in taken.out) == (True, True)
    # During a refresh, Argo CD drops a request for another, and finds the push only at its next poll.
    environment.tool.resync()
    assert "to do" not in pipeline("adopt", "--take", "--push").err
    assert pipeline("once").code == 0
    environment.until(environment.is_synced)
    assert "to do" not in pipeline("adopt").err
    assert "would start it again" not in pipeline("doctor", "-o", "json").out
    return before


def push_image(image):
    file = Path("specs/chat.yaml")
    file.write_text(file.read_text().replace("engine:1", image))
    git("commit", "-qam", "Change the image")
    git("push")


def read_image(environment):
    live = environment.pipeline.get("ModelServing", "chat").body
    return live["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"][0]["image"]


def test_new_cluster_runs_the_output_and_not_the_old_owner(environment, root, handed_over):
    assert handed_over.items() <= environment.uids().items()
    file = Path("cluster/old.yaml")
    file.write_text(file.read_text().replace("path: specs", "path: elsewhere"))
    git("commit", "-qam", "Edit the retired owner")
    git("push")
    assert "this edit reaches no cluster" in environment.pipeline("once").err
    git("revert", "--no-edit", "HEAD")
    push_image("engine:2")
    with environment.tool.paused:
        _remove_sync_objects(environment.tool)
    environment.objects.delete(environment.pipeline.get("ModelServing", "chat").body)

    environment.grant_access()
    environment.apply(root)

    environment.until(environment.is_synced)
    environment.tool.resync()
    assert read_image(environment) == "engine:1"
    # An ApplicationSet may create its Application with an empty sync status.
    assert not at(environment.objects.get(environment.sync_object("old")), "status", "sync", "status")
    assert (
        environment.objects.get(environment.sync_object("old")) is None or environment.tool.name == "argocd"
    )


def test_old_owner_gets_its_workload_back_and_deploys_the_next_commit(environment, handed_over):
    def step(expected):
        result = environment.pipeline("give-back")
        assert (result.code, expected in result.out) == (0, True), result.out + result.err
        git("push")
        environment.tool.resync()

    assert "without a restart" in environment.pipeline("give-back", "--dry-run").out
    step("Committed the removal")
    environment.until(lambda: not environment.objects.get(environment.sync_object("rollouts-bootstrap")))
    step("deletes no workload")
    environment.delete_output_syncers()
    step("Committed the old owners")
    step("are active")

    assert git("ls-files").split() == ["cluster/old.yaml", "install/sync.yaml", "specs/chat.yaml"]
    assert handed_over.items() <= environment.uids().items()
    push_image("engine:2")
    environment.until(lambda: read_image(environment) == "engine:2")


def test_export_is_applied_only_once_nothing_would_sync_the_output(environment, handed_over):
    def step():
        result = environment.pipeline("give-back", "--exported")
        assert result.code == 0, result.out + result.err
        git("push")
        environment.tool.resync()
        return result.out

    assert "Committed the removal" in step()
    environment.until(lambda: not environment.objects.get(environment.sync_object("rollouts-bootstrap")))
    assert "export can be applied" not in step()
    environment.delete_output_syncers()
    assert "export can be applied" in step()

    assert ".retired-owners" in git("ls-files").split()
    assert handed_over.items() <= environment.uids().items()


def test_a_refused_push_stops_no_owner_before_its_branch_is_merged(environment, root, tmp_path, monkeypatch):
    pipeline = environment.pipeline
    pipeline.commit({"chat.yaml": serving(replicas=1)})
    environment.apply(root)
    environment.until(lambda: "ModelServing/chat" in environment.uids())
    environment.kthena.settle()
    environment.tool.resync()
    before = environment.uids()
    git("clone", "-q", "-b", "main", pipeline.team.source, tmp_path / "checkout")
    monkeypatch.chdir(tmp_path / "checkout")
    git("config", "user.name", "Test")
    git("config", "user.email", "test@example.com")
    git("config", "core.hooksPath", tmp_path)
    hook = tmp_path / "pre-push"
    hook.write_text("#!/bin/sh\necho Pushing is closed >&2; exit 1\n")
    hook.chmod(0o755)
    refused = pipeline("adopt", "--take", "--push")
    assert (refused.code, "Pushing is closed" in " ".join(refused.err.split())) == (1, True)

    hook.write_text("#!/bin/sh\n! grep -q ' refs/heads/main '\n")
    waiting = pipeline("adopt", "--take", "--push")
    assert (waiting.code, "Open a pull request" in " ".join(waiting.err.split())) == (3, True)
    assert "still applies" in pipeline("adopt").out
    assert git("status", "--porcelain") + git("log", "origin/main..") == ""

    (branch,) = git("branch", "-r", "--list", "origin/gitops-rollout/*").split()
    git("push", "--no-verify", "origin", f"{branch}:main")
    environment.tool.resync()
    taken = pipeline("adopt", "--take", "--push")
    assert (taken.code, "to do" in taken.err, Path(".retired-owners").exists()) == (0, False, True)
    assert before.items() <= environment.uids().items()
