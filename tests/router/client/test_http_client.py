"""`HttpRouters` against local routers, including slow, dead and misbehaving ones."""

import asyncio
import json
import socket
import ssl
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from copy import replace
from pathlib import Path

import pytest
import trustme
from aiohttp import web
from yarl import URL

from gitops_rollout.api.policy.router_settings import RouterAuth, RouterMode, RouterSettings, RouterTls
from gitops_rollout.api.router.calls import RouterCall, RouterOutcome, RouterPod, RouterResponse
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.planner.state.router_bindings import Binding, Bindings, router_policy_body
from gitops_rollout.router.client.http_client import MAX_RESPONSE_BYTES, HttpRouters
from gitops_rollout.router.reference.listeners import Certificates
from gitops_rollout.router.reference.server import RouterConfig, serve
from tests.router.conftest import StartRouter
from tests.router.engines import Answer, register_worker, routed_engine, running_engine
from tests.router.harness import ROUTER_REVISION, TOKEN, RouterHarness, address

pytestmark = pytest.mark.anyio

NAMESPACE = "serving"


def policy(version: int, default: str = ROUTER_REVISION) -> tuple[int, bytes]:
    bindings = Bindings.build("serving", Binding(default, {"worker": default}))
    return version, canonical_bytes(router_policy_body(bindings, version))


