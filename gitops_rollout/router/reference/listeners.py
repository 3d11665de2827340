"""The router's two uvicorn servers, one for requests and one for the management API, and TLS for the latter.

The ports are always separate, so that clients of the model cannot reach the management API. On shutdown the
request port drains first.
"""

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

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.infra.net.tls import create_tls_context
from gitops_rollout.router.reference.authentication import ClientCertProtocol

KEEP_ALIVE_SECONDS = 3_900
"""The keep-alive timeout in seconds. It is long so that the gateway closes first (Envoy: after an hour)."""

log = logging.getLogger("gitops_rollout.router")
# Log only uvicorn's unexpected exceptions. A response that a worker broke off is not one.
logging.getLogger("uvicorn.error").addFilter(lambda record: bool(record.exc_info))


@dataclass(frozen=True, slots=True)
class Certificates:
    """The TLS files of the management API: certificate, key, and the CA for client certificates."""

    certificate: Path
    key: Path
    client_ca: Path | None = None

    def tls_context(self) -> ssl.SSLContext:
        """Load the files, or raise BadSettings. A client certificate is requested but optional."""
        try:
            context = create_tls_context(self.client_ca, ssl.Purpose.CLIENT_AUTH)
            context.load_cert_chain(self.certificate, self.key)
        except (OSError, ValueError) as error:
            raise BadSettings(f"the certificates cannot be used: {error}") from None
        context.verify_mode = ssl.CERT_OPTIONAL if self.client_ca is not None else ssl.CERT_NONE
        return context

    def reload(self, context: ssl.SSLContext) -> None:
        """Reload the files for new connections. If they are unusable, keep the previous ones."""
        try:
            self.tls_context()
            context.load_cert_chain(self.certificate, self.key)
            if self.client_ca is not None:
                context.load_verify_locations(self.client_ca)
        except (BadSettings, OSError) as error:
            log.warning("%s; the previous certificates stay in use", error)


class _Server(Server):
    """A uvicorn server that installs no signal handlers, and stops when `stop_requested` is set."""

    def __init__(self, config: Config, listener: socket) -> None:
        super().__init__(config)
        self.listens = listener
        self.stop_requested = asyncio.Event()

    @contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield

    async def main_loop(self) -> None:
        await self.stop_requested.wait()


@dataclass(frozen=True, slots=True)
class Ports:
    """The two listening sockets."""

    requests: socket
    management: socket
    linger_seconds: int = 5
    """Seconds for which new requests are still served at shutdown, as clients learn of it late."""

    @property
    def both(self) -> tuple[socket, socket]:
        """Return the request socket and the management socket."""
        return self.requests, self.management

    async def serve(
        self,
        request_app: ASGIApp,
        management_app: ASGIApp,
        context: ssl.SSLContext | None,
        stopping: asyncio.Event,
    ) -> None:
        """Serve until `stopping` is set, and then until the last request has finished."""
        factory = (lambda *_: context) if context is not None else None
        request_config = _config(
            request_app,
            http="httptools",
            timeout_lame_duck=self.linger_seconds,
            timeout_keep_alive=KEEP_ALIVE_SECONDS,
        )
        request_server = _Server(request_config, self.requests)
        management = _Server(
            _config(management_app, http=ClientCertProtocol, ssl_context_factory=factory), self.management
        )
        async with asyncio.TaskGroup() as tasks:
            serving = tasks.create_task(request_server.serve([request_server.listens]))
            tasks.create_task(management.serve([management.listens]))
            await stopping.wait()
            request_server.stop_requested.set()
            # Keep the management API up while requests drain, so that it can report the in-flight count.
            await serving
            management.stop_requested.set()


def _config(app: ASGIApp, **options: Any) -> Config:
    """Build a uvicorn config that sends no Server or Date header and ignores X-Forwarded headers."""
    return Config(
        app,
        ws="none",
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        date_header=False,
        proxy_headers=False,
        **options,
    )
