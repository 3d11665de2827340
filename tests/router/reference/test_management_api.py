"""The reference router's management API: status, authentication, worker registration and health."""

import asyncio
from collections.abc import Mapping
from pathlib import Path

import pytest
from aiohttp import ClientSession, web

from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.api.router.status import WORKERS_PATH, RevisionStatus, RouterStatus, WorkerCount
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.management_api import MAX_BODY_BYTES
from gitops_rollout.router.reference.workers import Worker, Workers
from tests.router.conftest import StartRouter
from tests.router.engines import (
    bind_router,
    call_management_api,
    register_worker,
    routed_engine,
    running_engine,
)
from tests.router.harness import ROUTER_REVISION, RouterHarness

pytestmark = pytest.mark.anyio


@pytest.fixture
async def stage(staged: StartRouter) -> RouterHarness:
    return staged()


async def text(url: str, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
    async with ClientSession() as client, client.get(url, headers=headers) as answer:
        return answer.status, await answer.text()


async def test_status_reports_policy_version_and_workers(stage: RouterHarness) -> None:
    async with routed_engine(stage), running_engine() as other:
        await register_worker(stage, other, "r-other", "prefill")
        _, reply = await call_management_api(stage, "GET")
    reported = RouterStatus.from_json(reply)
    assert (reported.version, reported.revision, reported.ready) == (1, ROUTER_REVISION, True)
    assert reported.revisions == {
        ROUTER_REVISION: RevisionStatus({"worker": WorkerCount(1, 1)}, 0),
        "r-other": RevisionStatus({"prefill": WorkerCount(1, 1)}, 0),
    }


async def test_readiness_follows_policy_and_workers(stage: RouterHarness) -> None:
    ready = f"{stage.requests}/readyz"
    assert await text(ready) == (503, "it has no policy yet\n")
    async with running_engine() as engine:
        name = await register_worker(stage, engine)
        assert (await text(ready))[0] == 503
        await bind_router(stage)
        assert await text(ready) == (200, "ready\n")
        assert await call_management_api(stage, "DELETE", f"{WORKERS_PATH}/{name}") == (204, None)
        assert await text(ready) == (503, f"no worker is available for role worker of {ROUTER_REVISION}\n")
    assert await text(f"{stage.requests}/livez") == (200, "ok\n")


async def test_metrics_are_exposed(stage: RouterHarness) -> None:
    async with routed_engine(stage):
        await text(f"{stage.requests}/v1/models")
        _, metrics = await text(f"{stage.requests}/metrics")
    lines = metrics.splitlines()
    assert {
        "gitops_rollout_router_policy_version 1.0",
        "gitops_rollout_router_ready 1.0",
        f'gitops_rollout_router_requests_in_flight{{revision="{ROUTER_REVISION}"}} 0.0',
        f'gitops_rollout_router_workers{{revision="{ROUTER_REVISION}",role="worker",routable="true"}} 1.0',
        'gitops_rollout_router_requests_total{code="200"} 1.0',
    } <= set(lines)


async def test_a_token_may_change_while_the_router_runs(stage: RouterHarness, tmp_path: Path) -> None:
    async def may(token: str) -> bool:
        return (await text(stage.api, {"Authorization": f"Bearer {token}"}))[0] == 200

    assert (await may("an-older-one"), await may("a-newer-one")) == (True, False)
    (tmp_path / "tokens").write_text("a-newer-one")
    assert (await may("an-older-one"), await may("a-newer-one")) == (False, True)
    (tmp_path / "tokens").unlink()
    assert (await may("a-newer-one"), await may("")) == (False, False)


@pytest.mark.parametrize(
    ("path", "body", "said"),
    [
        (ROUTER_POLICY_PATH, b"{}", "policyVersion: is missing"),
        (ROUTER_POLICY_PATH, b'{"policyVersion": "01"}', "policyVersion: "),
        (ROUTER_POLICY_PATH, b'{"weights": {}}', "weights: unknown field 'weights'"),
        (f"{WORKERS_PATH}/one", b'{"revision": "r-a", "url": "http://one/v1"}', "url: write an address"),
        (f"{WORKERS_PATH}/one", b'{"revision": "r a", "url": "http://one"}', "revision: "),
    ],
)
async def test_invalid_body_is_refused_with_the_field_path(
    stage: RouterHarness, path: str, body: bytes, said: str
) -> None:
    status, reply = await call_management_api(stage, "PUT", path, data=body)
    assert (status, said in reply["message"]) == (400, True)


async def test_oversized_body_is_refused(stage: RouterHarness) -> None:
    url, headers = stage.api, {"Authorization": "Bearer an-older-one"}
    async with (
        ClientSession() as client,
        client.put(url, data=b"x" * (MAX_BODY_BYTES + 1), headers=headers) as answer,
    ):
        assert answer.status == 413


def test_a_registration_ends_unless_it_is_renewed() -> None:
    now = [0.0]
    workers = Workers(lambda: now[0])
    workers.register(Worker("one", "http://one", "r-a", "worker", expires_at=60))
    now[0] = 59
    renewed = workers.register(Worker("one", "http://one", "r-a", "worker", expires_at=119))
    now[0] = 60
    assert [*workers] == [renewed]
    now[0] = 119
    assert [*workers] == []


def test_an_address_has_one_worker() -> None:
    workers = Workers(lambda: 0)
    workers.register(Worker("one", "http://10.0.0.7", "r-a", "worker"))
    taken = workers.register(Worker("two", "http://10.0.0.7", "r-b", "worker"))
    assert [*workers] == [taken]


@pytest.mark.parametrize(("late", "routable"), [(2, True), (3, False)])
async def test_worker_stays_routable_until_three_probes_time_out(late: int, routable: bool) -> None:
    async def busy(_: web.BaseRequest) -> web.StreamResponse:
        await asyncio.Event().wait()
        raise AssertionError

    async with running_engine(busy, healthy=False) as engine, ClientSession() as client:
        worker = Worker("one", engine.url, "r-a", "worker", routable=True)
        for _ in range(late):
            await HealthProbe(client, timeout_seconds=0.05).probe_all([worker])
    assert worker.routable is routable


def test_a_request_goes_to_the_idlest_worker_that_answers() -> None:
    workers = Workers(lambda: 0)
    for name, busy, routable in (("busy", 2, True), ("idle", 1, True), ("silent", 0, False)):
        workers.register(Worker(name, f"http://{name}", "r-a", "worker", in_flight=busy, routable=routable))
    first = workers.least_busy("worker", "r-a")
    assert first is not None
    assert first.name == "idle"
    assert workers.least_busy("worker", "r-b") is None
