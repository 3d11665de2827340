"""Test that a webhook triggers a pass only if it is authenticated with the shared secret."""

import base64
import hmac
import json
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.service.http import webhooks
from gitops_rollout.service.http.server import serve_http
from gitops_rollout.service.http.webhooks import Webhooks, WebhookVerifier
from gitops_rollout.service.liveness import Liveness
from gitops_rollout.service.trigger import FOLLOW_UP_SECONDS, Trigger

SECRET, SIGNING = "It's a Secret to Everybody", "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
DELIVERIES = json.loads(Path(__file__).with_name("deliveries.json").read_text(encoding="utf-8"))
PUSH = json.dumps(DELIVERIES["push"]).encode()


def hex_signature(body: bytes, secret: str = SECRET) -> str:
    return hmac.new(secret.encode(), body, "sha256").hexdigest()


def standard_webhook_headers(body: bytes, moment: float) -> dict[str, str]:
    key, prefix = base64.b64decode(SIGNING.removeprefix("whsec_")), f"id.{int(moment)}.".encode()
    signature = base64.b64encode(hmac.new(key, prefix + body, "sha256").digest()).decode()
    return {
        "webhook-id": "id",
        "webhook-timestamp": f"{int(moment)}",
        "webhook-signature": f"v1,AAAA v1,{signature}",
    }


@dataclass
class WebhookListener:
    """A webhook listener and the pipelines that it has triggered. Calling it posts a delivery."""

    url: str = ""
    woken: list[str] = field(default_factory=list)
    secrets: tuple[str, ...] = (SECRET, SIGNING)

    def __call__(self, body: bytes, headers: dict[str, str], path: str = "/webhooks") -> tuple[int, str]:
        request = Request(f"{self.url}{path}", body, {"Content-Type": "application/json", **headers})
        try:
            with urlopen(request) as answer:
                return answer.status, answer.read().decode()
        except HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def known(self) -> tuple[str, ...]:
        if not self.secrets:
            raise CredentialsRefused("there is no secret in /secrets/webhooks")
        return self.secrets


@pytest.fixture
def endpoints() -> Iterator[WebhookListener]:
    listener = WebhookListener()
    with serve_http(
        ("127.0.0.1", 0), Webhooks(["a", "b"], listener.known, listener.woken.append).routes()
    ) as url:
        listener.url = url
        yield listener


@pytest.mark.parametrize("event", ["ping", "push", "issue_comment"])
def test_recorded_github_deliveries_trigger_every_pipeline(endpoints: WebhookListener, event: str) -> None:
    body = json.dumps(DELIVERIES[event], ensure_ascii=False).encode()
    request_headers = {"X-GitHub-Event": event, "X-Hub-Signature-256": f"sha256={hex_signature(body)}"}
    assert endpoints(body, request_headers) == (202, "woken: a, b\n")
    assert endpoints.woken == ["a", "b"]


@pytest.mark.parametrize(
    "headers",
    [
        lambda: {"X-Gitea-Signature": hex_signature(PUSH)},
        lambda: {"X-Forgejo-Signature": hex_signature(PUSH)},
        lambda: {"X-Gitlab-Token": SECRET},
        lambda: standard_webhook_headers(PUSH, time.time()),
    ],
    ids=["gitea", "forgejo", "gitlab", "standard"],
)
def test_each_signature_scheme_triggers_the_named_pipeline(
    endpoints: WebhookListener, headers: Callable[[], dict[str, str]]
) -> None:
    assert endpoints(PUSH, headers(), "/webhooks/b") == (202, "woken: b\n")
    assert endpoints.woken == ["b"]


@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"X-Hub-Signature-256": "sha256="},
        {"X-Hub-Signature-256": f"sha256={hex_signature(PUSH, 'another')}"},
        {"X-Hub-Signature-256": f"sha256={hex_signature(PUSH + b' ')}"},
        {"X-Hub-Signature-256": "sha256=no number"},
        {"X-Gitlab-Token": ""},
        {"X-Gitlab-Token": "another"},
        standard_webhook_headers(PUSH, time.time() - 600),
        standard_webhook_headers(PUSH + b" ", time.time()),
    ],
)
def test_missing_or_wrong_signature_is_refused(endpoints: WebhookListener, headers: dict[str, str]) -> None:
    assert endpoints(PUSH, headers)[0] == 401
    assert not endpoints.woken


def test_replayed_delivery_triggers_nothing(endpoints: WebhookListener) -> None:
    request_headers = {"X-Hub-Signature-256": f"sha256={hex_signature(PUSH)}"}
    assert [
        endpoints(PUSH, {**request_headers, "X-GitHub-Delivery": name})[0] for name in ("one", "two")
    ] == [202, 200]
    assert endpoints.woken == ["a", "b"]


def test_one_push_delivered_to_the_webhooks_of_two_pipelines_triggers_both(endpoints):
    headers = {"X-Hub-Signature-256": f"sha256={hex_signature(PUSH)}"}
    assert [endpoints(PUSH, headers, f"/webhooks/{name}")[0] for name in "aba"] == [202, 202, 200]
    assert endpoints.woken == ["a", "b"]


def test_oversized_body_is_refused(endpoints: WebhookListener, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(webhooks, "MAX_BODY_BYTES", len(PUSH) - 1)
    assert endpoints(PUSH, {"X-Gitlab-Token": SECRET})[0] == 413
    assert not endpoints.woken


def test_unknown_pipeline_is_revealed_only_after_authentication(endpoints: WebhookListener) -> None:
    assert [
        endpoints(PUSH, request_headers, "/webhooks/c")[0]
        for request_headers in ({}, {"X-Gitlab-Token": SECRET})
    ] == [
        401,
        404,
    ]


def test_unreadable_secret_returns_503(endpoints: WebhookListener) -> None:
    endpoints.secrets = ()
    assert endpoints(PUSH, {"X-Gitlab-Token": SECRET}) == (503, "there is no secret in /secrets/webhooks\n")


def test_published_signature_test_vectors_verify() -> None:
    published = "757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17"
    github = WebhookVerifier({"X-Hub-Signature-256": f"sha256={published}"}, [SECRET], 0)
    github.add_chunk(b"Hello, ")
    github.add_chunk(b"World!")
    request_headers = {
        "webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
        "webhook-timestamp": "1614265330",
        "webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
    }
    standard_verifier = WebhookVerifier(request_headers, [SIGNING], 1614265330)
    standard_verifier.add_chunk(b'{"test": 2432232314}')
    assert (github.is_authentic, standard_verifier.is_authentic) == (True, True)


def test_requests_during_a_pass_queue_one_follow_up_pass() -> None:
    liveness, calls = Liveness(), list[tuple[str, float]]()
    trigger = Trigger(liveness, lambda name, seconds: calls.append((name, seconds)))
    trigger.request_pass("a")
    liveness.record_start("a", 0.0)
    trigger.request_pass("a")
    trigger.request_pass("a")
    liveness.record_end("a", 0.0)
    trigger.pass_finished("a")
    trigger.pass_finished("a")
    assert calls == [("a", 0.0), ("a", FOLLOW_UP_SECONDS)]
