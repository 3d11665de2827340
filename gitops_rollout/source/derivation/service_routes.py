"""Find the Services that can be the route of a workload without a Gateway, or propose a new one."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain, count

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, name_of, namespace_of, sequence
from gitops_rollout.api.policy.gateway import SERVICE_ROUTE, Backend
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.derivation.frontend import explain_missing_frontend, with_frontend
from gitops_rollout.source.derivation.routes import Route, RouteFinder
from gitops_rollout.source.derivation.server_ports import find_port
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.bypasses import serving_part
from gitops_rollout.source.passthrough.followed_services import (
    is_for_discovery,
    list_proxy_ports,
    may_reach_ports,
)
from gitops_rollout.source.passthrough.ways_in import selects
from gitops_rollout.workloads.dynamograph.observation.pod_labels import list_entry_components
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.modelserving.observation.pod_labels import find_server_container
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.owner_label import OWNER_LABEL
from gitops_rollout.workloads.observation.pod_labels import Exposure
from gitops_rollout.workloads.observation.ports import (
    Listener,
    PodPorts,
    is_for_metrics,
    list_client_ports,
    target_of,
)
from gitops_rollout.workloads.routes.gateway_api.target_port import pod_port
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.values import without

_PROXY = re.compile("proxy|auth|envoy|nginx|caddy|rout")
_POD_DISCOVERY = re.compile(r"pod-ip .*--k8s-label-selector[= ](\S+)")
"""The arguments with which the router of vLLM's production stack watches pods."""


def find_service_routes(
    finder: RouteFinder, spec: Spec, frontends: Collection[str] = (), *, may_add: bool = False
) -> list[Route]:
    """Return all Services of the serving component as one route, and then fewer, in case one is refused.

    With `may_add`, a workload that has none gets a new one.
    """
    key, kind = spec.key, finder.source.kinds[spec.key.kind].under(Strategy.PARALLEL)
    endpoints = role_endpoints(kind, spec.text, key.name)
    if key.kind == GRAPH:
        endpoints = {name: endpoints[name] for name in _list_frontends(spec, endpoints, frontends)}
    written = finder.source.passthrough.neighbours(key.namespace).of_kind(SERVICE_ROUTE)
    services = {name: value for name, value in written if not is_for_discovery(value)}
    reaching = {
        name: _list_selecting(services, serving_part(kind, key, spec.text, name)) for name in endpoints
    }
    if key.kind != GRAPH and any(reaching.values()):
        endpoints = {name: endpoint for name, endpoint in endpoints.items() if reaching[name]}
    # An endpoint picker needs a Gateway.
    if len(endpoints) != 1 or any(endpoint.pool for endpoint in endpoints.values()):
        return []
    ((component, endpoint),) = endpoints.items()
    settings = _choose_settings(spec, component)
    if len(_list_serving_ports(endpoint, settings)) != 1:
        template = kind.pod_templates(spec.text).get(component)
        settings |= _choose_port(template, [services[name] for name in reaching[component]])
    ports = _list_serving_ports(endpoint, settings)
    pod_ports = PodPorts.of(kind.components(spec.text)[component], endpoint)
    proxies = {name: list_proxy_ports(services[name], endpoint, pod_ports) for name in reaching[component]}
    names = [name for name in reaching[component] if proxies[name] or may_reach_ports(services[name], ports)]
    # Beside another Service, a headless one follows the rollout without being named.
    names = [name for name in names if at(services[name], "spec", "clusterIP") != "None"] or names
    # Each revision gets a Service of its own, which must not lead past a proxy.
    if proxy := _choose_proxy_port([services[name] for name in names], proxies.values(), pod_ports, ports):
        settings["targetPort"] = proxy
    settings = _without_implied_port(settings, [services[name] for name in names], pod_ports, endpoint)
    if component == kind.entry_component(spec.text) and component not in frontends:
        del settings["component"]
    if names := list(dict.fromkeys(filter(None, (endpoint.service, *names)))):
        choices = dict.fromkeys((tuple(names), *((name,) for name in names)))
        return [_name_services(chosen, component, settings) for chosen in choices]
    if sidecars := _list_sidecar_ports(pod_ports, endpoint):
        # Any of them may be a proxy, so the new Service leads only to one that says so.
        ports = [each.port for each in sidecars if _PROXY.search(each.container)]
        settings["targetPort"] = next(iter(ports), None)
    if len(ports) != 1 or not may_add:
        return []
    name = next(_list_free_names(finder, key))
    had = (
        f"Service {first_few(reaching[component])} does not serve its API"
        if reaching[component]
        else "It had no Service"
    )
    note = f"{had}, so one is added. Its address is http://{name}.{key.namespace}:{ports[0]}."
    service = _build_service(key, name, endpoint, ports[0])
    return [replace(_name_services([name], component, settings), notes=(note,), new_service=service)]


