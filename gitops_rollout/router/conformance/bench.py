"""The test bench: a client for the router under test, which every conformance check receives.

It builds and sends policies, reads the router's status, and sends inference requests through the router to
the fake workers.
"""

import asyncio
import json
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import count

from aiohttp import ClientError, ClientResponse, ClientSession

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.router.status import RouterStatus
from gitops_rollout.router.conformance.fake_workers import FakeWorker, TracedRequest

REVISION_WITHOUT_WORKERS = "conformance-nobody"
"""The name of a revision that has no workers."""


class Broken(Exception):
    """The router violates a clause. The message describes what was observed."""


class NotTested(Exception):
    """A check cannot reach a verdict. The message gives the reason and the remedy."""


@dataclass(frozen=True, slots=True)
class Target:
    """The addresses and credentials of the router under test."""

    policy_url: str
    """The URL of the policy endpoint of the management API."""
    request_url: str | None = None
    """The base URL for inference requests, if known."""
    readiness_url: str | None = None
    """The URL of the readiness probe, if known."""
    token: str = ""
    tls_context: ssl.SSLContext | None = None
    """The TLS context, with the client certificate if there is one."""
    anonymous_tls_context: ssl.SSLContext | None = None
    """A TLS context with the same trusted authorities and no client certificate."""
    server_name: str | None = None
    revision: str = ""
    disaggregated: bool = False
    timeout_seconds: float = 10
    """The number of seconds to wait for an expected effect."""


@dataclass(frozen=True, slots=True)
class ApiResponse:
    """A response of the management API. `reported` is None if the body is not a router status."""

    status: int
    reported: RouterStatus | None = None

    @property
    def accepted(self) -> bool:
        """Return whether the status is 2xx, which means that the policy was accepted."""
        return 200 <= self.status < 300

    def __str__(self) -> str:
        held = f" with policy version {self.reported.version}" if self.reported is not None else ""
        return f"the router returns {self.status}{held}"


@dataclass(frozen=True, slots=True)
class RequestOutcome:
    """The outcome of an inference request: its status, and whether the response was complete."""

    status: int
    complete: bool


@dataclass
class Bench:
    """A router under test and its fake workers."""

    target: Target
    client: ClientSession
    requests: dict[str, TracedRequest] = field(default_factory=dict)
    workers: list[FakeWorker] = field(default_factory=list)
    revision: str = ""
    """The router's own revision."""
    revision_a: str = "conformance-one"
    revision_b: str = "conformance-other"
    """`revision_a` and `revision_b` are two revisions that have workers, either fake or the router's own."""
    restart: Callable[[], Awaitable[None]] | None = None
    last_version: int = 0
    """The highest policy version used so far."""
    _request_numbers: Iterator[int] = field(default_factory=count)

    def build_policy(self, worker_revision: str | None, version: int | None = None) -> Object:
        """Build a policy that binds the router to a revision's workers, or omits the router for None.

        The version defaults to the next unused one.
        """
        self.last_version = self.last_version + 1 if version is None else max(self.last_version, version)
        names = ("prefillRevision", "decodeRevision") if self.target.disaggregated else ("workerRevision",)
        binding: Object = {"routerRevision": self.revision, **dict.fromkeys(names, worker_revision)}
        return {
            "policyVersion": str(self.last_version if version is None else version),
            "releaseGroup": "conformance",
            "default": {"workerRevision": self.revision_a},
            "routerRevisionBindings": [binding] if worker_revision is not None else [],
        }

    async def put(self, policy: Object | bytes) -> ApiResponse:
        """PUT a policy, given as an object or as raw bytes."""
        body = policy if isinstance(policy, bytes) else json.dumps(policy).encode()
        return await self.call_api("PUT", self.target.policy_url, body)

    async def get_status(self) -> ApiResponse:
        """GET the router's status."""
        return await self.call_api("GET", self.target.policy_url)

    async def call_api(
        self,
        method: str,
        url: str,
        body: bytes | None = None,
        token: str | None = None,
        *,
        with_certificate: bool = True,
    ) -> ApiResponse:
        """Call the management API. `token` defaults to the valid one. Raise ClientError on failure."""
        status, raw = await self._send_api_request(
            method, url, body, self.target.token if token is None else token, with_certificate
        )
        try:
            return ApiResponse(status, RouterStatus.from_json(json.loads(raw)))
        except ValueError:
            return ApiResponse(status)

    async def put_json(self, url: str, body: Object) -> int:
        """PUT a JSON body to another endpoint of the management API, and return the status code."""
        status, _ = await self._send_api_request(
            "PUT", url, json.dumps(body).encode(), self.target.token, with_certificate=True
        )
        return status

    async def _send_api_request(
        self, method: str, url: str, body: bytes | None, token: str, with_certificate: bool
    ) -> tuple[int, bytes]:
        """Send one request to the management API; return the status code and the body."""
        context = self.target.tls_context if with_certificate else self.target.anonymous_tls_context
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
        ) as response:
            return response.status, await response.read()

    async def bind(self, worker_revision: str) -> None:
        """Bind the router to a revision and wait until requests arrive there. Raise NotTested otherwise."""
        response = await self.put(self.build_policy(worker_revision))
        if not response.accepted:
            raise NotTested(f"the router refuses a policy that binds it to {worker_revision}: {response}")

        async def arrives() -> bool:
            request = self.new_request()
            request.may_finish.set()
            await self.send(request)
            return request.revisions == {worker_revision}

        if not await self.poll_until(arrives):
            raise NotTested(
                f"the router is bound to {worker_revision}, but requests do not reach those workers"
            )

    def new_request(self, refusals: int = 0) -> TracedRequest:
        """Create an unsent request, which the first `refusals` workers will reject with 503."""
        request = TracedRequest(f"conformance-{next(self._request_numbers)}", refusals)
        self.requests[request.name] = request
        return request

    def release_responses(self) -> None:
        """Let the workers finish all paused responses."""
        for request in self.requests.values():
            request.may_finish.set()

    async def send(self, request: TracedRequest) -> RequestOutcome:
        """Send a request and read the whole response."""
        async with self.open_request(request) as response:
            try:
                return RequestOutcome(response.status, (await response.read()).endswith(b"[DONE]\n\n"))
            except ClientError:
                return RequestOutcome(response.status, complete=False)

    @asynccontextmanager
    async def open_request(self, request: TracedRequest) -> AsyncIterator[ClientResponse]:
        """Send a request and yield the streaming response. Leaving the block disconnects."""
        if self.target.request_url is None:
            raise NotTested("this check sends requests: add --requests URL")
        if not self.workers:
            raise NotTested("this check needs test workers: use --register COMMAND, not --known")
        body = {"model": "conformance", "prompt": request.name, "stream": True}
        async with self.client.post(f"{self.target.request_url}/v1/completions", json=body) as response:
            yield response

    async def poll_until(self, condition: Callable[[], Awaitable[bool]]) -> bool:
        """Poll a condition; return whether it became true before the timeout."""
        try:
            async with asyncio.timeout(self.target.timeout_seconds):
                while not await condition():
                    await asyncio.sleep(0.01)
        except TimeoutError:
            return False
        return True

    async def wait_for(self, event: asyncio.Event) -> bool:
        """Wait for an event; return whether it was set before the timeout."""
        try:
            async with asyncio.timeout(self.target.timeout_seconds):
                await event.wait()
        except TimeoutError:
            return False
        return True
