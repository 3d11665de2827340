"""Assemble and run the reference router.

The router is one process with one event loop, and its policy is a single immutable value. A policy update is
therefore atomic: every request that begins after it sees the new policy.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

from aiohttp import ClientSession, ClientTimeout, DummyCookieJar, TCPConnector

from gitops_rollout.router.reference.authentication import Authentication
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.listeners import Certificates, Ports
from gitops_rollout.router.reference.management_api import ManagementApi
from gitops_rollout.router.reference.proxy import Proxy
from gitops_rollout.router.reference.request_app import RequestApp
from gitops_rollout.router.reference.state import AGGREGATED, Router
from gitops_rollout.router.reference.workers import Worker, Workers

log = logging.getLogger("gitops_rollout.router")


@dataclass(frozen=True, slots=True)
class RouterConfig:
    """The configuration of a router."""

    revision: str
    token_file: Path | None = None
    """A file of bearer tokens for the management API, separated by whitespace."""
    client_names: frozenset[str] = frozenset()
    """The accepted names of client certificates."""
    certificates: Certificates | None = None
    roles: tuple[str, ...] = AGGREGATED
    health_path: str = "/health"
    """The path of the workers' health endpoint."""
    probe_interval: float = 2
    """The number of seconds between health probes."""
    workers: tuple[str, ...] = ()
    """The URLs of static workers of the router's own revision, which need no registration."""


async def serve(config: RouterConfig, ports: Ports, stopping: asyncio.Event) -> None:
    """Run the router until `stopping` is set and the last request has finished. May raise BadSettings."""
    context = config.certificates.tls_context() if config.certificates is not None else None
    async with worker_session() as client:
        workers = Workers(asyncio.get_running_loop().time)
        for url in config.workers:
            workers.register(Worker(url, url, config.revision, config.roles[0]))
        router = Router(config.revision, uuid4().hex, workers, config.roles)
        probe = HealthProbe(client, config.health_path)

        async def probe_and_reload() -> None:
            while True:
                await asyncio.sleep(config.probe_interval)
                await probe.probe_all(workers)
                if config.certificates is not None and context is not None:
                    config.certificates.reload(context)

        async def mark_leaving() -> None:
            await stopping.wait()
            router.shutting_down = True
            log.info("stopping: %d requests are in flight", workers.in_flight.total())

        background = [asyncio.create_task(probe_and_reload()), asyncio.create_task(mark_leaving())]
        try:
            authentication = Authentication(
                ManagementApi(router, probe).app, config.token_file, config.client_names
            )
            await ports.serve(RequestApp(router, Proxy(router, client)), authentication, context, stopping)
        finally:
            for task in background:
                task.cancel()


@asynccontextmanager
async def worker_session() -> AsyncIterator[ClientSession]:
    """Yield the HTTP client for workers. It adds no headers, keeps no cookies and has no read timeout.

    Each request gets a new connection: if a worker closed a reused one during a write, it would look like a
    failed worker.
    """
    async with ClientSession(
        connector=TCPConnector(limit=0, force_close=True),
        timeout=ClientTimeout(total=None, sock_connect=5),
        cookie_jar=DummyCookieJar(),
        auto_decompress=False,
        skip_auto_headers=("Accept", "Accept-Encoding", "Content-Type", "User-Agent"),
    ) as client:
        yield client
