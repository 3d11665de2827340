"""Where forges say that something has happened. They are not believed: all they do is wake the next pass.

Nothing of a delivery is parsed or kept. A lost one costs time and nothing else, for passes come anyway.
"""

import asyncio
import hashlib
import time
from collections import OrderedDict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field

from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from gitops_rollout.errors import CredentialsRefused
from gitops_rollout.web.signatures import Proof

MOST_BYTES = 25 * 2**20
"""GitHub sends no more."""
_SECONDS = 10
"""GitHub waits no longer."""
_REMEMBERED = 1_000


@dataclass(frozen=True, slots=True)
class Webhooks:
    """Answers POST /webhooks, which is about all pipelines, and /webhooks/NAME, which is about one.

    `secrets` gives those that count now, `wake` asks for a pass of a pipeline.
    """

    pipelines: Collection[str]
    secrets: Callable[[], Sequence[str]]
    wake: Callable[[str], None]
    seen: OrderedDict[bytes, None] = field(default_factory=OrderedDict)
    """The digests of the last ones: a delivery that is sent again wakes nobody."""

    def routes(self) -> list[BaseRoute]:
        """Give both routes."""
        return [
            Route("/webhooks", self.take, methods=["POST"]),
            Route("/webhooks/{pipeline}", self.take, methods=["POST"]),
        ]

    async def take(self, request: Request) -> Response:
        """Take one delivery. Forges show the answer to whoever looks for what went wrong."""
        try:
            return await self._taken(request)
        except HTTPException as no:
            return PlainTextResponse(f"{no.detail}\n", no.status_code)

    async def _taken(self, request: Request) -> Response:
        digest = await self._checked(request)
        name = request.path_params.get("pipeline")
        if name is not None and name not in self.pipelines:
            raise HTTPException(404, "there is no such pipeline")
        if digest in self.seen:
            return PlainTextResponse("this came before\n")
        self.seen[digest] = None
        while len(self.seen) > _REMEMBERED:
            self.seen.popitem(last=False)
        woken = sorted(self.pipelines) if name is None else [name]
        for one in woken:
            self.wake(one)
        return PlainTextResponse(f"woken: {', '.join(woken)}\n", 202)

    async def _checked(self, request: Request) -> bytes:
        """Read a body to its end and give its digest, where one of the secrets fits."""
        try:
            proof = Proof(request.headers, self.secrets(), time.time())
        except CredentialsRefused as error:
            raise HTTPException(503, str(error)) from None
        if not proof.claimed:
            raise HTTPException(401, "the signature or token is missing or wrong")
        length, digest = 0, hashlib.sha256()
        try:
            async with asyncio.timeout(_SECONDS):
                async for part in request.stream():
                    length += len(part)
                    if length > MOST_BYTES:
                        raise HTTPException(413, "the request body is too large")
                    proof.add(part)
                    digest.update(part)
        except (TimeoutError, ClientDisconnect):
            raise HTTPException(408, "the request body timed out") from None
        if not proof.holds:
            raise HTTPException(401, "the signature matches no configured secret")
        return digest.digest()
