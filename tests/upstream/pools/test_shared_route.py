"""Two models share one route with an API key, through a take-over, two canaries, an abort and an export."""

import asyncio
import json
import time
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass, field
from itertools import product

import aiohttp
import pytest
import yaml

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.cluster.support.stage import Stage
from tests.servers import crds
from tests.servers.api_server import serve, wait_until
from tests.servers.load_generator import background_loop, sending_requests
from tests.takeover.team import CANARY, files, manifest, model, rollout, route, rule, service, target
from tests.upstream.engines import Engines
from tests.upstream.kthena import RealController
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.pod_process import path_from, require_isolation
from tests.upstream.pools.installation import NAMESPACE, ModelServings, kubectl, serve_gateway
from tests.written_policies import write_out

MODELS = ("chat", "embed")
# The canary rule of chat has as many headers as the rule of embed.
ROUTE = route(
    rule("embed", name="embed", matches=[{"headers": [{"name": "x-model", "value": "embed"}]}]),
    rule("chat", name="chat"),
)


@dataclass
class Clients:
    """Ask both models without a pause, with and without the key and the canary header."""

    url: str
    answers: list = field(default_factory=list)

    async def keep_asking(self):
        async with aiohttp.ClientSession() as session:
            kinds = product(MODELS, (False, True), (False, True))
            await asyncio.gather(*(self._ask(session, *kind) for kind in kinds))

    async def _ask(self, session, name, has_key, is_marked):
        headers = {"x-model": name, **(CANARY if is_marked else {})}
        headers |= {"Authorization": "Bearer letmein"} if has_key else {}
        while True:
            async with session.post(self.url, headers=headers, json={"model": name}) as answer:
                body = await answer.text()
            result = json.loads(body)["choices"][0]["text"] if answer.ok else str(answer.status)
            self.answers.append((name, has_key, is_marked, result))

    def sample(self):
        start = len(self.answers) + 8
        wait_until(lambda: sum(has_key for _, has_key, _, _ in self.answers[start:]) > 300)
        return self.answers[start:]

    def images(self):
        """Return the images that answer with the header, and those that answer without it."""
        keyed = [(is_marked, result) for _, has_key, is_marked, result in self.sample() if has_key]
        assert find_wrong(self.answers) == {}
        return [{result for is_marked, result in keyed if is_marked == wanted} for wanted in (True, False)]


def find_wrong(answers):
    return Counter(
        (name, has_key, is_marked, result)
        for name, has_key, is_marked, result in answers
        if not result.startswith(name if has_key else "401")
    )


@pytest.fixture(params=[[target()], [target(sectionName=name) for name in MODELS]], ids=["route", "rules"])
def serving(request, tmp_path, monkeypatch):
    path_from("AGENTGATEWAY_PROXY")
    require_isolation()
    spec = {"targetRefs": request.param, "traffic": {"apiKeyAuthentication": {"secretRef": {"name": "keys"}}}}
    keys = manifest("agentgateway.dev/v1alpha1", "AgentgatewayPolicy", "keys", spec)
    source = files(*map(model, MODELS), *map(service, MODELS), ROUTE, keys, folder="")
    team = create_team(tmp_path)
    team.commit(source)
    kubeconfig = tmp_path / "kubeconfig"
    with ExitStack() as stack:
        server = stack.enter_context(serve(tmp_path))
        loop = stack.enter_context(background_loop())
        kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
        crds.install_crds(server, crds.KTHENA, crds.ROUTES[-1])
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        server.ask("POST", "/api/v1/nodes", {"metadata": {"name": "node"}})
        port = stack.enter_context(serve_gateway(server, kubeconfig, tmp_path))
        stack.enter_context(server.collecting(tmp_path, "endpointslice"))
        kubectl(
            kubeconfig, "-n", NAMESPACE, "create", "secret", "generic", "keys", "--from-literal=a=letmein"
        )
        kubectl(kubeconfig, "apply", "--server-side", "-f", "-", manifests="---\n".join(source.values()))
        kubelet = stack.enter_context(running(Kubelet(server, NAMESPACE, Engines(loop), shutdown_seconds=2)))
        controllers = [ModelServings(server), RealController(server, NAMESPACE, kubelet)]
        for controller in controllers:
            controller.tick()
        clients = stack.enter_context(
            sending_requests(Clients(f"http://127.0.0.1:{port}/v1/completions"), loop)
        )
        wait_until(lambda: not find_wrong(clients.sample()))
        clients.answers.clear()

        team.commit(files(*propose_policies(team, kubeconfig, monkeypatch), folder=""))
        pipeline = {
            "source": {"url": str(team.source)},
            "output": {"url": str(team.output)},
            "kthena": "v1.1",
            "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "namespace": NAMESPACE},
            "apply": True,
        }
        settings = {"cache": str(tmp_path / "cache"), "timeout": "60s", "pipelines": [pipeline]}
        yield Stage(team, server, NAMESPACE, settings, controllers, pace=120), clients


