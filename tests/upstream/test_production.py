"""The production page, and a team's ordinary mistakes, under constant requests.

Kthena, its router, the API server, Gitea and Prometheus are real, and so is Flux in the case `real-flux`. The
kubelet and the engines are stand-ins, and the engines' metrics follow the test's fast clock.
"""

import shutil
from collections import Counter
from contextlib import ExitStack, nullcontext
from itertools import islice
from types import SimpleNamespace

import pytest

from gitops_rollout.reconcile.report.workload_status import status_of
from gitops_rollout.service.metrics.workload_metrics import workload_metrics_of
from tests.forge.support.testbed import MEL
from tests.manual.clusters import connect, define_monitoring
from tests.manual.conftest import guide
from tests.manual.guide import follows
from tests.manual.production import NAMESPACE, SET_UP, Production, install
from tests.servers import prometheus
from tests.servers.load_generator import background_loop
from tests.servers.sync_tools import real_controllers, run_sync_tool
from tests.upstream.clients import constant_requests
from tests.upstream.engines import Engines
from tests.upstream.kthena import NETWORKING, RealController, Release, serve_kthena
from tests.upstream.kubelet import Kubelet, running
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD

__all__ = ["guide"]
pytestmark = pytest.mark.derived
THIRD = "0.10.3"
IMAGE = "vllm/vllm-openai:"
POLICY = "models/chat-rollout.yaml"
PARALLEL = """apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: ModelServing/chat
  strategy: Parallel
"""
NOTES = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: notes, namespace: serving"


def workload(version):
    text = EXAMPLE["chat.yaml"].replace(f"registry.example.com/vllm:{OLD}", IMAGE + version)
    labels = "      entryTemplate:\n        metadata: {labels: {app: chat}}\n"
    hook = "            lifecycle: {preStop: {sleep: {seconds: 2}}}\n            ports:\n"
    return {
        "models/chat.yaml": text.replace("      entryTemplate:\n", labels).replace(
            "            ports:\n", hook
        )
    }


class KthenaProduction(Production):
    has_broken_files = True
    is_reviewing = True

    def find_routed(self, pods):
        servers = {value["metadata"]["name"]: value for value in self.list(NETWORKING, "modelservers")}
        selectors = [
            servers[target["modelServerName"]]["spec"]["workloadSelector"]["matchLabels"].items()
            for route in self.list(NETWORKING, "modelroutes")
            for target in route["spec"]["rules"][-1]["targetModels"]
            if target["weight"]
        ]
        return {
            pod["metadata"]["uid"]
            for pod in pods
            if any(selector <= pod["metadata"]["labels"].items() for selector in selectors)
        }

    def _merge_pull_requests(self):
        if self.is_reviewing:
            super()._merge_pull_requests()

    def advance(self, is_reached):
        return next(chat for _, chat in self.passes() if is_reached(chat.state))

    def run(self, passes):
        return [chat for _, chat in islice(self.passes(), passes)][-1]

    def started(self):
        return Counter(pod.image.removeprefix(IMAGE) for pod in self.kubelet.started)


@pytest.fixture(params=["flux", "real-flux"])
def production(request, tmp_path):
    release = Release.from_environment()  # skips before any server starts
    real = request.param == "real-flux"
    if real:
        real_controllers.read_crds("flux")
    session = request.getfixturevalue("guide")
    gitea = request.getfixturevalue("populated")
    with ExitStack() as stack:
        (tmp_path / "kthena").mkdir()
        kthena = stack.enter_context(serve_kthena(tmp_path / "kthena", release))
        server = kthena.server
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        connect(session, server)
        define_monitoring(server)
        metrics_url = stack.enter_context(prometheus.serve(tmp_path, {}))
        authority = gitea.authority.read_bytes()
        tool = stack.enter_context(
            run_sync_tool("flux", server, tmp_path, real=real, authority=authority, tick_seconds=0.6)
        )
        engines = Engines(
            stack.enter_context(background_loop()), latency_seconds=0.2, models=("/models/chat-8b",)
        )
        kubelet = stack.enter_context(running(Kubelet(server, NAMESPACE, engines)))
        session.stand_in("docker")
        session.replace("http://prometheus.monitoring:9090", metrics_url)
        controllers = SimpleNamespace(reconcile=RealController(server, NAMESPACE, kubelet).tick)
        opened = KthenaProduction(session, gitea, tool, controllers, metrics_url)
        opened.engines = SimpleNamespace(answering=nullcontext)  # the kubelet runs them
        opened.kthena = kthena
        opened.kubelet = kubelet
        yield opened


