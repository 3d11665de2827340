"""`adopt --take` moves running objects from an old Kustomization or Application to the shipped ones."""

import re
import shlex
import subprocess

import pytest
import yaml

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.cluster.client.editor import KubernetesEditor
from gitops_rollout.cluster.sync_tools import hand_over
from gitops_rollout.cluster.sync_tools.owners import marks_of
from tests.reconcile.support.specs import config, serving
from tests.servers.sync_tools import argocd
from tests.servers.sync_tools.objects import reference

pytestmark = [pytest.mark.real, pytest.mark.slow]


@pytest.fixture(autouse=True)
def _short_rounds(tool, monkeypatch):
    if not tool.real:
        monkeypatch.setattr(hand_over, "_ROUND_SECONDS", 0.2)


def run_under(environment, *values, **files):
    """Start the workload and a ConfigMap through these sync objects, and return the uids."""
    namespace = yaml.safe_dump(reference("v1", "Namespace", "", environment.namespace))
    notes = config().replace("}\n", ", labels: {team: a}}\n", 1).replace("{a:", "{b: two, a:")
    environment.pipeline.commit(
        {"chat.yaml": serving(replicas=1), "notes.yaml": notes, "namespace.yaml": namespace, **files}
    )
    environment.apply(*values)
    environment.until(lambda: {"ModelServing/chat", "ConfigMap/notes"} <= environment.uids().keys())
    environment.kthena.settle()
    environment.tool.resync()
    return environment.uids()


def owners(environment):
    return {owner["name"]: owner for owner in environment.pipeline("adopt", "-o", "json").json["owners"]}


def take(environment, *options):
    taken = environment.pipeline("adopt", "--take", *options)
    assert taken.code == 0, taken.out + taken.err
    return taken.out


def sync_the_output(environment):
    assert environment.pipeline("once").code == 0
    environment.apply(*environment.shipped())
    environment.until(environment.is_synced)


def warnings(environment):
    checks = environment.pipeline("doctor", "-o", "json").json["checks"]
    return {check["check"]: check["what"] for check in checks if check["fine"] != "yes"}


def wait_until_gone(environment, name="old"):
    environment.until(lambda: environment.objects.get(environment.sync_object(name)) is None)


def test_the_old_owner_can_be_deleted_before_the_output_is_published(environment):
    before = run_under(environment, environment.syncing("old", "specs"))
    assert (owners(environment)["old"]["state"], owners(environment)["old"]["safeToRemove"]) == (
        "active",
        False,
    )
    found = warnings(environment)
    assert "nothing in this cluster syncs" in found["sync"]
    assert any(check.startswith("old owner") and "still applies" in what for check, what in found.items())

    (command,) = re.findall(r"kubectl delete .*", take(environment))
    kubeconfig = environment.pipeline.team.folder / "kubeconfig"
    subprocess.run([*shlex.split(command), f"--kubeconfig={kubeconfig}", "--context=test"], check=True)

    assert environment.objects.get(environment.sync_object("old")) is None
    sync_the_output(environment)
    assert before.items() <= environment.uids().items()
    assert owners(environment) == {}
    take(environment)
    if environment.tool.name == "argocd":
        assert "syncWindows" not in environment.objects.get(argocd.INSTALLED[-1])["spec"]
    left = warnings(environment).keys() - {"sync: login rollouts-read"}  # the only login here can push
    assert not [check for check in left if check.startswith(("sync", "old owner"))]

    # No old field manager keeps a field that the source drops.
    environment.pipeline.commit({"notes.yaml": config(value="new")})
    environment.pipeline("once")
    environment.until(lambda: environment.pipeline.get("ConfigMap", "notes").body["data"]["a"] == "new")
    assert environment.pipeline.get("ConfigMap", "notes").body["data"] == {"a": "new"}


