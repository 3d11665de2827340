"""Receive webhooks from forges (GitHub, GitLab, Gitea) and start the next pass early.

The payload is never parsed, stored or trusted: an authenticated delivery only triggers a pass, which reads
the repositories itself. A lost delivery therefore only delays a change until the next regular pass.

The response is 202 for success, 200 for a duplicate, 401 for a wrong secret, and 503 if the secret is
unreadable.

| forge | header | content |
|---|---|---|
| GitHub | X-Hub-Signature-256 | `sha256=` and HMAC-SHA256 of the body, hexadecimal |
| Gitea, Forgejo | X-Gitea-Signature, X-Forgejo-Signature | the same without `sha256=` |
| GitLab, with a signing token | webhook-signature | HMAC-SHA256 of id, time and body (standardwebhooks.com) |
| GitLab, with a secret token | X-Gitlab-Token | the secret itself |
"""

import asyncio
import base64
import binascii
import hashlib
import hmac
import time
from collections import OrderedDict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import BaseRoute, Route

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.api.json_values import parse_natural

MAX_BODY_BYTES = 25 * 2**20
"""GitHub's maximum payload size."""
_READ_TIMEOUT_SECONDS = 10
"""The time allowed for reading a body. GitHub gives up on a delivery after that long."""
_MAX_DIGESTS = 1_000
_TOLERANCE_MINUTES = 5
"""The maximum difference between a signed timestamp and the local clock, which limits replays."""
_HEX_SIGNATURE_HEADERS = ("X-Hub-Signature-256", "X-Gitea-Signature", "X-Forgejo-Signature")
"""Headers that carry a hexadecimal HMAC of the body."""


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


class WebhookVerifier:
    """Verifies the signature or token of one webhook delivery while its body streams in, without
    storing it.
    """

    def __init__(self, headers: Mapping[str, str], secrets: Sequence[str], now: float) -> None:
        """Parse the headers. `secrets` are all currently valid secrets, and `now` is a Unix time."""
        token = headers.get("X-Gitlab-Token", "")
        self._token_matches = [_same(token.encode(), secret.encode()) for secret in secrets]
        self._macs = [
            (hmac.new(key, prefix, "sha256"), signature)
            for secret in secrets
            for key, prefix, signature in _signatures(headers, secret, now)
        ]

    @property
    def has_credentials(self) -> bool:
        """Return whether the headers have a valid token or any signature.

        If not, the body need not be read.
        """
        return any(self._token_matches) or bool(self._macs)

    def add_chunk(self, chunk: bytes) -> None:
        """Feed the next chunk of the body to each HMAC."""
        for mac, _ in self._macs:
            mac.update(chunk)

    @property
    def is_authentic(self) -> bool:
        """Return whether the token or a signature matches a secret. Use it after adding the whole body."""
        return any([*self._token_matches, *(_same(mac.digest(), signature) for mac, signature in self._macs)])


def _signatures(headers: Mapping[str, str], secret: str, now: float) -> Iterator[tuple[bytes, bytes, bytes]]:
    """Yield (HMAC key, signed prefix of the body, expected digest) for each signature in the headers."""
    for name in _HEX_SIGNATURE_HEADERS:
        with suppress(ValueError):
            if signature := headers.get(name, "").removeprefix("sha256="):
                yield secret.encode(), b"", bytes.fromhex(signature)
    timestamp, delivery_id = headers.get("webhook-timestamp", ""), headers.get("webhook-id", "")
    sent_at = parse_natural(timestamp)
    if sent_at is None or abs(now - sent_at) > _TOLERANCE_MINUTES * 60:
        return
    for signature in headers.get("webhook-signature", "").split():
        with suppress(binascii.Error, ValueError):
            key = base64.b64decode(secret.removeprefix("whsec_"), validate=True)
            yield (
                key,
                f"{delivery_id}.{timestamp}.".encode(),
                base64.b64decode(signature.removeprefix("v1,"), validate=True),
            )


def _same(left: bytes, right: bytes) -> bool:
    """Compare in constant time. Empty values never match."""
    return hmac.compare_digest(left, right) and bool(left)
