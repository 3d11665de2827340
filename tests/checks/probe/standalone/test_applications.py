"""`probe` asks as applications do, passes only what it has compared, and blames only the model."""

import codecs
import json
import shlex
import time
from contextlib import ExitStack
from copy import replace
from datetime import UTC, datetime
from itertools import count
from pathlib import Path

import pytest

from gitops_rollout.checks.probe.rate_limit import choose_pause, parse_retry_after
from gitops_rollout.checks.probe.standalone.run import Watch
from tests.servers import templated
from tests.servers.other_engines import Ollama
from tests.servers.templated import Chat, Encoder, refuse

slow = pytest.mark.slow
RECORDED = Path(__file__).with_name("recorded")
GATEWAY = Chat(owner="openai")
RERANKER = Encoder(path="/rerank")


def without(role):
    return lambda messages: [turn for turn in messages[:-1] if turn["role"] != role] + messages[-1:]


def drop_results(messages):
    return [turn for turn in messages if turn["role"] != "tool"]


def refusing(word, status=400, message="not supported"):
    return lambda body: refuse(status, message) if word in json.dumps(body) else None


def penalise(words):
    return [*words[:4], *["rather"] * len(words[4:5]), *words[5:]]


def lose_accents(text):
    return [word if word.isascii() else "?" for word in text.split()]


@pytest.fixture
def start():
    with ExitStack() as stack:
        yield lambda engine: stack.enter_context(templated.serve(replace(engine)))


@pytest.fixture(params=["live", pytest.param("recorded", marks=slow)])
def compare(request, probe, start):
    """Return the verdict and the summary."""

    def run(stable, candidate, *options):
        against = start(stable)
        if request.param == "recorded":
            assert probe(against, "--record", "before.json").code == 0
            against = "before.json"
        result = probe(start(candidate), "--against", against, *options, "-o", "json").json
        return result["verdict"], result["summary"]

    return run


HARMFUL = {
    "system message": (Chat(), {"template": without("system")}, "failed", "drops the system message"),
    "user's turns": (Chat(), {"template": without("user")}, "failed", "drops earlier turns"),
    "tool's result": (Chat(), {"template": drop_results}, "failed", "drops a tool's result"),
    "system role refused": (
        Chat(),
        {"intercept": refusing("system", 500)},
        "failed",
        "after a system message",
    ),
    "parts refused": (Chat(), {"intercept": refusing('"text"')}, "failed", "a list of content parts"),
    "stop sequence": (Chat(), {"obeys_stop": False}, "failed", "ignores stop sequences"),
    "temperature": (Chat(), {"temperature": 2}, "failed", "check its default temperature"),
    "temperature, and undecodable tokens": (
        Chat(),
        {"temperature": 2, "intercept": refusing("a lost dog", 500)},
        "failed",
        "check its default temperature",
    ),
    "token limit": (Chat(), {"token_limit": 256}, "failed", "cuts answers off after 256 tokens"),
    "lower token limit": (Chat(token_limit=200), {"token_limit": 32}, "failed", "tokenLimit"),
    "no sampling": (Chat(), {"obeys_temperature": False}, "changed", "the same answer at temperature 1"),
    "sampler": (Chat(), {"sampler": penalise}, "changed", "differ from stable's"),
    "weights behind a gateway": (GATEWAY, {"weights": 1}, "changed", "by text"),
    "weights that lose probabilities": (Chat(), {"weights": 1, "has_logprobs": False}, "changed", "by text"),
    "system message, uncounted": (
        replace(GATEWAY, has_usage=False),
        {"template": without("system")},
        "changed",
        "misses a fact from the system message",
    ),
    "max_tokens refused": (
        Chat(),
        {"intercept": refusing("max_tokens", 400, "Unsupported max_tokens")},
        "failed",
        "400",
    ),
    "tools": (Chat(tool_tokens=60), {"tool_tokens": 0}, "changed", "no longer includes the tools"),
    "unreported context": (
        Chat(),
        {"context": 2048, "reported_context": 8192},
        "changed",
        "fit only stable's",
    ),
    "accents": (Encoder(), {"split": lose_accents}, "changed", "indexes must be rebuilt"),
    "vectors and scores": (
        Encoder(also_reranks=True),
        {"split": lose_accents, "head": lambda score: -score},
        "changed",
        "indexes must be rebuilt",
    ),
    "indices": (Encoder(), {"number": lambda index: min(index, 14)}, "failed", "the same index"),
    "long text refused": (
        Encoder(),
        {"intercept": refusing("Biscuit", 500)},
        "failed",
        "a text of about 200",
    ),
    "long text cut": (Encoder(), {"context": 128, "reported_context": 512}, "failed", "reads 128 of"),
    "context": (Encoder(), {"context": 128}, "failed", "context of 128 tokens instead of 512"),
    "order": (RERANKER, {"head": lambda score: -score}, "changed", "ranks another document first"),
    "scale": (RERANKER, {"head": lambda score: score / 10}, "changed", "instead of"),
}
HARMLESS = {
    "nothing": (Chat(), {}),
    "temperature": (Chat(), {"temperature": 0.6}),
    "the same token limit": (Chat(token_limit=100), {}),
    "a gateway": (Chat(), {"owner": "openai"}),
    "no system role on both": (Chat(intercept=refusing("system", 500)), {}),
    "probabilities refused": (Chat(), {"intercept": refusing("logprobs")}),
    "another path": (Chat(), {"api_path": "/v1beta/openai"}),
    "max_completion_tokens": (Chat(intercept=refusing('"max_tokens', 400, "Unsupported: 'max_tokens'")), {}),
    "an overstated context": (Encoder(reported_context=4096), {"reported_context": 512}),
    "no indices": (Encoder(), {"number": lambda _: 0}),
    "rounded scores": (RERANKER, {"head": lambda score: round(score, 1)}),
}


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=slow) if n else name for n, name in enumerate(HARMFUL)]
)
def test_harmful_revision_is_flagged(compare, name):
    stable, changes, verdict, words = HARMFUL[name]
    found, summary = compare(stable, replace(stable, **changes))
    assert (found, words in summary) == (verdict, True), summary


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=slow) if n else name for n, name in enumerate(HARMLESS)]
)
def test_harmless_revision_passes(compare, name):
    stable, changes = HARMLESS[name]
    verdict, summary = compare(stable, replace(stable, **changes))
    assert (verdict, "not compared" in summary) == ("passed", False), summary