@pytest.mark.parametrize("parent", ["folder", "declaring"])
def test_a_parent_neither_restarts_the_old_owner_nor_deletes_through_it(environment, parent):
    old = environment.syncing("old", "specs")
    if parent == "declaring" and environment.tool.name == "argocd":
        template = {"metadata": {"name": "{{.name}}"}, "spec": old["spec"]}
        spec = {
            "goTemplate": True,
            "generators": [{"list": {"elements": [{"name": "old"}]}}],
            "template": template,
        }
        root = reference(*argocd.SET, "argocd", "root") | {"spec": spec}
    else:
        old["spec"] |= {"suspend": False} if parent == "declaring" else {}
        environment.commit_objects(
            "cluster/keep.yaml", reference("v1", "ConfigMap", environment.namespace, "keep")
        )
        environment.commit_objects("cluster/old.yaml", old)
        root = environment.syncing("root", "cluster")
    before = run_under(environment, root)

    taken = environment.pipeline("adopt", "--take")
    is_in_git = root["kind"] != "ApplicationSet"
    assert (taken.code, "is not finished" in taken.err) == (3 * is_in_git, is_in_git)
    environment.pipeline.commit({"chat.yaml": serving(replicas=1, image="engine:2")})
    environment.tool.resync()
    environment.tool.resync()  # the parent's turn may have come after its child's
    assert owners(environment)["old"]["safeToRemove"]
    assert environment.uids() == before

    if root["kind"] == "ApplicationSet":
        environment.objects.patch(root, {"spec": {"generators": [{"list": {"elements": []}}]}}, "kubectl")
    else:
        environment.commit_objects("cluster/old.yaml")
    if (environment.tool.name, parent) == ("flux", "declaring"):
        environment.tool.resync()
        assert "Run: kubectl delete" in owners(environment)["old"]["next"]
        environment.objects.delete(old)
    wait_until_gone(environment)
    assert environment.uids() == before


def test_an_owner_of_other_objects_is_stopped_only_on_request(environment):
    environment.pipeline.overrides["source"] = {
        "url": str(environment.pipeline.team.source),
        "paths": ["specs"],
    }
    environment.commit_objects("apps/web.yaml", reference("v1", "ConfigMap", environment.namespace, "web"))
    old = environment.syncing("old", ".")
    if environment.tool.name == "argocd":
        old["spec"]["source"]["directory"] = {"recurse": True}
        old["spec"]["syncPolicy"]["retry"] = {"limit": -1}
    before = run_under(environment, old)
    # A sync that is retried for ever must keep it neither from being stopped nor from being deleted.
    invalid = reference("v1", "ConfigMap", environment.namespace, "wrong") | {"data": {"not a key": ""}}
    environment.commit_objects("apps/wrong.yaml", invalid)
    environment.tool.resync()

    refused = environment.pipeline("adopt", "--take")

    assert (refused.code, f"outside the output: ConfigMap/web -n {environment.namespace}" in refused.out) == (
        3,
        True,
    )
    owner = owners(environment)["old"]
    assert (owner["state"], owner["safeToRemove"]) == ("active", False)
    assert list(marks_of(environment.pipeline.get("ModelServing", "chat").body))
    take(environment, *re.findall(r"(--from) (\S+)", refused.out)[0])
    environment.objects.delete(old)
    wait_until_gone(environment)
    assert environment.uids() == before


def test_an_owner_of_other_objects_can_be_kept(environment):
    environment.commit_objects("apps/web.yaml", reference("v1", "ConfigMap", environment.namespace, "web"))
    resources = ["web.yaml", "../specs"]
    environment.commit_objects("apps/kustomization.yaml", {"resources": resources})
    listing = "resources: [chat.yaml, notes.yaml, namespace.yaml]"
    old = environment.syncing("old", "apps")
    before = run_under(environment, old, **{"kustomization.yaml": listing})

    def set_prune(prune):
        spec = (
            {"prune": prune}
            if environment.tool.name == "flux"
            else {"syncPolicy": {"automated": {"prune": prune}}}
        )
        environment.objects.patch(old, {"spec": spec}, "kubectl")

    assert "set its `prune` to false" in owners(environment)["old"]["next"]
    set_prune(False)
    assert "its pruning is off" in owners(environment)["old"]["next"]
    environment.commit_objects("apps/kustomization.yaml", {"resources": resources[:1]})
    environment.tool.resync()
    take(environment)
    set_prune(True)
    environment.commit_objects(
        "apps/web.yaml", reference("v1", "ConfigMap", environment.namespace, "web") | {"data": {"a": "b"}}
    )

    environment.until(lambda: "data" in environment.pipeline.get("ConfigMap", "web").body)
    assert (environment.uids(), owners(environment)) == (before, {})


