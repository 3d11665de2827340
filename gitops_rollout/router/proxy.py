"""Requests: each goes to workers of the revision that its router was bound to when it came, and stays there.

Nothing is held back: what a worker says is sent on as it comes, and who hangs up is hung up on. A request is
sent anew only where no worker has begun on it: it could not be reached, or refused it with 503. What may have
brought a worker down is not tried on the next one.
"""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass

from aiohttp import ClientConnectorError, ClientError, ClientResponse, ClientSession, ConnectionTimeoutError
from multidict import CIMultiDict
from starlette.types import Receive, Scope, Send
from yarl import URL

from gitops_rollout.router.answers import BAD_GATEWAY, UNAVAILABLE, refuse
from gitops_rollout.router.incoming import Incoming, end_to_end
from gitops_rollout.router.router import PREFILL, Router
from gitops_rollout.router.workers import Worker

PREFILLER = b"x-prefiller-host-port"
"""Tells a decode worker who does its prefill (llm-d's routing sidecar)."""

_NEVER_TAKEN = {PREFILLER, b"x-prefiller-url", b"expect"}
"""What senders cannot say: whom a request goes to is no matter of public headers (proposal)."""

Chosen = Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Proxy:
    """An ASGI application: everything that it is asked is asked of a worker."""

    router: Router
    client: ClientSession

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer one request; it ends early when its sender has left."""
        chosen = self.router.chosen
        if not chosen:
            await refuse(send, UNAVAILABLE, "this router has no policy for any worker yet")
            return
        request = Incoming(scope, receive)
        with self.router.workers.needed(set(chosen.values())):
            answer = asyncio.create_task(self._answer(request, chosen, send))
            left = asyncio.create_task(request.left())
            left.add_done_callback(lambda _: answer.cancel())
            try:
                await answer
            except asyncio.CancelledError:
                if not left.done():
                    raise
            finally:
                left.cancel()

    async def _answer(self, request: Incoming, chosen: Chosen, send: Send) -> None:
        """Ask one worker after the other until one answers; all are of the revision that was chosen first."""
        workers, entry = self.router.workers, self.router.roles[0]
        tried: set[Worker] = set()
        worker = workers.idlest(entry, chosen[entry]) or workers.last_hope(entry, chosen[entry])
        while worker is not None:
            tried.add(worker)
            try:
                async with self._asked(request, chosen, worker) as answer:
                    others = request.repeatable and workers.idlest(entry, chosen[entry], tried)
                    if answer.status != UNAVAILABLE or not others:
                        request.forget()
                        await _passed_on(answer, send)
                        return
            except (ClientConnectorError, ConnectionTimeoutError):
                worker.routable = False
            except (ClientError, OSError):
                await refuse(send, BAD_GATEWAY, "the worker has ended without an answer")
                return
            worker = workers.idlest(entry, chosen[entry], tried)
        await refuse(send, UNAVAILABLE, "no worker answers")

    @asynccontextmanager
    async def _asked(
        self, request: Incoming, chosen: Chosen, worker: Worker
    ) -> AsyncIterator[ClientResponse]:
        """Send a request to a worker; where another one does its prefill, it is told who.

        Where none of those answers decode does it itself, as llm-d's sidecar has it.
        """
        headers = [one for one in end_to_end(request.headers) if one[0] not in _NEVER_TAKEN]
        prefill = self.router.workers.idlest(PREFILL, chosen[PREFILL]) if PREFILL in chosen else None
        if prefill is not None:
            headers.append((PREFILLER, prefill.authority.encode()))
        with worker.answering(), prefill.answering() if prefill is not None else nullcontext():
            async with self.client.request(
                request.method,
                URL(worker.url + request.target, encoded=True),
                headers=CIMultiDict(map(_text, headers)),
                data=request.body() if request.has_body else None,
                allow_redirects=False,
            ) as answer:
                yield answer


async def _passed_on(answer: ClientResponse, send: Send) -> None:
    """Send an answer on as it comes; one that breaks off ends unfinished, which closes the connection."""
    headers = end_to_end([*answer.raw_headers])
    await send({"type": "http.response.start", "status": answer.status, "headers": headers})
    with suppress(ClientError):
        async for chunk in answer.content.iter_any():
            await send({"type": "http.response.body", "body": chunk, "more_body": True})
        await send({"type": "http.response.body"})


def _text(header: tuple[bytes, bytes]) -> tuple[str, str]:
    name, value = header
    try:
        return name.decode("latin-1"), value.decode()
    except UnicodeDecodeError:
        return name.decode("latin-1"), value.decode("latin-1")
