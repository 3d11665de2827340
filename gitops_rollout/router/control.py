"""The management API: what routers are told, and which workers there are. It has a port of its own."""

import logging
from collections.abc import Collection
from dataclasses import dataclass

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.router_api import WORKERS
from gitops_rollout.api.router_terms import PATH
from gitops_rollout.api.routing_document import read_routing
from gitops_rollout.api.values import Object
from gitops_rollout.router.policy import Conflict, Policy
from gitops_rollout.router.probe import HealthProbe
from gitops_rollout.router.registration import read_registration
from gitops_rollout.router.router import Router, Unroutable
from gitops_rollout.router.workers import Worker

LARGEST = 64 * 2**10
"""Bytes of a body; a policy of two revisions has a few hundred."""

_REFUSED = {Conflict: 409, Unroutable: 422}

log = logging.getLogger("gitops_rollout.router")


@dataclass(slots=True)
class Control:
    """What may be asked and told there."""

    router: Router
    probe: HealthProbe
    _logged: str = ""

    @property
    def app(self) -> Starlette:
        """Give the application; authentication.py decides who may call it."""
        return Starlette(
            routes=[
                Route(PATH, self.get_policy, methods=["GET"]),
                Route(PATH, self.put_policy, methods=["PUT"]),
                Route(WORKERS, self.listed, methods=["GET"]),
                Route(WORKERS + "/{name}", self.registered, methods=["PUT"]),
                Route(WORKERS + "/{name}", self.forgotten, methods=["DELETE"]),
            ],
            max_body_size=LARGEST,
        )

    async def get_policy(self, _: Request) -> Response:
        """Say which policy is held, and where the router stands."""
        return self._answer(200)

    async def put_policy(self, request: Request) -> Response:
        """Take a policy, whole or not at all."""
        read = read_routing(await request.body())
        if isinstance(read, tuple):
            return self._heard("?", 400, _said(read))
        policy = Policy.of(read)
        chosen = policy.chosen(self.router.revision, self.router.roles)
        # What is known of them may be some seconds old.
        await self.probe.each(one for one in self.router.workers if one.revision in chosen.values())
        try:
            self.router.take(policy)
        except (Conflict, Unroutable) as error:
            return self._heard(read.policy_version, _REFUSED[type(error)], str(error))
        return self._heard(read.policy_version, 200)

    async def listed(self, _: Request) -> Response:
        """List the workers."""
        return JSONResponse([_worker(one) for one in self.router.workers])

    async def registered(self, request: Request) -> Response:
        """Take in a worker, or renew it; it is asked at once whether it answers."""
        read = read_registration(await request.body())
        if isinstance(read, tuple):
            return JSONResponse({"message": _said(read)}, 400)
        workers = self.router.workers
        until = workers.clock() + read.ttl_seconds
        new = Worker(request.path_params["name"], read.url, read.revision, read.role, until)
        worker = workers.register(new)
        await self.probe.each([worker])
        return JSONResponse(_worker(worker))

    async def forgotten(self, request: Request) -> Response:
        """Send a worker nothing more; what it is answering goes on."""
        known = self.router.workers.forget(request.path_params["name"])
        return Response(status_code=204 if known else 404)

    def _heard(self, version: str, status: int, message: str = "") -> Response:
        """Answer a policy that came; the same again, which comes all the time, is logged once."""
        line = f"policy {version}: {message or 'taken'}"
        if line != self._logged:
            log.info("%s", line)
        self._logged = line
        return self._answer(status, message)

    def _answer(self, status: int, message: str = "") -> Response:
        return JSONResponse(self.router.status(message).to_json(), status)


def _said(problems: Collection[Problem]) -> str:
    return "; ".join(f"{one.path}: {one.message}" if one.path else one.message for one in problems)


def _worker(one: Worker) -> Object:
    return {
        "name": one.name,
        "url": one.url,
        "revision": one.revision,
        "role": one.role,
        "routable": one.routable,
        "inFlight": one.busy,
    }
