"""Read the answers of simulated models: beside stable, against its record, and alone."""

from dataclasses import replace
from random import Random
from types import SimpleNamespace

import pytest

from gitops_rollout.api.policy.probe import Probe
from gitops_rollout.checks.probe.conversation import Stopped
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.prober import allow_accepted_changes
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from tests.bench.answers import BAD, CHAT, GOOD, MARKS, REASONER, Model, connect, probe_models

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("name", GOOD)
def test_good_candidate_passes(name):
    stable, candidate = GOOD[name]
    for baseline, stops_first in ((stable, False), (stable, True), (None, False)):
        result = probe_models(baseline, candidate, 1, stops_first=stops_first)
        is_guard = name == "guard model" and baseline is not None  # neither revision answers a question
        assert (result.answer, "not compar" in result.description) == (Answer.YES, is_guard), result


@pytest.mark.parametrize("stops_first", [False, True])
@pytest.mark.parametrize("name", BAD)
def test_bad_candidate_fails(name, stops_first):
    result = probe_models(*BAD[name], 1, stops_first=stops_first)
    assert (result.answer, result.fails_most_requests) == (Answer.NO, True), result


def test_evidence_has_the_recorded_answer_of_stable():
    result = probe_models(CHAT, Model("London"), 1, stops_first=True)
    stable = 'stable: content "The answer is Paris.", finish stop (right)'
    assert result.samples[0].endswith(f'{stable}; candidate: content "London", finish stop (wrong)')


@pytest.mark.parametrize(
    "name", ["one token", "blanks", "null vectors", "random tokens", "random scripts", "one phrase"]
)
def test_garbage_is_held_without_stable(name):
    assert probe_models(None, BAD[name][1], 1).answer is Answer.UNKNOWN


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (Reply(status=500, error="CUDA out of memory"), Answer.NO),
        (Reply(Ending.TIMED_OUT), Answer.NO),
        (Reply(status=500, error="exceeds the context length"), Answer.YES),
        (Reply(status=429), Answer.YES),
    ],
)
def test_long_prompt_may_be_declined_but_not_break_the_engine(reply, expected):
    def send(call, _):
        pair = connect(CHAT, CHAT, Random(1))(call, call)
        return pair._replace(candidate=reply) if call.request.padding else pair

    assert run_probe(Probe(), send).answer is expected


@pytest.mark.parametrize(
    ("queue", "tokens_a_second", "longest"),
    [(0.02, 10_000, 3000), (2, 10_000, 3000), (0, 200, 1200), (0, 20, 300)],
    ids=["gpu", "busy gpu", "small model on a cpu", "large model on a cpu"],
)
def test_long_prompt_is_as_long_as_stable_can_read_without_a_stall(queue, tokens_a_second, longest):
    paddings = set()

    def send(call, _):
        paddings.add(call.request.padding)
        first_token = queue + (30 + call.request.padding) / tokens_a_second
        pair = connect(CHAT, CHAT, Random(1))(call, call)
        return pair._make(replace(reply, first_token=first_token, seconds=first_token + 1) for reply in pair)

    result = run_probe(Probe(), send)
    assert (result.answer, max(paddings)) == (Answer.YES, longest)
    assert (f"none had over {longest} tokens" in result.description) == (longest < 3000)


def test_candidate_that_restarts_after_the_long_prompt_is_held():
    crash = iter([Reply(Ending.BROKEN)])

    def send(call, _):
        pair = connect(CHAT, CHAT, Random(1))(call, call)
        return pair._replace(candidate=next(crash, Reply(status=503))) if call.request.padding else pair

    assert run_probe(Probe(), send).answer is Answer.UNKNOWN


@pytest.mark.parametrize("unsound", [Reply(status=429), Reply(content=MARKS)])
@pytest.mark.parametrize(("count", "expected"), [(4, Answer.NO), (6, Answer.NO), (9, Answer.UNKNOWN)])
def test_garbage_does_not_pass_while_any_answer_of_stable_is_sound(unsound, count, expected):
    def send(call, _):
        pair = connect(CHAT, Model(MARKS), Random(1))(call, call)
        return pair._replace(stable=unsound) if call.question in range(count) else pair

    assert run_probe(Probe(), send).answer is expected


def probe_within(pairs, stable, candidate):
    budget = iter(range(pairs))

    def send(*calls):
        if next(budget, None) is None:
            raise Stopped
        return connect(stable, candidate, Random(1))(*calls)

    return run_probe(Probe(), send)


def test_good_model_gets_few_generating_requests():
    shapes = 2 * 8  # to each revision in turn
    trials = 10  # to the candidate alone
    result = probe_within(2 + 16 + shapes + trials + 2, CHAT, CHAT)
    assert result.description.startswith("the candidate lists 1 model, answers for 1; left out: ")


def test_lack_of_time_neither_holds_good_adapters_nor_passes_a_suspect():
    stable = Model(models=32)
    result = probe_within(80, stable, stable)
    assert (result.answer, "no time was left" in result.description) == (Answer.YES, True)
    assert probe_within(80, stable, replace(stable, garbage=MARKS)).answer is Answer.NO
    with pytest.raises(Stopped):
        probe_within(8, CHAT, Model("SALAD"))


@pytest.mark.parametrize("is_accepted", [True, False])
def test_merge_accepts_the_reasoning_that_a_flag_predicts(is_accepted):
    def revision(name, flags):
        text = {"containers": [{"image": "vllm", "args": ["--model", "chat", *flags]}]}
        return Revision(name, name, 1, text, NO_INJECTION, "")

    history = History((revision("old", ()), revision("new", ("--reasoning-parser", "qwen3"))))
    state = SimpleNamespace(stable="old", candidate="new", affectsClients="new" if is_accepted else None)
    probe = allow_accepted_changes(Probe(), history, state)

    result = probe_models(CHAT, REASONER, 1, stops_first=True, probe=probe)

    assert result.answer is (Answer.YES if is_accepted else Answer.NO), result
    assert ("answerChanges" in result.description) != is_accepted


def test_merge_accepts_the_context_that_each_slot_of_llama_cpp_gets():
    def revision(name, context):
        text = {"containers": [{"command": ["llama-server", "-c", context, "-np", "4"]}]}
        return Revision(name, name, 1, text, NO_INJECTION, "")

    history = History((revision("old", "16384"), revision("new", "8192")))
    state = SimpleNamespace(stable="old", candidate="new", affectsClients="new")
    assert allow_accepted_changes(Probe(), history, state).context_length == 2048
