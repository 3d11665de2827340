"""Choose the component of a graph to which a new route sends the requests."""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.json_values import mapping, text
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.workload import Spec
from gitops_rollout.source.derivation.routes import Route
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import FRONTEND_PORT
from gitops_rollout.workloads.dynamograph.observation.pod_labels import (
    component_endpoint,
    list_entry_components,
)
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.values import without


def with_frontend(route: Route, spec: Spec, preferred: Collection[str]) -> Route | None:
    """Point a graph's new route at the component in `preferred`, or else at its only frontend.

    Return None if there is no single one.
    """
    if spec.key.kind != GRAPH or "route" in route.fields:
        return route
    components, gateway = GraphManifest(spec.text).by_name(), mapping(route.fields.get("gateway"))
    frontends = _list_frontends(spec, preferred, text(gateway.get("component")))
    if len(frontends) != 1:
        return None
    component = components[frontends[0]]
    fields = dict(gateway)
    if component.name != gateway.get("component"):
        backend = Backend.POOL if component.type == "epp" else Backend.SERVICE
        fields = without(gateway, ("endpointPicker", "targetPort"))
        fields |= {"component": component.name, "backend": backend.value}
    endpoint = component_endpoint(spec.text, spec.key.name, component.name)
    if not component.type and endpoint and not endpoint.serving_ports:
        fields.setdefault("targetPort", FRONTEND_PORT)
    return replace(route, fields={**route.fields, "gateway": fields})


def lacks_single_frontend(spec: Spec, preferred: Collection[str]) -> bool:
    """Return whether this is a graph for which a new route could not choose a component."""
    return spec.key.kind == GRAPH and len(_list_frontends(spec, preferred)) != 1


def _list_frontends(spec: Spec, preferred: Collection[str], routed: str = "") -> list[str]:
    """Return the components to choose from. `routed` is the one that the route already names."""
    if named := [name for name in GraphManifest(spec.text).by_name() if name in preferred]:
        return named
    entries = list(list_entry_components(spec.text))
    return [routed] if entries and routed else entries


def explain_missing_frontend(spec: Spec) -> str:
    """Explain why `with_frontend` has found none."""
    if frontends := list_entry_components(spec.text):
        return f"{' and '.join(frontends)} accept requests. Choose one with --frontend NAME"
    return (
        "it has no frontend, so there are no requests to split. If one of its components does serve "
        "HTTP, name it with --frontend NAME"
    )
