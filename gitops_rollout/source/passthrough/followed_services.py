"""Find the Services whose selectors a Parallel rollout rewrites to keep their addresses working."""

from collections.abc import Collection, Iterable, Sequence

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.ways_in import selects
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.observation.ports import PodPorts, is_for_metrics, list_client_ports, target_of
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import renamed_exposure
from gitops_rollout.workloads.routes.gateway_api.serving_part import find_serving
from gitops_rollout.workloads.routes.neighbours import Neighbours, backend_selector


def list_addresses(kind: Kind, key: WorkloadKey, spec: Object) -> dict[str, str]:
    """Map each Service that the controller creates for clients of the object `key` to its component."""
    kind = kind.under(Strategy.PARALLEL)
    endpoints = {name: kind.endpoint(spec, key.name, name) for name in kind.components(spec)}
    return {found.service: name for name, found in endpoints.items() if found and found.service}


def describe_keeping(service: str) -> str:
    return f"Write `route: Service/{service}` in the RevisionRollout, which keeps that address working"


def serves_clients(service: Object, pods: Sequence[PodLabels], endpoint: Endpoint, route: Gateway) -> bool:
    """Return whether a Service takes requests for these pods, whatever their revision, and can be edited."""
    selector = backend_selector(service)
    if is_for_discovery(service) or is_encrypted(service) or not selects(selector, pods):
        return False
    if any(selector.keys() & pod.hashes for pod in pods):
        return False
    serving = [route.port] if route.port else endpoint.serving_ports
    return may_reach_ports(service, serving) or bool(list_proxy_ports(service, endpoint, PodPorts()))


def is_for_discovery(service: Object) -> bool:
    """Return whether pods find each other by a headless Service, which they must before they have traffic."""
    spec = mapping(service.get("spec"))
    return spec.get("clusterIP") == "None" and bool(
        spec.get("publishNotReadyAddresses") or not spec.get("ports")
    )


def list_proxy_ports(service: Object, endpoint: Endpoint, pods: PodPorts) -> list[int]:
    """Return the sidecars' ports that may get a Service's requests. `pods` adds named and undeclared ones."""
    if is_for_metrics(service.get("metadata")):
        return []
    numbers = (pods.resolve(target_of(port)) for port in list_client_ports(service))
    others = (port for port in numbers if port and not endpoint.ports.get(port))
    has_sidecar = len(pods.containers) > 1
    return [port for port in others if port in endpoint.ports or (has_sidecar and not pods.is_closed(port))]


def may_reach_ports(service: Object, ports: Collection[Json]) -> bool:
    """Return whether a Service may lead to one of these pod ports, unlike one for a metrics port."""
    targets = (target_of(port) for port in sequence(at(service, "spec", "ports")))
    return not ports or any(isinstance(target, str) or target in ports for target in targets)


def forecast_followed(
    source: Source,
    key: WorkloadKey,
    route: Gateway | None,
    specs: Iterable[Object],
    *,
    has_probe: bool = True,
) -> frozenset[str]:
    """Predict the Services that follow a Parallel rollout between revisions with these `specs`."""
    if route is None:
        return frozenset()
    kind = source.kinds[key.kind].under(Strategy.PARALLEL)
    followed = set(route.services)
    written = source.passthrough.neighbours(key.namespace) if source.publishes_passthrough else Neighbours()
    owners = source.passthrough.pod_owners(key.namespace, source.specs)
    for spec in specs:
        followed.update(list_addresses(kind, key, spec))
        if (endpoint := kind.endpoint(spec, key.name, route.component)) is None:
            continue
        pods = find_serving(kind, key, spec, route.component, endpoint).pods
        for name, service in written.list_selecting("Service", pods):
            selector = backend_selector(service)
            if (
                serves_clients(service, pods, endpoint, route)
                and (has_probe or not selects(selector, renamed_exposure(spec, key, f"new-{key.name}").pods))
                and not owners.list_others(f"{key.kind} {key.name}", selector)
            ):
                followed.add(name)
    return frozenset(followed)


def forecast_under(source: Source, key: WorkloadKey, policy: Policy, spec: Object) -> frozenset[str]:
    """Predict the Services that follow the next rollout of `spec` under a policy."""
    has_probe = any(check.probe for step in policy.steps for check in step.checks)
    route = policy.gateway if is_parallel(policy.strategy) else None
    return forecast_followed(source, key, route, [spec], has_probe=has_probe)
