"""The probe against real vLLM, with sound and broken models."""

from contextlib import ExitStack
from dataclasses import replace
from functools import cache
from threading import Event

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.probe.client import PodClient
from gitops_rollout.probe.judge import run_probe
from gitops_rollout.probe.targets import Target
from gitops_rollout.rollout.state.facts import Answer
from tests.vllm.script import Script
from tests.vllm.servers import PORT, SPECULATION

STABLE = {
    "chat": Script(step=0.005),
    "base": Script("base", step=0.005),
    "reasoning": Script("reasoning", ("--reasoning-parser=deepseek_r1",), step=0.005),
    "embedding": Script("embedding"),
    "reranker": Script("reranker"),
}


@pytest.fixture(scope="module")
def probe(vllm):
    """Probes a candidate that differs from stable in some fields of its script."""

    def run(model, changes):
        with vllm.serve(replace(STABLE[model], **changes)) as (candidate,):
            targets = [Target("pod", "uid", server.address, PORT) for server in (stable(model), candidate)]
            client = PodClient(*targets, Probe().timeout, "", Event())
            return run_probe(Probe(), client.send, nonce=f"{candidate.pid:08}")

    with ExitStack() as stack:
        stable = cache(lambda model: stack.enter_context(vllm.serve(STABLE[model]))[0])
        yield run


@pytest.mark.parametrize(
    ("model", "changes"),
    [
        *((model, {}) for model in STABLE),
        ("chat", {"flags": SPECULATION}),
        ("chat", {"model": "reasoning"}),
    ],
    ids=str,
)
def test_a_sound_candidate_passes(probe, model, changes):
    finding = probe(model, changes)
    assert finding.answer is Answer.YES, finding.description
    assert finding.samples
    assert "compar" not in finding.description


@pytest.mark.parametrize(
    ("model", "changes", "reason"),
    [
        ("chat", {"repeats": "!"}, "repeat"),
        ("chat", {"repeats": "<|im_start|>"}, "empty"),
        ("chat", {"repeats": "â"}, "empty"),  # vLLM withholds this first byte of a longer character
        ("chat", {"understands": 0}, "wrong"),
        ("chat", {"understands": 1000}, "long"),
        ("base", {"repeats": "!"}, "repeat"),
        ("reasoning", {"repeats": "!"}, "repeat"),
        ("embedding", {"constant": "nan"}, "finite"),
        ("embedding", {"constant": "0"}, "constant"),
        ("embedding", {"dimensions": 192}, "192"),
        ("reranker", {"constant": "nan"}, "status 400"),
        ("reranker", {"constant": "0.5"}, "same score"),
    ],
    ids=str,
)
def test_a_broken_candidate_fails(probe, model, changes, reason):
    finding = probe(model, changes)
    assert finding.answer is Answer.NO, finding.description
    assert reason in finding.description


def test_unrelated_vectors_pass_with_a_warning(probe):
    finding = probe("embedding", {"seed": 1})
    assert finding.answer is Answer.YES, finding.description
    assert "index" in finding.description
