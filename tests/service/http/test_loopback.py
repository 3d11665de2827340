"""Without `auth`, only loopback gets the dashboard. The requests open no socket."""

import asyncio

import pytest
from starlette.applications import Starlette
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.service.http.authentication import TokenGuard
from gitops_rollout.setup.doctor.installation_checks import check_service_settings


def request(guard, host, headers=()):
    """Return the status of a request that arrives at the address `host`."""
    app = Starlette(routes=guard.protect([Route("/", lambda _: PlainTextResponse("states"))]))
    scope = {"type": "http", "method": "GET", "path": "/", "headers": [*headers], "query_string": b""}
    sent = []

    async def send(message):
        sent.append(message)

    asyncio.run(app(scope | {"server": (host, 8080), "client": ("127.0.0.6", 1)}, None, send))
    return sent[0]["status"]


@pytest.mark.parametrize(
    ("host", "status"), [("127.0.0.1", 200), ("::1", 200), ("192.0.2.7", 403), ("2001:db8::7", 403)]
)
def test_another_address_needs_auth(host, status):
    assert request(TokenGuard(lambda: None), host, [(b"host", b"localhost")]) == status
    assert request(TokenGuard(lambda: None, is_private=False), host) == 200
    assert request(TokenGuard(lambda: ["key"]), host) == 401
    assert request(TokenGuard(lambda: ["key"]), host, [(b"authorization", b"Bearer key")]) == 200


@pytest.mark.parametrize(
    ("fields", "answers"),
    [
        ({"listen": "0.0.0.0:8080"}, [Answer.NO]),
        ({"listen": "[::]:8080"}, [Answer.NO]),
        ({"listen": "localhost:8080"}, []),
        ({"listen": "0.0.0.0:8080", "auth": {"tokenEnv": "T"}}, []),
        ({"listen": "0.0.0.0:8080", "webhooks": {"secretEnv": "T"}}, []),
        ({"listen": "127.0.0.1:8080", "webhooks": {"secretEnv": "T"}}, [Answer.UNKNOWN]),
    ],
)
def test_doctor_fails_for_an_address_without_a_purpose(fields, answers):
    settings = read_settings({"pipelines": [{"source": {"url": "/a"}, "output": {"url": "/b"}}], **fields})
    findings = check_service_settings(settings, settings.pipelines[0])
    assert [finding.answer for _, finding in findings] == answers
