"""Receive webhooks from forges (GitHub, GitLab, Gitea) and start the next pass early.

The payload is never parsed, stored or trusted: an authenticated delivery only triggers a pass, which reads
the repositories itself. A lost delivery therefore only delays a change until the next regular pass.

The response is 202 for success, 200 for a duplicate, 401 for a wrong secret, and 503 if the secret is
unreadable.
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
from gitops_rollout.service.http.webhook_signatures import WebhookVerifier

MAX_BODY_BYTES = 25 * 2**20
"""GitHub's maximum payload size."""
_READ_TIMEOUT_SECONDS = 10
"""The time allowed for reading a body. GitHub gives up on a delivery after that long."""
_MAX_DIGESTS = 1_000


@dataclass(frozen=True, slots=True)
class Webhooks:
    """Handles POST /webhooks, which wakes all pipelines, and /webhooks/NAME, which wakes one.

    `secrets` returns the currently valid secrets, and `wake` requests a pass of the named pipeline.
    """

    pipelines: Collection[str]
    secrets: Callable[[], Sequence[str]]
    wake: Callable[[str], None]
    recent_digests: OrderedDict[tuple[str | None, bytes], None] = field(default_factory=OrderedDict)
    """The pipeline and body digest of recent deliveries, so that a replayed delivery triggers nothing."""

    def routes(self) -> list[BaseRoute]:
        return [
            Route("/webhooks", self.receive, methods=["POST"]),
            Route("/webhooks/{pipeline}", self.receive, methods=["POST"]),
        ]

    async def receive(self, request: Request) -> Response:
        """Handle one delivery. Errors are answered in plain text, which forges show in their delivery log."""
        try:
            return await self._handle(request)
        except HTTPException as error:
            return PlainTextResponse(f"{error.detail}\n", error.status_code)

    async def _handle(self, request: Request) -> Response:
        digest = await self._authenticate(request)
        name = request.path_params.get("pipeline")
        if name is not None and name not in self.pipelines:
            raise HTTPException(404, "there is no such pipeline")
        if (name, digest) in self.recent_digests:
            return PlainTextResponse("duplicate delivery, ignored\n")
        self.recent_digests[name, digest] = None
        while len(self.recent_digests) > _MAX_DIGESTS:
            self.recent_digests.popitem(last=False)
        woken = sorted(self.pipelines) if name is None else [name]
        for pipeline in woken:
            self.wake(pipeline)
        return PlainTextResponse(f"woken: {', '.join(woken)}\n", 202)

    async def _authenticate(self, request: Request) -> bytes:
        """Read and authenticate the body, and return its SHA-256 digest. Raises HTTPException otherwise."""
        try:
            verifier = WebhookVerifier(request.headers, self.secrets(), time.time())
        except CredentialsRefused as error:
            raise HTTPException(503, str(error)) from None
        if not verifier.has_credentials:
            raise HTTPException(401, "the signature or token is missing or wrong")
        length, digest = 0, hashlib.sha256()
        try:
            async with asyncio.timeout(_READ_TIMEOUT_SECONDS):
                async for chunk in request.stream():
                    length += len(chunk)
                    if length > MAX_BODY_BYTES:
                        raise HTTPException(413, "the request body is too large")
                    verifier.add_chunk(chunk)
                    digest.update(chunk)
        except TimeoutError, ClientDisconnect:
            raise HTTPException(408, "the request body timed out") from None
        if not verifier.is_authentic:
            raise HTTPException(401, "the signature matches no configured secret")
        return digest.digest()
