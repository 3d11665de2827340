"""A proxy in the pod must answer on the candidate if it does on stable, even if only with a refusal."""

from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.client_ports import ClientPort
from gitops_rollout.checks.probe.pod_calls import probe_candidate, record_stable
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.servers.engine import PORT, Engine, loopback_address, serve_engine

pytestmark = pytest.mark.slow
PROXY = 4180
GARBAGE = Engine(deltas=({"content": "\ufffd\ufffd"},))


class Proxy(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(self.server.status)


@pytest.fixture
def start_pod(monkeypatch):
    monkeypatch.setattr("gitops_rollout.checks.probe.client._PAUSE_SECONDS", 0)

    def start(status, engine, port):
        address = loopback_address()
        if engine:
            stack.enter_context(serve_engine(engine, address, PORT))
        if status:
            proxy = stack.enter_context(HTTPServer((address, PROXY), Proxy))
            proxy.status = status
            Thread(target=proxy.serve_forever, args=(0.01,), daemon=True).start()
            stack.callback(proxy.shutdown)
        ports = (ClientPort("chat:80", PROXY, is_for_metrics=False),)
        return Target("pod", address, address, port, client_ports=ports, engine_port=PORT)

    with ExitStack() as stack:
        yield start


@pytest.mark.parametrize("is_recorded", [False, True])
@pytest.mark.parametrize(
    ("port", "stable", "candidate", "answer", "text"),
    [
        (PORT, (401, Engine()), (401, Engine()), "yes", ""),
        (PORT, (401, Engine()), (None, Engine()), "no", "port 4180 does not answer"),
        (PORT, (401, Engine()), (502, Engine()), "no", "answers with 502"),
        (PORT, (None, Engine()), (None, Engine()), "yes", ""),
        (PROXY, (403, Engine()), (403, Engine()), "yes", ""),
        (PROXY, (403, Engine()), (403, GARBAGE), "no", ""),
        (PROXY, (403, Engine()), (None, Engine()), "no", ""),
        (PROXY, (403, None), (403, None), "unknown", "no model was tested"),
        (PROXY, (403, None), (None, None), "no", "port 4180 does not answer"),
    ],
)
def test_verdict(start_pod, is_recorded, *, port, stable, candidate, answer, text):
    stable = start_pod(*stable, port)
    blank = StableAnswers("probe", 1, "")
    answers = record_stable(Probe(), PodClient(None, stable, 30), blank) if is_recorded else None
    client = PodClient(None if is_recorded else stable, start_pod(*candidate, port), 30)
    finding = probe_candidate(Probe(), client, answers, may_be_loading=False)
    assert (finding.answer, text in finding.description) == (answer, True), finding
