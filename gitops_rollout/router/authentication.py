"""Who may use the management API: who shows a token of a file, or a client certificate with a known name."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from hmac import compare_digest
from pathlib import Path
from typing import Any

from starlette.datastructures import Headers
from starlette.responses import JSONResponse
from starlette.types import ASGIApp, Receive, Scope, Send
from uvicorn.protocols.http.h11_impl import H11Protocol

CALLER = "caller"


class KnowsCaller(H11Protocol):
    """HTTP that tells an application by which names its caller's certificate knows it."""

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        """Read the certificate, which the TLS handshake has verified; without one there is no name."""
        super().connection_made(transport)
        self.app_state = {**self.app_state, CALLER: _names(transport.get_extra_info("peercert") or {})}


def _names(certificate: Mapping[str, Any]) -> frozenset[str]:
    """Give its alternative names, DNS names and URIs (SPIFFE); a common name is none (RFC 9525)."""
    return frozenset(value for kind, value in certificate.get("subjectAltName", ()) if kind in ("DNS", "URI"))


@dataclass(frozen=True, slots=True)
class Authentication:
    """Stands before an application, and lets nobody in whom it does not know."""

    app: ASGIApp
    tokens: Path | None
    """A file with a token in each line, read at each request: old and new one are taken while they change."""
    names: frozenset[str] = frozenset()

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, or refuse it."""
        if scope["type"] != "http" or self._known(scope):
            await self.app(scope, receive, send)
            return
        said = {"message": "send a valid bearer token or client certificate"}
        refusal = JSONResponse(said, 401, {"WWW-Authenticate": "Bearer"})
        await refusal(scope, receive, send)

    def _known(self, scope: Scope) -> bool:
        if self.names & scope["state"].get(CALLER, frozenset()):
            return True
        scheme, _, shown = Headers(scope=scope).get("authorization", "").partition(" ")
        return scheme.lower() == "bearer" and any(
            compare_digest(shown.encode(), one) for one in self._tokens()
        )

    def _tokens(self) -> list[bytes]:
        try:
            return self.tokens.read_bytes().split() if self.tokens is not None else []
        except OSError:
            return []
