"""Assemble and run the reference router.

The router is one process with one event loop, and its policy is a single immutable value. A policy update is
therefore atomic: every request that begins after it sees the new policy.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from uuid import uuid4

from aiohttp import ClientSession, ClientTimeout, DummyCookieJar, TCPConnector
from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector
from starlette.responses import PlainTextResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from gitops_rollout.router.reference.authentication import Authentication
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.listeners import Certificates, Ports
from gitops_rollout.router.reference.management_api import ManagementApi
from gitops_rollout.router.reference.proxy import Proxy
from gitops_rollout.router.reference.state import AGGREGATED, Router
from gitops_rollout.router.reference.workers import Worker, Workers

log = logging.getLogger("gitops_rollout.router")
_PREFIX = "gitops_rollout_router"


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


@dataclass(eq=False)
class RequestApp(Collector):
    """An ASGI application that serves `/livez`, `/readyz` and `/metrics`, and passes the rest to `proxy`."""

    router: Router
    proxy: ASGIApp
    response_counts: Counter[int] = field(default_factory=Counter)
    """The number of proxied requests by response status."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Serve the router's own endpoints, and proxy and count all other requests."""
        if scope["type"] != "http":
            return
        handler = {"/livez": self._livez, "/readyz": self._readyz, "/metrics": self._metrics}.get(
            scope["path"]
        )
        if handler is not None:
            await handler()(scope, receive, send)
            return

        async def send_and_count(message: Message) -> None:
            if message["type"] == "http.response.start":
                self.response_counts[message["status"]] += 1
            await send(message)

        await self.proxy(scope, receive, send_and_count)

    @staticmethod
    def _livez() -> Response:
        return PlainTextResponse("ok\n")

    def _readyz(self) -> Response:
        router = self.router
        if router.ready:
            return PlainTextResponse("ready\n")
        missing = router.lacking(router.policy)
        reasons = (
            (router.shutting_down, "it is shutting down"),
            (router.policy.version == 0, "it has no policy yet"),
            (not router.chosen, f"policy {router.policy.version} does not name {router.revision}"),
            (bool(missing), f"no worker is available for {missing}"),
        )
        return PlainTextResponse(next(why for applies, why in reasons if applies) + "\n", 503)

    def _metrics(self) -> Response:
        registry = CollectorRegistry()
        registry.register(self)
        return Response(generate_latest(registry), media_type="text/plain; version=0.0.4")

    def collect(self) -> Iterator[Metric]:
        """Yield the current Prometheus metrics."""
        router, by_revision = self.router, self.router.workers.by_revision()
        yield GaugeMetricFamily(
            f"{_PREFIX}_policy_version",
            "The version of the current policy; 0 if there is none",
            router.policy.version,
        )
        yield GaugeMetricFamily(f"{_PREFIX}_ready", "Whether the router is ready for requests", router.ready)
        in_flight = GaugeMetricFamily(
            f"{_PREFIX}_requests_in_flight", "In-flight requests by worker revision", labels=["revision"]
        )
        workers = GaugeMetricFamily(
            f"{_PREFIX}_workers", "Registered workers by health", labels=["revision", "role", "routable"]
        )
        for revision, status_of_revision in by_revision.items():
            in_flight.add_metric([revision], status_of_revision.in_flight or 0)
            for role, counts in status_of_revision.workers.items():
                workers.add_metric([revision, role, "true"], counts.routable)
                workers.add_metric([revision, role, "false"], counts.registered - counts.routable)
        answered = CounterMetricFamily(f"{_PREFIX}_requests", "Requests by HTTP status code", labels=["code"])
        for status, count in sorted(self.response_counts.items()):
            answered.add_metric([str(status)], count)
        yield from (in_flight, workers, answered)