def propose_policies(team, kubeconfig, monkeypatch):
    """Yield the policies that `init` derives, with a header step and without the checks."""
    checkout = team.folder / "init"
    gitrepo.git(team.folder, "clone", "--quiet", str(team.source), str(checkout))
    monkeypatch.chdir(checkout)
    result = run("init", "--kubeconfig", kubeconfig, "--context", "test", "-o", "json")
    assert "AgentgatewayPolicy serving/keys" in result.out, result.out + result.err
    workloads = {workload["name"]: workload for workload in result.json["proposal"]["workloads"]}
    for name in MODELS:
        policy = yaml.safe_load(write_out(workloads[name], gate="Merge"))
        spec = {key: value for key, value in policy["spec"].items() if key not in ("checks", "proof", "soak")}
        yield {**policy, "spec": {**spec, "steps": rollout(name)["spec"]["steps"]}}


def settle(stage):
    """Run passes until the longest wait has passed without a commit."""
    quiet = 0
    while quiet < 8:
        before = gitrepo.head(stage.team.output)
        stage.turn()
        time.sleep(0.3)  # the gateway follows in real time
        quiet = quiet + 1 if gitrepo.head(stage.team.output) == before else 0


def merge_gates(stage):
    assert stage.gates()
    for gate in stage.gates():
        gitrepo.merge(stage.team.output, "main", gate)
    settle(stage)


@pytest.mark.timeout(1200)
def test_no_request_loses_its_key_check_or_its_model(serving, tmp_path, record_property):
    stage, clients = serving
    stage.once()
    adopted = stage.typed("adopt", "--take")
    assert adopted.code == 0, adopted.out + adopted.err
    settle(stage)
    assert stage.routes() == ["chat-rollout", "embed-rollout"], stage.typed("status", "chat").out
    assert clients.images() == [{"chat:1", "embed:1"}] * 2

    stage.team.commit(files(model("chat", 2), model("embed", 2), folder=""))
    settle(stage)
    merge_gates(stage)
    assert clients.images() == [{"chat:2", "embed:2"}, {"chat:1", "chat:2", "embed:1", "embed:2"}]

    stage.once({WorkloadKey(NAMESPACE, "ModelServing", "embed"): Command.ABORT})
    settle(stage)
    assert clients.images() == [{"chat:2", "embed:1"}, {"chat:1", "chat:2", "embed:1"}]
    merge_gates(stage)
    assert clients.images() == [{"chat:2", "embed:1"}] * 2

    exported = stage.typed("export", str(tmp_path / "plain"))
    assert exported.code == 0, exported.out + exported.err
    apply = ("apply", "--server-side", "--force-conflicts", "-k", str(tmp_path / "plain"))
    kubectl(tmp_path / "kubeconfig", *apply)
    assert clients.images() == [{"chat:2", "embed:1"}] * 2
    without_key = sum(not has_key for _, has_key, _, _ in clients.answers)
    record_property("explored", f"{len(clients.answers)} requests, {without_key} without the key")
