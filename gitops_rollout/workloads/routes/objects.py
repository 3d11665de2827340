"""Render and read the generated traffic objects, whichever backend they belong to."""

from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, Gateway
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.routes.gateway_api import render as gateway_api
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import backend_refs
from gitops_rollout.workloads.routes.kthena.objects import MODEL_SERVER, target_names
from gitops_rollout.workloads.routes.kthena.render import render_model_route, render_model_server
from gitops_rollout.workloads.routes.pools import Pool, TrafficSplit


def render_route(key: WorkloadKey, gateway: Gateway, split: TrafficSplit) -> Object:
    """Render the HTTPRoute or the ModelRoute."""
    if gateway.model_routing is not None:
        return render_model_route(key, gateway, split)
    return gateway_api.render_route(key, gateway, split)


def render_pool(key: WorkloadKey, pool: Pool, gateway: Gateway | None = None) -> Object:
    """Render a pool as an InferencePool, Service or ModelServer, with the copied fields of `gateway`."""
    if pool.server is not None:
        return render_model_server(key, pool, pool.server, gateway)
    return gateway_api.render_pool(key, pool, gateway)


def route_backends(route: Json) -> frozenset[tuple[str, str]]:
    """Return the kind and name of each backend of an HTTPRoute or a ModelRoute."""
    if at(route, "kind") == MODEL_ROUTE:
        return frozenset((MODEL_SERVER, name) for name in target_names(route))
    return frozenset(
        (text(ref.get("kind")) or "Service", text(ref.get("name"))) for ref in backend_refs(route)
    )
