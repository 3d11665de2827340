"""Set up the test bench: identify the router, start fake workers and register them with it.

Routers differ in how they learn of workers and how they are restarted, so the user can supply a command for
each.
"""

import asyncio
import shlex
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass
from functools import partial
from itertools import product

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.api.router.status import WORKERS_PATH, RouterStatus
from gitops_rollout.router.conformance.bench import Bench, Target
from gitops_rollout.router.conformance.fake_workers import PREFILL, FakeWorker


@dataclass(frozen=True, slots=True)
class SetupOptions:
    """Options for setting up the router under test."""

    host: str = "127.0.0.1"
    """The address on which the fake workers listen. The router must be able to reach it."""
    register_command: str = ""
    """A command that registers a worker, with the placeholders {name}, {revision}, {role} and {url}.

    If it is empty, the reference router's registration API is used.
    """
    restart_command: str = ""
    """A command that restarts the router."""
    known_revisions: tuple[str, ...] = ()
    """Two revisions whose workers the router already has. No requests are sent to those workers."""
    disturb: bool = False
    """Whether to test a router that already holds a policy, and so may be serving users."""


@asynccontextmanager
async def open_bench(target: Target, options: SetupOptions) -> AsyncIterator[Bench]:
    """Yield a bench that is ready for the checks. Raise Refused if the router cannot be tested."""
    timeout = ClientTimeout(total=3 * target.timeout_seconds)
    connector = TCPConnector(limit=0, force_close=True)
    async with ClientSession(connector=connector, timeout=timeout) as client, AsyncExitStack() as stack:
        bench = Bench(target, client)
        reported = await _require_status(bench)
        if reported.version and not options.disturb:
            raise Refused(
                f"this router has policy {reported.version} and may be serving users: test one without a "
                "policy, or add --disturb"
            )
        bench.last_version, bench.revision = reported.version, target.revision or reported.revision
        if not bench.revision:
            raise Refused("the router does not report its revision: add --revision")
        if options.restart_command:
            bench.restart = partial(_restart_router, bench, options.restart_command)
        if options.known_revisions:
            bench.revision_a, bench.revision_b = options.known_revisions
        else:
            await _start_workers(bench, options, stack)
        yield bench


async def _require_status(bench: Bench) -> RouterStatus:
    try:
        response = await bench.get_status()
    except (ClientError, TimeoutError, OSError) as error:
        raise Refused(f"the management API cannot be reached ({type(error).__name__})") from None
    if response.status in (401, 403):
        raise Refused("the management API refuses these credentials")
    if response.reported is None:
        raise Refused(f"a GET of the management API returns {response.status} without a policyVersion")
    return response.reported


async def _start_workers(bench: Bench, options: SetupOptions, stack: AsyncExitStack) -> None:
    """Start two fake workers for each revision and role, and register them with the router."""
    roles = ("decode", PREFILL) if bench.target.disaggregated else ("worker",)
    for revision, role, number in product((bench.revision_a, bench.revision_b), roles, (1, 2)):
        worker = FakeWorker(revision, role, number, bench.requests)
        await stack.enter_async_context(worker.serving(options.host))
        bench.workers.append(worker)
        if options.register_command:
            placeholders = {"name": worker.name, "revision": revision, "role": role, "url": worker.url}
            await _run_command(
                [part.format_map(placeholders) for part in shlex.split(options.register_command)]
            )
        else:
            await _register_worker(bench, worker)


async def _register_worker(bench: Bench, worker: FakeWorker) -> None:
    url = bench.target.policy_url.removesuffix(ROUTER_POLICY_PATH) + f"{WORKERS_PATH}/{worker.name}"
    body: Object = {"revision": worker.revision, "role": worker.role, "url": worker.url, "ttlSeconds": 3600}
    status = await bench.put_json(url, body)
    if status != 200:
        raise Refused(
            f"the router cannot register workers at {WORKERS_PATH} ({status}): use --register COMMAND, "
            "or --known with two "
            "revisions whose workers are already registered"
        )


async def _run_command(command: list[str]) -> None:
    try:
        process = await asyncio.create_subprocess_exec(*command)
    except OSError as error:
        raise Refused(f"{command[0]} cannot be run: {error.strerror}") from None
    if await process.wait() != 0:
        raise Refused(f"{shlex.join(command)} exited with {process.returncode}")


async def _restart_router(bench: Bench, command: str) -> None:
    """Restart the router, and wait until the new process responds."""
    before = await _require_status(bench)
    await _run_command(shlex.split(command))

    async def has_restarted() -> bool:
        try:
            status = (await bench.get_status()).reported
        except ClientError, OSError:
            return False
        return status is not None and (status.version == 0 or status.boot != before.boot)

    await bench.poll_until(has_restarted)
