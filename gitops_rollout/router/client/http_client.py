"""The HTTP client for the routers' management API, which sets the policy by which a router picks workers.

All routers are called concurrently, with one request and one timeout each. A router pod is not trusted:
redirects are not followed, the response size is limited, and a router is only sent credentials from the
folder of its workload's namespace.
"""

import asyncio
import json
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import ClientError, ClientResponse, ClientSession, ClientTimeout, DummyCookieJar
from yarl import URL

from gitops_rollout.api.errors import CredentialsRefused
from gitops_rollout.api.policy.router_settings import RouterSettings, RouterTls
from gitops_rollout.api.router.calls import RouterCall, RouterOutcome, RouterResponse
from gitops_rollout.api.router.status import RouterStatus
from gitops_rollout.infra.net.connector import OneShotConnector
from gitops_rollout.infra.net.http import sanitize_server_text
from gitops_rollout.infra.net.secrets import SecretReader
from gitops_rollout.infra.net.tls import create_tls_context

MAX_RESPONSE_BYTES = 2**18
"""The maximum size of a response in bytes. It is enough for a status with a thousand revisions."""

_OUTCOME_BY_STATUS: Mapping[int, RouterOutcome] = {
    200: RouterOutcome.TAKEN,
    400: RouterOutcome.REFUSED,
    409: RouterOutcome.CONFLICT,
    422: RouterOutcome.REFUSED,
}


@dataclass(frozen=True, slots=True)
class HttpRouters:
    """Implements the `Routers` port by calling each router at its pod's address.

    `credentials_folder` has one sub-folder per namespace.
    """

    credentials_folder: Path | None
    timeout_seconds: float = 5

    def send(self, calls: Sequence[RouterCall]) -> tuple[RouterResponse, ...]:
        return asyncio.run(self._send(calls)) if calls else ()

    async def _send(self, calls: Sequence[RouterCall]) -> tuple[RouterResponse, ...]:
        async with ClientSession(
            connector=OneShotConnector(),
            timeout=ClientTimeout(total=self.timeout_seconds),
            cookie_jar=DummyCookieJar(),
        ) as client:
            credentials = _Credentials(self.credentials_folder)
            responses = await asyncio.gather(*(_call_router(client, credentials, call) for call in calls))
        return tuple(responses)


@dataclass(frozen=True, slots=True)
class _Credentials:
    """The credentials for one round of calls. Each round reads them again, so that they can be rotated."""

    folder: Path | None
    _tls_contexts: dict[tuple[str, RouterSettings], ssl.SSLContext] = field(default_factory=dict)

    def request_options(self, call: RouterCall) -> dict[str, Any]:
        """Return the request's authentication and TLS arguments. Raise CredentialsRefused if unusable."""
        settings = call.settings
        options: dict[str, Any] = {}
        if settings.auth.token_file:
            token = SecretReader(self._file(call, settings.auth.token_file)).read()
            options["headers"] = {"Authorization": f"Bearer {token}"}
        if settings.tls is not None:
            key = (call.namespace, settings)
            if key not in self._tls_contexts:
                self._tls_contexts[key] = self._build_tls_context(call, settings.tls)
            options |= {"ssl": self._tls_contexts[key], "server_hostname": settings.tls.server_name}
        return options

    def _build_tls_context(self, call: RouterCall, tls: RouterTls) -> ssl.SSLContext:
        auth, path_of = call.settings.auth, partial(self._file, call)
        try:
            context = create_tls_context(path_of(tls.ca_file) if tls.ca_file else None)
            if auth.certificate_file and auth.key_file:
                context.load_cert_chain(path_of(auth.certificate_file), path_of(auth.key_file))
        except (OSError, ValueError) as error:
            names = ", ".join(name for name in (tls.ca_file, auth.certificate_file, auth.key_file) if name)
            raise CredentialsRefused(f"{names} cannot be used: {type(error).__name__}") from None
        return context

    def _file(self, call: RouterCall, name: str) -> Path:
        if self.folder is None:
            raise CredentialsRefused("no folder of router credentials is named in the settings")
        return self.folder / call.namespace / name


async def _call_router(client: ClientSession, credentials: _Credentials, call: RouterCall) -> RouterResponse:
    """PUT the call's policy, or GET the status if it has none. A failure becomes `RouterOutcome.SILENT`."""
    settings = call.settings
    try:
        url = URL.build(
            scheme="https" if settings.tls is not None else "http",
            host=call.router.address,
            port=settings.port,
            path=settings.path,
            encoded=True,
        )
        options = credentials.request_options(call)
        headers = {**options.pop("headers", {}), "Content-Type": "application/json"}
        _version, body = call.policy or (None, None)
        method = "GET" if call.policy is None else "PUT"
        async with client.request(
            method, url, data=body, headers=headers, allow_redirects=False, **options
        ) as response:
            result = await _read_response(call, response)
            # Redact the token: a router may echo it, and the message is shown to users.
            token = headers.get("Authorization", "").removeprefix("Bearer ")
            return replace(result, why=sanitize_server_text(result.why, [token] if token else []))
    except CredentialsRefused as error:
        return RouterResponse(call, RouterOutcome.SILENT, why=str(error))
    except TimeoutError:
        return RouterResponse(call, RouterOutcome.SILENT, why="it does not answer in time")
    except (ClientError, OSError, ValueError) as error:
        return RouterResponse(
            call, RouterOutcome.SILENT, why=f"it cannot be reached ({type(error).__name__})"
        )


async def _read_response(call: RouterCall, response: ClientResponse) -> RouterResponse:
    outcome = _OUTCOME_BY_STATUS.get(response.status)
    if outcome is None:
        refused = response.status in (401, 403)
        why = "it refuses our credentials" if refused else f"it answers with {response.status}"
        return RouterResponse(call, RouterOutcome.SILENT, why=why)
    raw = bytearray()
    async for chunk in response.content.iter_any():
        raw += chunk
        if len(raw) > MAX_RESPONSE_BYTES:
            return RouterResponse(call, RouterOutcome.SILENT, why="its response is too long")
    try:
        status = RouterStatus.from_json(json.loads(raw))
    except ValueError, RecursionError:
        return RouterResponse(
            call, RouterOutcome.SILENT, why="its response is not from a router's management API"
        )
    return RouterResponse(call, outcome, status, status.message)