def explain_missing_route(finder: RouteFinder, spec: Spec, frontends: Collection[str]) -> str:
    """Explain why neither a Gateway nor a Service was chosen."""
    if finder.source.kinds[spec.key.kind].needs_opt_in:
        return "it has no Service that could be its route, and no single port for a new one. Add a Service"
    if gateways := ["/".join(name) for name in finder.gateways_for(spec.key.namespace)]:
        choice = f"Choose one of {first_few(gateways)} with --gateway NAMESPACE/NAME"
        return f"several Gateways could split its traffic. {choice}"
    kind = finder.source.kinds[spec.key.kind].under(Strategy.PARALLEL)
    endpoints = role_endpoints(kind, spec.text, spec.key.name)
    if any(endpoints[name].pool for name in _list_frontends(spec, endpoints, frontends)):
        return "its endpoint picker is called by a Gateway. Name that with --gateway NAMESPACE/NAME"
    return explain_missing_frontend(spec)


def describe_direct_callers(source: Source, spec: Spec, component: str) -> Iterator[str]:
    """Yield a note for each picker or router that finds the pods by their labels, without a Service."""
    kind = source.kinds[spec.key.kind].under(Strategy.PARALLEL)
    pods = serving_part(kind, spec.key, spec.text, component).pods
    neighbours = source.passthrough.neighbours(spec.key.namespace)
    effect = "calls a new pod as soon as that is ready, before the probe"
    for name, pool in neighbours.of_kind(Backend.POOL.value):
        if selects(backend_selector(pool), pods):
            yield f"The picker of InferencePool {name} {effect}. To prevent that, route it with --gateway."
    for name, router in neighbours.of_kind("Deployment"):
        match = _POD_DISCOVERY.search(" ".join(iter_strings(router)))
        if match and selects(dict(re.findall(r"([^,=]+)=([^,]*)", match[1])), pods):
            yield f"The router {name} {effect}. To prevent that, let it call the Service."


def describe_shared_labels(source: Source, key: WorkloadKey, component: str) -> str:
    """Explain why no selector can match only the adopted pods and their successors; else ""."""
    kind = source.kinds[key.kind].under(Strategy.PARALLEL)
    endpoint = kind.endpoint(source.specs[key].text, key.name, component)
    if endpoint is None:
        return ""
    renamed = kind.observed.pods(key.name)
    labels = {**endpoint.template_labels, **endpoint.labels}
    common: Object = {label: value for label, value in labels.items() if label not in renamed}
    owners = source.passthrough.pod_owners(key.namespace, source.specs)
    if not owners.list_others(f"{key.kind} {key.name}", common):
        return ""
    return (
        "only its name tells its pods from those of another workload, so in the first rollout a Service "
        "cannot select both revisions"
    )


def _list_selecting(services: Mapping[str, Object], exposure: Exposure) -> list[str]:
    return [name for name, service in services.items() if selects(backend_selector(service), exposure.pods)]


