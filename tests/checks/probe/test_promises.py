"""A candidate must keep the promises of the API that stable keeps, and a test that cannot fire is listed."""

from dataclasses import replace
from random import Random

import pytest

from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.checks.probe.circumstances import Circumstances
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.recording import replay_stable
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.writer import Writer, connect, probe_writers, record

both_ways = pytest.mark.parametrize("stops_first", [False, True], ids=["live", "recorded"])


def ignoring(name, when=lambda _body: True):
    return {"edit_body": lambda body: {key: body[key] for key in body if key != name or not when(body)}}


def with_messages(edit):
    return {"edit_body": lambda body: {**body, "messages": edit(body["messages"])}}


def lose_at_random(pieces):
    draw = Random(str(pieces))
    return [piece for piece in pieces if len(pieces) < 9 or draw.random() > 0.08]


STREAM = "streams another text"
BROKEN = {
    "last piece lost": ({"edit_stream": lambda pieces: pieces[:-1] or pieces}, STREAM),
    "full stop lost": ({"edit_stream": lambda pieces: [each for each in pieces if each != " ."]}, STREAM),
    "piece doubled": ({"edit_stream": lambda pieces: [*pieces[:21], *pieces[20:]]}, STREAM),
    "pieces swapped": ({"edit_stream": lambda pieces: [*pieces[:9], *pieces[:8:-1]]}, STREAM),
    "pieces lost at random": ({"edit_stream": lose_at_random}, STREAM),
    "stop": (ignoring("stop"), "ignores stop sequences; if that is intended, write answerChanges: [noStop]"),
    "stop in streams": (ignoring("stop", lambda body: body.get("stream")), "stop sequences in streams"),
    "second stop": (
        {"edit_body": lambda body: {**body, "stop": body.get("stop", [])[:1]}},
        "ignores stop sequences",
    ),
    "max_tokens": (ignoring("max_tokens"), "ignores max_tokens"),
    "early turns": (with_messages(lambda turns: turns[-5:]), "drops turns"),
    "one middle turn": (with_messages(lambda turns: turns[:4] + turns[5:]), "drops turns"),
    "garbage in a late turn": (
        {"edit_words": lambda words, body: ["!"] * 60 if len(body["messages"]) > 4 else words},
        "breaks down after several turns",
    ),
}
OPTIONS = ("seed", "top_p", "frequency_penalty", "n")


@both_ways
def test_identical_servers_pass_every_trial(stops_first):
    result = probe_writers(Writer(), Writer(), stops_first=stops_first, compare_answers=True)
    assert (result.answer, result.answers_changed) == (Answer.YES, False), result
    assert dict(result.left_out).keys() == {"tools", "jsonSchema"}
    assert "left out: tool calls, requests with a JSON schema (stable shows no" in result.description
    assert "only texts were compared, so coarser weights" in result.description


@both_ways
@pytest.mark.parametrize("name", BROKEN)
def test_broken_promise_fails(name, stops_first):
    changes, words = BROKEN[name]
    result = probe_writers(Writer(), Writer(**changes), stops_first=stops_first)
    assert (result.answer, words in result.description) == (Answer.NO, True), result.description


@both_ways
@pytest.mark.parametrize("option", OPTIONS)
def test_ignored_option_needs_a_merge(option, stops_first):
    result = probe_writers(
        Writer(), Writer(**ignoring(option)), stops_first=stops_first, compare_answers=True
    )
    assert (result.answer, result.answers_changed) == (Answer.YES, True)
    assert f"does not apply {option};" in result.description


@both_ways
@pytest.mark.parametrize(
    ("changes", "test"),
    [(ignoring("stop"), "stop"), (ignoring("seed"), "seed"), (BROKEN["piece doubled"][0], "streams")],
)
def test_promise_that_stable_breaks_too_is_left_out(changes, test, stops_first):
    result = probe_writers(
        Writer(**changes), Writer(**changes), stops_first=stops_first, compare_answers=True
    )
    assert (result.answer, result.answers_changed, test in dict(result.left_out)) == (Answer.YES, False, True)


@pytest.mark.parametrize("seed", range(6))
def test_rounding_on_a_busy_candidate_breaks_no_promise(seed):
    result = probe_writers(Writer(), Writer(noise=0.02, draw=Random(seed)), compare_answers=True)
    assert (result.answer, "unlike stable" in result.description) == (Answer.YES, False), result.description


def test_declaration_allows_ignored_stop_sequences():
    result = probe_writers(Writer(), Writer(**ignoring("stop")), answer_changes=(AnswerChange.NO_STOP,))
    assert result.answer is Answer.YES


def test_slow_engine_is_tried_only_on_the_essential_promises():
    result = probe_writers(Writer(tokens_a_second=15), Writer(tokens_a_second=15), compare_answers=True)
    assert {"seed", "stop"} & dict(result.left_out).keys() == {"seed"}


def test_engine_at_risk_gets_no_request_for_several_choices():
    bodies = []
    candidate = Writer(edit_body=lambda body: bodies.append(body) or body)
    risk = Circumstances(logprobs_risk="it speculates")
    result = probe_writers(Writer(), candidate, circumstances=risk, compare_answers=True)
    assert ("choices" in dict(result.left_out), any("n" in body for body in bodies)) == (True, False)


def test_record_of_an_earlier_release_leaves_the_trials_out():
    probe = Probe(compare_answers=True)
    answers = record(Writer(), probe)
    readings = tuple(reading for reading in answers.readings if "stop:1" not in reading.forms)
    send = replay_stable(replace(answers, readings=readings), connect(None, Writer(**ignoring("seed"))))
    result = run_probe(probe, send)
    assert (result.answer, result.answers_changed) == (Answer.YES, False)
    assert {"stop", "seed", "fullContext"} <= dict(result.left_out).keys()


def test_garbage_after_a_system_message_needs_a_merge_although_the_mean_distance_is_small():
    def garble(words, body):
        return ["zq", "東", "ыва", "ωμ", "ក"] if body["messages"][0]["role"] == "system" else words

    result = probe_writers(Writer(), Writer(edit_words=garble), compare_answers=True)
    assert result.answers_changed
    assert "garbled answers after a system message" in result.description
