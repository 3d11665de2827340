"""A stand-in for Dynamo's operator whose frontends are real `router serve` processes.

The routers get their policy only from the service. Pod IPs are made up, so `LoopbackRouters` redirects the
service's calls to the ports on which the processes listen.
"""

import json
import re
import signal
import subprocess
from collections.abc import Sequence
from copy import replace
from dataclasses import dataclass, field
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

from gitops_rollout.api.router.calls import RouterCall, RouterResponse
from gitops_rollout.api.router.status import WORKERS_PATH
from gitops_rollout.infra.ports import Routers
from tests.cli.shell import start_process
from tests.servers.dynamo import DynamoPlayer, RunningPod

REVISION = "gitops-rollout.io/revision"
TOKEN = "t0ken-of-the-service"
PREFILLER = "x-prefiller-host-port"


class Engine(ThreadingHTTPServer):
    """A fake worker. It answers with its own revision and that of the prefill worker chosen for the
    request.
    """

    daemon_threads = True

    def __init__(self, revision: str, engines: dict[str, Engine]) -> None:
        super().__init__(("127.0.0.1", 0), _EngineHandler)
        self.revision, self.engines = revision, engines
        Thread(target=self.serve_forever, daemon=True).start()

    def end(self) -> None:
        self.shutdown()
        self.server_close()

    @property
    def place(self) -> str:
        return f"127.0.0.1:{self.server_port}"


class _EngineHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Engine

    def do_GET(self) -> None:
        prefiller = self.headers.get(PREFILLER, "")
        theirs = [engine.revision for engine in self.server.engines.values() if engine.place == prefiller]
        body = " ".join([self.server.revision, *theirs]).encode()
        if self.path == "/v1/models":
            body = b'{"data": [{"id": "assist"}]}'
        self.send_response(404 if self.path.endswith("/ready") else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        """Keep the test's output clean."""


@dataclass
class RouterProcess:
    """A running router, with its ports for requests and for the management API."""

    pod: RunningPod
    running: subprocess.Popen[str]
    requests: int
    control: int
    start: int = 1
    ready: bool = False


@dataclass
class RoutedPlayer(DynamoPlayer):
    """Runs a router for every frontend pod, and an engine for every worker pod."""

    folder: Path = Path()
    routers: dict[str, RouterProcess] = field(default_factory=dict)
    engines: dict[str, Engine] = field(default_factory=dict)
    workers: dict[str, RunningPod] = field(default_factory=dict)
    ending: list[subprocess.Popen[str]] = field(default_factory=list)

    def started(self, pod: RunningPod) -> None:
        if pod.type == "frontend":
            self.routers[pod.name] = self._run(pod)
            self.say(pod, ready=False)
            self.server.pods.answers[f"{pod.address}:8000"] = lambda path: self._relayed(pod.name, path)
            return
        self.engines[pod.name] = Engine(pod.labels[REVISION], self.engines)
        self.workers[pod.name] = pod
        self.say(pod, ready=True)

    def ended(self, name: str) -> None:
        if name in self.routers:
            self._stop(self.routers.pop(name))
            return
        for router in self.routers.values():
            send_request(router.control, "DELETE", f"{WORKERS_PATH}/{name}")
        del self.workers[name]
        self.engines.pop(name).end()

    def restart(self, name: str) -> None:
        """Restart a router's container in the same pod. The router loses its state."""
        old = self.routers[name]
        old.ready = False  # a graceful shutdown fails readiness first
        self._stop(old)
        self.routers[name] = replace(self._run(old.pod), start=old.start + 1)
        self.say(old.pod, ready=False, start=old.start + 1)

    def tick(self) -> None:
        """Reconcile once, register the workers with the routers, and update the routers' readiness."""
        super().tick()
        for name, router in self.routers.items():
            for worker, pod in self.workers.items():
                engine = self.engines[worker]
                registration = {
                    "url": f"http://{engine.place}",
                    "revision": engine.revision,
                    "role": pod.type,
                }
                status, body = send_request(router.control, "PUT", f"{WORKERS_PATH}/{worker}", registration)
                assert status == 200, body
            ready = send_request(router.requests, "GET", "/readyz")[0] == 200
            if ready != router.ready:
                router.ready = ready
                self.say(router.pod, ready=ready, start=router.start)
                assert self.routers[name] is router

    def close(self) -> None:
        """Stop all routers and engines."""
        for router in self.routers.values():
            self._stop(router)
        for engine in self.engines.values():
            engine.end()
        for process in self.ending:
            process.kill()
            process.communicate()

    def _run(self, pod: RunningPod) -> RouterProcess:
        (self.folder / "tokens").write_text(TOKEN, encoding="utf-8")
        places = ("--requests", "127.0.0.1:0", "--control", "127.0.0.1:0", "--linger", 2)
        flags = ("--revision", pod.labels[REVISION], "--token-file", self.folder / "tokens")
        running = start_process("router", "serve", *flags, *places, "--disaggregated")
        assert running.stderr is not None
        first = running.stderr.readline()
        requests, control = (int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", first))
        return RouterProcess(pod, running, requests, control)

    def _stop(self, router: RouterProcess) -> None:
        router.running.send_signal(signal.SIGTERM)
        self.ending.append(router.running)

    def _relayed(self, name: str, path: str) -> Any:
        status, body = send_request(self.routers[name].requests, "GET", path)
        return {"data": [{"id": "assist"}]} if status == 200 and "data" in body else None


def send_request(port: int, method: str, path: str, body: object = None, **headers: str) -> tuple[int, str]:
    """Send one request to a loopback port. Return the status and body, with status 0 if it fails."""
    connection = HTTPConnection("127.0.0.1", port, timeout=30)
    all_headers = {"Authorization": f"Bearer {TOKEN}", **headers}
    try:
        connection.request(method, path, json.dumps(body) if body is not None else None, all_headers)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    except (OSError, HTTPException) as error:
        return 0, str(error)
    finally:
        connection.close()


@dataclass(frozen=True)
class LoopbackRouters:
    """Wraps `Routers` to send each call to the loopback port of the pod's router process."""

    routers: Routers
    player: RoutedPlayer

    def send(self, calls: Sequence[RouterCall]) -> tuple[RouterResponse, ...]:
        ports = {router.pod.address: router.control for router in self.player.routers.values()}
        moved = [
            replace(
                call,
                router=replace(call.router, address="127.0.0.1"),
                settings=replace(call.settings, port=ports.get(call.router.address, 1)),
            )
            for call in calls
        ]
        responses = self.routers.send(moved)
        return tuple(replace(response, call=call) for response, call in zip(responses, calls, strict=True))
