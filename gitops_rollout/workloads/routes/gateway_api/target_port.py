"""Find the pod port to which the user's own HTTPRoute sends a workload's requests."""

from collections.abc import Iterator, Sequence

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import backend_refs
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.routes.route_input import RouteInput


def backend_port(route_input: RouteInput, references: Sequence[Object] | None = None) -> int | None:
    """Return the port of the user's backends; None if it is unknown, or is the engine's only port anyway."""
    endpoint = route_input.endpoint
    if endpoint is None or endpoint.pool:
        return None
    references = backend_refs(route_input.route) if references is None else references
    ports = {port for reference in references for port in pod_ports(route_input, reference)}
    engine_ports = {port for port, is_main in endpoint.ports.items() if is_main}
    return ports.pop() if len(ports) == 1 and ports != engine_ports else None


def pod_ports(route_input: RouteInput, reference: Object) -> Iterator[int]:
    """Yield the port of the workload's pods behind a `backendRef`, if the source defines that backend."""
    endpoint = route_input.endpoint
    backend = route_input.neighbours.get(
        text(reference.get("kind")) or "Service", text(reference.get("name"))
    )
    is_local = reference.get("namespace") in (None, route_input.key.namespace)
    if endpoint is None or not is_local or not _may_select(backend, endpoint):
        return
    port = pod_port(backend, reference.get("port"))
    if isinstance(port, str):
        yield from ports_named(
            port, route_input.kind.components(route_input.source_text)[route_input.component]
        )
    elif isinstance(port, int):
        yield port


def pod_port(backend: Object, service_port: Json = None) -> Json:
    """Return the number or name of the pod port behind an InferencePool, or behind a port of a Service."""
    if backend.get("kind") == Backend.POOL:
        first = next(iter(sequence(at(backend, "spec", "targetPorts"))), None)
        return at(first, "number") or at(backend, "spec", "targetPortNumber")
    ports = [
        port for port in sequence(at(backend, "spec", "ports")) if service_port in (None, at(port, "port"))
    ]
    return at(ports[0], "targetPort") or at(ports[0], "port") if len(ports) == 1 else None


def _may_select(backend: Object, endpoint: Endpoint) -> bool:
    labels, selector = {**endpoint.labels, **endpoint.template_labels}, backend_selector(backend)
    # The controller sets more labels than the endpoint lists.
    return bool(selector) and all(
        labels[name] == value if name in labels else name.startswith(endpoint.label_prefix)
        for name, value in selector.items()
    )


def ports_named(name: str, value: Json) -> Iterator[int]:
    if at(value, "name") == name and isinstance(number := at(value, "containerPort"), int):
        yield number
    for member in value.values() if isinstance(value, dict) else sequence(value):
        yield from ports_named(name, member)