@pytest.mark.timeout(1200)
@follows("start/production.md", *SET_UP)
def test_ordinary_mistakes_fail_no_request_and_start_no_unapproved_pod(production, guide, tmp_path):
    routing = {f"models/{name}": EXAMPLE[name] for name in ("route.yaml", "server.yaml")}
    production.create_repository(workload(OLD) | routing)
    old_owner = production.sync_folder("models", "models")
    production.until(lambda: len(production.pods()) == 4)
    production.controllers.reconcile()
    production.until(lambda: production.kthena.complete("chat") == IMAGE + OLD)
    production.serve_requests()

    with constant_requests(production.kthena) as answers:
        variables = install(guide, production, tmp_path)
        production.tool.objects.delete(old_owner)
        with production.service(variables):
            guide.step()
        production.run_until("Stable")

        production.push({POLICY: PARALLEL})
        production.push(workload(NEW) | {"models/values.yaml": "replicaCount: 2\nimage: {tag: latest}\n"})
        production.advance(lambda state: state.published.weight)
        assert production.started() == {OLD: 4, NEW: 1}
        production.is_reviewing = False

        suspend_beside_a_broken_file(production)
        commit_in_the_last_step(production)
        delete_the_output_branch(production)
        assert (production.started(), len(production.merged)) == ({OLD: 4, NEW: 4}, 1)

        production.is_reviewing = True
        production.run_until("Stable")
        assert list(production.pods().values()) == [IMAGE + THIRD] * 4
        assert (production.started(), len(production.merged)) == ({OLD: 4, NEW: 4, THIRD: 4}, 2)
    print(f"{answers.total()} requests")
    assert {answer.removeprefix(IMAGE) for _, _, answer in answers} == {OLD, NEW, THIRD}, answers


def suspend_beside_a_broken_file(production):
    pods = production.pods()
    production.push({"models/notes.yaml": NOTES, POLICY: f"{PARALLEL}  suspend: true\n"})
    assert status_of(production.run(6)).reason == "Suspended"
    production.push(
        {POLICY: PARALLEL, "models/chat.yaml": workload(OLD)["models/chat.yaml"] + "  replica: 4\n"}
    )
    assert status_of(production.run(2)).reason == "Suspended"
    assert production.pods() == pods
    production.push(workload(NEW))

    weight = production.run(1).state.published.weight
    production.push({POLICY: f"{PARALLEL}  suspended: true\n"})
    chat = production.run(6)
    assert (chat.state.published.weight, chat.hold.kind) == (weight, "PolicyUnreadable")
    assert workload_metrics_of("production", chat).blocked
    comments = production.gitea.ask(MEL, "GET", f"/repos/{production.repository}/issues/comments")
    assert any("**Held:**" in comment["body"] and POLICY in comment["body"] for comment in comments), comments
    production.push({POLICY: PARALLEL})


def commit_in_the_last_step(production):
    chat = production.advance(lambda state: state.graph(state.stable).stage == "leaving")
    production.push(workload(THIRD))
    production.run_until("WaitingForGate")
    assert production.run(1).state.stable == chat.state.candidate


def delete_the_output_branch(production):
    """Lose every branch but the source, and the cache. The source has a revision that nobody approved."""
    pods = production.pods()
    path = f"/repos/{production.repository}"
    production.gitea.ask("root", "DELETE", f"{path}/branch_protections/rollouts")
    for branch in production.gitea.ask("root", "GET", f"{path}/branches"):
        if branch["name"] != "main":
            production.gitea.ask("root", "DELETE", f"{path}/branches/{branch['name']}")
    shutil.rmtree(production.settings.cache)
    assert status_of(production.run(1)).reason == "Blocked"  # a sync would prune the broken file's object
    production.push({"models/notes.yaml": NOTES + "}\n"})
    production.run_until("WaitingForGate")
    production.run(2)
    assert production.pods() == pods