def _list_frontends(spec: Spec, components: Collection[str], preferred: Collection[str]) -> list[str]:
    return [name for name in components if name in preferred] or list_entry_components(spec.text)


def _choose_settings(spec: Spec, component: str) -> Object:
    """Return the `gateway` fields that a new HTTPRoute to this component would have."""
    route = Route({"gateway": {"component": component}}, "")
    return dict(mapping((with_frontend(route, spec, [component]) or route).fields["gateway"]))


def _choose_proxy_port(
    services: Sequence[Object], proxies: Iterable[list[int]], pods: PodPorts, engine_ports: Collection[Json]
) -> int | None:
    """Return a proxy's port, unless clients can call the engine itself anyway."""
    targets = (pods.resolve(target_of(port)) for service in services for port in list_client_ports(service))
    return None if any(port in engine_ports for port in targets) else next(chain(*proxies), None)


def _without_implied_port(
    settings: Object, services: Sequence[Object], pods: PodPorts, endpoint: Endpoint
) -> Object:
    """Leave out a `targetPort` that each pass can read from the Services. A written one would go stale."""
    entries = (entry for service in services for entry in sequence(at(service, "spec", "ports")))
    targets = {pods.resolve(target_of(entry)) for entry in entries}
    is_implied = targets == {settings.get("targetPort")} and not endpoint.service
    return without(settings, ("targetPort",)) if is_implied else settings


def _choose_port(template: Object | None, services: Sequence[Object]) -> Object:
    """Return the `targetPort` of a pod that declares several ports or none, if it can be found."""
    if template is None:
        return {}
    found = (find_port(find_server_container(template), for_metrics=False), *map(pod_port, services))
    return next(({"targetPort": port} for port in found if isinstance(port, int)), {})


def _list_sidecar_ports(pods: PodPorts, endpoint: Endpoint) -> list[Listener]:
    return [
        listener
        for name, listener in pods.list_declared()
        if endpoint.ports.get(listener.port) is False
        and not is_for_metrics({"name": f"{name} {listener.container}"})
    ]


def _list_serving_ports(endpoint: Endpoint, settings: Object) -> list[Json]:
    if "targetPort" in settings:
        return [settings["targetPort"]]
    return [*endpoint.serving_ports]


def _name_services(names: Sequence[str], component: str, settings: Object) -> Route:
    references: list[Json] = [f"{SERVICE_ROUTE}/{name}" for name in names]
    fields: Object = {"route": references if len(names) > 1 else references[0], "gateway": settings}
    title = f"{SERVICE_ROUTE} {' and '.join(names)}"
    return Route(fields, title, selected=component)


def _list_free_names(finder: RouteFinder, key: WorkloadKey) -> Iterator[str]:
    """Yield unused names for a Service. Unlike a workload's, they start with a letter and have no dot."""
    source = finder.source
    taken = {
        name_of(live) for live in finder.cluster.of_kind(SERVICE_ROUTE) if namespace_of(live) == key.namespace
    }
    taken.update(
        found.name
        for found in (*source.passthrough, *source.refused_objects)
        if (found.kind, found.namespace) == (SERVICE_ROUTE, key.namespace)
    )
    stem = re.sub(r"^(?=\d)", "model-", key.name.replace(".", "-"))
    names = (f"{stem}-{number}" if number > 1 else stem for number in count(1))
    return (name for name in names if name not in taken)


def _build_service(key: WorkloadKey, name: str, endpoint: Endpoint, port: Json) -> Object:
    """Its selector leaves out the label that adopted pods lack."""
    return {
        "apiVersion": "v1",
        "kind": SERVICE_ROUTE,
        "metadata": {"name": name, "namespace": key.namespace},
        "spec": {
            "selector": without({**endpoint.labels}, (OWNER_LABEL,)),
            "ports": [{"name": "http", "port": port}],
        },
    }
