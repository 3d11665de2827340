"""URLs, keys, certificates and files of `probe`, and the one sentence for each mistake."""

import json
from pathlib import Path
from threading import Timer

import pytest

from gitops_rollout.checks.probe.standalone import run
from gitops_rollout.checks.probe.standalone.servers import Server, build_target, url_of
from tests.servers.engine import Engine, issue_certificate
from tests.servers.ports import reserve_port

OLD_KEY = "sk-stable/secret"
NEW_KEY = "sk-candidate-secret"
PAGE = "<!DOCTYPE html><title>Grafana</title>"
slow = pytest.mark.slow


@pytest.mark.parametrize(
    ("written", "url"),
    [
        ("localhost:8000", "http://localhost:8000"),
        (" HTTP://Chat_1:80/v1/ ", "http://chat_1"),
        ("https://example.com/v1/chat/completions", "https://example.com"),
        ("https://example.com/team/v1/openai/v1", "https://example.com/team/v1/openai"),
        ("[::1]:8000/a%20b/v1/models", "http://[::1]:8000/a%20b"),
    ],
)
def test_spellings_of_a_url(written, url):
    assert url_of(build_target(Server(written), "candidate")) == url


def test_the_environments_proxy_is_not_for_loopback(monkeypatch):
    monkeypatch.setenv("http_proxy", "127.0.0.1:3128")
    monkeypatch.setenv("no_proxy", "near.example.com")
    hosts = ("far.example.com", "near.example.com", "localhost", "127.0.0.2")
    proxies = [build_target(Server(host), "candidate").http_proxy for host in hosts]
    assert proxies == ["http://127.0.0.1:3128", None, None, None]


@pytest.mark.parametrize(
    ("engine", "words"),
    [
        ({"key": NEW_KEY}, "asks for an API key (status 401); name it with --against-key-file"),
        ({"pages": {"/v1/models": (403, PAGE)}}, "asks for an API key (status 403)"),
        ({"fault": "loading"}, "status 503: Loading model; if it is still loading its model, add --wait"),
        ({"models": ()}, "lists no model"),
        ({"pages": {"/v1/models": (200, PAGE)}}, "/v1/models answers with a page of HTML; check that"),
        ({"pages": {"/v1/models": (302, "")}}, "redirects to another address"),
        ({"prefix": "/openai"}, "/v1/models answers with status 404"),
        ({"fault": "tls"}, "does not speak plain HTTP; check the port, or try https://"),
    ],
)
def test_a_stable_that_cannot_be_probed_gets_one_sentence(probe, serve, engine, words):
    stable = serve(**engine)
    ended = probe(serve(), "--against", stable)
    (line,) = ended.out.splitlines()
    assert (ended.code, line.startswith(f"unreachable: {stable}"), words in line) == (1, True, True), line


def test_a_wrong_port_is_unreachable_in_json_too(probe):
    with reserve_port() as port:
        ended = probe(f"127.0.0.1:{port}", "-o", "json")
    assert (ended.code, ended.json["verdict"]) == (1, "unreachable")
    assert ended.json["summary"].startswith(f"nothing listens at http://127.0.0.1:{port}; check the port")


@slow
def test_wait_outlasts_a_loading_model_behind_a_path(probe, serve, monkeypatch):
    monkeypatch.setattr(run, "_POLL_SECONDS", 0.01)
    engine = Engine(fault="loading", prefix="/openai")
    Timer(0.3, setattr, (engine, "fault", "")).start()
    assert probe(f"{serve(engine)}/openai/v1", "--wait", "1m").code == 0


@slow
def test_each_server_gets_only_its_own_key_and_no_output_has_one(probe, serve, monkeypatch):
    monkeypatch.setenv("NEW", NEW_KEY)
    Path("key").write_text(f"{OLD_KEY}\r\n")
    stable, candidate = (
        Engine(key=key, models=("chat", key), deltas=({"content": f"one {key[:5]}"}, {"content": key[5:]}))
        for key in (OLD_KEY, NEW_KEY)
    )
    keys = ("--key-env", "NEW", "--against-key-file", "key", "--set", "ignoredModels: ['sk-s*']")
    files = ("--json-file", "json", "--markdown-file", "markdown", "--record", "recording")
    ended = probe(serve(candidate), "--against", serve(stable), *keys, *files)
    assert ended.code == 0, ended
    for engine in (stable, candidate):
        assert {header for _, _, header in engine.received} == {f"Bearer {engine.key}"}
    refused = probe(serve(fault=500), "--key-env", "NEW")
    written = [Path(name).read_text() for name in ("json", "markdown", "recording")]
    assert "secret" not in "".join([ended.out, ended.err, refused.out, *written])


@slow
def test_https_with_a_private_authority(probe, serve):
    engine = Engine(tls=issue_certificate(Path("ca.pem"), "chat.serving.svc"))
    url = serve(engine)
    assert "name its authority with --ca-file" in probe(url).out
    assert "mismatch" in probe(url, "--ca-file", "ca.pem").out
    assert "try https://" in probe(url.replace("https", "http")).out
    assert "does not speak TLS" in probe(serve().replace("http", "https")).out
    assert engine.received == []
    assert (
        probe(url, "--against", serve(), "--ca-file", "ca.pem", "--server-name", "chat.serving.svc").code == 0
    )


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--against", "http://me:secret@localhost"), "has a login or a query"),
        (("--against", "ftp://localhost"), "the stable's URL cannot be read"),
        (("--against", "localhost:99999"), "the stable's URL cannot be read"),
        (("--against", "missing.json"), "missing.json: No such file"),
        (("--against", "notes"), "notes is no recording"),
        (("--against", "newer"), "recorded by another release"),
        (("--against", "damaged"), "damaged is damaged"),
        (("--record", "notes"), "notes exists and is no recording"),
        (("--record", "missing/file"), "its folder does not exist"),
        (("--record", "new", "--json-file", "new"), "also named by another option"),
        (("--key-env", "secret"), "--key-env must name a variable"),
        (("--key-file", "secret"), "--key-file must name a readable file"),
        (("--against-key-env", "HOME"), "only for a URL"),
        (("--ca-file", "notes"), "begin the URL with https://"),
        (("--set", "onFailure: Hold"), "no setting 'onFailure'"),
        (("--set", "answerChanges: [none]"), "answerChanges[0]"),
        (("--set", "timeout=1m", "--timeout", "2m"), "timeout is set twice"),
        (("--set", "[a"), "write a name and a value"),
        (("--timeout", "1h"), "a timeout from 1s to 2m"),
        (("--requests", "notes"), "notes has no document of kind ProbeRequests"),
    ],
)
def test_bad_usage_sends_nothing_and_loses_nothing(probe, serve, arguments, words):
    Path("notes").write_text("my notes")
    Path("newer").write_text(json.dumps({"kind": "ProbeRecording", "format": 2}))
    Path("damaged").write_text(json.dumps({"kind": "ProbeRecording", "format": 1, "answers": 1}))
    engine = Engine()
    ended = probe(serve(engine), *arguments)
    assert (ended.code, words in ended.err, "secret" in ended.err) == (2, True, False), ended
    assert (engine.received, Path("notes").read_text()) == ([], "my notes")
