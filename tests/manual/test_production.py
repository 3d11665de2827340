"""Follow docs/start/production.md, then leave again, with Flux and with Argo CD.

The API server, Gitea with its branch protection and Prometheus are real, and the service has only the roles
that `init --deploy` wrote. The sync tools are stand-ins, and the real ones if CONTRIBUTING.md's variables
name them. docker and `kubectl exec` are stand-ins.
"""

import re
from dataclasses import replace
from datetime import timedelta
from itertools import islice

import pytest

from gitops_rollout.api.settings.secret_files import choose_key
from gitops_rollout.service.pipeline.settings_file import load_settings
from tests.manual.guide import DOCS, follows, read_commands
from tests.manual.pod import running_service_pods
from tests.manual.production import BAD, SET_UP, THREE_COMMANDS, WORKLOADS, install
from tests.manual.serving_team import GOOD, production, workload
from tests.servers.gateways import GATEWAY

__all__ = ["production"]
pytestmark = [pytest.mark.real, pytest.mark.slow]


def test_the_set_up_has_three_commands_after_the_image():
    commands = read_commands((DOCS / "start/production.md").read_text(encoding="utf-8"))
    assert len([command for command in commands if set(command.headings) & set(THREE_COMMANDS[1:])]) == 3


@follows("start/production.md", *SET_UP, "Roll out a change")
def test_adopt_promote_roll_back_and_leave_restart_no_other_pod(guide, production, tmp_path):
    old_owner = production.sync_folder("models", "models")
    production.until(lambda: len(production.pods()) == 4)
    adopted, bystanders = production.pods(), production.pods("coder")
    production.serve_requests()

    variables = install(guide, production, tmp_path)
    production.tool.objects.delete(old_owner)
    with production.service(variables):
        guide.step()
    production.run_until("Stable")
    assert production.pods() == adopted
    guide.shell(
        "git fetch -q && git commit-tree -p origin/rollouts -m Bypass origin/rollouts^{tree} > ~/bypass"
    )
    assert "protected branch" in guide.shell("git push origin $(cat ~/bypass):rollouts", exit_code=1)

    production.push(workload("chat", GOOD))
    production.run_until("Stable")
    promoted = production.pods("chat")
    assert (list(promoted.values()), len(production.merged)) == ([GOOD, GOOD], 1)

    production.push(workload("chat", BAD))
    abort_while_traffic_is_stalled(guide, production)
    production.run_until("Failed")
    guide.run()
    # The derived strategy is InPlace, so the canary's group has restarted, and no other.
    assert len(promoted.keys() - production.pods("chat").keys()) == 1
    promoted = production.pods("chat")
    assert list(promoted.values()) == [GOOD, GOOD]
    assert (production.pods(), len(production.merged)) == (promoted | bystanders, 2)

    running = objects_in_use(production)
    guide.shell("gitops-rollout export plain && kubectl delete -k install --wait=false")
    if production.tool.name == "flux":
        guide.shell("kubectl -n flux-system delete kustomizations -l gitops-rollout.io/part")
    production.push({})
    new_owner = production.sync_folder("plain", "plain")
    production.until(lambda: is_in_sync(production, new_owner))
    assert objects_in_use(production) == running
    assert production.pods() == promoted | bystanders


