"""Send a single HTTP request with an overall deadline and a limit on the response size.

Only the credentials passed in are sent: redirects are not followed, and .netrc is not read. Requests are
never retried; the next pass does that.
"""

import re
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from copy import copy
from dataclasses import dataclass
from typing import Any

from requests import PreparedRequest, Response, Session
from requests.adapters import HTTPAdapter
from requests.auth import AuthBase
from requests.exceptions import RequestException, SSLError
from requests.structures import CaseInsensitiveDict
from urllib3.exceptions import HTTPError

from gitops_rollout.infra.net.tls import accept_private_authorities

MAX_RESPONSE_BYTES = 2**25
_CHUNK_BYTES = 2**16


class Unanswered(Exception):
    """No complete response arrived. The message gives the reason and never quotes the server."""


class TooMuch(Unanswered):
    """The response is larger than MAX_RESPONSE_BYTES."""


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """An HTTP request. Its headers may contain secrets."""

    method: str
    url: str
    body: bytes | Mapping[str, str] | None = None
    query: Mapping[str, str | int] | None = None
    headers: Mapping[str, str] | None = None
    ca_file: str | None = None


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete HTTP response, with any status."""

    status: int
    headers: Mapping[str, str]
    body: bytes


def open_session() -> Session:
    """Return a session that verifies certificates as the module `tls` describes."""
    session = Session()
    session.mount("https://", _TlsAdapter())
    return session


class _TlsAdapter(HTTPAdapter):
    def init_poolmanager(self, *args: Any, **options: Any) -> None:
        super().init_poolmanager(*args, **options)
        accept_private_authorities(self.poolmanager)

    def proxy_manager_for(self, proxy: str, **options: Any) -> Any:
        manager = super().proxy_manager_for(proxy, **options)
        accept_private_authorities(manager)
        return manager


def send_request(session: Session, request: HttpRequest, seconds: float) -> HttpResponse:
    """Send a request with a deadline of `seconds`. Raises Unanswered if no complete response arrives."""
    deadline = time.monotonic() + seconds
    with (
        _translate_errors(),
        session.request(
            request.method,
            request.url,
            params=request.query,
            data=request.body,
            auth=_HeaderAuth(request.headers or {}),
            timeout=seconds,
            verify=request.ca_file or True,
            allow_redirects=False,
            stream=True,
        ) as response,
    ):
        return HttpResponse(response.status_code, response.headers, _read_body(response, deadline))


class PostEndpoint:
    """A URL that gets thousands of POST requests, under the rules of `send_request`.

    `Session.request` parses the URL, merges its settings and scans the environment each time, which costs as
    much as sending. Here that happens once.
    """

    def __init__(self, session: Session, url: str, ca_file: str | None) -> None:
        """Raises Unanswered if the URL is invalid."""
        self._cookies = session.cookies
        self._template = PreparedRequest()
        with _translate_errors():
            self._template.prepare("POST", url, session.headers, auth=_HeaderAuth({}))
            self._adapter = session.get_adapter(url)
        self._options = session.merge_environment_settings(url, {}, stream=True, verify=ca_file, cert=None)

    def post(self, body: bytes, headers: Mapping[str, str], seconds: float) -> HttpResponse:
        deadline = time.monotonic() + seconds
        request = copy(self._template)
        request.body = body
        request.headers = CaseInsensitiveDict(
            {**request.headers, **headers, "Content-Length": str(len(body))}
        )
        # A load balancer's cookie keeps the requests on one replica of the server.
        if self._cookies:
            request.prepare_cookies(self._cookies)
        with _translate_errors(), self._adapter.send(request, timeout=seconds, **self._options) as response:
            self._cookies.update(response.cookies)
            return HttpResponse(response.status_code, response.headers, _read_body(response, deadline))


@contextmanager
def _translate_errors() -> Iterator[None]:
    try:
        yield
    except SSLError:
        raise Unanswered(
            "TLS failed (SSLError); if a private authority signed its certificate, name that in caFile"
        ) from None
    except (RequestException, HTTPError, OSError) as error:
        raise Unanswered(f"it does not answer ({type(error).__name__})") from None


class _HeaderAuth(AuthBase):
    """Adds the given headers. It is used even without any, to stop `requests` from reading .netrc."""

    def __init__(self, headers: Mapping[str, str]) -> None:
        self._headers = headers

    def __call__(self, request: PreparedRequest) -> PreparedRequest:
        request.headers.update(self._headers)
        return request


def _read_body(response: Response, deadline: float) -> bytes:
    """Read the body in chunks, so that a server that sends slowly cannot exceed the deadline."""
    body = bytearray()
    while chunk := response.raw.read1(_CHUNK_BYTES, decode_content=True):
        body += chunk
        if len(body) > MAX_RESPONSE_BYTES:
            raise TooMuch(f"its answer has more than {MAX_RESPONSE_BYTES} bytes")
        if time.monotonic() > deadline:
            raise Unanswered("it does not answer in time")
    return bytes(body)


def sanitize_server_text(text: str, secrets: Collection[str]) -> str:
    """Reduce a server's text to one short ASCII line for an error message, with the secrets masked."""
    for secret in secrets:
        text = text.replace(secret, "***")
    return " ".join(re.sub(r"[^ -~]+", " ", text).split())[:200]
