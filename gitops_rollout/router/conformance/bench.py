"""The router that is tried: what it is told, what it answers, and requests that are sent through it."""

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import count

from aiohttp import ClientError, ClientResponse, ClientSession

from gitops_rollout.api.router_api import RouterStatus
from gitops_rollout.api.values import Object
from gitops_rollout.router.conformance.workers import Played, Request

NOBODY = "conformance-nobody"
"""A revision that has no workers."""


class Broken(Exception):
    """The router does not keep to a clause; the message says what was seen."""


class NotTested(Exception):
    """Nothing can be said of a clause; the message says why, and what to do."""


@dataclass(frozen=True, slots=True)
class Target:
    """Where a router is, and what it is shown. `requests`, `ready`: None where nobody says where."""

    control: str
    requests: str | None = None
    ready: str | None = None
    token: str = ""
    context: ssl.SSLContext | None = None
    """With the client certificate, where it is known by one."""
    stranger: ssl.SSLContext | None = None
    """The same trust without a certificate."""
    server_name: str | None = None
    revision: str = ""
    disaggregated: bool = False
    patience: float = 10


@dataclass(frozen=True, slots=True)
class Said:
    """What the management API answered; `reported` is None where that was no answer of one."""

    status: int
    reported: RouterStatus | None = None

    @property
    def taken(self) -> bool:
        """Say whether the policy was accepted."""
        return 200 <= self.status < 300

    def __str__(self) -> str:
        held = f", and holds version {self.reported.version}" if self.reported is not None else ""
        return f"it answers {self.status}{held}"


@dataclass(frozen=True, slots=True)
class Answered:
    """How a request ended: its status, and whether all of the answer came."""

    status: int
    whole: bool


@dataclass
class Bench:
    """A router under test, with the workers that are played for it."""

    target: Target
    client: ClientSession
    requests: dict[str, Request] = field(default_factory=dict)
    workers: list[Played] = field(default_factory=list)
    revision: str = ""
    """What the router is of."""
    one: str = "conformance-one"
    other: str = "conformance-other"
    """Two revisions whose workers it knows: they are played, or its own."""
    restart: Callable[[], Awaitable[None]] | None = None
    last: int = 0
    """The highest version that was put."""
    _names: "count[int]" = field(default_factory=count)

    def policy(self, chosen: str | None, version: int | None = None) -> Object:
        """Write a policy that binds the router to the workers of a revision; None: it is not named."""
        self.last = self.last + 1 if version is None else max(self.last, version)
        names = ("prefillRevision", "decodeRevision") if self.target.disaggregated else ("workerRevision",)
        binding: Object = {"routerRevision": self.revision, **dict.fromkeys(names, chosen)}
        return {
            "policyVersion": str(self.last if version is None else version),
            "releaseGroup": "conformance",
            "default": {"workerRevision": self.one},
            "routerRevisionBindings": [binding] if chosen is not None else [],
        }

    async def put(self, policy: Object | bytes) -> Said:
        """Put a policy, as it is or spelled out already."""
        body = policy if isinstance(policy, bytes) else json.dumps(policy).encode()
        return await self.said("PUT", self.target.control, body)

    async def held(self) -> Said:
        """Ask what the router holds."""
        return await self.said("GET", self.target.control)

    async def said(
        self,
        method: str,
        url: str,
        body: bytes | None = None,
        token: str | None = None,
        *,
        known: bool = True,
    ) -> Said:
        """Ask the management API; `known`: with the client certificate. Raises ClientError."""
        status, raw = await self._asked(
            method, url, body, self.target.token if token is None else token, known
        )
        try:
            return Said(status, RouterStatus.from_json(json.loads(raw)))
        except ValueError:
            return Said(status)

    async def put_json(self, url: str, body: Object) -> int:
        """Put something else to the management API; give the status of its answer."""
        return (await self._asked("PUT", url, json.dumps(body).encode(), self.target.token, known=True))[0]

    async def _asked(
        self, method: str, url: str, body: bytes | None, token: str, known: bool
    ) -> tuple[int, bytes]:
        context = self.target.context if known else self.target.stranger
        headers = {
            "Content-Type": "application/json",
            **({"Authorization": f"Bearer {token}"} if token else {}),
        }
        async with self.client.request(
            method,
            url,
            data=body,
            headers=headers,
            allow_redirects=False,
            ssl=context if context is not None else True,
            server_hostname=self.target.server_name if url.startswith("https:") else None,
        ) as answer:
            return answer.status, await answer.read()

    async def bound(self, chosen: str) -> None:
        """Bind the router to a revision, and wait until its requests go there; raises NotTested."""
        said = await self.put(self.policy(chosen))
        if not said.taken:
            raise NotTested(f"it refuses a policy that binds it to {chosen}: {said}")

        async def arrives() -> bool:
            request = self.request()
            request.goes_on.set()
            await self.sent(request)
            return request.revisions == {chosen}

        if not await self.until(arrives):
            raise NotTested(f"its requests do not reach the workers of {chosen} that it is bound to")

    def request(self, refusals: int = 0) -> Request:
        """Make a request that was not sent yet."""
        request = Request(f"conformance-{next(self._names)}", refusals)
        self.requests[request.name] = request
        return request

    def let_go(self) -> None:
        """End all answers that are held up."""
        for request in self.requests.values():
            request.goes_on.set()

    async def sent(self, request: Request) -> Answered:
        """Send a request, and read its whole answer."""
        async with self.opened(request) as answer:
            try:
                return Answered(answer.status, (await answer.read()).endswith(b"[DONE]\n\n"))
            except ClientError:
                return Answered(answer.status, whole=False)

    @asynccontextmanager
    async def opened(self, request: Request) -> AsyncIterator[ClientResponse]:
        """Send a request, and give its answer as far as it has come; who leaves the block hangs up."""
        if self.target.requests is None:
            raise NotTested("this check sends requests: add --requests URL")
        if not self.workers:
            raise NotTested("this check needs test workers: use --register COMMAND, not --known")
        body = {"model": "conformance", "prompt": request.name, "stream": True}
        async with self.client.post(f"{self.target.requests}/v1/completions", json=body) as answer:
            yield answer

    async def until(self, holds: Callable[[], Awaitable[bool]]) -> bool:
        """Say whether something comes to hold before the patience ends."""
        try:
            async with asyncio.timeout(self.target.patience):
                while not await holds():
                    await asyncio.sleep(0.01)
        except TimeoutError:
            return False
        return True

    async def happens(self, event: asyncio.Event) -> bool:
        """Say whether something happens before the patience ends."""
        try:
            async with asyncio.timeout(self.target.patience):
                await event.wait()
        except TimeoutError:
            return False
        return True
