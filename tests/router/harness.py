"""Run the reference router in-process on two free ports, optionally with broken parts."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from socket import socket
from uuid import uuid4

from starlette.types import ASGIApp

from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.router.conformance.bench import Target
from gitops_rollout.router.reference.authentication import Authentication
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.listeners import Ports
from gitops_rollout.router.reference.management_api import ManagementApi
from gitops_rollout.router.reference.proxy import Proxy
from gitops_rollout.router.reference.server import RequestApp, worker_session
from gitops_rollout.router.reference.state import AGGREGATED, Router
from gitops_rollout.router.reference.workers import Workers

TOKEN = "t0ken-of-the-service"
ROUTER_REVISION = "r-of-the-router"


def listening_socket(host: str = "127.0.0.1", port: int = 0) -> socket:
    """Return a listening socket, by default on a free loopback port."""
    listener = socket()
    listener.bind((host, port))
    listener.listen(128)
    return listener


def address(of: socket) -> str:
    host, port = of.getsockname()
    return f"http://{host}:{port}"


@dataclass
class RouterHarness:
    """One router. Its parts are factories, so that a test can substitute a broken one."""

    folder: Path
    revision: str = ROUTER_REVISION
    roles: tuple[str, ...] = AGGREGATED
    router: Callable[..., Router] = Router
    proxy: Callable[..., ASGIApp] = Proxy
    control: Callable[..., ManagementApi] = ManagementApi
    door: Callable[..., ASGIApp] = Authentication
    """The authentication middleware."""
    ports: Ports = field(
        default_factory=lambda: Ports(listening_socket(), listening_socket(), linger_seconds=0)
    )
    stopping: asyncio.Event = field(default_factory=asyncio.Event)

    def __post_init__(self) -> None:
        (self.folder / "tokens").write_text(f"an-older-one\n{TOKEN}\n")

    @property
    def requests(self) -> str:
        return address(self.ports.requests)

    @property
    def api(self) -> str:
        return address(self.ports.management) + ROUTER_POLICY_PATH

    @property
    def target(self) -> Target:
        ready = f"{self.requests}/readyz"
        return Target(
            self.api, self.requests, ready, TOKEN, disaggregated=len(self.roles) > 1, timeout_seconds=60
        )

    async def run(self) -> None:
        """Serve until `stopping` is set."""
        async with worker_session() as client:
            workers = Workers(asyncio.get_running_loop().time)
            router = self.router(self.revision, uuid4().hex, workers, self.roles)
            control = self.control(router, HealthProbe(client)).app
            front = RequestApp(router, self.proxy(router, client))
            await self.ports.serve(front, self.door(control, self.folder / "tokens"), None, self.stopping)
