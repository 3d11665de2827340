"""Run an HTTP server (uvicorn) in a background thread."""

import socket
from asyncio import CancelledError
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from threading import Event, Thread

import uvicorn
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.responses import PlainTextResponse
from starlette.routing import BaseRoute
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.service.dashboard.routes import IS_STOPPING, error_response

_SHUTDOWN_SECONDS = 2
"""How long a shutdown waits for open connections. Dashboard pages reconnect by themselves."""


@contextmanager
def serve_http(
    address: tuple[str, int], routes: Sequence[BaseRoute], setting: str = "listen"
) -> Iterator[str]:
    """Serve the routes at the (host, port) `address` until the context exits, and yield the base URL.

    Raises BadSettings, naming `setting`, if the address cannot be bound. Port 0 selects any free port.
    """
    app = Starlette(
        routes=routes, exception_handlers={HTTPException: error_response, Exception: error_response}
    )
    stopping = Event()
    config = uvicorn.Config(
        _ending_quietly(app, stopping),
        log_config=None,
        access_log=False,
        timeout_graceful_shutdown=_SHUTDOWN_SECONDS,
    )
    server = uvicorn.Server(config)
    host, port = address
    family, url_host = (socket.AF_INET6, f"[{host}]") if ":" in host else (socket.AF_INET, host)
    try:
        bound = socket.create_server(address, family=family)
    except OSError as error:
        raise BadSettings(f"{setting}: cannot bind {host}:{port}: {error.strerror}") from None
    with bound:
        thread = Thread(target=server.run, args=([bound],), name="http", daemon=True)
        thread.start()
        try:
            yield f"http://{url_host}:{bound.getsockname()[1]}"
        finally:
            stopping.set()
            server.should_exit = True
            thread.join()


def _ending_quietly(app: ASGIApp, stopping: Event) -> ASGIApp:
    """Let streams end with the server, and answer a request that outlasts it with 503 and no traceback."""

    async def wrapped(scope: Scope, receive: Receive, send: Send) -> None:
        has_started = False

        async def record_start(message: Message) -> None:
            nonlocal has_started
            has_started = True
            await send(message)

        try:
            await app({**scope, IS_STOPPING: stopping.is_set}, receive, record_start)
        except CancelledError:
            if not stopping.is_set():
                raise
            if scope["type"] == "http" and not has_started:
                await PlainTextResponse("The service is stopping.", 503)(scope, receive, send)

    return wrapped
