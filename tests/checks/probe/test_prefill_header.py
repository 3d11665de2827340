"""The probe names a prefill pod to llm-d's sidecar of any release."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.targets import Target


def test_both_names_of_the_header_reach_the_decode_pod():
    heard = []

    class Sidecar(BaseHTTPRequestHandler):
        def do_GET(self):
            heard.append([self.headers[f"x-{prefix}prefiller-host-port"] for prefix in ("llm-d-", "")])
            self.send_error(404)

        def do_POST(self):
            self.do_GET()

    with HTTPServer(("127.0.0.1", 0), Sidecar) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        target = Target("pod", "uid", "127.0.0.1", server.server_port, prefill="127.0.0.1:1")
        run_probe(Probe(), PodClient(target, target, 5).send)
        server.shutdown()
    assert heard[0] == ["127.0.0.1:1"] * 2
