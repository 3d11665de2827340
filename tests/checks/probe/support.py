"""Requests for each type of model, and a probe of two local engines."""

import json

from gitops_rollout.api.policy.probe import Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.targets import Target

CHAT = {"messages": [{"role": "user", "content": "Hello"}], "max_tokens": 8}
EMBEDS, RERANKS = {"paths": ("/v1/embeddings",)}, {"paths": ("/v1/rerank",)}
MARKS = {"deltas": ({"content": "!"},) * 16}


def probe_ports(ports, probe=None, key="", timeout=10, **options):
    stable, candidate = (Target("pod", "uid", "127.0.0.1", port) for port in ports)
    return run_probe(probe or Probe(), client.PodClient(stable, candidate, timeout, key).send, **options)


def with_request(padding=0, stream=True, **expect):
    body = json.dumps({**CHAT, "stream": stream})
    request = ProbeRequest("mine", Api.CHAT, body, padding, Expectation(**expect))
    return Probe(requests_name="extra", requests=(request,))