def test_an_interrupted_hand_over_is_finished_by_the_next(environment, monkeypatch):
    before = run_under(environment, environment.syncing("old", "specs"))
    patch, allowed = KubernetesEditor.patch, []

    def patch_once(*arguments):
        if not allowed:
            raise ClusterUnavailable("it does not answer")
        return allowed.pop() and patch(*arguments)

    monkeypatch.setattr(KubernetesEditor, "patch", patch_once)
    codes = []
    while 0 not in codes:
        allowed[:] = [True]
        codes.append(environment.pipeline("adopt", "--take").code)
        assert len(codes) < 10

    assert len(codes) > 2
    environment.objects.delete(environment.sync_object("old"))
    wait_until_gone(environment)
    assert environment.uids() == before


def test_the_marks_of_a_deleted_owner_are_removed_while_the_output_syncs(environment):
    old = environment.syncing("old", "specs")
    before = run_under(environment, old)
    orphaning = (
        {"spec": {"deletionPolicy": "Orphan"}}
        if environment.tool.name == "flux"
        else {"metadata": {"finalizers": None}}
    )
    environment.objects.patch(old, orphaning, "kubectl")
    environment.objects.delete(old)
    wait_until_gone(environment)
    assert owners(environment)["old"]["state"] == "gone"
    environment.pipeline("once")
    if environment.tool.name == "argocd":
        for value in environment.shipped():
            value["spec"]["template"]["spec"]["syncPolicy"]["retry"]["limit"] = 0  # as if they were used up
            environment.apply(value)
        environment.until(lambda: "Shared resource found" in environment.applied()["message"])
        environment.tool.resync()
    else:
        environment.apply(*environment.shipped())

    take(environment)

    environment.until(environment.is_synced)
    assert before.items() <= environment.uids().items()


def test_field_that_only_the_old_owner_sets_holds_the_hand_over(environment):
    service = "{apiVersion: v1, kind: Service, metadata: {name: chat, namespace: serving%s}, spec: {%s}}"
    ports = "selector: {app: chat}, ports: [{port: 80}]"
    richer = service % (", annotations: {auth: required}", f"{ports}, publishNotReadyAddresses: true")
    run_under(environment, environment.syncing("old", "specs"), **{"service.yaml": richer})
    assert owners(environment)["old"]["holds"] == []
    with environment.tool.paused:  # the owner has yet to see this commit
        environment.pipeline.commit({"service.yaml": service % ("", ports)})

        refused = environment.pipeline("adopt", "--take")

        named = re.findall(r"(\S+) in Service/chat", refused.out)
        assert (refused.code, named) == (3, ["metadata.annotations.auth", "spec.publishNotReadyAddresses"])
    assert (
        "no effect" not in environment.pipeline("adopt", *re.findall(r"(--accept) (\S+)", refused.out)[0]).err
    )
    take(environment, *re.findall(r"(--accept) (\S+)", refused.out)[0])


def test_nothing_is_stopped_while_the_output_differs_or_a_spec_is_refused(environment):
    run_under(environment, environment.syncing("old", "specs"))
    environment.pipeline.commit({"notes.yaml": config(value="not synced yet")})

    assert environment.pipeline("adopt", "--take").code == 3

    environment.pipeline.commit({"notes.yaml": None, "chat.yaml": serving(replicas=1, policy="missing")})
    refused = environment.pipeline("adopt", "--take")
    assert (refused.code, "missing" in refused.err) == (3, True)
    assert owners(environment)["old"]["state"] == "active"
