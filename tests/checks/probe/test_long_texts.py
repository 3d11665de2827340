"""Faults that begin late in an answer, or only after a prompt near the context's length."""

import json
from random import Random

import pytest

from gitops_rollout.api.policy.probe import Api, ProbeRequest
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.writer import Writer, probe_writers

both_ways = pytest.mark.parametrize("stops_first", [False, True], ids=["live", "recorded"])
SOUP = [f"q{Random(number).random():.4f}x".replace(".", "") for number in range(400)]
LOOP = ["and", "then", "the", "old", "man", "went", "to", "the", "sea."] * 50


def after(count, ending):
    return lambda words, _body: [*words[:count], *ending][: len(words)]


def keeping(count):
    def cut(body):
        *earlier, last = body["messages"]
        if isinstance(last["content"], str):
            last = {**last, "content": " ".join(last["content"].split(" ")[-count:])}
        return {**body, "messages": [*earlier, last]}

    return cut


def garble_after_long_prompt(words, body):
    return ["!"] * 16 if len(str(body["messages"]).split()) > 4096 else words


@both_ways
@pytest.mark.parametrize(
    ("stable", "candidate", "words"),
    [
        ({}, {"edit_words": after(150, SOUP)}, "become garbled"),
        ({}, {"edit_words": after(220, SOUP), "story_lengths": (140, 400, 100)}, "become garbled"),
        ({}, {"edit_words": after(180, LOOP)}, "in a loop"),
        ({"story_lengths": (255,)}, {"token_limit": 256}, "cuts answers off after 256"),
        ({}, {"token_limit": 256, "story_lengths": (200,)}, "cuts answers off after 256"),
    ],
)
def test_late_fault_fails_although_some_stories_are_short(stable, candidate, words, stops_first):
    result = probe_writers(Writer(**stable), Writer(**candidate), stops_first=stops_first)
    assert (result.answer, words in result.description) == (Answer.NO, True), result.description


@pytest.mark.parametrize(
    "model", [{"edit_words": after(180, LOOP)}, {"story_lengths": (90,) * 8}, {"token_limit": 100}]
)
def test_long_answers_are_left_out_if_stable_has_no_sound_one(model):
    result = probe_writers(Writer(**model), Writer(**model))
    assert (result.answer, "longAnswers" in dict(result.left_out)) == (Answer.YES, True), result.description


def test_end_of_the_answer_to_a_users_request_is_judged():
    body = json.dumps({"messages": [{"role": "user", "content": "A story of mine"}], "max_tokens": 400})
    candidate = Writer(edit_words=after(300, SOUP))
    result = probe_writers(Writer(), candidate, requests=(ProbeRequest("mine", Api.CHAT, body),))
    assert (result.answer, result.description.startswith("request mine")) == (Answer.NO, True)


@both_ways
@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"edit_body": keeping(4096)}, "write contextLength: 4098"),
        ({"refuse": lambda tokens: tokens > 4096 and 413}, "which fits its reported context"),
    ],
)
def test_unreported_limit_fails_unless_stable_has_it_too(changes, words, stops_first):
    result = probe_writers(Writer(), Writer(**changes), stops_first=stops_first)
    assert (result.answer, words in result.description) == (Answer.NO, True), result.description
    same = probe_writers(Writer(**changes), Writer(**changes), stops_first=stops_first)
    assert (same.answer, same.answers_changed, "fullContext" in dict(same.left_out)) == (
        Answer.YES,
        False,
        True,
    )


def test_declared_context_allows_the_limit():
    assert probe_writers(Writer(), Writer(edit_body=keeping(4096)), context_length=4098).answer is Answer.YES


def test_garbage_after_a_full_context_fails_unless_stable_has_it_too():
    assert probe_writers(Writer(), Writer(edit_words=garble_after_long_prompt)).answer is Answer.NO
    writers = (Writer(edit_words=garble_after_long_prompt) for _ in range(2))
    assert probe_writers(*writers).answer is Answer.YES


@pytest.mark.parametrize(
    ("candidate", "answer", "needs_merge"),
    [
        ({}, Answer.YES, False),
        ({"edit_body": keeping(16_000)}, Answer.YES, True),
        ({"refuse": lambda tokens: tokens > 16_000 and 500}, Answer.UNKNOWN, False),
    ],
)
def test_running_stable_is_spared_a_prompt_that_could_disturb_its_clients(candidate, answer, needs_merge):
    stable = Writer(context=32_768)
    result = probe_writers(stable, Writer(context=32_768, **candidate))
    assert (result.answer, result.answers_changed, max(stable.prompts) < 3000) == (answer, needs_merge, True)


@pytest.mark.parametrize(
    ("speed", "options", "least", "most"),
    [
        (50_000, {}, 28_000, 32_768),
        (2000, {}, 6000, 20_000),
        (50_000, {"stops_first": True}, 6000, 8192),
        (50_000, {"circumstances": Circumstances(has_users=True)}, 6000, 8192),
        (50_000, {"circumstances": Circumstances(is_repeated=True)}, 0, 3000),
    ],
)
def test_longest_prompt_is_limited_by_speed_and_clients(speed, options, least, most):
    stable, candidate = (Writer(context=32_768, tokens_a_second=speed) for _ in range(2))
    result = probe_writers(stable, candidate, **options)
    assert least < max(candidate.prompts) < most
    assert max(stable.prompts) < 8192
    assert ("fullContext" in dict(result.left_out)) == (least == 6000)
