"""Check that Kthena's router follows a workload's route.

The router writes no status, neither on ModelRoutes nor on HTTPRoutes and InferencePools. A route counts as
accepted when the cluster holds everything that the router needs to follow it, and nothing that overrides it.

For a ModelRoute, that means that it is applied, its ModelServers exist, and no older ModelRoute shadows one
of its rules. Without permission to list the whole cluster, only the route's own namespace is searched.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, sequence, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, Gateway
from gitops_rollout.cluster.observe.read_results import Listed, Live, Unreadable
from gitops_rollout.cluster.observe.sync_status import sync_status_of
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.traffic import routing
from gitops_rollout.workloads.routes.kthena.objects import (
    API_VERSION,
    MODEL_SERVER,
    RouterObjects,
    match_labels,
    routing_of,
    target_names,
)
from gitops_rollout.workloads.routes.kthena.pool_support import NO_MODEL_SERVER, why_overridden
from gitops_rollout.workloads.routes.kthena.precedence import rival_routes

KTHENA_TRAFFIC_KINDS = ((API_VERSION, MODEL_ROUTE), (API_VERSION, MODEL_SERVER))
type ListObjects = Callable[[str, str, str, Mapping[str, str]], Listed]
"""Lists objects by API version, kind, namespace and labels."""


@dataclass(frozen=True, slots=True)
class RouterView:
    """The live objects that Kthena's router routes by. They are only read for a workload that uses it."""

    objects: RouterObjects | Unreadable = field(default_factory=RouterObjects)
    template_pods: Listed = ()
    """The pods that the user's ModelServer selects. They are only read before the route is attached."""


def uses_model_route(state: State) -> bool:
    """Return whether a workload has or wants a ModelRoute, or still has a generated ModelServer."""
    routes = (routing.published_route(state), routing.wanted_route(state))
    pools = (*state.routed.pools, *state.routed.retiring) if state.routed is not None else ()
    return any(route and route.model_routing for route in routes) or any(pool.server for pool in pools)


def read_router_objects(list_objects: ListObjects, namespace: str) -> RouterObjects | Unreadable:
    """Read the ModelRoutes of all namespaces, or else of this one, and the ModelServers of this one."""
    routes = list_objects(API_VERSION, MODEL_ROUTE, "", {})
    if isinstance(routes, Unreadable):
        routes = list_objects(API_VERSION, MODEL_ROUTE, namespace, {})
    if isinstance(routes, Unreadable):
        return routes
    servers = list_objects(API_VERSION, MODEL_SERVER, namespace, {})
    if isinstance(servers, Unreadable):
        return servers
    return RouterObjects.index(
        (kind, (text(at(live, "metadata", "namespace")), name_of(live)), live)
        for kind, listed in ((MODEL_ROUTE, routes), (MODEL_SERVER, servers))
        for live in listed
    )


def read_router_view(
    objects: RouterObjects | Unreadable, list_objects: ListObjects, namespace: str, state: State
) -> RouterView:
    """Add the pods that the facts about a workload's route depend on."""
    if isinstance(objects, Unreadable):
        return RouterView(objects)
    wanted = routing.wanted_route(state)
    if wanted is None or wanted.model_routing is None or routing.published_route(state) is not None:
        return RouterView(objects)
    template = objects.servers.get((namespace, wanted.model_routing.server_name))
    labels = {label: text(value) for label, value in match_labels(at(template, "spec")).items()}
    return RouterView(objects, list_objects("v1", "Pod", namespace, labels) if labels else ())


def replaced_route(view: RouterView, namespace: str, state: State) -> list[Object]:
    """Return the user's ModelRoute if it is still in the cluster, although the generated one took over.

    It does not count during a rollout, whose rollback must not wait for it.
    """
    gateway, routed = routing.published_route(state), state.routed
    if gateway is None or gateway.model_routing is None or isinstance(view.objects, Unreadable):
        return []
    took_over = routed is not None and routed.stage == "alone" and _still_replaces(state, gateway)
    live = view.objects.routes.get((namespace, gateway.replaces))
    return [{**live, "kind": MODEL_ROUTE}] if live and took_over and state.candidate is None else []


def _still_replaces(state: State, published: Gateway) -> bool:
    wanted = routing.wanted_route(state)
    return wanted is not None and wanted.replaces == published.replaces


