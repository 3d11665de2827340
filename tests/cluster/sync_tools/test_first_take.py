"""The `adopt --take` that `init` prints passes, and no old owner has to be edited for that."""

import re
import shlex
from pathlib import Path

import pytest
import yaml

from gitops_rollout.cluster.sync_tools import hand_over
from tests import gitrepo
from tests.cli.shell import run
from tests.servers.sync_tools.objects import reference, schemaless_crd, with_metadata
from tests.setup.manifests import deployment, service

pytestmark = [pytest.mark.real, pytest.mark.slow, pytest.mark.derived]


@pytest.fixture(autouse=True)
def checkout(environment, monkeypatch, tmp_path_factory):
    monkeypatch.chdir(tmp_path_factory.mktemp("checkout"))
    for who in ("AUTHOR", "COMMITTER"):
        monkeypatch.setenv(f"GIT_{who}_NAME", "Ada")
        monkeypatch.setenv(f"GIT_{who}_EMAIL", "ada@example.test")
    if not environment.tool.real:
        monkeypatch.setattr(hand_over, "_ROUND_SECONDS", 0.2)


def commit_server(environment, **spec):
    values = (deployment(**spec), service())
    text = yaml.safe_dump_all(values).replace("namespace: serving", f"namespace: {environment.namespace}")
    environment.commit_objects("apps/chat/all.yaml", *yaml.safe_load_all(text))
    return reference("apps/v1", "Deployment", environment.namespace, "chat")


def init_and_push(environment):
    """Return the arguments of `adopt --take`, with the options that `init` prints for `install`."""
    team = environment.pipeline.team
    environment.pipeline.settings()
    gitrepo.git(Path.cwd(), "clone", "--quiet", str(team.source), ".")
    cluster = ("--context", "test", "--kubeconfig", team.folder / "kubeconfig")
    result = run("init", team.source, team.output, *cluster, "--deploy", "install", "--commit")
    assert result.code == 0, result.out + result.err
    assert "Before `adopt --take`" not in result.out
    gitrepo.git(Path.cwd(), "push", "--quiet", "origin", "HEAD")
    (options,) = re.findall(r"^  gitops-rollout install(.*)", result.out, re.MULTILINE)
    return ["adopt", "--take", *shlex.split(options, True)]


def sync_output(environment):
    assert run("once").code == 0
    url = environment.git.url("output.git")
    text = Path("install/sync.yaml").read_text().replace(str(environment.pipeline.team.output), url)
    environment.apply(*yaml.safe_load_all(text))


@pytest.mark.parametrize(("written", "running"), [(0, 2), (1, 0), (0, 0)])
def test_count_that_was_set_by_hand_survives_the_hand_over(environment, written, running):
    objects = environment.objects
    chat = commit_server(environment, replicas=written)
    old = environment.syncing("old", "apps/chat")
    if environment.tool.name == "flux":
        old["spec"] |= {"prune": False, "ignore": [{"paths": ["/spec/replicas"], "target": {"name": "chat"}}]}
    else:
        rule = {"group": "apps", "kind": "Deployment", "jsonPointers": ["/spec/replicas"]}
        old["spec"] |= {"syncPolicy": {}, "ignoreDifferences": [rule]}
        old["operation"] = {"sync": {}}
    environment.apply(old)
    environment.until(lambda: objects.get(chat) and "chat" in str(objects.get(old).get("status")))
    environment.tool.resync()
    assert objects.patch(chat, {"spec": {"replicas": running}}, "kubectl", "/scale").status == 200
    before = objects.get(chat)

    taken = run(*init_and_push(environment))
    assert taken.code == 0, taken.out + taken.err
    sync_output(environment)
    environment.until(lambda: "gitops-rollout.io/seq" in objects.get(chat)["metadata"].get("annotations", {}))

    after = objects.get(chat)
    assert (after["metadata"]["uid"], after["spec"]) == (before["metadata"]["uid"], before["spec"])
    objects.patch(chat, {"spec": {"replicas": 3}}, "kubectl", "/scale")
    environment.tool.resync()
    assert objects.get(chat)["spec"]["replicas"] == 3


def test_installed_crd_that_is_only_ever_created_is_not_compared(environment):
    crd = schemaless_crd(f"{environment.namespace}.example.com/v1", "Lora")
    environment.objects.server.define(crd)
    crd = reference("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "") | crd
    older = with_metadata(crd, "annotations", {"kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent"})
    older["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["description"] = "An older release."
    environment.commit_objects("specs/crd.yaml", older)

    taken = environment.pipeline("adopt", "--take")

    assert taken.code == 0, taken.out + taken.err


def test_context_goes_to_the_environment_that_its_cluster_syncs(environment):
    server = commit_server(environment)
    for name in ("staging", "production"):
        environment.commit_objects(f"apps/{name}/kustomization.yaml", {"resources": ["../chat"]})
    environment.commit_objects("apps/chat/kustomization.yaml", {"resources": ["all.yaml"]})
    environment.apply(environment.syncing("old", "apps/production"))
    environment.until(lambda: environment.objects.get(server))

    assert init_and_push(environment) == ["adopt", "--take"]
    pipelines = yaml.safe_load(Path("gitops-rollout.yaml").read_text())["pipelines"]
    assert [pipeline["name"] for pipeline in pipelines if "cluster" in pipeline] == ["production"]
