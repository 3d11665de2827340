"""Require a token for routes: as a Bearer token, or from a browser as the password of HTTP Basic.

Browsers repeat Basic credentials for every request of a page, including its event stream, so neither a
cookie nor a token in a URL is needed. Without tokens, a private route answers only on loopback.
"""

import base64
import hashlib
import hmac
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.routing import BaseRoute, Mount, Route
from starlette.types import ASGIApp, Receive, Scope, Send

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.api.settings.locations import is_loopback

log = logging.getLogger("gitops_rollout")
STILL_AUTHORIZED = "gitops_rollout.still_authorized"
"""Key of the ASGI scope that holds a function with which a long response checks its token again."""
_CHALLENGE = {"WWW-Authenticate": 'Basic realm="gitops-rollout", charset="UTF-8"'}

_NEEDS_AUTH = "without `auth` in the settings, this is served only on loopback; forward the port, or set auth"


def is_local(scope: Scope) -> bool:
    """Check the address that was called. Unlike the client's, no header or sidecar proxy changes it."""
    host, _ = scope.get("server") or ("", 0)
    return is_loopback(host)


@dataclass(slots=True)
class TokenGuard:
    """Wraps routes so that they require a valid token."""

    tokens: Callable[[], Sequence[str] | None]
    """Returns the valid tokens, or None if none is required. It is called for every request."""
    is_private: bool = True
    """Whether other addresses than loopback are refused while no token is required."""
    _last_logged_error: str = ""

    def protect(self, routes: Sequence[BaseRoute]) -> Sequence[BaseRoute]:
        """Make these routes check the token first."""
        for route in routes:
            if not isinstance(route, Route | Mount):
                raise TypeError(f"cannot protect {route}")
            route.app = self._wrap(route.app)
        return routes

    def _wrap(self, app: ASGIApp) -> ASGIApp:
        async def guarded_app(scope: Scope, receive: Receive, send: Send) -> None:
            if (refusal := self._refusal(scope)) is not None:
                raise refusal
            scope[STILL_AUTHORIZED] = lambda: self._refusal(scope) is None
            await app(scope, receive, send)

        return guarded_app

    def _refusal(self, scope: Scope) -> HTTPException | None:
        """Return the error to answer with, or None if the request is accepted."""
        try:
            tokens = self.tokens()
        except CredentialsRefused as error:
            if str(error) != self._last_logged_error:
                log.error("auth: %s; the dashboard and the API stay closed until it can be read", error)
            self._last_logged_error = str(error)
            return HTTPException(503, "the service cannot read its access tokens; see its log")
        self._last_logged_error = ""
        if tokens is None:
            return HTTPException(403, _NEEDS_AUTH) if self.is_private and not is_local(scope) else None
        if _matches(_presented_token(Headers(scope=scope).get("authorization", "")), tokens):
            return None
        message = "a valid token is required: send it as a Bearer token, or enter it as the password"
        return HTTPException(401, message, _CHALLENGE)


def _presented_token(header: str) -> bytes:
    """Return the token of an Authorization header; empty if it has none."""
    scheme, _, value = header.partition(" ")
    raw = value.strip().encode("latin-1")
    if scheme.lower() == "basic":
        try:
            return base64.b64decode(raw, validate=True).partition(b":")[2]
        except ValueError:
            return b""
    return raw if scheme.lower() == "bearer" else b""


def _matches(presented: bytes, tokens: Sequence[str]) -> bool:
    """Compare digests with all tokens, so that the time taken reveals neither content nor length."""
    digest = hashlib.sha256(presented).digest()
    digests = (hashlib.sha256(token.encode(errors="surrogateescape")).digest() for token in tokens)
    return sum(hmac.compare_digest(digest, valid) for valid in digests) > 0
