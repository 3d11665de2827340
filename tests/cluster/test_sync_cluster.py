"""A stand-in for Flux or Argo CD on one real API server deploys to a second."""

import json
import re
import shlex
import subprocess
from contextlib import ExitStack
from dataclasses import replace

import pytest
import yaml

from gitops_rollout.cluster.sync_tools import hand_over
from tests.cluster.sync_tools.environment import open_environment
from tests.reconcile.support.specs import serving
from tests.servers.api_server import TOKEN, serve, wait_until
from tests.servers.crds import KTHENA, ROUTES, install_crds
from tests.servers.sync_tools import run_sync_tool
from tests.servers.sync_tools.objects import reference

pytestmark = [pytest.mark.real, pytest.mark.slow]


class TwoServers:
    """The workloads' server, except for the tool's own objects. The stand-ins ignore destinations."""

    def __init__(self, hub, workloads):
        self.hub, self.workloads = hub, workloads

    def ask(self, method, path, *rest):
        is_tools = re.search(r"fluxcd\.io|argoproj\.io|/secrets", path)
        return (self.hub if is_tools else self.workloads).ask(method, path, *rest)

    def __getattr__(self, name):
        return getattr(self.workloads, name)


@pytest.fixture(params=["flux", "argocd"])
def environment(request, tmp_path, monkeypatch):
    monkeypatch.setattr(hand_over, "_ROUND_SECONDS", 0.2)
    with ExitStack() as stack:
        for name in ("hub", "workloads"):
            (tmp_path / name).mkdir()
        hub, workloads = (stack.enter_context(serve(tmp_path / name)) for name in ("hub", "workloads"))
        install_crds(workloads, KTHENA, *ROUTES)
        tool = stack.enter_context(run_sync_tool(request.param, hub, tmp_path))
        tool.objects.server = TwoServers(hub, workloads)
        opened = stack.enter_context(open_environment(tool, tmp_path))
        yield replace(opened, pipeline=replace(opened.pipeline, server=workloads))


def name_sync_cluster(environment, port=None):
    kubeconfig = environment.pipeline.team.folder / "hub-kubeconfig"
    kubeconfig.write_text(json.dumps(environment.objects.server.hub.kubeconfig(TOKEN, port)))
    environment.pipeline.overrides["syncCluster"] = {"context": "test", "kubeconfig": str(kubeconfig)}


def remote(environment):
    if environment.tool.name == "flux":
        return {"kubeConfig": {"secretRef": {"name": "eu"}}}
    return {"destination": {"name": "eu", "namespace": environment.namespace}}


def examine(environment):
    checks = environment.pipeline("doctor", "-o", "json").json["checks"]
    return {check["check"]: f"{check['fine']}: {check['what']}" for check in checks}


def deploy_remotely(environment):
    pipeline = environment.pipeline
    pipeline.overrides["cluster"] = {
        "context": "test",
        "kubeconfig": str(pipeline.team.folder / "kubeconfig"),
    }
    namespace = yaml.safe_dump(reference("v1", "Namespace", "", environment.namespace))
    pipeline.commit({"chat.yaml": serving(replicas=1), "namespace.yaml": namespace})
    environment.apply(environment.syncing("old", "specs", **remote(environment)))
    environment.until(lambda: "ModelServing/chat" in environment.uids())
    environment.kthena.settle()
    environment.tool.resync()
    return pipeline


# The stand-in for Flux ignores destinations, so its new Kustomizations would take the objects at once.
@pytest.mark.parametrize("environment", ["argocd"], indirect=True)
def test_an_output_that_would_deploy_to_another_cluster_cannot_be_accepted(environment):
    pipeline = deploy_remotely(environment)
    name_sync_cluster(environment)
    assert pipeline("once").code == 0
    environment.apply(*environment.shipped())
    environment.tool.resync()
    taken = pipeline("adopt", "--take", "--accept", "Application/old:destination.name")
    printed = " ".join((taken.out + taken.err).split())
    assert (taken.code, "--accept" in printed) == (3, False), printed
    assert "it deploys to another cluster than" in printed


def test_a_workload_is_taken_from_a_central_tool_and_synced_by_it(environment):
    pipeline = deploy_remotely(environment)
    before = environment.uids()
    assert "name it as `syncCluster`" in examine(environment)["sync"]
    assert pipeline("adopt", "--take").code == 3

    name_sync_cluster(environment)
    taken = pipeline("adopt", "--take")
    assert taken.code == 0, taken.out + taken.err
    (command,) = re.findall(r"kubectl --kubeconfig=\S+ --context=test delete .*", taken.out)
    subprocess.run(shlex.split(command), check=True)
    assert environment.objects.get(environment.sync_object("old")) is None
    assert environment.uids() == before

    assert pipeline("once").code == 0
    environment.apply(*environment.shipped())
    environment.until(environment.is_synced)
    found = examine(environment)
    assert [found[name][:3] for name in ("sync", "sync cluster", "rights: request sync")] == ["yes"] * 3
    assert "deploys to `syncCluster` itself" in found["sync: destination"]  # as the shipped objects say

    pipeline.commit({"chat.yaml": serving(replicas=2)})
    assert pipeline("once").code == 0
    wait_until(lambda: pipeline.get("ModelServing", "chat").body["spec"]["replicas"] == 2)  # without a poll

    environment.kthena.settle()
    pipeline.commit({"chat.yaml": serving(replicas=2, image="vllm:new")})
    assert pipeline("once").code == 0
    name_sync_cluster(environment, port=1)
    assert examine(environment)["sync cluster"].startswith("no: ")
    assert pipeline("adopt").code == 1
    assert pipeline("status").code == 0
    aborted = pipeline("abort", "ms/chat", "-n", environment.namespace)
    assert aborted.code == 0, aborted.out + aborted.err
