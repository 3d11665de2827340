"""The reverse proxy that forwards inference requests to workers.

The worker revision is chosen when a request arrives and stays fixed, even if the policy changes. Responses
are streamed without buffering, and a client's disconnect cancels the request to the worker.

A request is retried only if no worker has started on it: the worker was unreachable or declined it. A request
that may have crashed one worker is not sent to the next.

A worker declines with 503, or with 404 if it is a Dynamo frontend. Its other responses are passed on. The
client gets 502 if the worker closes the connection without a response, and 503 if no worker is available.
Clients cannot set the header `x-prefiller-host-port`, under any of its names.
"""

import asyncio
import json
from asyncio import Event
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass
from http import HTTPStatus

from aiohttp import ClientConnectorError, ClientError, ClientResponse, ClientSession, ConnectionTimeoutError
from multidict import CIMultiDict
from starlette.types import Receive, Scope, Send
from yarl import URL

from gitops_rollout.router.reference.state import PREFILL, Router
from gitops_rollout.router.reference.workers import Worker

BAD_GATEWAY, UNAVAILABLE = HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE
MAX_BUFFERED_BYTES = 4 * 2**20
"""The maximum body size in bytes that is buffered for a retry. Prompts with images fit."""

_HOP_BY_HOP = {
    b"connection",
    b"keep-alive",
    b"proxy-authenticate",
    b"proxy-authorization",
    b"proxy-connection",
    b"te",
    b"trailer",
    b"transfer-encoding",
    b"upgrade",
}
"""Hop-by-hop headers, which a proxy must not forward (RFC 9110, 7.6.1)."""

Headers = list[tuple[bytes, bytes]]


async def send_error(send: Send, status: HTTPStatus, why: str) -> None:
    """Send an error in the JSON format that model clients expect.

    A 503 allows an immediate retry, because another router may be able to serve the request.
    """
    error = {"message": why, "type": status.phrase.lower().replace(" ", "_"), "code": status.value}
    body = json.dumps({"error": error}).encode()
    headers = [(b"content-type", b"application/json"), (b"content-length", str(len(body)).encode())]
    if status is UNAVAILABLE:
        headers.append((b"retry-after", b"0"))
    await send({"type": "http.response.start", "status": status.value, "headers": headers})
    await send({"type": "http.response.body", "body": body})


PREFILLER = b"x-prefiller-host-port"
"""The header that tells a decode worker which prefill worker to use (llm-d's routing sidecar)."""

_DROPPED_HEADERS = {PREFILLER, b"x-llm-d-prefiller-host-port", b"x-prefiller-url", b"expect"}
"""Headers that are dropped from client requests. A client must not be able to choose the worker."""

WorkerRevisions = Mapping[str, str]
"""The worker revision for each role."""


