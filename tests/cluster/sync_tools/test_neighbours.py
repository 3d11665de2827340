"""From `init` to the first sync, with a patch, a dependant and an unrelated application on the old owner."""

import json
import re
from pathlib import Path

import pytest
import yaml

from gitops_rollout.cluster.sync_tools import hand_over
from gitops_rollout.cluster.sync_tools.owners import marks_of
from tests import gitrepo
from tests.cli.shell import run
from tests.reconcile.support.specs import serving
from tests.servers.sync_tools import argocd
from tests.servers.sync_tools.objects import reference

pytestmark = [pytest.mark.real, pytest.mark.slow]

TOLERATIONS = [{"key": "gpu", "operator": "Exists"}]
ADDITION = {
    "op": "add",
    "path": "/spec/template/roles/0/entryTemplate/spec/tolerations",
    "value": TOLERATIONS,
}
PATCHES = [{"target": {"kind": "ModelServing"}, "patch": json.dumps([ADDITION])}]
RBAC = "rbac.authorization.k8s.io"


class Repository:
    """The owner `old` syncs apps/chat and apps/web. `edge` depends on it, or shares its sync window."""

    def __init__(self, environment):
        self.environment = environment
        self.is_flux = environment.tool.name == "flux"
        self.old = environment.syncing("old", "apps")
        self.edge = environment.syncing("edge", "edge")
        self.project = reference(*argocd.PROJECT, "argocd", environment.namespace)
        self.web = reference("apps/v1", "Deployment", environment.namespace, "web")
        self.rules = reference("v1", "ConfigMap", environment.namespace, "rules")

    def start(self):
        environment = self.environment
        chat = yaml.safe_load(environment.pipeline.local(serving(replicas=1)))
        environment.commit_objects("apps/chat/chat.yaml", chat)
        self.kustomize("apps", "chat", "web")
        self.kustomize("apps/chat", "chat.yaml")
        self.kustomize("apps/web", "web.yaml")
        self.commit_neighbours("1")
        if self.is_flux:
            self.old["spec"] |= {"patches": PATCHES, "serviceAccountName": "tenant"}
            self.edge["spec"]["dependsOn"] = [{"name": "old"}]
            binding = reference(f"{RBAC}/v1", "ClusterRoleBinding", "", "tenant")
            binding["roleRef"] = {"apiGroup": RBAC, "kind": "ClusterRole", "name": "cluster-admin"}
            binding["subjects"] = [{"kind": "ServiceAccount", "namespace": "flux-system", "name": "tenant"}]
            environment.apply(reference("v1", "ServiceAccount", "flux-system", "tenant"), binding)
        else:
            self.old["spec"]["source"]["kustomize"] = {"patches": PATCHES}
            self.old["spec"]["project"] = self.edge["spec"]["project"] = environment.namespace
            self.open_window("old", "edge")
        environment.apply(self.old, self.edge)
        environment.until(lambda: self.neighbours_have("1") and "ModelServing/chat" in environment.uids())
        environment.kthena.settle()
        environment.tool.resync()

    def kustomize(self, folder, *resources, **fields):
        self.environment.commit_objects(f"{folder}/kustomization.yaml", {"resources": [*resources], **fields})

    def open_window(self, *applications):
        window = {"kind": "allow", "schedule": "* * * * *", "duration": "1h", "applications": applications}
        self.environment.apply(
            self.project | {"spec": argocd.INSTALLED[-1]["spec"] | {"syncWindows": [window]}}
        )

    def commit_neighbours(self, version):
        labels = {"app": "web"}
        pod = {
            "metadata": {"labels": labels},
            "spec": {"containers": [{"name": "web", "image": f"web:{version}"}]},
        }
        spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod}
        self.environment.commit_objects("apps/web/web.yaml", self.web | {"spec": spec})
        self.environment.commit_objects("edge/rules.yaml", self.rules | {"data": {"for": f"web:{version}"}})

    def neighbours_have(self, version):
        return all(
            f"'web:{version}'" in str(self.environment.objects.get(value)) for value in (self.web, self.rules)
        )

    def edit_owner(self, for_flux, for_argocd):
        self.environment.objects.patch(
            self.old, {"spec": for_flux if self.is_flux else for_argocd}, "kubectl"
        )

    def set_prune(self, prune):
        self.edit_owner({"prune": prune}, {"syncPolicy": {"automated": {"prune": prune}}})

    def list_holds(self, is_kept):
        if self.is_flux:
            return ["Kustomization/old:patches", *(() if is_kept else ["Kustomization/edge:dependsOn"])]
        return [
            "Application/old:source.kustomize.patches",
            f"AppProject/{self.environment.namespace}:syncWindows",
        ]

    def init(self, *options):
        """Run init in the current folder. Return its advice, and the objects that sync the output."""
        pipeline = self.environment.pipeline
        team = pipeline.team
        pipeline.settings()
        gitrepo.git(Path.cwd(), "clone", "--quiet", str(team.source), ".")
        cluster = ("--context", "test", "--kubeconfig", team.folder / "kubeconfig")
        result = run(
            "init",
            team.source,
            team.output,
            *cluster,
            "--no-policy",
            "--deploy",
            "install",
            *options,
            "-o",
            "json",
        )
        assert result.code == 0, result.out + result.err
        pipeline.overrides["source"] = result.json["settings"]["pipelines"][0]["source"]
        text = (
            Path("install/sync.yaml")
            .read_text()
            .replace(str(team.output), self.environment.git.url("output.git"))
        )
        return "\n".join(result.json["proposal"]["toDo"]), list(yaml.safe_load_all(text))


