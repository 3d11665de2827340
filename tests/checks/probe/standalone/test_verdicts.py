"""Verdicts, exit codes and outputs of `probe`, beside a live stable and against its recording."""

import asyncio
import json
import shlex
from pathlib import Path

import pytest

from gitops_rollout import sdk
from tests.checks.probe.support import EMBEDS, MARKS
from tests.servers.engine import Engine

UNSURE = {"confidence": lambda: 0.55}
THINKS = {"deltas": ({"reasoning_content": "hm"}, {"content": "one two"})}
REQUESTS = """
apiVersion: gitops-rollout.io/v1alpha1
kind: ProbeRequests
metadata: {name: mine}
spec:
  requests:
  - {name: counts, body: {messages: [{role: user, content: Count.}]}, expect: {contains: two}}
"""
slow = pytest.mark.slow


@pytest.fixture(params=["live", pytest.param("recorded", marks=slow)])
def against(request, probe, serve):
    def provide(*options, **fields):
        url = serve(**fields)
        if request.param == "live":
            return url
        assert probe(url, "--record", "before.json", *options).code == 0
        return "before.json"

    return provide


@pytest.mark.parametrize(
    ("engines", "expected"),
    [
        (({}, {}), (0, "stable is no better, so their quality was not compared")),
        (({}, MARKS), (5, "the candidate gives repeating answers")),
        pytest.param(({}, UNSURE), (6, "changed: the answers of chat differ from stable's"), marks=slow),
        pytest.param(({}, {"fault": 500}), (5, "answers with status 500"), marks=slow),
        pytest.param((EMBEDS, EMBEDS), (0, "answers for 1"), marks=slow),
        pytest.param((EMBEDS, {**EMBEDS, "spoil": abs}), (6, "indexes must be rebuilt"), marks=slow),
        pytest.param([{"context": 1500}] * 2, (0, "distance 0.000, limit 0.050)"), marks=slow),
    ],
)
def test_verdict_and_exit_code(probe, serve, against, engines, expected):
    (stable, candidate), (code, words) = engines, expected
    ended = probe(serve(**candidate), "--against", against(**stable))
    assert (ended.code, words in ended.out) == (code, True), ended


@slow
@pytest.mark.parametrize(
    ("engine", "expected"),
    [
        ({}, (0, "every comparison: there is only one server")),
        (MARKS, (5, "most answers of the candidate are garbled")),
        ({"fault": 500}, (5, "the server answers with status 500")),
        ({**EMBEDS, "spoil": lambda _: 0.0}, (5, "/v1/embeddings of chat")),
        ({"fault": 429}, (7, "status 429")),
        ({"paths": ()}, (7, "no model answered")),
    ],
)
@pytest.mark.parametrize("options", [(), ("--record", "before.json")])
def test_a_server_alone_is_recorded_only_if_it_passes(probe, serve, engine, expected, options):
    code, words = expected
    ended = probe(serve(**engine), *options)
    assert (ended.code, Path("before.json").exists()) == (code, bool(options) and code == 0), ended
    assert ("Recorded in before.json" if options and code == 0 else words) in ended.out


@slow
def test_a_stable_that_answers_nothing_passes_no_candidate(probe, serve):
    ended = probe(serve(), "--against", serve(fault=500))
    assert (ended.code, "answers with status 500" in ended.out) == (7, True), ended


@slow
def test_a_stable_that_stops_answering_passes_no_candidate_and_is_not_recorded(probe, serve):
    class Failing(Engine):
        fault = property(lambda self: 500 if len(self.received) > 7 else "", lambda *_: None)

    ended = probe(serve(), "--against", serve(Failing()))
    assert (ended.code, "the probe is incomplete" in ended.out) == (7, True), ended
    assert (probe(serve(Failing()), "--record", "before.json").code, Path("before.json").exists()) == (
        5,
        False,
    )


