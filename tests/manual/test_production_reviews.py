"""Follow docs/start/production.md as a team whose branches both require reviews, with Flux and Argo CD.

See test_production.py for the real programs and the stand-ins.
"""

import base64
import re
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest
import yaml

from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.forge.support.testbed import MEL
from tests.manual.guide import follows
from tests.manual.pod import SERVICE, running_service_pods
from tests.manual.production import EXEC, THREE_COMMANDS
from tests.manual.serving_team import GOOD, production, workload
from tests.servers.api_server import wait_until
from tests.servers.sync_tools.objects import reference

__all__ = ["production"]
pytestmark = [pytest.mark.real, pytest.mark.slow]
SETTINGS = reference("v1", "ConfigMap", "gitops-rollout", "gitops-rollout")
INSTALL = "gitops-rollout install --yes"


def start_old_owner(guide, production):
    """Let the tool deploy the models with a login that can only read, and return their pods."""
    writing, production.token = production.token, production.gitea.token(MEL, "read:repository")
    production.sync_folder("models", "models")
    production.token = writing
    production.until(lambda: len(production.pods()) == 4)
    production.serve_requests()
    return production.pods()


def merge_the_set_up(guide, production):
    production.require_reviews()
    guide.run(until="git push")
    assert "protected branch" in guide.shell("git push", 1)
    production.propose({})
    guide.remaining.clear()


def read_settings(production):
    return production.tool.objects.get(SETTINGS)["data"]["gitops-rollout.yaml"]


def read_login(production):
    data = production.tool.objects.get(reference("v1", "Secret", production.tool.namespace, "rollouts-read"))[
        "data"
    ]
    return tuple(base64.b64decode(data[key]).decode() for key in ("username", "password"))


def assert_only_reads(guide, production):
    basic = base64.b64encode(":".join(read_login(production)).encode()).decode()
    git = f"git -c http.extraHeader= -c http.extraHeader='Authorization: Basic {basic}'"
    assert "refs/heads/main" in guide.shell(f"{git} ls-remote origin")
    assert "403" in guide.shell(f"{git} push origin HEAD:refs/heads/unprotected", 128)


def change_the_settings(guide, production, pods):
    """A merge reaches the running service, and a broken one leaves it running."""
    pod = pods[-1]
    file, log = guide.folder / "gitops-rollout.yaml", pod.with_suffix(".log")
    written = file.read_text()
    assert str(guide.folder.parent.parent) not in guide.shell("git grep -h ''")
    production.propose({file.name: written + "jitter: never\n"})
    production.until(lambda: "the new settings were refused" in log.read_text())
    production.propose({file.name: written + "jitter: 7s\n"})
    production.until(lambda: "the new settings are in effect" in log.read_text())
    assert (read_settings(production), pods[-1]) == (file.read_text(), pod)
    production.settings = load_settings(pod / "etc/gitops-rollout/gitops-rollout.yaml")
    assert production.settings.jitter == 7


def roll_out(production):
    production.run_until("Stable")
    production.propose(workload("chat", GOOD))
    production.run_until("Stable")
    assert list(production.pods("chat").values()) == [GOOD, GOOD]


@follows("start/production.md", *THREE_COMMANDS)
def test_hand_over_settings_and_rollout_need_no_push_by_a_person(guide, production, tmp_path):
    adopted = start_old_owner(guide, production)
    bystanders = production.pods("coder")
    declare_the_old_owner(guide, production)
    merge_the_set_up(guide, production)

    with running_service_pods(guide, production.server, tmp_path) as pods:
        for _ in range(2):
            assert "Review and merge" in guide.shell(f"{INSTALL} --timeout 1s", 3)
        (request,) = production.list_pull_requests("main")
        assert "still applies" in guide.shell("gitops-rollout adopt")
        assert guide.shell("git status --porcelain; git log --oneline origin/main..") == ""

        with ThreadPoolExecutor() as pool:
            installing = pool.submit(guide.shell, INSTALL)
            wait_until(lambda: installing.done() or is_waiting(tmp_path, request))
            production.merge(request, "squash")
            assert "Installed." in installing.result()
        change_the_settings(guide, production, pods)
        assert "0 failed" in guide.shell("gitops-rollout doctor")
        assert production.pods() == adopted

    roll_out(production)
    assert production.pods("coder") == bystanders
    leave(guide, production)


