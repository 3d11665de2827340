"""Fake inference workers for the conformance checks.

Each worker is an HTTP server that records the requests it receives. It streams the first chunk of a response
and pauses until the check releases it, so a check can change the policy while a request is in flight.
"""

import asyncio
from asyncio import Event
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from aiohttp import ClientSession, web

from gitops_rollout.api.json_values import Object, text

PREFILL, PREFILLER_HEADER = "prefill", "x-prefiller-host-port"
FIRST_CHUNK, LAST_CHUNK = b"data: begun\n\n", b"data: [DONE]\n\n"


@dataclass(eq=False)
class TracedRequest:
    """A test request, shared between the check that sends it and the workers that receive it."""

    name: str
    refusals: int = 0
    """The number of workers that will still reject it with 503."""
    received_by: list[FakeWorker] = field(default_factory=list)
    """The workers that received it, in order."""
    received: Event = field(default_factory=Event)
    """Set when a worker has received it."""
    may_finish: Event = field(default_factory=Event)
    """Set by the check to let the worker finish its response, or send its rejection."""
    disconnected: Event = field(default_factory=Event)
    """Set if the router disconnected before the response was complete."""

    @property
    def revisions(self) -> set[str]:
        """Return the revisions of the workers that received it, except prefill workers."""
        return {worker.revision for worker in self.received_by if worker.role != PREFILL}

    @property
    def prefill_revisions(self) -> set[str]:
        """Return the revisions of the prefill workers that received it."""
        return {worker.revision for worker in self.received_by if worker.role == PREFILL}


@dataclass(eq=False)
class FakeWorker:
    """A fake worker. It looks up each request in `requests` by its prompt."""

    revision: str
    role: str
    number: int
    requests: Mapping[str, TracedRequest]
    healthy: bool = True
    """Whether its health check succeeds."""
    url: str = ""

    @property
    def name(self) -> str:
        """Return the name under which it is registered."""
        return f"{self.revision}-{self.role}-{self.number}"

    @asynccontextmanager
    async def serving(self, host: str) -> AsyncIterator[None]:
        """Serve on a free port of `host` for the duration of the block."""
        app = web.Application()
        app.router.add_get("/{path:.*}", self._health)
        app.router.add_post("/{path:.*}", self._handle)
        runner = web.AppRunner(app, handler_cancellation=True, access_log=None, shutdown_timeout=1)
        await runner.setup()
        try:
            site = web.TCPSite(runner, host, 0)
            await site.start()
            port = runner.addresses[0][1]
            self.url = f"http://{f'[{host}]' if ':' in host else host}:{port}"
            yield
        finally:
            await runner.cleanup()

    async def _health(self, _: web.Request) -> web.Response:
        return web.Response(status=200 if self.healthy else 503)

    async def _handle(self, http_request: web.Request) -> web.StreamResponse:
        """Handle an inference request, and record that this worker received it."""
        body = await http_request.json()
        request = self.requests.get(text(body.get("prompt")))
        if request is None:
            return web.Response(status=404)
        request.received_by.append(self)
        if self.role == PREFILL:
            return web.json_response({})
        await self._call_prefill(http_request, body)
        try:
            return await self._respond(http_request, request)
        except asyncio.CancelledError, ConnectionError:
            request.disconnected.set()
            raise

    @staticmethod
    async def _call_prefill(http_request: web.Request, body: Object) -> None:
        """Call the prefill worker named in the router's header, as llm-d's sidecar does."""
        prefiller = http_request.headers.get(PREFILLER_HEADER)
        if prefiller is not None:
            async with (
                ClientSession() as client,
                client.post(f"http://{prefiller}{http_request.path}", json=body),
            ):
                pass

    @staticmethod
    async def _respond(http_request: web.Request, request: TracedRequest) -> web.StreamResponse:
        if request.refusals:
            request.refusals -= 1
            request.received.set()
            await request.may_finish.wait()
            return web.Response(status=503)
        response = web.StreamResponse(headers={"Content-Type": "text/event-stream"})
        await response.prepare(http_request)
        await response.write(FIRST_CHUNK)
        request.received.set()
        await request.may_finish.wait()
        await response.write(LAST_CHUNK)
        return response
