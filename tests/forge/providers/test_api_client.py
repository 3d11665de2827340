"""ForgeApi against canned HTTP responses: error classes, rate limits, timeouts, tokens and proxies."""

from collections.abc import Iterator
from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import ForgeChanged, ForgeRefused, ForgeUnavailable
from gitops_rollout.forge.providers.api_client import ForgeApi
from gitops_rollout.infra.net.secrets import SecretReader
from tests.servers import canned_http
from tests.servers.canned_http import AnswerServer, Reply

TOKEN = "t0ken-of-the-bot"


@pytest.fixture
def forge() -> Iterator[AnswerServer]:
    with canned_http.serve() as server:
        yield server


@pytest.fixture
def api(forge: AnswerServer, tmp_path: Path) -> Iterator[ForgeApi]:
    (tmp_path / "token").write_text(f"{TOKEN}\n")
    client = ForgeApi(forge.url, SecretReader(tmp_path / "token"), lambda token: {"Authorization": token}, 10)
    yield client
    client.close()


@pytest.mark.parametrize(
    ("status", "headers", "error"),
    [
        (302, {"Location": "/elsewhere"}, ForgeRefused),
        (400, {}, ForgeRefused),
        (401, {}, ForgeRefused),
        (403, {}, ForgeRefused),
        (403, {"Retry-After": "60"}, ForgeUnavailable),
        (403, {"X-RateLimit-Remaining": "0", "X-RateLimit-Reset": "4102444800"}, ForgeUnavailable),
        (404, {}, ForgeRefused),
        (405, {}, ForgeChanged),
        (409, {}, ForgeChanged),
        (412, {}, ForgeChanged),
        (422, {}, ForgeRefused),
        (423, {}, ForgeRefused),
        (429, {}, ForgeUnavailable),
        (500, {}, ForgeUnavailable),
        (502, {}, ForgeUnavailable),
        (503, {}, ForgeUnavailable),
    ],
)
def test_error_status_maps_to_its_error_class(
    forge: AnswerServer, api: ForgeApi, status: int, headers: dict[str, str], error: type[Exception]
) -> None:
    forge.reply = Reply(status, b"<html>", headers)
    with pytest.raises(error):
        api.request("GET", "/")
    assert len(forge.asked) == 1


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [
        ({"Retry-After": "7"}, 7),
        ({"Retry-After": "Thu, 01 Jan 1970 00:00:00 GMT"}, 0),
        ({"Retry-After": "soon"}, None),
        ({}, None),
    ],
)
def test_retry_after_header_is_passed_on_in_the_error(
    forge: AnswerServer, api: ForgeApi, headers: dict[str, str], seconds: float | None
) -> None:
    forge.reply = Reply(429, headers=headers)
    with pytest.raises(ForgeUnavailable) as raised:
        api.request("GET", "/")
    assert raised.value.retry_after == seconds


def test_secondary_rate_limit_pauses_requests_for_a_minute(forge: AnswerServer, api: ForgeApi) -> None:
    forge.reply = Reply(403, b'{"message": "You have exceeded a secondary rate limit. Please wait."}')
    for _ in range(2):
        with pytest.raises(ForgeUnavailable) as raised:
            api.request("GET", "/")
        assert 0 < (raised.value.retry_after or 0) <= 60
    assert len(forge.asked) == 1


@pytest.mark.parametrize(
    "reply", [Reply(body=b'{"number": 1'), Reply(body=b'{"number": 1}', cut=4), Reply(body=b"<html>")]
)
def test_truncated_or_non_json_response_raises_forge_unavailable(
    forge: AnswerServer, api: ForgeApi, reply: Reply
) -> None:
    forge.reply = reply
    with pytest.raises(ForgeUnavailable):
        api.request("GET", "/")


def test_deadline_covers_a_slowly_streamed_response(forge: AnswerServer, api: ForgeApi) -> None:
    forge.reply = Reply(body=b" " * 2**20, drips=True)
    with pytest.raises(ForgeUnavailable, match="in time"):
        replace(api, timeout_seconds=0.2).request("GET", "/")


def test_a_forge_that_is_down_is_unavailable(api: ForgeApi) -> None:
    with pytest.raises(ForgeUnavailable):
        replace(api, url="http://127.0.0.1:1").request("GET", "/")


def test_token_is_reread_for_each_request_and_redacted_from_errors(
    forge: AnswerServer, api: ForgeApi, tmp_path: Path
) -> None:
    api.request("GET", "/")
    (tmp_path / "token").write_text("another-one")
    forge.reply = Reply(422, b'{"message": "bad another-one\\n\\u001b[31m"}')
    with pytest.raises(ForgeRefused) as raised:
        api.request("GET", "/")
    assert [headers["Authorization"] for _, headers in forge.asked] == [TOKEN, "another-one"]
    assert "another-one" not in str(raised.value)
    assert str(raised.value).isprintable()


def test_redirect_to_another_server_is_not_followed(forge: AnswerServer, api: ForgeApi) -> None:
    with canned_http.serve() as elsewhere:
        forge.reply = Reply(307, headers={"Location": elsewhere.url})
        with pytest.raises(ForgeRefused):
            api.request("GET", "/")
    assert not elsewhere.asked


def test_a_proxy_is_used_where_the_environment_names_one(
    forge: AnswerServer, api: ForgeApi, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("http_proxy", forge.url)
    replace(api, url="http://forge.example.test").request("GET", "/api")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    api.request("GET", "/api")
    assert [path for path, _ in forge.asked] == ["http://forge.example.test/api", "/api"]


def test_requests_per_pass_are_limited(forge: AnswerServer, api: ForgeApi) -> None:
    frugal = replace(api, requests_left=1)
    frugal.request("GET", "/")
    with pytest.raises(ForgeUnavailable, match="next one continues"):
        frugal.request("GET", "/")
    assert len(forge.asked) == 1


def test_missing_ca_file_is_reported(api: ForgeApi) -> None:
    with pytest.raises(ForgeRefused, match="caFile"):
        replace(api, ca_file="/nowhere/ca.pem").request("GET", "/")
