"""Check what Kthena's router needs in order to serve an HTTPRoute with InferencePools.

The router knows only the pods that some ModelServer selects, so a pool is empty without one. It also tries
its ModelRoutes first, so a request that one of them matches never reaches the HTTPRoute.
"""

from collections.abc import Iterable, Iterator

from gitops_rollout.api.json_values import Json, at, sequence
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import NamespacedName, RouterObjects
from gitops_rollout.workloads.routes.kthena.precedence import gateways_of, serves_any
from gitops_rollout.workloads.routes.route_input import RouteInput

NO_MODEL_SERVER = "Kthena's router sees only pods that a ModelServer selects"


def why_overridden(
    objects: RouterObjects, servers: Iterable[NamespacedName], parents: Iterable[Json], namespace: str
) -> str:
    """Explain that a ModelRoute on the same Gateway sends requests to these ModelServers; else return ""."""
    gateways = gateways_of(parents, namespace)
    for key in (key for server in servers for key in objects.routes_to(server)):
        own_parents = gateways_of(sequence(at(objects.routes[key], "spec", "parentRefs")), key[0])
        if serves_any(objects, key[0], own_parents, gateways):
            return (
                f"ModelRoute {key[1]} wins over any HTTPRoute and reaches every revision, whatever the "
                f"weights. Write route: ModelRoute/{key[1]} instead, or remove it"
            )
    return ""


def pool_support_problems(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    """Refuse an HTTPRoute that a ModelRoute of the source overrides."""
    servers, namespace = _servers(route_input), route_input.key.namespace
    if why := why_overridden(route_input.router_objects, servers, gateway.parents, namespace):
        yield Problem(path="gateway.implementation", code="ROUTE_NOT_OWNED", message=why)


def pool_support_warnings(route_input: RouteInput) -> Iterator[Problem]:
    """Warn if the source has no ModelServer for the workload. The cluster may still have one."""
    if not _servers(route_input):
        message = f"{NO_MODEL_SERVER}. The source has none for {route_input.key.name}: add one"
        yield Problem(path="gateway.implementation", code="MODEL_SERVER_MISSING", message=message)


def _servers(route_input: RouteInput) -> list[NamespacedName]:
    endpoints = selection.role_endpoints(route_input.kind, route_input.source_text, route_input.key.name)
    return selection.servers_of(route_input.router_objects, route_input.key, endpoints)
