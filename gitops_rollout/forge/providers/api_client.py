"""HTTP client shared by all forge providers.

It adds authentication, a timeout, rate limiting, ETag caching and pagination, and maps error responses to
ForgeUnavailable (retry later), ForgeChanged (read again) or ForgeRefused (a user must act).

Requests are never retried; the next pass does that. The token is read for each request and sent only to the
configured server: redirects are not followed, and .netrc is not read.
"""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import cast
from urllib.parse import urlencode

from requests import Session

from gitops_rollout.api.errors import (
    CredentialsRefused,
    ForgeChanged,
    ForgeForbidden,
    ForgeRefused,
    ForgeUnavailable,
    RemoteUnavailable,
)
from gitops_rollout.api.json_values import Json, at, mapping, parse_natural, text
from gitops_rollout.forge.providers.rate_limit import ForgeAccount, ForgeResponse
from gitops_rollout.infra.net.http import (
    HttpRequest,
    HttpResponse,
    Unanswered,
    open_session,
    sanitize_server_text,
    send_request,
)
from gitops_rollout.infra.net.retry_after import parse_retry_after
from gitops_rollout.infra.net.secrets import Token

PAGE_SIZE = 50
_MINUTE = 60.0
_RESERVE = 600
"""Urgent requests, such as those for aborts, may exceed the budget of a pass by this many."""
_SURROGATE_ESCAPE = re.compile(rb"\\u[dD][89a-fA-F]")
_SECONDARY_RATE_LIMIT = re.compile(r"secondary.rate.limit", re.IGNORECASE)

type Body = Mapping[str, object] | None
type AuthHeaders = Callable[[str], Mapping[str, str]]
type Query = Mapping[str, str | int]
_NO_QUERY: Query = {}
_DEFAULT_HEADERS = {
    "User-Agent": "gitops-rollout",
    "Accept": "application/json",
    "Content-Type": "application/json",
}


@dataclass
class ForgeApi:
    """A client for one forge's API, authenticated as one account."""

    url: str
    token: Token
    auth_headers: AuthHeaders
    """Builds the authentication headers from the token."""
    timeout_seconds: float
    """The timeout of one request."""
    ca_file: str | None = None
    requests_left: int = 600
    """The number of requests left for this pass. Work that does not fit is done in the next pass."""
    account: ForgeAccount = field(default_factory=ForgeAccount)
    page_size_parameter: str = "limit"
    """The name of the query parameter that sets the page size."""
    session: Session = field(default_factory=open_session)
    urgent: bool = False

    @contextmanager
    def urgently(self) -> Iterator[None]:
        """Let the requests in this block use the part of each budget that is reserved for aborts."""
        before, self.urgent = self.urgent, True
        try:
            yield
        finally:
            self.urgent = before

    def request(  # noqa: PLR0913  # the last three are optional keywords
        self,
        method: str,
        path: str,
        body: Body = None,
        *,
        tolerate: tuple[int, ...] = (),
        query: Query = _NO_QUERY,
        conditional: bool = True,
    ) -> ForgeResponse:
        """Send one request and parse the response. A status that is neither 2xx nor in `tolerate` raises."""
        self.requests_left -= 1
        if self.requests_left < (-_RESERVE if self.urgent else 0):
            raise ForgeUnavailable("this pass has used its request budget; the next one continues")
        if self.ca_file is not None and not Path(self.ca_file).is_file():
            raise ForgeRefused(f"forge.caFile: {self.ca_file} is not a file")
        self.account.admit("GET" if _is_query(path, body) else method, path, urgent=self.urgent)
        url = f"{self.url}{path}{'?' if query else ''}{urlencode(query)}"
        cached = self.account.cached_response(url) if method == "GET" and conditional else None
        try:
            raw = self._send(method, url, body, cached.headers["ETag"] if cached else None)
        except CredentialsRefused as error:
            raise ForgeRefused(str(error)) from None
        except (RemoteUnavailable, Unanswered) as error:
            raise ForgeUnavailable(str(error)) from None
        status, headers = raw.status, raw.headers
        if cached is not None and status == 304:
            self.account.record_response(path, headers, None)
            return cached
        response = ForgeResponse(status, _parse_body(status, raw.body), headers)
        wait = _requested_pause(response)
        self.account.record_response(path, headers, wait)
        if not (200 <= status < 300 or status in tolerate):
            raise _error_for(response, wait, self.sanitize(at(response.value, "message")))
        if method == "GET" and status == 200 and "ETag" in headers:
            self.account.cache_response(url, response)
        return response

    def get(self, path: str, *, tolerate: tuple[int, ...] = (), query: Query = _NO_QUERY) -> Json:
        """Send a GET request, and return only its body."""
        return self.request("GET", path, tolerate=tolerate, query=query).value

    def pages(self, path: str, **query: str | int) -> Iterator[Json]:
        """Yield the items of a paginated list, fetching each page only when it is needed."""
        page, items_seen, previous_items = 1, 0, None
        # GitHub and GitLab fill every page but the last; Gitea may cap pages below the requested size.
        full_page = PAGE_SIZE if self.page_size_parameter == "per_page" else 1
        while True:
            response = self.request(
                "GET", path, query={**query, "page": page, self.page_size_parameter: PAGE_SIZE}
            )
            items = response.value if isinstance(response.value, list) else []
            if items == previous_items:
                return  # the endpoint ignores pagination and would repeat this page forever
            yield from items
            page, items_seen, previous_items = page + 1, items_seen + len(items), items
            if len(items) < full_page or not _has_next_page(response.headers, items_seen):
                return

    def close(self) -> None:
        self.session.close()

    def _send(self, method: str, url: str, body: Body, etag: str | None) -> HttpResponse:
        """Send the HTTP request, as a conditional one if `etag` is given."""
        headers = {
            **_DEFAULT_HEADERS,
            **self.auth_headers(self.token.read()),
            **({"If-None-Match": etag} if etag else {}),
        }
        raw = None if body is None else json.dumps(body).encode()
        return send_request(
            self.session,
            HttpRequest(method, url, raw, headers=headers, ca_file=self.ca_file),
            self.timeout_seconds,
        )

    def sanitize(self, server_text: Json) -> str:
        """Reduce a server's text to one short line for an error message, with the token masked."""
        return sanitize_server_text(text(server_text), [self.token.read()])