@follows("start/production.md", *THREE_COMMANDS)
def test_three_commands_install_and_a_second_run_sends_edited_settings(guide, production, tmp_path):
    production.sync_folder("models", "models")
    production.until(lambda: len(production.pods()) == 4)
    adopted = production.pods()
    production.serve_requests()
    guide.run(until="git push")
    assert "Commit and push them first" in guide.shell("gitops-rollout install --yes", 1)
    guide.step()
    assert "nothing was changed" in guide.shell("gitops-rollout install", 3)
    assert "--no-protect" in guide.shell("ADMIN_TOKEN= gitops-rollout install --yes", 1)
    assert "still applies" in guide.shell("gitops-rollout adopt")

    with running_service_pods(guide, production.server, tmp_path):
        guide.run()
        assert (
            guide.shell("git status --porcelain; git ls-files '*gitops-rollout.yaml' ':!*/shipped/*'")
            == "gitops-rollout.yaml\n"
        )
        guide.shell(
            "echo 0123456789abcdef > ~/viewer\n"
            "printf 'listen: 127.0.0.1:8080\\nauth: {tokenFile: ~/viewer}\\n' >> gitops-rollout.yaml"
        )
        assert "lacks your changes to gitops-rollout.yaml" in guide.shell("gitops-rollout install --yes", 1)
        production.push({})
        again = guide.shell("unset ADMIN_TOKEN; gitops-rollout install --yes")

    assert ("Protect" in again, "Hand over" in again) == (False, False)
    newest = max(tmp_path.glob("pod-?"))
    assert "tokenFile" in guide.shell("kubectl -n gitops-rollout get configmap gitops-rollout -o yaml")
    in_pod = load_settings(newest / "etc/gitops-rollout/gitops-rollout.yaml")
    assert in_pod.pipelines[0].output.credentials.password_file.startswith(str(newest))
    assert (
        newest / "run/secrets/gitops-rollout" / choose_key("~/viewer")
    ).read_text() == "0123456789abcdef\n"
    assert production.pods() == adopted


@follows("start/production.md", *SET_UP)
def test_a_sync_tool_that_does_not_know_the_repository_gets_access(guide, production, tmp_path):
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # no workload runs yet
    with production.service(install(guide, production, tmp_path)):
        production.until(lambda: len(production.pods()) == 4)
        production.until(lambda: len(production.list(GATEWAY, "httproutes")) == 2)
        production.until(production.has_backends)
        production.serve_requests()
        guide.run()


@pytest.mark.parametrize("production", ["argocd"], indirect=True)
@follows("start/production.md", *SET_UP)
def test_the_set_up_works_in_the_same_order_with_direct_apply(guide, production, tmp_path):
    production.sync_folder("models", "models")
    production.until(lambda: len(production.pods()) == 4)
    adopted = production.pods()
    production.serve_requests()
    guide.replace("--commit", "--commit --apply")
    guide.remaining[1] = replace(guide.remaining[1], shown=())  # no sync tool applies the output
    with production.service(install(guide, production, tmp_path)):
        guide.run()
    production.run_until("Stable")
    assert production.pods() == adopted
    (first, second) = production.list(WORKLOADS, "modelservings")
    assert all("gitops-rollout.io/owner" in value["metadata"]["annotations"] for value in (first, second))


def abort_while_traffic_is_stalled(guide, production):
    """The bad candidate fails its check, and the route's sync stalls for longer than any drain may take."""
    chat = next(chat for _, chat in production.passes() if chat.state.rejected)
    production.stall("serving.chat.traffic")
    candidate = {uid for uid, image in production.pods("chat").items() if image == BAD}
    drain = timedelta(seconds=chat.state.accepted.parsed_policy.timeouts.drain)
    for _ in islice(production.passes(), 3):
        production.now += drain
    assert set() < candidate <= production.pods("chat").keys()
    assert re.search(r"\d+%.* live, .* published", guide.shell("gitops-rollout status chat"))
    production.stall("serving.chat.traffic", stalled=False)


def objects_in_use(production):
    """Return the UID and spec of each workload, route and ConfigMap, and of each Service that has pods."""
    pods = [pod["metadata"]["labels"].items() for pod in production.list("/api/v1", "pods")]
    kinds = {
        "modelservings": WORKLOADS,
        "httproutes": GATEWAY,
        "services": "/api/v1",
        "configmaps": "/api/v1",
    }
    return {
        f"{plural}/{value['metadata']['name']}": (value["metadata"]["uid"], value.get("spec"))
        for plural, api in kinds.items()
        for value in production.list(api, plural)
        if plural != "services" or any(value["spec"]["selector"].items() <= labels for labels in pods)
    }


def is_in_sync(production, owner):
    """Check that `owner` has applied its folder, and that no other sync object is left."""
    found = production.tool.objects.list(owner["apiVersion"], owner["kind"])
    if [value["metadata"]["name"] for value in found] != [owner["metadata"]["name"]]:
        return False
    status = found[0].get("status", {})
    return bool(status.get("lastAppliedRevision")) or status.get("sync", {}).get("status") == "Synced"
