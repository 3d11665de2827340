"""Routers behind the Routers port: one HTTP request each, all at the same time, each with its own deadline.

What a router answers may hold anything, and a router may be anybody's: no redirect is followed, little is
read, and a workload's routers are shown credentials of its own namespace only.
"""

import asyncio
import json
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from aiohttp import ClientError, ClientResponse, ClientSession, ClientTimeout, DummyCookieJar, TCPConnector
from yarl import URL

from gitops_rollout.adapters.http import clean
from gitops_rollout.adapters.secrets import Secret
from gitops_rollout.api.router_api import RouterStatus
from gitops_rollout.api.router_call import Heard, Reply, RouterCall
from gitops_rollout.api.router_terms import RouterTerms
from gitops_rollout.errors import CredentialsRefused

LARGEST = 2**18
"""Bytes of an answer; one that tells of a thousand revisions fits."""

_REPLIES: Mapping[int, Reply] = {
    200: Reply.TAKEN,
    400: Reply.REFUSED,
    409: Reply.CONFLICT,
    422: Reply.REFUSED,
}


@dataclass(frozen=True, slots=True)
class HttpRouters:
    """Routers at the addresses of their pods. `folder` has a folder of credentials for each namespace."""

    folder: Path | None
    seconds: float = 5

    def send(self, calls: Sequence[RouterCall]) -> tuple[Heard, ...]:
        return asyncio.run(self._send(calls)) if calls else ()

    async def _send(self, calls: Sequence[RouterCall]) -> tuple[Heard, ...]:
        async with ClientSession(
            connector=TCPConnector(limit=0, force_close=True),
            timeout=ClientTimeout(total=self.seconds),
            cookie_jar=DummyCookieJar(),
        ) as client:
            keys = _Keys(self.folder)
            return tuple(await asyncio.gather(*(_said(client, keys, call) for call in calls)))


@dataclass(frozen=True, slots=True)
class _Keys:
    """Credentials, read anew for each round of calls: they are changed while we run."""

    folder: Path | None
    _contexts: dict[tuple[str, RouterTerms], ssl.SSLContext] = field(default_factory=dict)

    def shown(self, call: RouterCall) -> dict[str, Any]:
        """Give what a request shows and trusts; raises CredentialsRefused."""
        terms = call.terms
        shown: dict[str, Any] = {}
        if terms.token:
            token = Secret(self._file(call, terms.token)).read()
            shown["headers"] = {"Authorization": f"Bearer {token}"}
        if terms.secure:
            place = (call.namespace, terms)
            if place not in self._contexts:
                self._contexts[place] = self._context(call)
            shown |= {"ssl": self._contexts[place], "server_hostname": terms.server_name or None}
        return shown

    def _context(self, call: RouterCall) -> ssl.SSLContext:
        terms, file = call.terms, partial(self._file, call)
        try:
            context = ssl.create_default_context(cafile=file(terms.authority) if terms.authority else None)
            if terms.certificate:
                context.load_cert_chain(file(terms.certificate), file(terms.key))
        except (OSError, ValueError) as error:
            named = ", ".join(one for one in (terms.authority, terms.certificate, terms.key) if one)
            raise CredentialsRefused(f"{named} cannot be used: {type(error).__name__}") from None
        return context

    def _file(self, call: RouterCall, name: str) -> Path:
        if self.folder is None:
            raise CredentialsRefused("no folder of router credentials is named in the settings")
        return self.folder / call.namespace / name


async def _said(client: ClientSession, keys: _Keys, call: RouterCall) -> Heard:
    terms, policy = call.terms, call.policy
    try:
        url = URL.build(
            scheme="https" if terms.secure else "http",
            host=call.router.address,
            port=terms.port,
            path=terms.path,
            encoded=True,
        )
        shown = keys.shown(call)
        headers = {**shown.pop("headers", {}), "Content-Type": "application/json"}
        body = policy[1] if policy is not None else None
        method = "GET" if policy is None else "PUT"
        async with client.request(
            method, url, data=body, headers=headers, allow_redirects=False, **shown
        ) as answer:
            heard = await _read(call, answer)
            # A router may say back to us what it was shown, and messages are repeated to everybody.
            token = headers.get("Authorization", "").removeprefix("Bearer ")
            return replace(heard, why=clean(heard.why, [token] if token else []))
    except CredentialsRefused as error:
        return Heard(call, Reply.SILENT, why=str(error))
    except TimeoutError:
        return Heard(call, Reply.SILENT, why="it does not answer in time")
    except (ClientError, OSError, ValueError) as error:
        return Heard(call, Reply.SILENT, why=f"it cannot be reached ({type(error).__name__})")


async def _read(call: RouterCall, answer: ClientResponse) -> Heard:
    reply = _REPLIES.get(answer.status)
    if reply is None:
        refused = answer.status in (401, 403)
        why = "it refuses our credentials" if refused else f"it answers with {answer.status}"
        return Heard(call, Reply.SILENT, why=why)
    raw = bytearray()
    async for chunk in answer.content.iter_any():
        raw += chunk
        if len(raw) > LARGEST:
            return Heard(call, Reply.SILENT, why="its response is too long")
    try:
        reported = RouterStatus.from_json(json.loads(raw))
    except (ValueError, RecursionError):
        return Heard(call, Reply.SILENT, why="its response is not from a router's management API")
    return Heard(call, reply, reported, reported.message)
