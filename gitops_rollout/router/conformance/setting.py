"""Setting the bench: the router is asked who it is, and given workers that are played."""

import asyncio
import shlex
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from itertools import product

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector

from gitops_rollout.api.router_api import WORKERS, RouterStatus
from gitops_rollout.api.router_terms import PATH
from gitops_rollout.api.values import Object
from gitops_rollout.errors import Refused
from gitops_rollout.router.conformance.bench import Bench, Target
from gitops_rollout.router.conformance.workers import PREFILL, Played


@dataclass(frozen=True, slots=True)
class Ways:
    """How the router learns of workers, and how it is started anew: by commands, where it has no API for it.

    `register` has places for {name}, {revision}, {role} and {url}.
    """

    host: str = "127.0.0.1"
    """Where workers are played: the router has to reach it."""
    register: str = ""
    restart: str = ""
    known: tuple[str, ...] = ()
    """Two revisions that it has workers of already; nothing is sent to those."""
    disturb: bool = False
    """Whether a router is tried that holds a policy, and so may serve people."""


@asynccontextmanager
async def bench_for(target: Target, ways: Ways) -> AsyncIterator[Bench]:
    """Give a router that can be tried; raises Refused where it cannot."""
    patience = ClientTimeout(total=3 * target.patience)
    connector = TCPConnector(limit=0, force_close=True)
    async with ClientSession(connector=connector, timeout=patience) as client, AsyncExitStack() as stack:
        bench = Bench(target, client)
        reported = await _reported(bench)
        if reported.version and not ways.disturb:
            raise Refused(
                f"this router holds policy {reported.version} and may serve users: test one without a "
                "policy, or add --disturb"
            )
        bench.last, bench.revision = reported.version, target.revision or reported.revision
        if not bench.revision:
            raise Refused("the router does not report its revision: add --revision")
        if ways.restart:
            bench.restart = partial(_restarted, bench, ways.restart)
        if ways.known:
            bench.one, bench.other = ways.known
        else:
            await _play(bench, ways, stack)
        yield bench


async def _reported(bench: Bench) -> RouterStatus:
    try:
        held = await bench.held()
    except (ClientError, TimeoutError, OSError) as error:
        raise Refused(f"the management API cannot be reached ({type(error).__name__})") from None
    if held.status in (401, 403):
        raise Refused("the management API refuses these credentials")
    if held.reported is None:
        raise Refused(f"it answers {held.status}, and no policyVersion, to a GET of its management API")
    return held.reported


async def _play(bench: Bench, ways: Ways, stack: AsyncExitStack) -> None:
    """Play two workers of each revision and role, and have the router know them."""
    roles = ("decode", PREFILL) if bench.target.disaggregated else ("worker",)
    for revision, role, number in product((bench.one, bench.other), roles, (1, 2)):
        worker = Played(revision, role, number, bench.requests)
        await stack.enter_async_context(worker.playing(ways.host))
        bench.workers.append(worker)
        if ways.register:
            placeholders = {"name": worker.name, "revision": revision, "role": role, "url": worker.url}
            await _ran([part.format_map(placeholders) for part in shlex.split(ways.register)])
        else:
            await _registered(bench, worker)


async def _registered(bench: Bench, worker: Played) -> None:
    url = bench.target.control.removesuffix(PATH) + f"{WORKERS}/{worker.name}"
    body: Object = {"revision": worker.revision, "role": worker.role, "url": worker.url, "ttlSeconds": 3600}
    status = await bench.put_json(url, body)
    if status != 200:
        raise Refused(
            f"it registers no workers at {WORKERS} ({status}): say --register COMMAND, or --known with two "
            "revisions that it has workers of"
        )


async def _ran(command: list[str]) -> None:
    try:
        process = await asyncio.create_subprocess_exec(*command)
    except OSError as error:
        raise Refused(f"{command[0]} cannot be run: {error.strerror}") from None
    if await process.wait() != 0:
        raise Refused(f"{shlex.join(command)} has failed with {process.returncode}")


async def _restarted(bench: Bench, command: str) -> None:
    """Start the router anew, and wait until another start of it answers."""
    before = await _reported(bench)
    await _ran(shlex.split(command))

    async def anew() -> bool:
        try:
            found = (await bench.held()).reported
        except (ClientError, OSError):
            return False
        return found is not None and (found.version == 0 or found.boot != before.boot)

    await bench.until(anew)