def follow_remedies_and_take(repository, owner_id, is_kept):
    environment = repository.environment
    repository.kustomize("apps/chat", "chat.yaml", patches=PATCHES)
    environment.tool.resync()
    repository.edit_owner({"patches": None}, {"source": {"kustomize": None}})
    if not repository.is_flux:
        repository.open_window("edge")
    elif not is_kept:
        environment.objects.patch(repository.edge, {"spec": {"dependsOn": None}}, "kubectl")
    if is_kept:
        repository.set_prune(False)
        environment.tool.resync()  # a sync that has begun would still prune, from the next commit
        repository.kustomize("apps", "web")
    environment.tool.resync()
    taken = environment.pipeline(
        "adopt", "--take", *(() if is_kept else ("--accept", f"{owner_id}:unrelated"))
    )
    assert taken.code == 0, taken.out + taken.err
    if is_kept:
        repository.set_prune(True)
    else:
        environment.objects.delete(repository.old)


@pytest.mark.parametrize("is_kept", [True, False], ids=["kept", "stopped"])
def test_a_hand_over_keeps_the_patch_and_both_neighbours(environment, is_kept, monkeypatch, tmp_path_factory):
    monkeypatch.chdir(tmp_path_factory.mktemp("checkout"))
    if not environment.tool.real:
        monkeypatch.setattr(hand_over, "_ROUND_SECONDS", 0.2)
    pipeline = environment.pipeline
    repository = Repository(environment)
    repository.start()
    before = environment.uids()
    owner_id = f"{repository.old['kind']}/old"

    advice, successors = repository.init(*(() if is_kept else ("--path", "apps")))
    refused = pipeline("adopt", "--take", "-o", "json")

    (owner,) = refused.json["owners"]
    assert (refused.code, owner["state"]) == (3, "active")
    expected = repository.list_holds(is_kept)
    assert [hold["id"] for hold in owner["holds"]] == expected + (
        [] if is_kept else [f"{owner_id}:unrelated"]
    )
    messages = [hold["message"] for hold in owner["holds"]]
    checks = pipeline("doctor", "-o", "json").json["checks"]
    assert [check["what"] for check in checks if check["check"].startswith("hand-over")] == messages
    assert re.findall("Before `adopt --take`: (.*)", advice) == messages

    follow_remedies_and_take(repository, owner_id, is_kept)
    assert pipeline("once").code == 0
    environment.apply(*successors)
    environment.until(environment.is_synced)

    assert before.items() <= environment.uids().items()
    (role,) = pipeline.get("ModelServing", "chat").body["spec"]["template"]["roles"]
    assert role["entryTemplate"]["spec"]["tolerations"] == TOLERATIONS
    assert not [name for name in gitrepo.branches(pipeline.team.output) if "/gate/" in name]
    capacity = environment.objects.get(environment.sync_object(f"{environment.namespace}.chat.capacity"))
    access = "serviceAccountName" if repository.is_flux else "project"
    assert capacity["spec"][access] == repository.old["spec"][access]
    repository.commit_neighbours("2")
    if not is_kept:
        assert pipeline("once").code == 0
    environment.until(lambda: repository.neighbours_have("2"))
    (mark,) = marks_of(environment.objects.get(repository.web))
    assert (mark.name == "old") == is_kept


def test_an_owner_that_renames_the_workload_holds_the_hand_over(environment):
    environment.pipeline.commit(
        {"chat.yaml": serving(replicas=1), "kustomization.yaml": "resources: [chat.yaml]"}
    )
    old = environment.syncing("old", "specs")
    fields = (
        old["spec"] if environment.tool.name == "flux" else old["spec"]["source"].setdefault("kustomize", {})
    )
    fields["namePrefix"] = "eu-"
    environment.apply(old)
    environment.until(lambda: "eu-chat" in str(environment.objects.get(old).get("status")))

    refused = environment.pipeline("adopt", "--take")
    accepted = environment.pipeline("adopt", "--take", "--accept", f"{old['kind']}/old:path")

    assert (refused.code, "second copy" in refused.out) == (3, True)
    assert (accepted.code, "no effect" in accepted.err) == (0, False)
    assert not environment.objects.get(old)["spec"].get("suspend")


def test_installed_sync_objects_without_the_account_or_project_hold_the_hand_over(environment):
    repository = Repository(environment)
    repository.start()
    pipeline = environment.pipeline
    pipeline.overrides["source"] = {"url": str(pipeline.team.source), "paths": ["apps/chat"]}
    environment.apply(environment.syncing("new", "rollouts/_capacity"))

    refused = pipeline("adopt", "--take")

    access = "serviceAccountName" if repository.is_flux else "project"
    assert (refused.code, f"{access}: the output is synced without it, by new" in refused.out) == (3, True)
