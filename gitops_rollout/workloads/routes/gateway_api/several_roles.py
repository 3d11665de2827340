"""Record which roles the generated pools select, and warn if they omit pods that the user's pool has."""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.modelserving.observation.pod_labels import list_listening_workers
from gitops_rollout.workloads.routes.gateway_api.target_port import pod_port
from gitops_rollout.workloads.routes.kthena.selection import ENTRY_LABEL
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.routes.route_input import RouteInput
from gitops_rollout.workloads.routes.validation import invalid_policy

_NARROWED = "POOL_NARROWED"


def with_pool_roles(route_input: RouteInput, gateway: Gateway) -> Gateway:
    """Add the roles that share an InferencePool with the route's component."""
    if gateway.backend is not Backend.POOL:
        return gateway
    roles = route_input.roles
    named = [name for kind, name in gateway.backends if kind == Backend.POOL]
    shared = roles.list_shared(route_input.neighbours, named)
    members = {role for pool in shared if gateway.component in pool for role in pool}
    if not members:
        return gateway
    names_component = bool(route_input.routing.gateway.component)
    return replace(
        gateway,
        pool_roles={role: role in members for role in sorted(roles.endpoints)},
        names_component=names_component,
        port=gateway.port or (None if names_component or named else _find_pool_port(route_input, gateway)),
    )


def _find_pool_port(route_input: RouteInput, gateway: Gateway) -> int | None:
    """The port that all roles share is often a sidecar's, which would not be the default."""
    ports = {pod_port(pool) for _, pool in _list_user_backends(route_input, gateway)}
    port = ports.pop() if len(ports) == 1 else None
    return port if isinstance(port, int) else None


def _list_user_backends(route_input: RouteInput, gateway: Gateway) -> Iterator[tuple[str, Object]]:
    """Yield the titles and values of the backends that the pools stand for. Without a route, any pool."""
    neighbours = route_input.neighbours
    pools = [(Backend.POOL.value, name) for name in sorted(neighbours.loaders.get(Backend.POOL, ()))]
    roles = route_input.roles
    for kind, name in gateway.backends or pools:
        if gateway.component in roles.behind(neighbours.get(kind, name)):
            yield f"{kind} {name}", neighbours.get(kind, name)


def pool_role_problems(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    """With `component`, the policy may have a route from before, which must stay valid."""
    if gateway.pool_roles and route_input.rolls_by_component and not gateway.names_component:
        members = " and ".join(role for role, is_held in gateway.pool_roles.items() if is_held)
        yield invalid_policy(
            "strategy",
            f"under RoleRollingUpdate, no pool can hold {members} of one revision; write strategy: Parallel",
        )


def warn_of_narrowed_pools(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    """Warn of the roles that get requests through the user's backend, but may get none through the pools."""
    component = gateway.component
    if gateway.pool_roles and gateway.names_component:
        others = [role for role, is_held in gateway.pool_roles.items() if is_held and role != component]
        strategy = ", and write strategy: Parallel" if route_input.rolls_by_component else ""
        message = (
            f"{component} shares its InferencePool with {' and '.join(others)}. The pools of a new route "
            f"hold them all, but a route that was attached with only {component} leaves the others without "
            f"requests. Remove component{strategy}: the route then moves to whole pools, and no model server "
            "restarts"
        )
        yield Problem(path="gateway.component", code=_NARROWED, message=message)
    for title, backend in _list_user_backends(route_input, gateway):
        selector, port = backend_selector(backend), pod_port(backend)
        if workers := list_listening_workers(route_input.source_text, selector, port):
            message = (
                f"{title} also selects the workers of {' and '.join(workers)}, but each revision's pool "
                "holds only entry pods. If they take requests, make them a role of their own. Otherwise "
                f"remove their port {port}, or select {ENTRY_LABEL}"
            )
            yield Problem(path="route", code=_NARROWED, message=message)
        others = [role for role in route_input.roles.behind(backend) if role != component]
        if others and gateway.backend is Backend.SERVICE:
            message = (
                f"{title} also selects {' and '.join(others)}, but each revision's Service selects only "
                f"{component}. For all of them, write backend: InferencePool with an endpoint picker"
            )
            yield Problem(path="gateway.backend", code=_NARROWED, message=message)
