"""The two ports of a router: one for requests, one for the management API, which is never the same."""

import asyncio
import logging
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from socket import socket
from typing import Any

from starlette.types import ASGIApp
from uvicorn import Config, Server

from gitops_rollout.errors import BadSettings
from gitops_rollout.router.authentication import KnowsCaller

IDLE = 3_900
"""Seconds for which an idle connection stays open: whoever is in front closes first (Envoy after an hour)."""

log = logging.getLogger("gitops_rollout.router")
# Of what uvicorn says only errors that nobody expected are news: that a worker breaks off an answer is none.
logging.getLogger("uvicorn.error").addFilter(lambda record: bool(record.exc_info))


@dataclass(frozen=True, slots=True)
class Certificates:
    """What a router shows at its management API, and whom it trusts there; all are files."""

    own: Path
    key: Path
    clients: Path | None = None

    def context(self) -> ssl.SSLContext:
        """Read them; raises BadSettings. A client is asked for a certificate, and may have none."""
        try:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.clients)
            context.load_cert_chain(self.own, self.key)
        except (OSError, ValueError) as error:
            raise BadSettings(f"the certificates cannot be used: {error}") from None
        context.verify_mode = ssl.CERT_OPTIONAL if self.clients is not None else ssl.CERT_NONE
        return context

    def renew(self, context: ssl.SSLContext) -> None:
        """Have new connections see what the files hold now; what cannot be used changes nothing."""
        try:
            self.context()
            context.load_cert_chain(self.own, self.key)
            if self.clients is not None:
                context.load_verify_locations(self.clients)
        except (BadSettings, OSError) as error:
            log.warning("%s; the previous certificates stay in use", error)


class _Server(Server):
    """One port, which leaves signals to the whole and ends when it is told."""

    def __init__(self, config: Config, listens: socket) -> None:
        super().__init__(config)
        self.listens = listens
        self.stop_requested = asyncio.Event()

    @contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield

    async def main_loop(self) -> None:
        await self.stop_requested.wait()


@dataclass(frozen=True, slots=True)
class Ports:
    """Two sockets that listen already. `linger`: seconds for which new requests are still answered at the
    end, for those who send them learn of it late.
    """

    requests: socket
    control: socket
    linger: int = 5

    @property
    def both(self) -> tuple[socket, socket]:
        """Give the one for requests, and the one of the management API."""
        return self.requests, self.control

    async def serve(
        self, front: ASGIApp, control: ASGIApp, context: ssl.SSLContext | None, stopping: asyncio.Event
    ) -> None:
        """Answer until `stopping` is set, and then until the last request has its answer."""
        factory = (lambda *_: context) if context is not None else None
        first = _config(front, http="httptools", timeout_lame_duck=self.linger, timeout_keep_alive=IDLE)
        answers = _Server(first, self.requests)
        management = _Server(_config(control, http=KnowsCaller, ssl_context_factory=factory), self.control)
        async with asyncio.TaskGroup() as both:
            answering = both.create_task(answers.serve([answers.listens]))
            both.create_task(management.serve([management.listens]))
            await stopping.wait()
            answers.stop_requested.set()
            # Whoever asks how much is in flight is answered until nothing is.
            await answering
            management.stop_requested.set()


def _config(app: ASGIApp, **more: Any) -> Config:
    """Give what both ports have in common: they say nothing of themselves, and believe no forwarded name."""
    return Config(
        app,
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        date_header=False,
        proxy_headers=False,
        **more,
    )
