"""Engines that load models on demand: every model is tested, and their own numbers are compared."""

from copy import replace

import pytest

from gitops_rollout.api.policy.probe import AnswerChange, Probe
from gitops_rollout.checks.probe import client, extra_models
from gitops_rollout.planner.state.facts import Answer
from tests.checks.probe.support import probe_ports
from tests.servers import llama, ollama
from tests.servers.other_engines import Ollama, serve

YES, NO, UNKNOWN = Answer.YES, Answer.NO, Answer.UNKNOWN
STORE = EMBED, CHAT, OLD = "embed:latest", "chat:latest", "old:7b"
ADDED = "added:1b"


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(client, "_PAUSE_SECONDS", 0)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["broken", "unloadable"])
@pytest.mark.parametrize(("model", "loaded"), [(CHAT, []), (OLD, []), (OLD, [CHAT]), (ADDED, [CHAT])])
def test_dead_model_does_not_pass(compare, model, loaded, fault, request):
    result = compare(Ollama(STORE, [*loaded]), Ollama((ADDED, *STORE), **{fault: (model,)}))
    if model == OLD and request.node.callspec.params["compare"] == "stable stops first":
        # Stable has stopped without ever loading it.
        assert (result.answer, f"{OLD} (it fails, and" in result.description) == (YES, True)
        return
    assert result.answer in ((NO, UNKNOWN) if loaded else (NO,))
    assert f"of {model}:" in result.description


@pytest.mark.slow
def test_old_model_that_never_loaded_fails_no_revision(compare):
    result = compare(Ollama(STORE, unloadable=(OLD,)), Ollama(STORE, unloadable=(OLD,)))
    assert (result.answer, f"not tested: {OLD}" in result.description) == (YES, True)


@pytest.mark.slow
def test_new_model_comes_first_and_the_one_in_use_stays_loaded(compare):
    stable = Ollama(STORE, [CHAT])
    candidate = Ollama((*STORE, ADDED, "large:cloud", "junk:1b"), slots=9)
    assert compare(stable, candidate, Probe(ignored_models=("junk:*",))).answer is YES
    assert (candidate.loads, candidate.loaded, stable.loads) == ([ADDED, EMBED, OLD, CHAT], [CHAT], [])


@pytest.mark.slow
@pytest.mark.parametrize(("model", "answer"), [(OLD, YES), (EMBED, UNKNOWN)])
def test_model_that_stable_cannot_load_either_holds_only_if_it_is_the_newest(model, answer):
    with serve(Ollama(STORE, unloadable=(model,))) as old, serve(Ollama(STORE, unloadable=(model,))) as new:
        result = probe_ports((old, new))
    assert (result.answer, model in result.description) == (answer, True)


@pytest.mark.slow
def test_verdict_names_the_models_beyond_the_budget(compare, monkeypatch):
    monkeypatch.setattr(extra_models, "_MAX_SECONDS", 0)
    monkeypatch.setattr(extra_models, "_MAX_SECONDS_IN_DOWNTIME", 0)
    result = compare(Ollama(STORE), Ollama((*STORE, ADDED)))
    assert f"not tested: {EMBED}, {OLD} (no time was left)" in result.description


def test_new_model_beyond_the_budget_holds(monkeypatch):
    monkeypatch.setattr(extra_models, "_MAX_SECONDS", 0)
    with serve(Ollama(STORE)) as old, serve(Ollama((*STORE, ADDED, "second:1b"))) as new:
        result = probe_ports((old, new))
    assert (result.answer, "not tested: second:1b" in result.description) == (UNKNOWN, True)


@pytest.mark.slow
@pytest.mark.parametrize("loaded", [CHAT, OLD, ADDED])
def test_candidate_with_users_keeps_its_model(compare, loaded):
    candidate = Ollama((*STORE, ADDED), [loaded])
    result = compare(Ollama(STORE, [CHAT]), candidate, has_users=True)
    assert (result.answer, result.requests, candidate.loaded, candidate.loads) == (YES, 1, [loaded], [])


@pytest.mark.slow
@pytest.mark.parametrize("compare", ["side by side"], indirect=True)
@pytest.mark.parametrize(("loaded", "loads"), [([CHAT], 1), ([], 3)])
def test_shared_gpu_gets_no_further_model_while_stable_serves(compare, loaded, loads):
    candidate = Ollama(STORE, gpu_percent=40)
    result = compare(Ollama(STORE, [*loaded]), candidate, shares_gpu=True)
    assert (result.answer, len(candidate.loads), "40%" in result.description) == (YES, loads, True)


@pytest.mark.parametrize("compare", ["side by side"], indirect=True)
def test_empty_stable_lets_only_a_sound_candidate_pass(compare):
    assert compare(Ollama(()), Ollama(STORE)).answer is YES
    assert compare(Ollama(()), Ollama(STORE, broken=(CHAT,))).answer is UNKNOWN


@pytest.mark.slow
@pytest.mark.parametrize(
    ("tells", "words"),
    [(("context_length",), "512 tokens instead of 4096"), (("usage",), "truncates"), ((), "recalls nothing")],
)
def test_shorter_context_must_be_declared(compare, tells, words):
    pods = Ollama(STORE, tells=tells), Ollama(STORE, tells=tells, context=512)
    result = compare(*pods)
    assert (result.answer, words in result.description) == (NO, True), result
    declared = Probe(context_length=int(result.description.partition("contextLength: ")[2]))
    assert compare(*pods, declared).answer is YES
    assert compare(*pods, replace(declared, context_length=2048)).answer is NO


@pytest.mark.slow
@pytest.mark.parametrize(
    ("change", "options", "answer", "words"),
    [
        ({"context": 4000}, {}, YES, "4000 tokens"),
        ({"context": 512}, {"has_approved_model": True}, YES, "512 tokens"),
        ({"template_tokens": 30}, {}, YES, "36 prompt_tokens instead of 16"),
        ({"gpu_percent": 60}, {}, NO, "write answerChanges: [cpuOffload]"),
        ({"gpu_percent": 60}, {"probe": Probe(answer_changes=(AnswerChange.CPU_OFFLOAD,))}, YES, "60%"),
    ],
)
def test_engines_own_numbers_are_compared(compare, change, options, answer, words):
    result = compare(Ollama((CHAT,)), Ollama((CHAT,), **change), **options)
    assert (result.answer, words in result.description) == (answer, True), result


@pytest.mark.real
def test_real_ollama(tmp_path):
    weights = llama.write_model(tmp_path / "model.gguf").read_bytes()
    with (
        ollama.serve(tmp_path / "old", OLLAMA_CONTEXT_LENGTH="1024", OLLAMA_MAX_LOADED_MODELS="1") as old,
        ollama.serve(tmp_path / "new", OLLAMA_CONTEXT_LENGTH="512") as new,
    ):

        def run():
            return probe_ports((old.port, new.port), Probe(max_ratio=99), timeout=30).description

        assert "no model is listed" in run()
        for server in (old, new):
            server.add(OLD, weights)
            server.add(CHAT, weights)
        old.load(CHAT)
        assert "a context of 512 tokens instead of 1024" in run()
        assert (old.loaded, new.loaded) == ([CHAT], [CHAT])
        new.add(ADDED, weights.replace(b"ffn_up", b"ffn_no"))
        assert f"of {ADDED}: the candidate answers with status 500" in run()
