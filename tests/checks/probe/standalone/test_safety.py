"""By default, `probe` does nothing that could disturb a server's clients, and says what it left out."""

import json

import pytest

from gitops_rollout.checks.probe import reading
from gitops_rollout.checks.probe.left_out import NOT_SHOWN
from tests.servers.engine import Engine
from tests.servers.other_engines import Ollama, SGLang

pytestmark = pytest.mark.slow

RUNNING = "vllm:num_requests_running 0\n"
DRAFTS = "vllm:spec_decode_num_drafts_total 0\n"
BOTH = ["logprobs", "jsonSchema"]


def sglang(path, algorithm):
    info = json.dumps({"is_generation": True})
    pages = {"/model_info": (200, info), path: (200, json.dumps({"speculative_algorithm": algorithm}))}
    return {"owner": "sglang", "pages": pages}


def list_spared(ended):
    """The stand-in ignores every option, so many tests that were sent are listed too."""
    unsent = (each["test"] for each in ended.json["leftOut"] if each["reason"] != NOT_SHOWN)
    return [test for test in unsent if test in (*BOTH, "loadTest")]


def list_unsent(engine):
    fields = {name for _, body, _ in engine.received for name in body or ()}
    return [
        test for test, name in zip(BOTH, ("logprobs", "response_format"), strict=True) if name not in fields
    ]


@pytest.mark.parametrize(
    ("engine", "spared"),
    [
        ({"owner": "llamacpp"}, []),
        ({"owner": "vllm", "pages": {"/metrics": (200, RUNNING)}}, []),
        ({"owner": "vllm", "pages": {"/metrics": (200, RUNNING + DRAFTS)}}, BOTH),
        ({"owner": "vllm", "pages": {"/metrics": (404, "")}}, BOTH),
        ({"owner": "vllm", "pages": {"/metrics": (200, 'vllm:num_requests_running{server="a"} 1\n')}}, BOTH),
        ({"owner": "vllm", "pages": {"/metrics": (200, f"vllm:healthy_pods_total 1\n{RUNNING}")}}, BOTH),
        ({"owner": "team", "pages": {"/api/ps": (200, '{"models": [{"name": "chat"}]}')}}, []),
        (sglang("/server_info", None), []),
        (sglang("/get_server_info", "EAGLE3"), BOTH),
        (sglang("/hidden", None), BOTH),
        ({**sglang("/hidden", None), "owner": "gateway"}, BOTH),
        ({"owner": "tensorrt_llm"}, BOTH),
        ({"owner": "nvidia"}, BOTH),
        ({"owner": "gateway"}, BOTH),
        ({}, ["jsonSchema"]),
    ],
)
@pytest.mark.parametrize("role", ["candidate", "stable", "recorded"])
def test_requests_that_have_crashed_an_engine_need_an_option(probe, serve, engine, spared, role):
    server = Engine(**engine)
    url = serve(server)
    other = serve(owner="llamacpp")
    arguments = {
        "candidate": (url, "--against", other),
        "stable": (other, "--against", url),
        "recorded": (url, "--record", "before.json"),
    }[role]
    ended = probe(*arguments, "-o", "json")
    assert (ended.code, list_unsent(server), list_spared(ended)) == (0, spared, [*spared, "loadTest"])
    if role == "recorded":
        assert list_spared(probe(other, "--against", "before.json", "-o", "json")) == [*spared, "loadTest"]
    ended = probe(*arguments, "-o", "json", "--risky-requests")
    assert (ended.code, list_unsent(server), list_spared(ended)) == (0, [], ["loadTest"])


@pytest.mark.parametrize("options", [(), ("--risky-requests",)])
def test_an_embedding_server_of_sglang_gets_no_chat_request(probe, serve, options):
    engines = SGLang(kind="embed"), SGLang(kind="embed")
    assert probe(serve(engines[0]), "--against", serve(engines[1]), *options).code == 0
    assert [engine.harm for engine in engines] == [[], []]


def test_only_the_option_sends_a_load_and_never_to_stable(probe, serve):
    stable = Engine()
    candidate = Engine()
    arguments = (serve(candidate), "--against", serve(stable))
    assert (probe(*arguments).code, len(candidate.received) < 120) == (0, True)
    assert "load test: 0 of 300 requests failed" in probe(*arguments, "--load-test").out
    assert len(stable.received) < 200


@pytest.mark.parametrize(
    ("old", "new", "code"),
    [(["chat:latest"], ["chat:latest"], 0), (["chat:latest"], [], 7), ([], ["chat:latest"], 7), ([], [], 7)],
)
def test_idle_models_stay_unloaded(probe, serve, old, new, code):
    stable = Ollama(loaded=[*old])
    candidate = Ollama(("added:1b", *stable.models), [*new])
    arguments = (serve(candidate), "--against", serve(stable))
    ended = probe(*arguments)
    assert (ended.code, "(add --load-models)" in ended.out) == (7, True)
    assert probe(*arguments, "--model", "chat").code == code
    assert (stable.loads, candidate.loads, candidate.loaded) == ([], [], new)


def test_the_option_loads_idle_models_but_evicts_none_of_stable(probe, serve):
    stable = Ollama(loaded=["chat:latest"])
    ended = probe(serve(Ollama(broken=("old:7b",))), "--against", serve(stable), "--load-models")
    assert (ended.code in (5, 7), "of old:7b" in ended.out, stable.harm) == (True, True, [])


def test_a_recorded_server_that_reads_slowly_gets_no_long_prompt_nor_does_its_successor(
    probe, serve, monkeypatch
):
    monkeypatch.setattr(reading, "MAX_STALL_SECONDS", -1000)
    engines = Engine(), Engine()
    assert "reads prompts slowly" in probe(serve(engines[0]), "--record", "before.json").out
    monkeypatch.setattr(reading, "MAX_STALL_SECONDS", 10)
    assert "longPrompts" in probe(serve(engines[1]), "--against", "before.json", "-o", "json").left_out
    for engine in engines:
        assert 250 < max(len(json.dumps(body).split()) for _, body, _ in engine.received) < 500