def check_model_route_accepted(published: Object, live: Live, view: RouterView, state: State) -> Finding:
    """Check that the generated ModelRoute and its ModelServers are live, and that no older route wins."""
    return next(_model_route_obstacles(published, live, view, state), None) or Finding(Answer.YES)


def _model_route_obstacles(
    published: Object, live: Live, view: RouterView, state: State
) -> Iterator[Finding]:
    status, objects, gateway = sync_status_of(published, live), view.objects, routing.published_route(state)
    if status.answer is not Answer.YES:
        yield status.finding
    if isinstance(objects, Unreadable):
        yield objects.finding
        return
    if not isinstance(live, dict) or state.routed is None or gateway is None or gateway.model_routing is None:
        return
    namespace = text(at(published, "metadata", "namespace"))
    for name in sorted(target_names(published) & {pool.name for pool in state.routed.pools}):
        if (namespace, name) not in objects.servers:
            yield Finding(Answer.NO, f"ModelServer {name} is not in the cluster")
    rivals = [key for key, wins in rival_routes(namespace, gateway, objects) if wins]
    if state.routed.stage == "alone" and (namespace, gateway.replaces) in objects.routes:
        rivals.append((namespace, gateway.replaces))
    for other_namespace, name in rivals:
        if _created(objects.routes[other_namespace, name]) <= _created(live):
            yield Finding(
                Answer.NO,
                f"ModelRoute {other_namespace}/{name} is older, so it gets the requests of {gateway.name}",
                inspect_command=f"kubectl get modelroute {name} -n {other_namespace} -o yaml",
            )


def check_model_route_uncontested(
    gateway: Gateway, namespace: str, view: RouterView, own_pods: Iterable[Object]
) -> Finding:
    """Check that attaching moves no request to another route, and takes none from another workload."""
    if (finding := check_no_rival_route(gateway, namespace, view.objects)).answer is not Answer.YES:
        return finding
    if isinstance(view.template_pods, Unreadable):
        return view.template_pods.finding
    if foreign := sorted({*map(name_of, view.template_pods)} - {*map(name_of, own_pods)}):
        name = routing_of(gateway).server_name
        message = f"ModelServer {name} also selects {foreign[0]}, which would lose its traffic"
        return Finding(Answer.NO, message)
    return Finding(Answer.YES)


def check_no_rival_route(gateway: Gateway, namespace: str, objects: RouterObjects | Unreadable) -> Finding:
    """Check that no other ModelRoute matches all requests of a rule that leads to the workload."""
    if isinstance(objects, Unreadable):
        return objects.finding
    for key, takes_all in rival_routes(namespace, gateway, objects):
        if takes_all:
            return Finding(
                Answer.NO, f"ModelRoute {'/'.join(key)} matches the same requests, and the oldest wins"
            )
    return Finding(Answer.YES)


def check_pools_served(route: Object, state: State, view: RouterView, pods: Iterable[Object]) -> Finding:
    """Check that the router follows an HTTPRoute to the pods of its pools."""
    selectors = [pool.selector for pool in (state.routed.pools if state.routed else ()) if pool.ours]
    selected = [pod for pod in pods if any(_selects(selector, pod) for selector in selectors)]
    namespace, parents = text(at(route, "metadata", "namespace")), sequence(at(route, "spec", "parentRefs"))
    return check_pods_served(selected, parents, namespace, view.objects)


def check_pods_served(
    pods: Iterable[Object], parents: Sequence[Json], namespace: str, objects: RouterObjects | Unreadable
) -> Finding:
    """Check that the router knows these pods, and that no ModelRoute on these Gateways reaches them."""
    if isinstance(objects, Unreadable):
        return objects.finding
    for pod in pods:
        servers = [
            key for key, server in objects.servers.items() if _selects(match_labels(server.get("spec")), pod)
        ]
        if not servers:
            return Finding(Answer.NO, f"{NO_MODEL_SERVER}. None selects {name_of(pod)}: add one")
        if why := why_overridden(objects, servers, parents, namespace):
            return Finding(Answer.NO, why)
    return Finding(Answer.YES)


def _selects(labels: Mapping[str, Json], pod: Object) -> bool:
    return labels.items() <= mapping(at(pod, "metadata", "labels")).items()


def _created(value: Object) -> str:
    return text(at(value, "metadata", "creationTimestamp"))