@slow
@pytest.mark.parametrize("changes", [{"compresses": True}, {"token_limit": 64}, {"template": drop_results}])
def test_the_option_that_a_failure_names_allows_it(compare, changes):
    stable = Chat(pause=0.002)
    verdict, summary = compare(stable, replace(stable, **changes))
    option = shlex.split(summary.partition("if that is intended, add ")[2])
    assert (verdict, compare(stable, replace(stable, **changes), *option)[0]) == ("failed", "passed")


@slow
def test_a_lost_message_fails_without_the_comparison_of_answers(compare):
    verdict, _ = compare(Chat(), Chat(template=without("system")), "--set", "compareAnswers: false")
    assert verdict == "failed"


@slow
@pytest.mark.parametrize(("declared", "verdict"), [("[]", "changed"), ("[otherWeights]", "passed")])
def test_a_rename_does_not_declare_other_weights(compare, declared, verdict):
    options = ("--set", "renamedModels: {chat: new}", "--set", f"answerChanges: {declared}")
    assert compare(Chat(), Chat(name="new", weights=1), *options)[0] == verdict


@slow
def test_a_stable_whose_texts_vary_passes_nothing_unless_that_is_excused(compare):
    unsteady = replace(GATEWAY, is_steady=False)
    verdict, summary = compare(unsteady, unsteady)
    assert (verdict, "stable's own answers vary too much" in summary) == ("unknown", True), summary
    assert compare(unsteady, unsteady, "--set", "compareAnswers: false")[0] == "passed"


def test_a_model_that_the_candidate_has_not_loaded_is_no_pass(probe, serve):
    models = ("chat:latest", "embed:latest")
    arguments = (serve(Ollama(models, ["embed:latest"], 2)), "--against", serve(Ollama(models, [*models], 2)))
    ended = probe(*arguments)
    assert (ended.code, "for chat:latest: the candidate has not loaded it" in ended.out) == (7, True), ended
    assert probe(*arguments, "--set", "ignoredModels: [chat]").code == 0


@slow
@pytest.mark.parametrize(("weights", "verdict"), [(0, "passed"), (1, "changed")])
def test_a_rate_limit_that_ends_changes_no_verdict(compare, weights, verdict):
    numbers = count()
    limited = Chat(
        weights=weights, intercept=lambda _: refuse(429, "slow down") if next(numbers) % 5 > 1 else None
    )
    assert compare(Chat(), limited)[0] == verdict


