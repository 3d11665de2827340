"""The reference router's proxy forwards requests and responses faithfully, and retries only when safe."""

import asyncio
import gzip
from collections.abc import AsyncIterator
from io import BytesIO

import pytest
from aiohttp import ClientPayloadError, ClientSession, web

from gitops_rollout.router.reference.proxy import MAX_BUFFERED_BYTES
from tests.router.conftest import StartRouter
from tests.router.engines import bind_router, register_worker, routed_engine, running_engine
from tests.router.harness import RouterHarness

pytestmark = pytest.mark.anyio


@pytest.fixture
async def client() -> AsyncIterator[ClientSession]:
    async with ClientSession(auto_decompress=False) as session:
        yield session


@pytest.fixture
async def stage(staged: StartRouter) -> RouterHarness:
    return staged()


async def test_a_request_arrives_as_it_was_sent(stage: RouterHarness, client: ClientSession) -> None:
    async with routed_engine(stage) as engine:
        sent = {"X-Request-Id": "é-7", "Host": "chat.example.com", "Connection": "x-mine", "X-Mine": "hop"}
        path = "/v1/a%2Fb/?q=1&q=%20"
        async with client.post(stage.requests + path, data=b"{}", headers=sent) as answer:
            assert await answer.text() == "said"
    (heard,) = engine.heard
    assert (heard.method, heard.raw_path, engine.bodies) == ("POST", path, [b"{}"])
    assert {name: heard.headers.get(name) for name in sent} == {
        "X-Request-Id": "é-7",
        "Host": "chat.example.com",
        "Connection": "close",
        "X-Mine": None,
    }


async def test_response_is_forwarded_unchanged(stage: RouterHarness, client: ClientSession) -> None:
    async def packed(_: web.BaseRequest) -> web.StreamResponse:
        headers = [
            ("Content-Encoding", "gzip"),
            ("Set-Cookie", "a=1"),
            ("Set-Cookie", "b=2"),
            ("X-Served", "x"),
        ]
        return web.Response(status=418, body=gzip.compress(b"tea"), headers=headers)

    async with routed_engine(stage, packed), client.get(stage.requests + "/tea") as answer:
        assert (answer.status, gzip.decompress(await answer.read())) == (418, b"tea")
        assert (answer.headers.getall("Set-Cookie"), answer.headers["X-Served"]) == (["a=1", "b=2"], "x")


@pytest.mark.parametrize("name", ["x-prefiller-host-port", "x-llm-d-prefiller-host-port"])
async def test_client_supplied_prefill_header_is_removed(
    stage: RouterHarness, client: ClientSession, name: str
) -> None:
    async with routed_engine(stage) as engine:
        await client.get(stage.requests, headers={name: "10.0.0.1:8000"})
    assert name not in engine.heard[0].headers


async def test_proxy_follows_no_redirects_and_keeps_no_cookies(
    stage: RouterHarness, client: ClientSession
) -> None:
    async def elsewhere(_: web.BaseRequest) -> web.StreamResponse:
        return web.Response(status=302, headers={"Location": "http://127.0.0.1:1/", "Set-Cookie": "of=one"})

    async with routed_engine(stage, elsewhere) as engine:
        for _ in range(2):
            async with client.get(stage.requests, allow_redirects=False, cookies={}) as answer:
                assert answer.status == 302
            client.cookie_jar.clear()
    assert ["Cookie" in request.headers for request in engine.heard] == [False, False]


async def test_truncated_response_reaches_the_client_as_an_error(
    stage: RouterHarness, client: ClientSession
) -> None:
    async def dies(request: web.BaseRequest) -> web.StreamResponse:
        answer = web.StreamResponse()
        await answer.prepare(request)
        await answer.write(b"half")
        assert request.transport is not None
        request.transport.abort()
        return answer

    async with routed_engine(stage, dies), client.get(stage.requests) as answer:
        with pytest.raises(ClientPayloadError):
            await answer.read()


async def test_a_worker_that_is_gone_is_passed_over(stage: RouterHarness, client: ClientSession) -> None:
    async with running_engine() as gone, routed_engine(stage) as engine:
        await register_worker(stage, gone)
        engine.heard.clear()
    async with running_engine() as left:
        await register_worker(stage, left)
        # Two registered workers are down. Whichever is tried first, the request must reach the live one.
        for _ in range(3):
            async with client.post(stage.requests, data=b"whole") as answer:
                assert answer.status == 200
    assert left.bodies == [b"whole"] * 3


async def test_unhealthy_worker_is_tried_when_no_healthy_one_exists(
    stage: RouterHarness, client: ClientSession
) -> None:
    refusing = [503]

    async def comes_back(request: web.BaseRequest) -> web.StreamResponse:
        return web.Response(status=refusing[0] if request.path == "/health" else 200)

    async with running_engine(comes_back, healthy=False) as engine:
        refusing[0] = 200
        await register_worker(stage, engine)
        await bind_router(stage)
        refusing[0] = 503
        await register_worker(stage, engine)
        async with client.post(stage.requests, data=b"{}") as answer:
            assert answer.status == 200


@pytest.mark.parametrize(
    ("size", "answered"), [(1000, 200), (MAX_BUFFERED_BYTES, 200), (MAX_BUFFERED_BYTES + 1, 503)]
)
async def test_a_refused_request_is_sent_whole_to_another_worker(
    stage: RouterHarness, client: ClientSession, size: int, answered: int
) -> None:
    refusals = iter([503])

    async def refuses_once(_: web.BaseRequest) -> web.StreamResponse:
        return web.Response(status=next(refusals, 200))

    async with routed_engine(stage, refuses_once) as first, running_engine(refuses_once) as other:
        first.bodies.clear()
        await register_worker(stage, other)
        async with client.post(stage.requests, data=BytesIO(b"x" * size)) as answer:
            assert answer.status == answered
    assert {len(body) for body in (*first.bodies, *other.bodies)} == {size}


async def test_a_request_that_may_have_brought_a_worker_down_is_not_tried_on_the_next(
    stage: RouterHarness, client: ClientSession
) -> None:
    async def dies(request: web.BaseRequest) -> web.StreamResponse:
        assert request.transport is not None
        request.transport.abort()
        return web.Response()

    async with routed_engine(stage, dies) as first, running_engine(dies) as other:
        await register_worker(stage, other)
        async with client.post(stage.requests, data=b"{}") as answer:
            assert (answer.status, (await answer.json())["error"]["type"]) == (502, "bad_gateway")
    assert len(first.heard) + len(other.heard) == 1


async def test_responses_in_flight_survive_policy_changes(
    stage: RouterHarness, client: ClientSession
) -> None:
    begun, go_on = asyncio.Semaphore(0), asyncio.Event()

    async def slowly(request: web.BaseRequest) -> web.StreamResponse:
        answer = web.StreamResponse()
        await answer.prepare(request)
        begun.release()
        await go_on.wait()
        await answer.write(request.path.encode())
        return answer

    async def asked(number: int) -> bool:
        async with client.get(f"{stage.requests}/{number}") as answer:
            return await answer.text() == f"/{number}"

    async with routed_engine(stage, slowly), running_engine() as other:
        await register_worker(stage, other, "r-other")
        answers = [asyncio.create_task(asked(number)) for number in range(100)]
        for _ in answers:
            await begun.acquire()
        for version in range(2, 12):
            await bind_router(stage, version, "r-other")
        go_on.set()
        assert all(await asyncio.gather(*answers))
    assert other.heard == []
