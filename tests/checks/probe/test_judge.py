"""Judge simulated replies: noise must not fail a candidate, and a large, consistent difference must."""

import json
from functools import partial
from itertools import repeat
from random import Random

import pytest
import yaml

from gitops_rollout.api.policy.probe import Api, Expectation, Probe, ProbeRequest
from gitops_rollout.checks.probe.conversation import MAX_MODELS
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply, parse_reply
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import probe_ports
from tests.servers.engine import Engine, serve_engine

pytestmark = pytest.mark.slow


def judge(stable, candidate, probe=None, models=("chat",)):
    """Probe two functions that each return the next reply. Return the result and the number of pairs."""
    sent = []

    def send(call, _):
        sent.append(call)
        if call.is_read:
            return Pair(answer(), answer())
        return Pair(*[Reply(models=models)] * 2) if call.api is Api.MODELS else Pair(stable(), candidate())

    return run_probe(probe or Probe(), send), len(sent)


def answer(first_token=0.2, decode=0.4, tokens=16, content="yes"):
    return Reply(first_token=first_token, seconds=first_token + decode, tokens=tokens, content=content)


@pytest.mark.parametrize("ratio", [2, 3])
def test_identical_revision_does_not_fail_by_chance(ratio):
    draw = Random(1)
    request = ProbeRequest("mine", Api.CHAT, json.dumps({"messages": []}), expect=Expectation(contains="yes"))

    def noisy():
        if draw.random() < 0.01:
            return Reply(status=503)
        return answer(draw.lognormvariate(0, 1.5), content=draw.choice(["yes"] * 4 + ["no"]))

    probe = Probe(requests=(request,), max_ratio=ratio)
    results = [judge(noisy, noisy, probe)[0].answer for _ in range(500)]
    assert results.count(Answer.YES) == 500


@pytest.mark.parametrize(
    ("replies", "expected"),
    [
        ([Reply(Ending.TIMED_OUT, 0)] * 3, Answer.YES),  # it compiles for three timeouts
        ([Reply(Ending.TIMED_OUT, 0)] * 4, Answer.NO),
        ([answer(), Reply(status=500), answer(), Reply(status=500), Reply(status=500)], Answer.NO),
        ([answer(first_token=5)] * 8, Answer.YES),  # several cold workers behind one frontend
        ([answer(first_token=5)] * 9, Answer.NO),
        ([answer(decode=4)] * 9, Answer.NO),
        ([answer(decode=4, tokens=160)] * 9, Answer.YES),
        ([answer(first_token=0.65)] * 9, Answer.YES),  # over three times as slow, but by little
    ],
)
def test_only_a_repeated_difference_fails(replies, expected):
    remaining = iter(replies)
    assert judge(answer, lambda: next(remaining, answer()))[0].answer is expected


@pytest.mark.parametrize(
    ("stable", "candidate", "expected"),
    [(0.2, 0.6, Answer.NO), (0.4, 0.75, Answer.YES), (0.05, 0.25, Answer.YES)],
)
def test_fast_engine_is_held_to_the_ratio_unless_the_delay_is_tiny(stable, candidate, expected):
    result, _ = judge(lambda: answer(0.01, stable), lambda: answer(0.01, candidate), Probe(max_ratio=2))
    assert result.answer is expected


@pytest.mark.parametrize("slow", [answer(decode=9), Reply(Ending.TIMED_OUT, 0, 30)], ids=["slow", "timeout"])
@pytest.mark.parametrize("position", range(9))
def test_one_slow_answer_of_stable_does_not_excuse_a_slow_candidate(position, slow):
    for candidate, expected in ((answer(decode=4), Answer.NO), (answer(), Answer.YES)):
        stable = iter([*[answer()] * position, slow])
        assert judge(partial(next, stable, answer()), repeat(candidate).__next__)[0].answer is expected


def test_a_thousand_adapters_get_few_requests():
    result, pairs = judge(answer, answer, models=tuple(f"lora-{number}" for number in range(1000)))
    # Four models get a tool and a schema, which these miss five times each way.
    form = 2 * MAX_MODELS + 2 + 4 * 4 * 5
    long_prompt = 1 + 4 + 1  # the first measures stable's speed, and the last needs the beginning
    counted = 4
    form += 4 * (2 * 8 + 1)  # the shapes, to each revision in turn, and the defaults
    form += 7  # the trials of the first model
    assert (result.answer, pairs) == (Answer.YES, 2 + (2 + 4) * MAX_MODELS + long_prompt + counted + form)


def test_base_models_come_before_adapters():
    body = json.dumps({"data": [{"id": "sql", "parent": "base"}, {"id": "base", "parent": None}]})
    assert parse_reply(Api.MODELS, 200, [(0, body)], 0).models == ("base", "sql")


@pytest.mark.parametrize("api", Api)
@pytest.mark.parametrize(
    "body", ["", "<html>", "[" * 9999, "data: 7", '{"choices": [{"delta": 1}], "data": 1}']
)
def test_nonsense_is_no_answer(api, body):
    assert parse_reply(api, 200, [(0, body)], 0).defect


def test_error_text_cannot_mention_link_or_escape():
    reply = parse_reply(Api.CHAT, 500, [(0, "\x1b[31m@all fixes #1 `https://x`\nTrailer: " + "y " * 999)], 0)
    assert reply.error.startswith("[31m all fixes 1 https x Trailer: y")
    assert len(reply.error) <= 100


@pytest.mark.parametrize(
    ("old", "new"), [(("a",), ("b",)), (("a", "lora"), ("a",)), (("a:latest",), ("b:latest",))]
)
def test_printed_remedy_for_a_lost_model_works_also_without_the_default_tag(monkeypatch, old, new):
    monkeypatch.setattr("gitops_rollout.checks.probe.client._PAUSE_SECONDS", 0)
    with serve_engine(Engine(models=old)) as first, serve_engine(Engine(models=new)) as second:
        line = probe_ports((first, second)).description.partition(", write ")[2]
        written = yaml.safe_load(line.replace(":latest", ""))
        probe = Probe(
            renamed_models=(*written.get("renamedModels", {}).items(),),
            ignored_models=(*written.get("ignoredModels", ()),),
        )
        assert probe_ports((first, second), probe).answer is Answer.YES
        assert (
            "names typo, which neither lists"
            in probe_ports((first, second), Probe(renamed_models=(("typo", new[0]),))).description
        )
