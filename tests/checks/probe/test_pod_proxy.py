"""The probe from outside the cluster, through a real API server's `pods/proxy`."""

import json
import secrets
from contextlib import ExitStack
from dataclasses import dataclass, field
from threading import Event

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.checks.probe.tls import load_tls
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.service.pipeline.connections import open_pod_proxy
from tests.e2e.cluster import PodTunnel
from tests.servers.api_server import TOKEN, UNPRIVILEGED_TOKEN
from tests.servers.engine import Engine, issue_certificate, serve_engine
from tests.servers.kthena import MERGE

LISTENING = "127.0.0.1"
NOT_LISTENING = "127.0.0.2"


@dataclass
class Pods:
    """Two engines as pods. The API server's tunnel leads to them, whatever address the probe has."""

    server: object
    folder: object
    tunnel: str = "open"
    tunnelled: list = field(default_factory=list)
    released: Event = field(default_factory=Event)

    def probe(self, candidate, address, *, token=TOKEN, key="", timeout=10, tls=None):
        kubeconfig = self.folder / "kubeconfig"
        kubeconfig.write_text(json.dumps(self.server.kubeconfig(token)), encoding="utf-8")
        proxy = open_pod_proxy(ClusterSettings(context="test", kubeconfig=str(kubeconfig)), "default")
        stable = Engine(key=key, tls=candidate.tls)
        with ExitStack() as stack:
            ports = [stack.enter_context(serve_engine(engine)) for engine in (stable, candidate)]
            targets = [Target(self._create(stack), "uid", address, port, tls=tls) for port in ports]
            return run_probe(Probe(), client.PodClient(*targets, timeout, key, proxy=proxy).send)

    def _create(self, stack):
        path = "/api/v1/namespaces/default/pods"
        name = f"probed-{secrets.token_hex(4)}"
        spec = {"containers": [{"name": "engine", "image": "engine"}]}
        assert self.server.ask("POST", path, {"metadata": {"name": name}, "spec": spec}).status == 201
        stack.callback(self.server.ask, "DELETE", f"{path}/{name}")
        self.server.ask("PATCH", f"{path}/{name}/status", {"status": {"podIP": "10.244.0.9"}}, MERGE)
        return name


@pytest.fixture
def pods(server, tmp_path, monkeypatch):
    pods = Pods(server, tmp_path)

    class Tunnel(PodTunnel):
        def do_CONNECT(self):  # noqa: N802
            if pods.tunnel == "silent":
                pods.released.wait()
            elif pods.tunnel == "open":
                pods.tunnelled.append(self.path)
                self.path = f"{LISTENING}:{self.path.rpartition(':')[2]}"
                super().do_CONNECT()

    monkeypatch.setattr(server.pods, "RequestHandlerClass", Tunnel)
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)
    yield pods
    pods.released.set()


def test_pods_without_a_reachable_address_are_probed_and_get_no_credential(pods):
    candidate = Engine()
    assert pods.probe(candidate, NOT_LISTENING).answer is Answer.YES
    assert {authorization for _, _, authorization in candidate.received} == {None}


@pytest.mark.parametrize("fault", [503, 403, "cut"])
def test_an_error_that_the_candidate_sent_counts_against_it(pods, fault):
    assert pods.probe(Engine(fault=fault), NOT_LISTENING).answer is Answer.NO


@pytest.mark.parametrize(("token", "tunnel"), [(UNPRIVILEGED_TOKEN, "open"), (TOKEN, "closed")])
@pytest.mark.parametrize(("address", "answer"), [(LISTENING, Answer.YES), (NOT_LISTENING, Answer.UNKNOWN)])
def test_if_the_api_server_passes_nothing_on_the_addresses_decide(pods, token, tunnel, address, answer):
    pods.tunnel = tunnel
    assert pods.probe(Engine(), address, token=token).answer is answer


def test_a_firewall_between_the_api_server_and_the_pods_is_no_hung_engine(pods):
    pods.tunnel = "silent"
    assert pods.probe(Engine(), LISTENING, timeout=2).answer is Answer.YES


def test_an_engine_s_key_goes_only_to_its_address(pods):
    assert pods.probe(Engine(key="a-long-secret"), LISTENING, key="a-long-secret").answer is Answer.YES
    assert pods.tunnelled == []


def test_pods_that_serve_https_are_reached_through_the_api_server(pods, tmp_path):
    candidate = Engine(tls=issue_certificate(tmp_path / "ca.pem", "chat.serving.svc"))
    tls = load_tls(str(tmp_path / "ca.pem"), "chat.serving.svc")
    assert pods.probe(candidate, NOT_LISTENING, tls=tls).answer is Answer.YES


def test_the_service_in_the_cluster_calls_the_addresses():
    assert open_pod_proxy(ClusterSettings(), "default") is None
