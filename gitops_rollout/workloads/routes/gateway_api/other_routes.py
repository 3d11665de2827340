"""Warn of the rules in other HTTPRoutes of the namespace that a canary rule would take requests from.

The service guards only the rules of a route that the workload names.
"""

from collections.abc import Iterable, Iterator

from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Gateway
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.ownership import list_rules
from gitops_rollout.workloads.routes.gateway_api.sharing import find_exposed
from gitops_rollout.workloads.routes.neighbours import count_conditions
from gitops_rollout.workloads.routes.route_input import RouteInput


def warn_of_exposed_rules(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    namespace = route_input.key.namespace
    neighbours = route_input.neighbours
    for route in gateway.routes:
        own = _list_hosts(route.parents, route.hostnames, namespace)
        lowest = min(map(count_conditions, route.matches))
        for name in (name for name, counts in neighbours.condition_counts.items() if counts > lowest):
            other = neighbours.get(HTTP_ROUTE, name)
            parents, hostnames = (sequence(at(other, "spec", field)) for field in ("parentRefs", "hostnames"))
            if name == route.replaces or own.isdisjoint(_list_hosts(parents, hostnames, namespace)):
                continue
            for index in find_exposed(list_rules(other), route.matches, route.header):
                message = (
                    f"with the header {route.header.name}, requests for spec.rules[{index}] of HTTPRoute "
                    f"{name} can reach the candidate of {route_input.key.name}. Put the rules of both into "
                    "one HTTPRoute and name it under route, or separate them by path or hostname"
                )
                yield Problem(
                    path="route" if route.replaces else "gateway", code="ROUTE_NOT_OWNED", message=message
                )


def _list_hosts(parents: Iterable[Json], hostnames: Iterable[Json], namespace: str) -> set[tuple[str, ...]]:
    """Pair each Gateway with each hostname. Between different hostnames, the more specific one wins."""
    hosts = [*map(text, hostnames)] or [""]
    return {
        (text(at(parent, "namespace")) or namespace, text(at(parent, "name")), host)
        for parent in parents
        for host in hosts
    }