@dataclass(frozen=True, slots=True)
class Proxy:
    """An ASGI application that forwards every request to a worker."""

    router: Router
    client: ClientSession

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Proxy one request, and cancel it if the client disconnects."""
        # The worker revisions that the policy selects now. They stay fixed for this request.
        revisions = self.router.chosen
        if not revisions:
            await send_error(send, UNAVAILABLE, "this router has no policy that selects workers yet")
            return
        request = IncomingRequest(scope, receive)
        with self.router.workers.track_request(set(revisions.values())):
            forwarding = asyncio.create_task(self._answer(request, revisions, send))
            disconnect = asyncio.create_task(request.wait_for_disconnect())
            disconnect.add_done_callback(lambda _: forwarding.cancel())
            try:
                await forwarding
            except asyncio.CancelledError:
                # Swallow only the cancellation that the client's disconnect caused.
                if not disconnect.done():
                    raise
            finally:
                disconnect.cancel()

    async def _answer(self, request: IncomingRequest, revisions: WorkerRevisions, send: Send) -> None:
        """Try the workers of the chosen revision, least busy first, until one responds."""
        # Requests go to the first role: `worker`, or `decode` if prefill and decode are separate.
        workers, role = self.router.workers, self.router.roles[0]
        tried: set[Worker] = set()
        worker = workers.least_busy(role, revisions[role]) or workers.last_resort(role, revisions[role])
        while worker is not None:
            tried.add(worker)
            try:
                async with self._send_to_worker(request, revisions, worker) as response:
                    can_retry = request.repeatable and workers.least_busy(role, revisions[role], tried)
                    # A Dynamo frontend without workers returns 404. It may have lost them just now.
                    lacks_model = worker.is_frontend and response.status == HTTPStatus.NOT_FOUND
                    if lacks_model and not worker.routable and not can_retry:
                        break  # clients retry a 503, but would take this 404 for their own mistake
                    # A declined request moves on. If that is impossible, the client gets the response.
                    declined = lacks_model or response.status == UNAVAILABLE
                    if not (declined and can_retry):
                        request.release_buffer()
                        await _stream_response(response, send)
                        return
            except ClientConnectorError, ConnectionTimeoutError:
                # No connection was made, so a retry is safe. A health probe can restore the worker.
                worker.routable = False
            except ClientError, OSError:
                # The worker may have started on the request, so it is not retried.
                await send_error(send, BAD_GATEWAY, "the worker closed the connection without a response")
                return
            worker = workers.least_busy(role, revisions[role], tried)
        await send_error(send, UNAVAILABLE, "no worker is available")

    @asynccontextmanager
    async def _send_to_worker(
        self, request: IncomingRequest, revisions: WorkerRevisions, worker: Worker
    ) -> AsyncIterator[ClientResponse]:
        """Send a request to a worker, with a header that names its prefill worker if there is one.

        If no prefill worker is routable the header is omitted, and llm-d's sidecar lets decode do the
        prefill.
        """
        headers = [
            (name, value)
            for name, value in _end_to_end_headers(request.headers)
            if name not in _DROPPED_HEADERS
        ]
        prefill = (
            self.router.workers.least_busy(PREFILL, revisions[PREFILL]) if PREFILL in revisions else None
        )
        if prefill is not None:
            headers.append((PREFILLER, prefill.authority.encode()))
        with worker.track_request(), prefill.track_request() if prefill is not None else nullcontext():
            async with self.client.request(
                request.method,
                URL(worker.url + request.target, encoded=True),
                headers=CIMultiDict(map(_decode_header, headers)),
                data=request.body() if request.has_body else None,
                allow_redirects=False,
            ) as response:
                yield response


async def _stream_response(response: ClientResponse, send: Send) -> None:
    """Stream a response to the client.

    If the worker breaks off, leave it unfinished to close the connection.
    """
    headers = _end_to_end_headers([*response.raw_headers])
    await send({"type": "http.response.start", "status": response.status, "headers": headers})
    with suppress(ClientError):
        async for chunk in response.content.iter_any():
            await send({"type": "http.response.body", "body": chunk, "more_body": True})
        await send({"type": "http.response.body"})


def _decode_header(header: tuple[bytes, bytes]) -> tuple[str, str]:
    name, value = header
    try:
        return name.decode("latin-1"), value.decode()
    except UnicodeDecodeError:
        return name.decode("latin-1"), value.decode("latin-1")


# An incoming ASGI request whose body can be replayed for a retry. The body is streamed to the worker, and a
# copy is kept while it is small enough. The class also detects that the client has disconnected.


def _end_to_end_headers(headers: Headers) -> Headers:
    """Return the headers without hop-by-hop ones, including those that `Connection` lists."""
    named = {
        token.strip().lower()
        for name, value in headers
        if name.lower() == b"connection"
        for token in value.split(b",")
    }
    dropped = _HOP_BY_HOP | named
    return [(name, value) for name, value in headers if name.lower() not in dropped]


class _SenderLeft(Exception):
    """The client disconnected before it had sent the whole request."""


class IncomingRequest:
    """One request. Only one reader at a time may consume its ASGI messages."""

    def __init__(self, scope: Scope, receive: Receive) -> None:
        """Wrap a request whose body has not been read yet."""
        headers: Headers = scope["headers"]
        self.headers = headers
        self.has_body = any(
            name == b"transfer-encoding" or (name == b"content-length" and value != b"0")
            for name, value in headers
        )
        self.method: str = scope["method"]
        query: bytes = scope["query_string"]
        self.target: str = (scope["raw_path"] + (b"?" + query if query else b"")).decode("ascii")
        self._receive = receive
        self._buffer: list[bytes] = []
        self._size = 0
        self._body_received = Event()
        if not self.has_body:
            self._body_received.set()

    @property
    def repeatable(self) -> bool:
        """Return whether the request can be retried: its body is unread, or completely buffered."""
        return self._size == 0 or (self._body_received.is_set() and self._size <= MAX_BUFFERED_BYTES)

    def release_buffer(self) -> None:
        """Release the buffered body once the response has begun, as that may take minutes."""
        # Count the body as too large, which stops further buffering and makes `repeatable` false.
        self._size = MAX_BUFFERED_BYTES + 1
        self._buffer.clear()

    async def body(self) -> AsyncIterator[bytes]:
        """Yield the body in chunks, from the beginning if the request is repeatable."""
        for chunk in tuple(self._buffer):
            yield chunk
        while not self._body_received.is_set():
            message = await self._receive()
            if message["type"] == "http.disconnect":
                self._body_received.set()
                raise _SenderLeft
            chunk = message.get("body", b"")
            self._size += len(chunk)
            if self._size <= MAX_BUFFERED_BYTES:
                self._buffer.append(chunk)
            else:
                self._buffer.clear()
            if not message.get("more_body", False):
                self._body_received.set()
            yield chunk

    async def wait_for_disconnect(self) -> None:
        """Wait until the client has disconnected or received the whole response."""
        await self._body_received.wait()
        while (await self._receive())["type"] != "http.disconnect":
            pass
