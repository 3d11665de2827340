"""Deliberately broken router parts. Each violates exactly one conformance clause."""

import asyncio
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from types import SimpleNamespace
from typing import Any, cast

from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.api.router.status import RouterStatus
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.management_api import ManagementApi
from gitops_rollout.router.reference.policy import RoutingPolicy
from gitops_rollout.router.reference.proxy import IncomingRequest, Proxy
from gitops_rollout.router.reference.state import PREFILL, Router


class TakesLowerVersions(Router):
    def take(self, new: RoutingPolicy) -> None:
        if new.version < self.policy.version:
            self.policy = replace(self.policy, version=0)
        super().take(new)


class TakesAnotherBody(Router):
    def take(self, new: RoutingPolicy) -> None:
        if new.version == self.policy.version:
            self.policy = replace(self.policy, version=0)
        super().take(new)


class AcceptsUnknownWorkers(Router):
    """Accepts a policy that names unknown workers."""

    def lacking(self, policy: RoutingPolicy) -> str:
        return ""


class FallsBack(Router):
    """Uses the default binding when the policy does not name its revision."""

    @property
    def chosen(self) -> Mapping[str, str]:
        policy = self.policy
        default = policy.bindings.default if policy.bindings is not None else self.revision
        return super().chosen or policy.worker_revisions(default, self.roles)


class IgnoresBindings(Router):
    """Sends everything to the default revision, but still refuses requests if the policy does not name it."""

    @property
    def chosen(self) -> Mapping[str, str]:
        bindings = self.policy.bindings
        named = super().chosen
        return dict.fromkeys(named, bindings.default) if bindings is not None else {}


class MixesPairs(Router):
    """Always uses the default revision's prefill workers."""

    @property
    def chosen(self) -> Mapping[str, str]:
        chosen, bindings = super().chosen, self.policy.bindings
        return {**chosen, PREFILL: bindings.default} if chosen and bindings is not None else chosen


class CountsNothing(Router):
    """Always reports zero requests in flight."""

    def status(self, message: str = "") -> RouterStatus:
        reported = super().status(message)
        known = {
            name: replace(revision, in_flight=0) for name, revision in (reported.revisions or {}).items()
        }
        return replace(reported, revisions=known)


class OmitsVersion(ManagementApi):
    """Accepts a policy but omits the version from the response."""

    async def put_policy(self, request: Request) -> Response:
        answer = await super().put_policy(request)
        return JSONResponse({"accepted": True}) if answer.status_code == 200 else answer


class RejectsRepeatedPolicy(ManagementApi):
    """Rejects a repeated PUT of the same policy."""

    async def put_policy(self, request: Request) -> Response:
        before = self.router.policy.version
        answer = await super().put_policy(request)
        again = answer.status_code == 200 and self.router.policy.version == before
        return self._answer(409, "it is held already") if again else answer


def no_authentication(app: ASGIApp, *_: Any) -> ASGIApp:
    """Skip authentication."""
    return app


@dataclass
class _Wrapped:
    """Base class for ASGI apps that wrap the real proxy."""

    router: Router
    client: Any

    @property
    def proxy(self) -> Proxy:
        return Proxy(self.router, self.client)


class Buffers(_Wrapped):
    """Buffers the whole response instead of streaming it."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        held: list[Message] = []

        async def hold(message: Message) -> None:
            held.append(message)
            if message["type"] == "http.response.body" and not message.get("more_body"):
                for buffered in held:
                    await send(buffered)

        await self.proxy(scope, receive, hold)


class IgnoresDisconnect(_Wrapped):
    """Ignores client disconnects."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async def deaf() -> Message:
            message = await receive()
            if message["type"] == "http.disconnect":
                await asyncio.Event().wait()
            return message

        await self.proxy(scope, deaf, send)


class AbortsOnPolicyChange(_Wrapped):
    """Stops a response in progress when the policy changes."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        policy = self.router.policy

        async def stops(message: Message) -> None:
            if message["type"] == "http.response.start" or self.router.policy == policy:
                await send(message)

        await self.proxy(scope, receive, stops)


class AppliesPolicyLate(_Wrapped):
    """Routes the first request after a policy change by the previous policy."""

    former: Mapping[str, str] = {}

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        chosen = self.router.chosen
        former, self.former = self.former or chosen, chosen
        view = SimpleNamespace(chosen=chosen and former, workers=self.router.workers, roles=self.router.roles)
        await _Wrapped(cast(Router, view), self.client).proxy(scope, receive, send)


class ExposesManagementApi(_Wrapped):
    """Serves the policy endpoint on the request port too."""

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        control = ManagementApi(self.router, HealthProbe(self.client)).app
        await (control if scope["path"] == ROUTER_POLICY_PATH else self.proxy)(scope, receive, send)


class _LiveChoice(Mapping[str, str]):
    """A live view of the revisions that the router currently chooses."""

    def __init__(self, router: Router) -> None:
        self.router = router

    def __getitem__(self, role: str) -> str:
        return self.router.chosen[role]

    def __iter__(self) -> Iterator[str]:
        return iter(self.router.chosen)

    def __len__(self) -> int:
        return len(self.router.chosen)


class RetriesOnAnotherRevision(Proxy):
    """Chooses the revision anew when it retries a request."""

    async def _answer(self, request: IncomingRequest, chosen: Mapping[str, str], send: Send) -> None:
        await super()._answer(request, _LiveChoice(self.router), send)