def declare_the_old_owner(guide, production):
    """Put the old owner into Git, under a root that syncs it, as a cluster's bootstrap does."""
    kind = ("kustomize.toolkit.fluxcd.io/v1", "Kustomization")
    kind = kind if production.tool.name == "flux" else ("argoproj.io/v1alpha1", "Application")
    declared = reference(*kind, production.tool.namespace, "models")
    live = production.tool.objects.get(declared)
    production.push({"cluster/models.yaml": yaml.safe_dump(declared | {"spec": live["spec"]})})
    writing, production.token = production.token, production.gitea.token(MEL, "read:repository")
    root = production.sync_folder("root", "cluster")
    production.token = writing
    production.until(lambda: "models" in str(production.tool.objects.get(root).get("status", {})))


def is_waiting(folder, request):
    time.sleep(0.5)
    newest = max((folder / "guide").glob("output-*"), key=lambda file: int(file.name.rpartition("-")[2]))
    return f"{request['html_url']}. Nothing is stopped" in newest.read_text()


def leave(guide, production):
    """Follow `give-back` until nothing syncs the output. The service must stay deleted."""
    running = production.pods()
    for _ in range(8):
        printed = guide.shell("gitops-rollout give-back --exported --push")
        if "Nothing syncs the output any more" in printed:
            break
        for request in production.list_pull_requests("main"):
            production.merge(request, "squash")
        production.tool.resync()
        for command in re.findall(r"(?m)^  (kubectl .*)", printed):
            guide.shell(command)
    else:
        raise AssertionError(printed)
    production.propose({"README": "Any later commit."})
    production.tool.resync()
    assert production.tool.objects.get(SERVICE) is None
    assert production.pods() == running


@follows("start/production.md", *THREE_COMMANDS)
def test_a_new_sync_tool_gets_a_login_that_cannot_push(guide, production, tmp_path):
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # no workload runs yet
    merge_the_set_up(guide, production)
    unable = f"ADMIN_TOKEN={production.gitea.token('root', 'write:repository')}"
    assert "Set READ_TOKEN_FILE" in unwrap(guide.shell(f"{unable} {INSTALL}", 1))
    assert "is the service's own" in unwrap(guide.shell(f"READ_TOKEN_FILE=~/token {INSTALL}", 1))
    guide.shell(f"echo {production.token} > ~/writer")
    assert "can push" in unwrap(guide.shell(f"READ_TOKEN_FILE=~/writer {INSTALL}", 1))

    with running_service_pods(guide, production.server, tmp_path) as pods, ThreadPoolExecutor() as pool:
        installing = pool.submit(guide.shell, INSTALL)
        production.until(lambda: installing.done() or len(production.pods()) == 4)
        production.serve_requests()
        assert "Installed." in installing.result()
        running = production.pods()
        assert_only_reads(guide, production)
        change_the_settings(guide, production, pods)
        upgrade_a_shared_token(guide, production)
        assert production.pods() == running
    roll_out(production)


def upgrade_a_shared_token(guide, production):
    """Earlier releases gave the tool the service's token, and did not mark the settings."""
    objects = production.tool.objects
    token = base64.b64encode(guide.shell("tr -d '\\n' < ~/token").encode()).decode()
    secret = reference("v1", "Secret", production.tool.namespace, "rollouts-read")
    objects.patch(secret, {"data": {"password": token}}, "gitops-rollout-setup")
    objects.patch(SETTINGS, {"metadata": {"annotations": {"gitops-rollout.io/sync-logins": None}}}, "test")
    assert "is the service's own" in guide.shell("gitops-rollout doctor -o json", 3)
    assert "an earlier release" in guide.shell(f"{EXEC} gitops-rollout doctor -o json", 3)

    assert "so rotate those" in guide.shell(INSTALL)
    template = objects.get(SERVICE)["spec"]["template"]
    production.propose({"README": "Any later commit."})
    production.tool.resync()
    assert objects.get(SERVICE)["spec"]["template"] == template, "install and the tool disagree"

    assert_only_reads(guide, production)
    assert "can only read" in guide.shell("gitops-rollout doctor -o json")


@pytest.mark.parametrize("production", ["flux"], indirect=True)
@follows("start/production.md", *THREE_COMMANDS)
def test_status_names_merged_settings_that_a_service_with_direct_apply_lacks(guide, production, tmp_path):
    guide.replace("--commit", "--commit --apply")
    guide.remaining[1] = replace(guide.remaining[1], shown=())
    merge_the_set_up(guide, production)
    send = "sh install/create-secrets.sh"
    guide.shell(send)
    assert "differ" not in guide.shell("gitops-rollout status")

    file = guide.folder / "gitops-rollout.yaml"
    production.propose({file.name: file.read_text() + "# A comment is no difference.\njitter: 7s\n"})

    assert "differ from the service's in jitter." in unwrap(guide.shell("gitops-rollout status"))
    guide.shell(send)
    assert "differ" not in guide.shell("gitops-rollout status")


def unwrap(printed):
    return " ".join(printed.split())