@slow
@pytest.mark.parametrize("served", [0, 10, 25, 30])
def test_a_rate_limit_that_lasts_is_unknown(compare, served):
    numbers = count()
    verdict, summary = compare(
        Chat(), Chat(intercept=lambda _: next(numbers) >= served and refuse(429, "no"))
    )
    assert (verdict, "keeps answering with status 429" in summary) == ("unknown", True)


@pytest.mark.parametrize(("options", "verdict"), [((), "failed"), (("--wait", "1m"), "passed")])
def test_wait_also_covers_a_server_that_lists_its_model_before_it_answers(
    probe, start, monkeypatch, options, verdict
):
    monkeypatch.setattr("gitops_rollout.checks.probe.standalone.run._POLL_SECONDS", 0)
    numbers = count()
    late = Chat(intercept=lambda _: next(numbers) < 8 and refuse(503, "compiling"))
    result = probe(start(late), *options, "-o", "json").json
    assert (result["verdict"], "--wait" in result["summary"]) == (verdict, not options)


@slow
def test_the_client_waits_as_long_as_the_server_asks(probe, start):
    times = []

    def limit(_):
        times.append(time.monotonic())
        return len(times) == 3 and refuse(429, "no")

    assert probe(start(Chat(intercept=limit, retry_after="1"))).code == 0
    assert times[3] - times[2] >= 1


@pytest.mark.parametrize(
    ("header", "pause"),
    [("7", 7), ("", 2), ("soon", 2), ("nan", 2), ("Mon, 04 Jan 2027 10:00:30 GMT", 30), ("3600", None)],
)
def test_pause_follows_retry_after(header, pause):
    retry_after = parse_retry_after(header, datetime(2027, 1, 4, 10, tzinfo=UTC))
    assert choose_pause(2, retry_after, first_pause=1, waited=0) == pause


@pytest.mark.parametrize(
    "content", [codecs.BOM_UTF8 + b"s3cret\r\n", "s3cret\r\n".encode("utf-16"), b"s3cret\n  \n"]
)
def test_a_key_file_from_windows_is_read(probe, serve, content):
    Path("key").write_bytes(content)
    assert probe(serve(key="s3cret", paths=("/v1/embeddings",)), "--key-file", "key").code == 0


@slow
def test_a_crash_on_log_probabilities_is_not_the_models_fault(probe, start):
    asked = []

    def crash(body):
        asked.extend(["logprobs"] * ("logprobs" in body))
        return asked and refuse(500, "the engine is dead")

    stable = Chat()
    ended = probe(start(Chat(intercept=crash)), "--against", start(stable))
    assert (ended.code, "compareAnswers: false" in ended.out) == (7, True)
    assert not any("logprobs" in body for body in stable.received)


@slow
def test_progress_says_what_is_left_and_ctrl_c_shows_what_has_finished(probe, start, monkeypatch):
    send = Watch.send

    def interrupt(watch, stable_call, call):
        if call.request and call.request.padding:
            raise KeyboardInterrupt
        return send(watch, stable_call, call)

    monkeypatch.setattr(Watch, "send", interrupt)
    ended = probe(start(Chat(weights=1)), "--against", start(Chat()))
    assert "probing: easy questions (then token probabilities and texts, 4 to go)" in ended.err
    assert (ended.code, ended.out.startswith("unknown: interrupted during long prompts")) == (130, True)
    assert "So far: the answers of chat differ from stable's" in ended.out


@slow
@pytest.mark.parametrize(
    ("name", "candidate", "expected"),
    [
        ("chat", Chat(), ("passed", "stable's record has no answer after a system message")),
        ("chat", Chat(weights=1), ("changed", "the server's defaults, which stable's record lacks")),
        ("gateway", Chat(), ("unknown", "stable's record has too few answers")),
        ("embedder", Encoder(), ("passed", "stable's record has only three short texts")),
        ("embedder", Encoder(split=lambda text: text.upper().split()), ("changed", "must be rebuilt")),
    ],
)
def test_a_recording_of_release_0_5_says_what_it_lacks(probe, start, name, candidate, expected):
    verdict, words = expected
    result = probe(start(candidate), "--against", RECORDED / f"{name}-0.5.0.json", "-o", "json").json
    assert (result["verdict"], words in result["summary"]) == (verdict, True), result["summary"]