def call(url: str, payload: tuple[int, bytes] | None = None) -> RouterCall:
    place = URL(url)
    terms = RouterSettings(
        mode=RouterMode.MANAGEMENT_API, port=place.port or 0, auth=RouterAuth(token_file="token")
    )
    return RouterCall(RouterPod("uid", "boot", place.host or ""), terms, NAMESPACE, payload)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A credentials folder with the token of one namespace."""
    credentials = tmp_path / "routers"
    (credentials / NAMESPACE).mkdir(parents=True)
    (credentials / NAMESPACE / "token").write_text(f"{TOKEN}\n")
    return credentials


async def send_calls(folder: Path | None, *calls: RouterCall, seconds: float = 60) -> list[RouterResponse]:
    return [*await asyncio.to_thread(HttpRouters(folder, seconds).send, calls)]


async def test_policy_is_read_and_sent_and_conflicts_are_reported(staged: StartRouter, folder: Path) -> None:
    stage = staged()
    async with routed_engine(stage):
        said = [None, policy(3), policy(3), policy(2), policy(3, "r-other")]
        responses = [(await send_calls(folder, call(stage.api, sent)))[0] for sent in said]
    replies = [
        RouterOutcome.TAKEN,
        RouterOutcome.TAKEN,
        RouterOutcome.TAKEN,
        RouterOutcome.CONFLICT,
        RouterOutcome.CONFLICT,
    ]
    assert [response.outcome for response in responses] == replies
    assert [response.status and response.status.version for response in responses] == [1, 3, 3, 3, 3]


async def test_a_router_that_does_not_reach_its_workers_refuses(staged: StartRouter, folder: Path) -> None:
    (response,) = await send_calls(folder, call(staged().api, policy(1)))
    assert (response.outcome, response.why) == (
        RouterOutcome.REFUSED,
        f"no worker is available for role worker of {ROUTER_REVISION}",
    )


async def test_routers_are_called_concurrently(staged: StartRouter, folder: Path) -> None:
    stage, asked = staged(), asyncio.Event()

    async def when_the_last_was_asked(_: web.BaseRequest) -> web.StreamResponse:
        await asked.wait()
        return web.json_response({"policyVersion": "1"})

    async def last(_: web.BaseRequest) -> web.StreamResponse:
        asked.set()
        return web.json_response({"policyVersion": "1"})

    async with (
        running_engine(when_the_last_was_asked) as slow,
        running_engine(last) as quick,
        running_engine() as gone,
    ):
        dead = gone.url
        await register_worker(stage, quick)
        calls = [call(slow.url), call("http://127.0.0.1:9"), call(stage.api), call(quick.url)]
        responses = await send_calls(folder, *calls)
    assert [response.outcome for response in responses] == [
        RouterOutcome.TAKEN,
        RouterOutcome.SILENT,
        RouterOutcome.TAKEN,
        RouterOutcome.TAKEN,
    ]
    assert [response.call for response in responses] == calls
    assert (await send_calls(folder, call(dead)))[0].outcome is RouterOutcome.SILENT


async def test_a_router_that_never_answers_is_silent(folder: Path) -> None:
    async def never(_: web.BaseRequest) -> web.StreamResponse:
        await asyncio.Event().wait()
        raise AssertionError

    async with running_engine(never) as hangs:
        (response,) = await send_calls(folder, call(hangs.url), seconds=0.1)
    assert (response.outcome, response.why) == (RouterOutcome.SILENT, "it does not answer in time")


def answering(status: int = 200, text: str = "", **headers: str) -> Answer:
    async def answer(_: web.BaseRequest) -> web.StreamResponse:
        return web.Response(status=status, text=text, headers=headers)

    return answer


@pytest.mark.parametrize(
    ("answer", "why"),
    [
        (answering(text="<html>"), "its response is not from"),
        (answering(text='{"policyVersion": 4}'), "its response is not from"),
        (answering(text='{"policyVersion": "1", "revisions": {"r": {"inFlight": -1}}}'), "its response"),
        (answering(text="[" * 100_000), "its response is not from"),
        (answering(text=" " * (MAX_RESPONSE_BYTES + 1)), "its response is too long"),
        (answering(401), "it refuses our credentials"),
        (answering(500), "it answers with 500"),
    ],
)
async def test_invalid_response_counts_as_silence(folder: Path, answer: Answer, why: str) -> None:
    async with running_engine(answer) as strange:
        (response,) = await send_calls(folder, call(strange.url, policy(1)))
    assert (response.outcome, response.status, why in response.why) == (RouterOutcome.SILENT, None, True)


async def test_redirect_is_not_followed_with_the_token(folder: Path) -> None:
    async with running_engine() as other, running_engine(answering(307, Location=other.url)) as sends_on:
        (response,) = await send_calls(folder, call(sends_on.url, policy(1)))
    assert (response.outcome, other.heard) == (RouterOutcome.SILENT, [])
    assert sends_on.heard[0].headers["Authorization"] == f"Bearer {TOKEN}"


async def test_router_message_is_sanitized_truncated_and_redacted(folder: Path) -> None:
    said = json.dumps({"policyVersion": "1", "message": f"\x1b[31mno\n{TOKEN} " + "x" * 999})
    async with running_engine(answering(422, said)) as echoes:
        (response,) = await send_calls(folder, call(echoes.url, policy(1)))
    assert (response.why[:14], len(response.why)) == ("[31mno *** xxx", 200)


async def test_workload_uses_only_credentials_of_its_namespace(folder: Path) -> None:
    async with running_engine() as engine:
        elsewhere = replace(call(engine.url), namespace="other")
        responses = [*await send_calls(folder, elsewhere), *await send_calls(None, elsewhere)]
    assert ([response.outcome for response in responses], engine.heard) == ([RouterOutcome.SILENT] * 2, [])
    assert "cannot be read" in responses[0].why
    assert responses[1].why == "no folder of router credentials is named in the settings"


@pytest.fixture
async def secured(staged: StartRouter, folder: Path) -> AsyncIterator[RouterHarness]:
    """A router that accepts one client certificate. The folder also holds a second one, which it rejects."""
    ca, stage = trustme.CA(), RouterHarness(folder)
    own = ca.issue_cert("chat-router")
    own.cert_chain_pems[0].write_to_path(folder / "own.pem")
    own.private_key_pem.write_to_path(folder / "own.key")
    ca.cert_pem.write_to_path(folder / NAMESPACE / "ca")
    for name, identity in (("us", "gitops-rollout.service"), ("them", "another.service")):
        issued = ca.issue_cert(identity)
        issued.cert_chain_pems[0].write_to_path(folder / NAMESPACE / f"{name}.crt")
        issued.private_key_pem.write_to_path(folder / NAMESPACE / f"{name}.key")
    shown = Certificates(folder / "own.pem", folder / "own.key", folder / NAMESPACE / "ca")
    terms = RouterConfig(
        ROUTER_REVISION, client_names=frozenset({"gitops-rollout.service"}), certificates=shown
    )
    running = asyncio.create_task(serve(terms, stage.ports, stage.stopping))
    yield stage
    stage.stopping.set()
    await running


async def test_mutual_tls_accepts_only_the_expected_client_and_server(
    secured: RouterHarness, folder: Path
) -> None:
    def shown(name: str, server: str = "chat-router") -> RouterCall:
        plain = call(address(secured.ports.management))
        terms = replace(plain.settings, auth=RouterAuth(), tls=RouterTls(ca_file="ca", server_name=server))
        return replace(
            plain,
            settings=replace(terms, auth=RouterAuth(certificate_file=f"{name}.crt", key_file=f"{name}.key"))
            if name
            else terms,
        )

    responses = await send_calls(folder, shown("us"), shown("them"), shown(""), shown("us", "another-router"))
    assert [response.outcome for response in responses] == [
        RouterOutcome.TAKEN,
        RouterOutcome.SILENT,
        RouterOutcome.SILENT,
        RouterOutcome.SILENT,
    ]
    assert [response.why for response in responses[1:3]] == ["it refuses our credentials"] * 2


def test_no_socket_stays_open_if_a_router_is_slow_to_end_tls(folder: Path) -> None:
    ca, context = trustme.CA(), ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    ca.issue_cert("127.0.0.1").configure_cert(context)
    ca.cert_pem.write_to_path(folder / NAMESPACE / "ca")

    def answer(listener: socket.socket) -> ssl.SSLSocket:
        connection = context.wrap_socket(listener.accept()[0], server_side=True)
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n")
        return connection

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        answered = pool.submit(answer, listener)
        plain = call(address(listener))
        secure = replace(plain, settings=replace(plain.settings, tls=RouterTls(ca_file="ca")))
        (response,) = HttpRouters(folder, 60).send([secure])
    with answered.result() as connection, socket.socket(fileno=connection.detach()) as raw:
        raw.settimeout(5)
        with suppress(ConnectionResetError):
            while raw.recv(4096):  # times out unless the client has closed its socket
                pass
    assert response.why == "it refuses our credentials"
