"""The probe against real vLLM, with sound and broken models."""

from contextlib import ExitStack
from dataclasses import replace
from functools import cache

import pytest

from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.checks.probe.client import PodClient
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import Recorder, replay_stable
from gitops_rollout.checks.probe.targets import Target
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.stable_answers import StableAnswers
from tests.vllm.script import Script
from tests.vllm.servers import PORT, SPECULATION, TOOLS

REASONING = ("--reasoning-parser=deepseek_r1",)
STABLE = {
    "chat": Script(step=0.005),
    "base": Script("base", step=0.005),
    "reasoning": Script("reasoning", REASONING, step=0.005),
    "silent reasoning": Script("reasoning", thinks=False, step=0.005),
    "tools": Script(flags=TOOLS, calls_tools=True, step=0.005),
    "agent": Script("reasoning", (*REASONING, *TOOLS), calls_tools=True, step=0.005),
    "embedding": Script("embedding"),
    "reranker": Script("reranker"),
}


def connect(*servers):
    targets = [server and Target("pod", "uid", server.address, PORT) for server in servers]
    return PodClient(*targets, Probe().timeout).send


@pytest.fixture(scope="module")
def stable(vllm):
    """Returns the server of a model in STABLE, which it starts only once."""
    with ExitStack() as stack:
        yield cache(lambda model: stack.enter_context(vllm.serve(STABLE[model]))[0])


@pytest.fixture
def probe(vllm, stable):
    """Probes a candidate that differs from stable in some fields of its script."""

    def run(model, changes):
        with vllm.serve(replace(STABLE[model], **changes)) as (candidate,):
            return run_probe(Probe(), connect(stable(model), candidate), nonce=f"{candidate.pid:08}")

    return run


@pytest.mark.parametrize(
    ("model", "changes"),
    [
        *((model, {}) for model in STABLE),
        ("chat", {"flags": SPECULATION}),
        ("chat", {"flags": TOOLS, "calls_tools": True}),
        ("chat", {"flags": ("--enable-force-include-usage", "--enable-prompt-tokens-details")}),
        ("agent", {"flags": ("--reasoning-parser=qwen3", *TOOLS, "--stream-interval=8")}),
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
        ("chat", {"flags": ("--max-model-len=1024",)}, "contextLength: 1024"),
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


@pytest.mark.parametrize(
    ("model", "changes", "advice"),
    [
        ("silent reasoning", {"flags": REASONING}, ""),  # the whole answer is taken for reasoning
        ("reasoning", {"flags": ()}, "noReasoning, reasoningInContent"),
        (
            "reasoning",
            {"flags": ("--reasoning-parser=minimax_m2_append_think",)},
            "noJsonSchema, noReasoning, reasoningInContent",
        ),
        (
            "reasoning",
            {"flags": ("--reasoning-parser=granite",)},
            "noJsonSchema, noReasoning, reasoningInContent",
        ),
        (
            "reasoning",
            {"flags": (*REASONING, "--structured-outputs-config.enable_in_reasoning=true")},
            "noJsonSchema",
        ),
        ("chat", {"model": "reasoning"}, "reasoningInContent"),
        ("chat", {"model": "reasoning", "flags": REASONING}, "newReasoning"),
        ("chat", {"suffix": "<|eot_id|>"}, "templateTokens"),
        ("chat", {"stops": False}, "noStop"),
        ("chat", {"follows_schema": False}, "noJsonSchema"),
        ("tools", {"flags": ()}, "noTools"),
        ("tools", {"flags": TOOLS[1:]}, "noTools"),
        ("tools", {"flags": (TOOLS[0], "--tool-call-parser=pythonic")}, "noTools"),
        ("agent", {"flags": REASONING}, "noTools"),
    ],
    ids=str,
)
@pytest.mark.timeout(900)
def test_a_changed_form_fails_until_it_is_declared(vllm, stable, model, changes, advice):
    with vllm.serve(replace(STABLE[model], **changes)) as (candidate,):
        recorder = Recorder(connect(None, stable(model)))
        run_probe(Probe(), recorder.send)
        record = recorder.fill(StableAnswers("probe", 1, ""), Probe(), "")
        for send in (connect(stable(model), candidate), replay_stable(record, connect(None, candidate))):
            finding = run_probe(Probe(), send)
            assert finding.answer is Answer.NO, finding.description
            assert (f"answerChanges: [{advice}]" if advice else "empty answers") in finding.description
        if advice:
            declared = Probe(answer_changes=tuple(map(AnswerChange, advice.split(", "))))
            finding = run_probe(declared, connect(stable(model), candidate))
            assert finding.answer is Answer.YES, finding.description


def test_unrelated_vectors_pass_with_a_warning(probe):
    finding = probe("embedding", {"seed": 1})
    assert finding.answer is Answer.YES, finding.description
    assert "index" in finding.description


@pytest.mark.parametrize(
    ("model", "changes", "remark"),
    [
        ("chat", {}, "are like stable's (distance 0.000"),
        ("chat", {"confidence": 0.6}, "differ from stable's (distance 0.2"),
        ("base", {"confidence": 0.6}, "differ from stable's (distance 0.2"),
        ("embedding", {}, "answers for 1"),
    ],
    ids=str,
)
def test_log_probabilities_are_compared_and_the_load_is_served(vllm, stable, model, changes, remark):
    with vllm.serve(replace(STABLE[model], **changes)) as (candidate,):
        send = connect(stable(model), candidate)
        finding = run_probe(
            Probe(compare_answers=True, load_test=True), send, send_batch=send.__self__.send_batch
        )
    assert (finding.answer, remark in finding.description) == (Answer.YES, True), finding.description
    assert (finding.answers_changed, finding.load_test.passed >= 100) == (bool(changes), True)
