"""The distance between two revisions' token probabilities."""

import math

import pytest

from gitops_rollout.api.policy.probe import Api
from gitops_rollout.checks.probe import distance
from gitops_rollout.checks.probe.distance import LIMIT, choose_limit, compare, read_answer
from gitops_rollout.checks.probe.scored_prompts import PROMPTS

USUAL = {"a": 0.6, "b": 0.3, "c": 0.05}
SWAPPED = {"b": 0.6, "a": 0.3, "c": 0.05}


def logs(top):
    return {token: math.log(share) for token, share in top.items()}


def chat(*tops):
    """Return a response that generates the first token of each mapping."""
    options = [[{"token": token, "logprob": value} for token, value in top.items()] for top in tops]
    return {"choices": [{"logprobs": {"content": [{**top[0], "top_logprobs": top} for top in options]}}]}


def answers(*tops, prompts=PROMPTS, sample="text"):
    return dict.fromkeys(prompts, read_answer([chat(*map(logs, tops))], sample))


@pytest.mark.parametrize(
    ("api", "keys"), [(Api.CHAT, {"messages", "top_logprobs"}), (Api.COMPLETIONS, {"prompt"})]
)
def test_requests_score_only_160_generated_tokens(api, keys):
    bodies = [distance.build_body(api, prompt) for prompt in PROMPTS]
    shapes = {"stop", "stream", "stream_options"}
    assert all(set(body) - shapes == {"temperature", "max_tokens", "logprobs", *keys} for body in bodies)
    assert sum(body["max_tokens"] for body in bodies) == 160


def test_chat_completions_and_streams_read_alike():
    tops = [logs(USUAL), logs(SWAPPED)]
    completion = {"choices": [{"logprobs": {"tokens": ["a", "b"], "top_logprobs": tops}}]}
    stream = [{"choices": [{"logprobs": None}]}, *map(chat, tops), {"choices": []}]
    assert read_answer([completion], "") == read_answer(stream, "") == read_answer([chat(*tops)], "")
    assert len(read_answer(stream, "").positions) == 2


@pytest.mark.parametrize(
    "response",
    [
        None,
        {"choices": [7]},
        {"choices": [{"logprobs": {"content": [{"token": "a", "logprob": -1, "top_logprobs": []}]}}]},
        {"choices": [{"logprobs": {"tokens": ["a"], "top_logprobs": [None]}}]},
        chat({"a": 0}),
        chat({"a": -1, None: -2}),
        *(chat({"a": 0, "b": bad}) for bad in (0, None, "-1", math.nan, -math.inf, -9999, 10**400)),
    ],
)
def test_unusable_scores_are_no_evidence(response):
    assert read_answer([response], "") is None


def test_answer_ends_at_an_unusable_token_or_the_token_limit():
    assert answers(USUAL, {"a": 1}, USUAL) == answers(USUAL)
    assert answers(*[USUAL] * 99) == answers(*[USUAL] * 8)


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ([USUAL], [USUAL], 0),
        ([USUAL] * 3, [USUAL, SWAPPED, USUAL], 0.15),
        ([USUAL], [{"a": 0.6, "b": 0.3, "d": 0.05}], 0),
        ([{"a": 0.5, "b": 0.5}], [{"c": 0.5, "\ud800": 0.5}], 1),
        ([{"a": 0.6, "<|im_end|>": 0.4}], [{"a": 0.6, "": 0.4}], 0),
    ],
)
def test_distance_is_the_probability_that_surely_moved_along_the_common_start(old, new, expected):
    assert compare(answers(*old), answers(*new)).distance == pytest.approx(expected)
    assert compare(answers(*new), answers(*old)).distance == pytest.approx(expected)


def test_short_prompts_do_not_dilute_a_change_after_a_long_one():
    found = compare(answers(USUAL), answers(USUAL) | answers(SWAPPED, prompts=PROMPTS[-1:], sample="new"))
    assert (found.short, found.distance) == (0, 0.075)
    assert found.differences[0] == (0.3, PROMPTS[-1], "text", "new")


def test_under_half_of_the_prompts_are_no_evidence():
    assert compare(answers(USUAL), answers(SWAPPED, prompts=PROMPTS[:7])) is None
    assert compare(answers(USUAL), answers(SWAPPED, prompts=PROMPTS[:17])).long is None


def test_noise_only_raises_the_limit():
    assert choose_limit() == choose_limit(compare(answers(USUAL), answers(USUAL))) == LIMIT
    assert choose_limit(compare(answers(USUAL), answers(SWAPPED))) == pytest.approx(0.6)


def test_stored_answers_are_restored_only_for_the_same_request():
    fresh = answers(USUAL, SWAPPED, prompts=PROMPTS[1:], sample="a; b,c:1")
    lines = distance.encode_answers(Api.CHAT, {PROMPTS[0]: None, **fresh})
    assert distance.decode_answers(Api.CHAT, [*lines, "", lines[0][:30]]) == fresh
    assert distance.decode_answers(Api.COMPLETIONS, lines) == {}


def with_detours(count):
    """Return answers in which the last prompts have the second likeliest token, as after a repeat penalty."""
    detour = answers({"b": 0.3, "a": 0.6, "c": 0.05})
    return answers(USUAL) | {prompt: detour[prompt] for prompt in PROMPTS[len(PROMPTS) - count :]}


def test_a_sampler_that_only_the_candidate_has_is_a_change():
    assert compare(with_detours(0), with_detours(3)).distance > LIMIT


def test_close_calls_of_a_sampler_that_both_have_are_no_change():
    assert compare(with_detours(1), with_detours(4)).distance == 0
