"""The management API: get and put the routing policy, and list, register and remove workers.

It is served on its own port, behind `Authentication`.

A policy is refused (422) only for the workers of the router's own revision, so that a dead candidate cannot
block stable's routers.
"""

import logging
from collections.abc import Collection
from dataclasses import dataclass

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.router_settings import ROUTER_POLICY_PATH
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.router.policy_schema import parse_router_policy
from gitops_rollout.api.router.status import WORKERS_PATH
from gitops_rollout.router.reference.health_probe import HealthProbe
from gitops_rollout.router.reference.policy import Conflict, RoutingPolicy
from gitops_rollout.router.reference.registration import read_registration
from gitops_rollout.router.reference.state import Router, Unroutable
from gitops_rollout.router.reference.workers import Worker

MAX_BODY_BYTES = 64 * 2**10
"""The maximum size of a request body in bytes. A policy for two revisions has a few hundred."""

_STATUS_BY_ERROR = {Conflict: 409, Unroutable: 422}

log = logging.getLogger("gitops_rollout.router")


@dataclass(slots=True)
class ManagementApi:
    """The request handlers of the management API."""

    router: Router
    probe: HealthProbe
    _last_logged: str = ""

    @property
    def app(self) -> Starlette:
        """Build the ASGI application. It does no authentication itself."""
        return Starlette(
            routes=[
                Route(ROUTER_POLICY_PATH, self.get_policy, methods=["GET"]),
                Route(ROUTER_POLICY_PATH, self.put_policy, methods=["PUT"]),
                Route(WORKERS_PATH, self.list_workers, methods=["GET"]),
                Route(WORKERS_PATH + "/{name}", self.register_worker, methods=["PUT"]),
                Route(WORKERS_PATH + "/{name}", self.remove_worker, methods=["DELETE"]),
            ],
            max_body_size=MAX_BODY_BYTES,
        )

    async def get_policy(self, _: Request) -> Response:
        """Return the router's status, including its policy version."""
        return self._answer(200)

    async def put_policy(self, request: Request) -> Response:
        """Validate a policy and apply it atomically."""
        parsed = parse_router_policy(await request.body())
        if isinstance(parsed, tuple):
            return self._respond_to_put("?", 400, _format_problems(parsed))
        policy = RoutingPolicy.from_model(parsed)
        chosen = policy.worker_revisions(self.router.revision, self.router.roles)
        # Probe the selected workers first: their known health may be a few seconds old.
        await self.probe.probe_all(
            worker for worker in self.router.workers if worker.revision in chosen.values()
        )
        try:
            self.router.take(policy)
        except (Conflict, Unroutable) as error:
            return self._respond_to_put(parsed.policy_version, _STATUS_BY_ERROR[type(error)], str(error))
        return self._respond_to_put(parsed.policy_version, 200)

    async def list_workers(self, _: Request) -> Response:
        """List the workers."""
        return JSONResponse([_worker_json(worker) for worker in self.router.workers])

    async def register_worker(self, request: Request) -> Response:
        """Register a worker or renew its registration, and probe its health at once."""
        parsed = read_registration(await request.body())
        if isinstance(parsed, tuple):
            return JSONResponse({"message": _format_problems(parsed)}, 400)
        workers = self.router.workers
        expires_at = workers.clock() + parsed.ttl_seconds
        new = Worker(request.path_params["name"], parsed.url, parsed.revision, parsed.role, expires_at)
        worker = workers.register(new)
        await self.probe.probe_all([worker])
        return JSONResponse(_worker_json(worker))

    async def remove_worker(self, request: Request) -> Response:
        """Remove a worker. Its requests in flight continue."""
        was_registered = self.router.workers.remove(request.path_params["name"])
        return Response(status_code=204 if was_registered else 404)

    def _respond_to_put(self, version: str, status: int, message: str = "") -> Response:
        """Log and answer a policy update.

        Clients resend the same policy constantly, so repeats are not logged.
        """
        line = f"policy {version}: {message or 'accepted'}"
        if line != self._last_logged:
            log.info("%s", line)
        self._last_logged = line
        return self._answer(status, message)

    def _answer(self, status: int, message: str = "") -> Response:
        """Build a response whose body is the router's status."""
        return JSONResponse(self.router.status(message).to_json(), status)


def _format_problems(problems: Collection[Problem]) -> str:
    return "; ".join(
        f"{problem.path}: {problem.message}" if problem.path else problem.message for problem in problems
    )


def _worker_json(worker: Worker) -> Object:
    return {
        "name": worker.name,
        "url": worker.url,
        "revision": worker.revision,
        "role": worker.role,
        "routable": worker.routable,
        "inFlight": worker.in_flight,
    }