@slow
def test_only_wrong_answers_are_named_although_a_model_may_be_meant_to_give_them(probe, serve):
    assert "answers to easy questions is right" in probe(serve()).out


@slow
@pytest.mark.parametrize("candidate", [THINKS, {"models": ("other",)}])
def test_the_option_that_a_failure_names_allows_the_change(probe, serve, against, candidate):
    arguments = (serve(**candidate), "--against", against())
    failed = probe(*arguments, "-o", "json")
    option = shlex.split(failed.json["summary"].partition("if that is intended, add ")[2])
    assert (failed.code, probe(*arguments, *option).code) == (5, 0)


@slow
def test_requests_of_the_user_are_judged(probe, serve, against):
    Path("requests.yaml").write_text(REQUESTS)
    options = ("--requests", "requests.yaml")
    ended = probe(serve(deltas=({"content": "one three"},)), "--against", against(*options), *options)
    assert (ended.code, "request counts: the candidate answers without 'two'" in ended.out) == (5, True)


@slow
def test_a_recording_says_which_requests_it_lacks(probe, serve):
    Path("requests.yaml").write_text(REQUESTS)
    url = serve()
    probe(url, "--record", "before.json")
    ended = probe(url, "--against", "before.json", "--requests", "requests.yaml")
    assert (ended.code, "the recording lacks counts" in ended.out) == (0, True)


@slow
def test_only_the_chosen_model_gets_requests(probe, serve, against):
    candidate = Engine(models=("big", "chat"))
    stable = against(models=("big", "chat", "lost"))
    assert probe(serve(candidate), "--against", stable, "--model", "chat").code == 0
    assert {body["model"] for _, body, _ in candidate.received if body} == {"chat"}
    assert "nope is not listed" in probe(serve(candidate), "--model", "nope").err


@slow
def test_a_candidate_replaces_the_recording_only_if_it_passes(probe, serve):
    probe(serve(), "--record", "last.json")
    first = Path("last.json").read_text()
    options = ("--against", "last.json", "--record", "last.json")
    assert (probe(serve(**UNSURE), *options).code, Path("last.json").read_text()) == (6, first)
    assert (probe(url := serve(), *options).code, url in Path("last.json").read_text()) == (0, True)


def test_one_run_writes_text_json_and_markdown_in_which_answers_stay_text(probe, serve):
    hostile = "\x1b[2J\x1b]0;x\x9b\u202e[red]a|b @all <img> `x`\n# y"
    stable, candidate = (serve(deltas=({"content": hostile},), **fields) for fields in ({}, UNSURE))
    ended = probe(candidate, "--against", stable, "--json-file", "r.json", "--markdown-file", "r.md")
    result = json.loads(Path("r.json").read_text())
    markdown = Path("r.md").read_text()
    assert (ended.code, result["verdict"], result["distances"]["chat"]["short"]) == (6, "changed", 0.25)
    assert (len(result["answers"]), "a|b" in result["answers"][0]["stable"]) == (20, True)
    assert "probing: token probabilities" in ended.err
    assert any(line.count("a|b") == 2 for line in ended.out.splitlines()), "the answers are side by side"
    for written in (ended.out, markdown):
        assert not {"\x1b", "\x9b", "\u202e", "@", "<"} & {*written}
    assert {line.replace("\\|", "").count("|") for line in markdown.splitlines() if "|" in line} == {5}


@slow
def test_the_sdk_works_inside_an_event_loop(serve, tmp_path):
    async def run():
        assert sdk.probe(serve(), record=tmp_path / "old").recording == str(tmp_path / "old")
        return sdk.probe(sdk.Server(serve(key="k", **UNSURE), key="k"), against=tmp_path / "old")

    assert asyncio.run(run()).verdict is sdk.ProbeVerdict.CHANGED
    with pytest.raises(sdk.BadSettings, match="maxRatio of at least 2"):
        sdk.probe(serve(), settings={"maxRatio": 1.5})