def _is_query(path: str, body: Body) -> bool:
    """Check for a GraphQL query, which only reads although it is sent by POST."""
    return path.endswith("/graphql") and str((body or {}).get("query")).startswith("query")


def _has_next_page(headers: Mapping[str, str], items_seen: int) -> bool:
    """Check whether a list has more pages. If the headers do not tell, assume that it has."""
    if "Link" in headers:
        return 'rel="next"' in headers["Link"]
    total = parse_natural(headers.get("X-Total-Count", ""))
    return total is None or items_seen < total


def _parse_body(status: int, raw: bytes) -> Json:
    """Parse a JSON body. Invalid JSON raises ForgeUnavailable in a 2xx response, and is None in any other.

    Lone surrogates, which JSON can hold but UTF-8 cannot encode, are replaced with question marks.
    """
    try:
        value = cast(Json, json.loads(raw)) if raw.strip() else None
        if _SURROGATE_ESCAPE.search(raw):
            return cast(Json, json.loads(json.dumps(value, ensure_ascii=False).encode("utf-8", "replace")))
        return value
    except ValueError, RecursionError:
        if 200 <= status < 300:
            raise ForgeUnavailable("its response is truncated, or is not from a forge") from None
        return None


def _requested_pause(response: ForgeResponse) -> float | None:
    """Return how many seconds a rate-limit response asks the client to wait; None for other responses."""
    if response.status not in (403, 429):
        return None
    seconds = retry_after(response.headers)
    if seconds is None:
        # GitHub may report a secondary rate limit only in the body, and then expects a one-minute pause.
        error = mapping(response.value)
        limited = _SECONDARY_RATE_LIMIT.search(
            f"{text(error.get('message'))} {text(error.get('documentation_url'))}"
        )
        return _MINUTE if limited else None
    return seconds


def _error_for(response: ForgeResponse, wait: float | None, message: str) -> Exception:
    """Map an error response to the exception that tells the caller how to react."""
    status, detail = response.status, f" ({message})" if message else ""
    if wait is not None or status == 429 or status >= 500:
        wait = retry_after(response.headers) if wait is None else wait
        return ForgeUnavailable(f"it limits our requests: it answers with {status}{detail}", wait)
    reasons = {
        401: "it refuses our token",
        403: "our account may not do that",
        404: "it is not there, or our account may not see it",
        423: "the repository is archived",
    }
    if status in (405, 409, 412):
        return ForgeChanged(f"it has changed since it was read: it answers with {status}{detail}")
    if 300 <= status < 400:
        return ForgeRefused("it redirects us: write its new URL into the settings")
    if status == 403 and (accepted := response.headers.get("X-Accepted-GitHub-Permissions")):
        detail += f"; it needs the permission {sanitize_server_text(accepted, [])}"
    error_class = ForgeForbidden if status in (401, 403) else ForgeRefused
    return error_class(f"{reasons.get(status, f'it answers with {status}')}{detail}")


def retry_after(headers: Mapping[str, str]) -> float | None:
    """Return the seconds to wait according to Retry-After or an exhausted rate limit; None if neither
    applies.
    """
    if header := headers.get("Retry-After", ""):
        return parse_retry_after(header)
    reset = parse_natural(headers.get("X-RateLimit-Reset", ""))
    if headers.get("X-RateLimit-Remaining") == "0" and reset is not None:
        return max(0.0, reset - datetime.now(UTC).timestamp())
    return None
