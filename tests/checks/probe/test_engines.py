"""Probe pairs of engines over HTTP: stand-ins, and the real llama.cpp."""

import re
import signal
import socket
from contextlib import ExitStack

import pytest

from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.checks.probe import client
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import EMBEDS, MARKS, RERANKS, probe_ports, with_request
from tests.servers import llama
from tests.servers.engine import Engine, serve_engine
from tests.servers.ports import reserve_port

YES, NO, UNKNOWN = Answer.YES, Answer.NO, Answer.UNKNOWN
LORAS = tuple(f"lora-{number}" for number in range(12))
THINKS = {"deltas": ({"reasoning_content": "hm"},)}
CALL = (
    {"tool_calls": [{"index": 0, "function": {"name": "weather", "arguments": '{"city":'}}]},
    {"tool_calls": [{"index": 0, "function": {"arguments": '"Oslo"}'}}]},
)


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


def probe_engines(*engines, **options):
    with ExitStack() as stack:
        return probe_ports([stack.enter_context(serve_engine(engine)) for engine in engines], **options)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("stable", "candidate", "answer", "words"),
    [
        ({}, {}, YES, "lists 1 model, answers for 1"),
        ({}, {"models": ("chat", "new")}, YES, "answers for 2"),
        (THINKS, THINKS, YES, "answers for 1"),
        ({}, THINKS, NO, "write answerChanges: [newReasoning"),
        (EMBEDS, EMBEDS, YES, "answers for 1"),
        (RERANKS, RERANKS, YES, "answers for 1"),
        ({"paths": ("/v1/completions",)}, {"paths": ("/v1/completions",)}, YES, "answers for 1"),
        ({"paths": ()}, {"paths": ()}, YES, "not tested: chat"),
        ({"fault": 500}, {}, YES, "answers for 1"),
        ({"models": ()}, {}, YES, "answers for 1"),
        ({}, {"paths": ("/v1/completions",)}, NO, "/v1/chat/completions of chat: the candidate answers with"),
        (EMBEDS, {"fault": 500}, NO, "/v1/embeddings of chat"),
        ({"models": ("chat", "sql")}, {}, NO, 'lacks sql; if that is intended, write ignoredModels: ["sql"]'),
        *(({}, {"fault": status}, NO, f"status {status}") for status in (307, 400, 401, 500, 503)),
        ({}, {"fault": 429}, UNKNOWN, "the candidate keeps answering with status 429"),
        ({"models": LORAS}, {"models": LORAS}, YES, "lists 12 models, answers for 12"),
        ({}, {"context": 100}, YES, "not compared: /v1/chat/completions of chat after a long prompt"),
        ({}, MARKS, NO, "gives repeating answers, unlike stable"),
        (MARKS, MARKS, YES, "stable has no sound one"),
        (EMBEDS, {**EMBEDS, "vector_length": 4}, NO, "if that is intended, write vectorLength: 4"),
        (EMBEDS, {**EMBEDS, "spoil": abs}, YES, "not comparable with stable's (cosine"),
        (EMBEDS, {**EMBEDS, "spoil": lambda value: 5 * value}, YES, "5 times the norm"),
        (RERANKS, {**RERANKS, "spoil": lambda value: -value}, YES, "ranks another document first"),
        ({}, {"fault": "cut"}, NO, "does not finish its answer"),
        ({}, {"fault": "error"}, NO, "reports an error in its answer: engine died"),
        ({}, {"fault": "loading"}, NO, "status 503: Loading model"),
        (
            {"fault": 503},
            {"fault": 503},
            UNKNOWN,
            "each pod answers with status 503",
        ),
        ({"fault": "loading"}, {}, UNKNOWN, "the list of models: stable answers with status 503"),
        ({"key": "k"}, {"key": "k"}, UNKNOWN, "cluster.probeKeys"),
    ],
)
def test_verdict_without_configuration(stable, candidate, answer, words):
    engines = Engine(**stable), Engine(**candidate)
    result = probe_engines(*engines)
    assert (result.answer, words in result.description) == (answer, True), result
    assert bool(result.requests) is (answer is YES and stable.get("paths") != ())
    assert {path for engine in engines for path, *_ in engine.received} <= {*Api}


@pytest.mark.parametrize(("fault", "words"), [("silent", "does not answer"), ("headers", "does not finish")])
def test_hung_candidate_fails(fault, words):
    result = probe_engines(Engine(), Engine(fault=fault), timeout=0.5)
    assert (result.answer, words in result.description) == (NO, True), result


