"""`router serve` as a separate process: startup, option errors, graceful shutdown and restart."""

import asyncio
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
from aiohttp import ClientSession, web

from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.router.conformance.bench import Target
from gitops_rollout.router.conformance.setup import SetupOptions
from gitops_rollout.router.conformance.suite import Result, run_conformance_suite
from tests.cli.shell import run, start_process
from tests.router.engines import bind_router, register_worker, running_engine
from tests.router.harness import ROUTER_REVISION, TOKEN
from tests.servers.ports import reserve_port

pytestmark = [pytest.mark.slow, pytest.mark.anyio]


class Process:
    """A router started with the `router serve` command."""

    def __init__(self, tokens: Path, *more: str) -> None:
        places = ("--requests", "127.0.0.1:0", "--control", "127.0.0.1:0", "--linger", 0)
        self.started = start_process(
            "router", "serve", "--revision", ROUTER_REVISION, "--token-file", tokens, *places, *more
        )
        assert self.started.stderr is not None
        first = self.started.stderr.readline()
        self.requests, control = (f"http://{address}" for address in re.findall(r"127\.0\.0\.1:\d+", first))
        self.api: str = control + ROUTER_POLICY_PATH


@pytest.fixture
async def process(tmp_path: Path) -> AsyncIterator[Process]:
    (tmp_path / "tokens").write_text(TOKEN)
    router = Process(tmp_path / "tokens")
    with router.started as running:
        yield router
        running.kill()


async def test_sigterm_waits_for_responses_in_flight(process: Process) -> None:
    begun, go_on = asyncio.Event(), asyncio.Event()

    async def slowly(request: web.BaseRequest) -> web.StreamResponse:
        answer = web.StreamResponse()
        await answer.prepare(request)
        await answer.write(b"first, ")
        begun.set()
        await go_on.wait()
        await answer.write(b"last")
        return answer

    async with running_engine(slowly) as engine, ClientSession() as client:
        await register_worker(process, engine)
        await bind_router(process)
        async with client.get(process.requests) as answer:
            await begun.wait()
            process.started.send_signal(signal.SIGTERM)
            # Wait for the log line that confirms the signal was handled.
            await asyncio.to_thread(_wait_for_log, process.started, "stopping: 1 requests are in flight")
            go_on.set()
            assert await answer.text() == "first, last"
    assert await asyncio.to_thread(process.started.wait) == 0


async def test_worker_option_needs_no_registration(tmp_path: Path) -> None:
    (tmp_path / "tokens").write_text(TOKEN)
    async with running_engine() as engine, ClientSession() as client:
        process = Process(tmp_path / "tokens", "--worker", engine.url)
        with process.started as running:
            await bind_router(process)
            async with client.get(process.requests) as answer:
                assert await answer.text() == "said"
            running.terminate()


def _wait_for_log(process: subprocess.Popen[str], words: str) -> None:
    assert process.stderr is not None
    assert any(words in line for line in process.stderr)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ((), "the API needs authentication"),
        (("--client-ca", "ca.pem"), "the API needs authentication"),
        (("--client-ca", "ca.pem", "--client-name", "service"), "TLS needs --certificate and --key"),
        (("--token-file", "t", "--certificate", "c.pem"), "TLS needs --certificate and --key"),
        (
            ("--token-file", "t", "--certificate", "c.pem", "--key", "k.pem"),
            "the certificates cannot be used",
        ),
        (("--token-file", "t", "--worker", "one"), "--worker: write an address"),
        (("--token-file", "t", "--requests", "8000"), "--requests: write it as HOST:PORT"),
        (("--token-file", "t", "--control", "256.0.0.1:1"), "--control 256.0.0.1:1: "),
    ],
)
def test_invalid_options_are_refused_at_startup(options: tuple[str, ...], said: str) -> None:
    places = ("--requests", "127.0.0.1:0", "--control", "127.0.0.1:0")
    ran = run("router", "serve", "--revision", ROUTER_REVISION, *places, *options)
    assert (ran.code, ran.out) == (2, "")
    assert said in ran.err


@pytest.fixture
def places() -> Iterator[list[str]]:
    """Two addresses that no other test takes while the router restarts."""
    with reserve_port() as first, reserve_port() as other:
        yield [f"127.0.0.1:{port}" for port in (first, other)]


async def test_restart_check_passes_after_a_real_restart(tmp_path: Path, places: list[str]) -> None:
    (tmp_path / "tokens").write_text(TOKEN)
    options = ("--revision", ROUTER_REVISION, "--token-file", tmp_path / "tokens", "--linger", 0)
    serve = [sys.executable, "-m", "gitops_rollout", "router", "serve", *map(str, options)]
    command = shlex.join([*serve, "--requests", places[0], "--control", places[1]])
    supervisor = f"trap 'kill $!; exit' TERM; while :; do {command} & echo $! > {tmp_path}/pid; wait $!; done"
    requests, control = (f"http://{place}" for place in places)
    target = Target(
        control + ROUTER_POLICY_PATH,
        requests,
        f"{requests}/readyz",
        TOKEN,
        disaggregated=False,
        timeout_seconds=60,
    )
    with subprocess.Popen(["sh", "-c", supervisor], stderr=subprocess.PIPE, text=True) as running:
        assert running.stderr is not None
        await asyncio.to_thread(running.stderr.readline)
        restart = f"sh -c 'kill $(cat {tmp_path}/pid)'"
        (outcome,) = await run_conformance_suite(target, SetupOptions(restart_command=restart), ["restart"])
        running.terminate()
    assert (outcome.result, outcome.why) == (Result.PASS, "")
