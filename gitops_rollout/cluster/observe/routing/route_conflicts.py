"""Check that a new HTTPRoute would neither take requests from another route nor lose its own to one.

A sample request is built for each hostname and match of the new route, and resolved by the Gateway API's
precedence rules against the live routes on the same Gateways.
"""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import Object, namespaced_name
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.cluster.observe.read_results import Listed, Unreadable
from gitops_rollout.cluster.observe.routing.route_acceptance import route_parents
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.workloads.routes.gateway_api.parents import ParentRef
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, request_for, route_request


def check_route_uncontested(route_settings: Gateway, namespace: str, routes: Listed) -> Finding:
    """Check that no other route serves the new route's requests, today or once the replaced route is gone.

    `route_settings` is the policy's description of the new route, not a Gateway object. Its `replaces` names
    the route that the user allows it to take over from. `routes` holds all HTTPRoutes of the cluster.
    """
    if isinstance(routes, Unreadable):
        return routes.finding
    findings = (_check_route(settings, namespace, routes) for settings in route_settings.routes)
    return next((finding for finding in findings if finding.answer is Answer.NO), Finding(Answer.YES))


def _check_route(route_settings: Gateway, namespace: str, routes: Sequence[Object]) -> Finding:
    gateways = {ParentRef.read(reference, namespace).namespaced_name for reference in route_settings.parents}
    same_gateway = [
        route for route in routes if gateways & {parent.namespaced_name for parent in route_parents(route)}
    ]
    replaced = [
        route for route in same_gateway if namespaced_name(route) == (namespace, route_settings.replaces)
    ]
    others = [
        route
        for route in same_gateway
        if route not in replaced and namespaced_name(route) != (namespace, route_settings.name)
    ]
    # Of two equal matches, the older route wins, and the new route will be the youngest.
    successors = [{**route, "metadata": {}} for route in replaced]
    for request in _sample_requests(route_settings):
        # If adding the other routes changes where a request goes, one of them serves it.
        if route_request([*replaced, *others], request) != route_request(replaced, request):
            other = next(route for route in others if route_request([route], request) is not None)
            message = (
                f"HTTPRoute {'/'.join(namespaced_name(other))} serves {request.host}{request.path} already"
            )
            return Finding(Answer.NO, message)
        if route_request([*successors, *others], request) != route_request(successors, request):
            winner = route_request(others, request)
            other = next(route for route in others if route_request([route], request) == winner)
            message = (
                f"HTTPRoute {'/'.join(namespaced_name(other))} also matches {request.host}{request.path}, "
                "and would take those requests because it is older than the generated route"
            )
            return Finding(Answer.NO, message)
    return Finding(Answer.YES)


def _sample_requests(route_settings: Gateway) -> Iterator[Request]:
    """Yield a sample request for every combination of hostname and match."""
    for host in route_settings.hostnames or ("any.example",):
        for match in route_settings.matches:
            yield request_for(host, match)