@pytest.mark.slow
@pytest.mark.parametrize(
    ("probe", "stable", "candidate", "answer", "words"),
    [
        (Probe(renamed_models=(("chat", "v2"),)), {}, {"models": ("v2",)}, YES, "answers for 1"),
        (Probe(renamed_models=(("chat", "v2"),)), {}, {}, YES, "answers for 1"),
        (Probe(renamed_models=(("chat", "v2"),)), {}, {"models": ("v3",)}, NO, "lacks chat"),
        (Probe(ignored_models=("lora-*",)), {"models": ("chat", "lora-1")}, {}, YES, "lists 1 model"),
        (with_request(contains="ONE two", stream=False), {}, {}, YES, "passes 1 request"),
        (with_request(contains="two"), {}, {"deltas": ({"reasoning": "two"},)}, NO, "without 'two'"),
        (Probe(vector_length=4), EMBEDS, {**EMBEDS, "vector_length": 4}, YES, "indexes must be rebuilt"),
        (Probe(vector_length=4), EMBEDS, {**EMBEDS, "vector_length": 6}, NO, "length 6 instead of 8"),
        (with_request(), {}, MARKS, NO, "request mine: the candidate gives repeating answers"),
        (with_request(contains="six"), {}, {}, UNKNOWN, "correct it in ProbeRequests extra"),
        (with_request(is_json=True), {"deltas": ({"content": "{}"},)}, {}, NO, "invalid JSON"),
        (with_request(tool_call="weather"), {}, {"deltas": CALL}, YES, "passes 1 request"),
        (with_request(tool_call="weather"), {"deltas": CALL}, {"deltas": CALL[:1]}, NO, "no valid call"),
        (with_request(padding=3000), {}, {"context": 2048}, NO, "request mine: the candidate answers"),
        (with_request(padding=5000, status=400), {}, {}, YES, "passes 1 request"),
    ],
)
def test_verdict_with_configuration(probe, stable, candidate, answer, words):
    result = probe_engines(Engine(**stable), Engine(**candidate), probe=probe)
    assert (result.answer, words in result.description) == (answer, True), result


def test_both_get_the_same_prompts_and_none_twice():
    stable, candidate = Engine(), Engine()
    probe_engines(stable, candidate, probe=with_request(), nonce="42")
    assert all(request in candidate.received for request in stable.received)
    # The rest compare the form of answers.
    prompts = [body["messages"][0]["content"] for _, body, _ in stable.received if body][:12]
    assert len({prompt.split()[0] for prompt in prompts[:4]}) == 4  # the timed ones share no prefix
    assert len(set(prompts)) == 12


def test_key_is_sent_past_any_proxy_and_never_shown(monkeypatch):
    with reserve_port() as closed:
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{closed}")
        monkeypatch.delenv("no_proxy", raising=False)
        monkeypatch.delenv("NO_PROXY", raising=False)
        result = probe_engines(Engine(key='a"b'), Engine(key='a"b', fault=500), key='a"b')
    assert result.answer is NO
    assert result.description.endswith("no, Bearer ***")


def test_samples_are_bounded_plain_text_without_the_key():
    said = "\x1b[31m\u202e\ud800 a-long-s3cret @all #1 !2 `<b>` [x](http://www.y)\n東京 " + "z" * 999
    result = probe_engines(Engine(), Engine(deltas=({"content": said},)), key="a-long-s3cret")
    assert result.samples[0].startswith('"What is the capital of France?" stable: content "one two", fini')
    for sample in result.samples:
        assert (sample.isprintable(), len(sample) < 240, "東京" in sample) == (True, True, True)
        assert not re.search(r"s3cret|[@#`<\[]|!2|://|www\.", sample)


@pytest.mark.parametrize("piece", [b"x", b"\n"])
def test_endless_answer_is_cut_off(piece):
    result = probe_engines(Engine(), Engine(fault=piece))
    assert (result.answer, "too long to read" in result.description) == (NO, True), result


def test_pods_that_require_tls_are_unknown():
    result = probe_engines(Engine(fault="tls"), Engine(fault="tls"))
    assert (result.answer, "if a mesh or the engine requires TLS" in result.description) == (UNKNOWN, True)


def test_closed_port_fails_only_a_candidate_that_cannot_be_loading():
    with reserve_port() as closed, serve_engine(Engine()) as port:
        assert probe_ports((port, closed)).answer is NO
        assert "readinessProbe" in probe_ports((port, closed), may_be_loading=True).description
        assert probe_ports((closed, port)).answer is UNKNOWN


def test_blocked_network_is_unknown():
    # Once its backlog is full, a listener drops attempts to connect, as a network policy does.
    with (
        socket.create_server(("127.0.0.1", 0), backlog=0) as full,
        socket.create_connection(full.getsockname()),
        serve_engine(Engine()) as port,
    ):
        result = probe_ports((port, full.getsockname()[1]), timeout=1)
    assert result.answer is UNKNOWN
    assert "the candidate cannot be reached; run the service in the cluster" in result.description
    assert "networkPolicy.extraEgress" in result.description


@pytest.mark.real
@pytest.mark.parametrize(
    ("options", "answer", "words"),
    [
        ((), YES, "answers for 1, passes 1 request"),
        (("--alias", "other"), YES, "it answers for chat, which it no longer lists"),
        (("--ctx-size", "256"), NO, "write contextLength: 256"),
        (("--api-key", "another"), NO, "status 401: Invalid API Key"),
        (None, NO, "does not answer"),
    ],
)
def test_llama_cpp(tmp_path, options, answer, words):
    model = llama.write_model(tmp_path / "tiny.gguf")
    usual = {"--alias": "chat", "--api-key": "secret"}
    with reserve_port() as first, reserve_port() as second, ExitStack() as stack:
        for port, changed in ((first, ()), (second, options or ())):
            flags = usual | dict([changed] if changed else [])
            process = stack.enter_context(llama.serve(model, "127.0.0.1", port, *sum(flags.items(), ())))
        if options is None:
            process.send_signal(signal.SIGSTOP)
        timeout = 2 if options is None else 30
        result = probe_ports((first, second), with_request(padding=100), "secret", timeout)
    assert (result.answer, words in result.description) == (answer, True), result
