"""The probe neither ends a server nor evicts a model, and calls models as their engine names them."""

import json
from dataclasses import replace

import pytest
import requests

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.probe import Api, Probe, ProbeRequest
from gitops_rollout.checks.probe import client
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import CHAT, probe_ports, with_request
from tests.servers import llama
from tests.servers.other_engines import Ollama, SGLang
from tests.servers.ports import reserve_port

pytestmark = pytest.mark.slow

YES, NO, UNKNOWN = Answer.YES, Answer.NO, Answer.UNKNOWN


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


@pytest.mark.parametrize("kind", ["chat", "embed", "rank"])
@pytest.mark.parametrize(
    "server",
    [
        {},
        {"key": "a-long-s3cret"},
        {"info_path": "/get_model_info"},
        {"info_path": ""},
        {"info_path": "/get_model_info", "owner": "local"},
        {"info_path": "", "owner": "local"},
        {"owner": ""},
    ],
    ids=str,
)
def test_sglang_gets_only_the_requests_of_its_kind(compare, kind, server):
    stable, candidate = (SGLang(f"/models/re{kind}", kind, **server) for _ in range(2))
    result = compare(stable, candidate)
    assert (result.answer, "answers for 1" in result.description, candidate.harm) == (YES, True, []), result


def test_image_reveals_an_sglang_behind_a_proxy(compare):
    stable, candidate = (SGLang(kind="embed", owner="me", info_path="/hidden") for _ in range(2))
    assert (compare(stable, candidate, engine=Engine.SGLANG).answer, candidate.harm) == (YES, [])


@pytest.mark.parametrize(("old", "new"), [("chat", "embed"), ("embed", "chat"), ("rank", "embed")])
def test_candidate_of_another_kind_fails_and_survives(compare, old, new):
    candidate = SGLang(kind=new)
    assert (compare(SGLang(kind=old), candidate).answer, candidate.harm) == (NO, [])


def test_own_chat_request_does_not_reach_an_embedding_model(compare):
    result = compare(SGLang(kind="embed"), SGLang(kind="embed"), with_request())
    assert result.answer is UNKNOWN
    assert "another kind of model, so the request was not sent; correct it in" in result.description


def test_sglang_of_unknown_kind_is_not_asked_to_generate(compare):
    class Silent(SGLang):
        def post(self, path, body):
            return super().post(path, body) if "completions" in path else (400, {})

    result = compare(Silent(kind="embed", info_path=""), Silent(kind="embed", info_path=""))
    assert (result.answer, "let the pod answer GET /model_info" in result.description) == (UNKNOWN, True)


@pytest.mark.parametrize(
    ("stable", "candidate", "answer", "words"),
    [
        ({}, {}, YES, "answers for 2"),
        ({}, {"broken": ("sql",)}, NO, "of sql: the candidate gives repeating answers"),
        ({"name": "s3://a"}, {"name": "s3://a", "broken": ("sql",)}, NO, "gives repeating answers"),
        ({}, {"name": "/models/v2"}, YES, "it answers for /models/v1, which it no longer lists"),
        ({}, {"name": "/models/v2", "broken": ("",)}, NO, "of /models/v1: the candidate gives repeating"),
        ({}, {"name": "/models/v2", "broken": ("sql",)}, NO, "of sql: the candidate gives repeating"),
        ({}, {"adapters": ()}, NO, "lacks sql;"),
        ({}, {"name": "/models/v2", "adapters": ()}, NO, "lacks sql;"),
    ],
)
def test_names_on_sglang(compare, stable, candidate, answer, words):
    result = compare(*(replace(SGLang(adapters=("sql",)), **changes) for changes in (stable, candidate)))
    assert (result.answer, words in result.description) == (answer, True), result


def test_ignored_base_model_does_not_excuse_a_lost_adapter(compare):
    result = compare(SGLang(adapters=("sql",)), SGLang("/models/v2"), Probe(ignored_models=("/models/*",)))
    assert (result.answer, "lacks sql" in result.description) == (NO, True), result


def test_unlisted_name_counts_if_a_made_up_one_is_refused(compare):
    class Resolving(Ollama):
        def get(self, path):
            return Ollama(self.models[:1], self.loaded).get(path)

    assert compare(Ollama(), Resolving()).answer is YES
    assert "lacks chat:latest" in compare(Ollama(), Ollama(("new:latest",))).description


@pytest.mark.parametrize("owner", ["library", "someone"])
@pytest.mark.parametrize("loaded", [["chat:latest"], ["chat:latest", "old:7b"], []])
def test_stable_ollama_is_asked_only_for_loaded_models_or_else_the_first(compare, loaded, owner):
    stable = Ollama(loaded=[*loaded], slots=len(loaded) or 1, owner=owner)
    candidate = Ollama(slots=stable.slots, owner=owner)
    result = compare(stable, candidate)
    assert (result.answer, "answers for 3" in result.description) == (YES, True), result
    assert (stable.loaded, candidate.loaded, candidate.harm) == (*[loaded or ["new:latest"]] * 2, [])


def test_broken_model_on_ollama_fails(compare):
    assert compare(Ollama(loaded=["chat:latest"]), Ollama(broken=("chat:latest",))).answer is NO


def test_only_the_candidate_loads_a_model_for_an_own_request(compare):
    request = ProbeRequest("mine", Api.CHAT, json.dumps({**CHAT, "model": "old:7b"}))
    candidate = Ollama(slots=2)
    assert compare(Ollama(loaded=["chat:latest"]), candidate, Probe(requests=(request,))).answer is YES
    assert candidate.loaded == ["chat:latest", "old:7b"]


def test_stable_that_hides_its_loaded_models_gets_no_work(compare):
    candidate = Ollama(tells_loaded=False)
    assert compare(Ollama(loaded=["chat:latest"], tells_loaded=False), candidate).answer is YES
    assert candidate.loaded == ["new:latest"]


@pytest.mark.real
def test_router_of_llama_cpp_keeps_its_loaded_model(tmp_path):
    for name in "abc":
        llama.write_model(tmp_path / f"{name}.gguf")
    with (
        reserve_port() as first,
        reserve_port() as second,
        llama.serve(tmp_path, "127.0.0.1", first, "--models-max", "1"),
        llama.serve(tmp_path, "127.0.0.1", second, "--models-max", "1"),
        requests.Session() as session,
    ):
        session.trust_env = False
        url = f"http://127.0.0.1:{first}/v1"
        assert session.post(f"{url}/chat/completions", json={**CHAT, "model": "b"}, timeout=60).ok
        result = probe_ports((first, second), timeout=30)
        listed = session.get(f"{url}/models", timeout=10).json()["data"]
    assert (result.answer, "answers for 3" in result.description) == (YES, True), result
    assert [entry["id"] for entry in listed if entry["status"]["value"] == "loaded"] == ["b"]
