"""A running router, put together from its parts.

One process and one event loop: a policy is one value, and all requests that begin after it was put see it.
"""

import asyncio
import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from uuid import uuid4

from aiohttp import ClientSession, ClientTimeout, DummyCookieJar, TCPConnector

from gitops_rollout.router.authentication import Authentication
from gitops_rollout.router.control import Control
from gitops_rollout.router.front import Front
from gitops_rollout.router.listen import Certificates, Ports
from gitops_rollout.router.probe import HealthProbe
from gitops_rollout.router.proxy import Proxy
from gitops_rollout.router.router import WHOLE, Router
from gitops_rollout.router.workers import Worker, Workers

log = logging.getLogger("gitops_rollout.router")


@dataclass(frozen=True, slots=True)
class Terms:
    """How a router runs: of which revision it is, who may tell it whom to choose, and how workers are asked.

    `tokens` is a file with a bearer token in each line, `names` are those of client certificates; `every`:
    seconds between two looks at the workers. `workers` are addresses of some of the router's own revision,
    which need not be registered.
    """

    revision: str
    tokens: Path | None = None
    names: frozenset[str] = frozenset()
    certificates: Certificates | None = None
    roles: tuple[str, ...] = WHOLE
    health: str = "/health"
    every: float = 2
    workers: tuple[str, ...] = ()


async def serve(terms: Terms, ports: Ports, stopping: asyncio.Event) -> None:
    """Be a router until `stopping` is set and the last request has its answer; raises BadSettings."""
    context = terms.certificates.context() if terms.certificates is not None else None
    async with worker_session() as client:
        workers = Workers(asyncio.get_running_loop().time)
        for url in terms.workers:
            workers.register(Worker(url, url, terms.revision, terms.roles[0]))
        router = Router(terms.revision, uuid4().hex, workers, terms.roles)
        probe = HealthProbe(client, terms.health)

        async def look() -> None:
            while True:
                await asyncio.sleep(terms.every)
                await probe.each(workers)
                if terms.certificates is not None and context is not None:
                    terms.certificates.renew(context)

        async def leave() -> None:
            await stopping.wait()
            router.leaving = True
            log.info("stopping: %d requests are being answered", workers.flights.total())

        background = [asyncio.create_task(look()), asyncio.create_task(leave())]
        try:
            authentication = Authentication(Control(router, probe).app, terms.tokens, terms.names)
            await ports.serve(Front(router, Proxy(router, client)), authentication, context, stopping)
        finally:
            for task in background:
                task.cancel()


@asynccontextmanager
async def worker_session() -> AsyncIterator[ClientSession]:
    """Give who asks workers: it adds nothing, keeps no cookies, and waits as long as a model thinks.

    Each request has a connection of its own: one that a worker closes while we write on it would look like a
    worker that failed.
    """
    async with ClientSession(
        connector=TCPConnector(limit=0, force_close=True),
        timeout=ClientTimeout(total=None, sock_connect=5),
        cookie_jar=DummyCookieJar(),
        auto_decompress=False,
        skip_auto_headers=("Accept", "Accept-Encoding", "Content-Type", "User-Agent"),
    ) as client:
        yield client
