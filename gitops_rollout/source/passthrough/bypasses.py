"""Warn of the requests that reach a workload's pods without passing through its generated route."""

from collections.abc import Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.policy.gateway import HTTP_ROUTE, Backend, Gateway
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.followed_services import forecast_under
from gitops_rollout.source.passthrough.selectors import replaced_objects
from gitops_rollout.source.passthrough.ways_in import InboundFinder, InboundKind, InboundPath, SenderIndex
from gitops_rollout.workloads.observation.pod_labels import Exposure, PodLabels
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import REVISION_LABEL
from gitops_rollout.workloads.routes.gateway_api.serving_part import find_serving
from gitops_rollout.workloads.routes.kthena.resolve import ROUTE_BYPASSED

_REMEDIES = {
    InboundKind.ROUTE: "Move its clients to a route that is named under `route` in the RevisionRollout",
    InboundKind.MIRROR: "Remove the mirror, unless every revision may get those requests",
    InboundKind.DNS: "Let it call the gateway",
    InboundKind.EXPOSED: "Move its clients to the gateway, and make it a plain ClusterIP Service",
}


def serving_part(kind: Kind, key: WorkloadKey, spec: Object, component: str) -> Exposure:
    """Describe the pods of the object `key` that take requests, and the controller's backends for them."""
    endpoint = kind.endpoint(spec, key.name, component)
    if endpoint is None:
        return Exposure()
    serving = find_serving(kind, key, spec, component, endpoint)
    used = Backend.POOL if endpoint.pool else Backend.SERVICE
    return Exposure(
        serving.pods, frozenset(backend for backend in serving.generated if backend[0] == used.value)
    )


def warn_of_bypasses(finder: InboundFinder, key: WorkloadKey, serving: Exposure) -> Iterator[Problem]:
    """Yield a warning for each other way to the `serving` pods, and each monitor that scrapes them twice."""
    gateway = finder.gateway
    if gateway is None:
        return
    backends = {*finder.selecting(serving.pods), *serving.generated}
    backends |= {("Service", name) for name in finder.followed}
    ways: dict[tuple[ObjectKey, InboundKind], InboundPath] = {}
    # Under a Service route, every followed Service divides its requests as the route does.
    for way in finder.to(finder.without_followed(backends) if gateway.services else backends):
        if way.percent:
            ways.setdefault((way.origin, way.means), way)
    route = "the route" if gateway.services else "the generated route"
    for way in ways.values():
        effect = "follow neither the steps nor an abort, and are not drained"
        if way.backend.kind == "Service" and way.backend.name in finder.followed:
            effect = (
                "reach the candidate only once the route does, but then follow the ready replicas and not "
                "the weights"
            )
        message = (
            f"{way.name} {way.action}, past {route} of {key.name}. Those requests {effect}. "
            f"{_suggest_remedy(way, finder, gateway)}"
        )
        yield way.problem(ROUTE_BYPASSED, message)
    yield from _warn_of_double_scrapes(finder, key, gateway)


def forecast_bypasses(
    source: Source, key: WorkloadKey, policy: Policy, *indexes: SenderIndex
) -> Iterator[Problem]:
    """Warn from the source's spec, for `init`, `validate` and `diff`."""
    if gateway := policy.gateway:
        kind = source.kinds[key.kind].under(policy.strategy)
        finder = InboundFinder(indexes, key.namespace, replaced_objects(source, key, gateway), gateway)
        finder = replace(finder, followed=forecast_under(source, key, policy, source.specs[key].text))
        yield from warn_of_bypasses(
            finder, key, serving_part(kind, key, source.specs[key].text, gateway.component)
        )


def _suggest_remedy(way: InboundPath, finder: InboundFinder, gateway: Gateway) -> str:
    if gateway.services:
        return f"Move its clients to Service {gateway.services[0]}"
    origin = way.origin
    can_be_named = origin.kind == gateway.route_kind == HTTP_ROUTE and origin.namespace == finder.namespace
    if way.means is InboundKind.ROUTE and can_be_named and origin not in finder.replaced:
        return (
            f"{'Add' if way.file else 'Commit it, and add'} {origin.name} to `route` in the RevisionRollout"
        )
    return _REMEDIES[way.means]


def _warn_of_double_scrapes(finder: InboundFinder, key: WorkloadKey, gateway: Gateway) -> Iterator[Problem]:
    """Warn of the monitors in the cluster. Those of the source are published with a narrower selector."""
    labels = mapping(gateway.backend_metadata.get("labels"))
    if gateway.backend is not Backend.SERVICE or not gateway.backends:
        return
    services = (PodLabels(labels), PodLabels({**labels, REVISION_LABEL: ""}))
    written = [index.references.objects for index in finder.indexes if index.source is not None]
    for index in finder.indexes:
        for found, monitor in index.of_kind(["ServiceMonitor"]):
            scope = mapping(at(monitor, "spec", "namespaceSelector"))
            namespaces = sequence(scope.get("matchNames")) or [found.namespace]
            if (
                (scope.get("any") or key.namespace in namespaces)
                and not any(found in objects for objects in written)
                and all(service.may_match(mapping(at(monitor, "spec", "selector"))) for service in services)
            ):
                message = (
                    f"ServiceMonitor {found.namespace}/{found.name} in the cluster selects both your "
                    f"Service and the generated ones of {key.name}, so it can scrape each pod twice. Add "
                    f"{{key: {REVISION_LABEL}, operator: DoesNotExist}} to its selector's matchExpressions"
                )
                yield Problem(code="SCRAPED_TWICE", message=message)
