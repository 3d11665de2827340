"""List the routes that a workload's policy may have, best first."""

import copy
from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import chain

from gitops_rollout.api.gateway_profiles import DEFAULT_PROFILE, PROFILES
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend, parse_route_reference
from gitops_rollout.api.policy.parsing import RouteFields, read_route_fields
from gitops_rollout.source.derivation.routes import STREAM_TIMEOUT, Route, RouteFinder
from gitops_rollout.source.derivation.service_routes import find_service_routes
from gitops_rollout.source.derivation.subject import Subject
from gitops_rollout.workloads.routes.kthena.selection import role_endpoints


def build_finder(subject: Subject) -> RouteFinder:
    """Share one finder between all workloads of a source, as long as the cluster's facts are the same."""
    memo = subject.source.memo
    if "routes" not in memo or memo["routes"].cluster is not subject.cluster:
        memo["routes"] = RouteFinder(subject.source, subject.cluster)
    finder: RouteFinder = memo["routes"]
    return finder


def find_written_routing(subject: Subject) -> RouteFields | None:
    rollout = subject.source.policies.revision_rollouts.get(subject.key)
    return rollout.routing if rollout is not None else None


def list_routes(subject: Subject) -> list[Route]:
    """Return the written route with the settings that it could have, or else those that the source offers.

    Of the latter, a route comes before the Service behind it. One with `rivals` needs the user's choice.
    """
    if routing := find_written_routing(subject):
        return list(_complete_settings(subject, routing)) or list(_complete_written(subject, routing))
    if "route" in subject.written:
        return []
    finder, spec = build_finder(subject), subject.spec
    groups = [finder.find_existing(spec), find_service_routes(finder, spec)]
    if route := _find_in_use(subject, chain(*groups)):
        return [_with_settings(route, _keep_implementation(subject) | mapping(route.fields.get("gateway")))]
    return [_choose(subject, group) for group in groups if group]


def _keep_implementation(subject: Subject) -> Object:
    """Only a cluster may show the gateway's name, which must not get lost in a pass that has not read it."""
    name = at(subject.earlier_fields, "gateway", "implementation")
    # A policy that has stopped naming the gateway leaves this trace in the route.
    if name is None and subject.accepted_route and subject.accepted_route.drains_at_zero_weight:
        name = next(name for name, profile in PROFILES.items() if profile.drains_at_zero_weight)
    return {} if name is None else {"implementation": name}


def _find_in_use(subject: Subject, routes: Iterable[Route]) -> Route | None:
    """A route that is in use stays, even if the source has gained another since."""
    if (accepted := subject.accepted_route) is None:
        return None
    names = {*(accepted.services or (each.replaces for each in accepted.routes))}
    same_kind = (route for route in routes if route.is_service == bool(accepted.services))
    return next((route for route in same_kind if _list_names(route) == names), None)


def _choose(subject: Subject, routes: list[Route]) -> Route:
    endpoints = role_endpoints(subject.parallel_kind, subject.spec.text, subject.key.name)
    generated = {endpoint.service for endpoint in endpoints.values()}
    references = dict.fromkeys(reference for route in routes for reference in list_references(route))
    own = tuple(reference for reference in references if parse_route_reference(reference)[1] not in generated)
    return replace(routes[0], rivals=own) if len(own) > 1 else routes[0]


def list_references(route: Route) -> list[str]:
    written = route.fields.get("route")
    return [written] if isinstance(written, str) else [*map(text, sequence(written))]


def _list_names(route: Route) -> set[str]:
    return {parse_route_reference(reference)[1] for reference in list_references(route)}


def _with_settings(route: Route, settings: Object) -> Route:
    return replace(route, fields={**route.fields, "gateway": settings})


def _complete_settings(subject: Subject, routing: RouteFields) -> Iterator[Route]:
    """A `gateway` that names neither a route nor a parent has settings for the source's route."""
    written = subject.source.policies.revision_rollouts[subject.key].fields
    if written is None or "route" in subject.written or routing.gateway.parent_refs:
        return
    if not (routes := build_finder(subject).find_existing(subject.spec)):
        return
    found = _find_in_use(subject, routes) or _choose(subject, routes)
    name = found.fields["route"]
    named = read_route_fields(copy.replace(written, route=name))
    for route in _complete_written(subject, named or routing):
        yield replace(route, fields={**route.fields, "route": name}, rivals=found.rivals)


def _complete_written(subject: Subject, routing: RouteFields) -> Iterator[Route]:
    written, names = routing.gateway, {*routing.routes, *routing.services}
    finder, spec = build_finder(subject), subject.spec
    preferred = [written.component] if written.component else []
    known = find_service_routes(finder, spec, preferred) if routing.services else finder.find_existing(spec)
    found = next((route for route in known if _list_names(route) & names), None)
    component = written.component or (found and found.selected) or subject.kind.entry_component(spec.text)
    title = f"{routing.route_kind or 'route'} {' and '.join(sorted(names))}" if names else "its own route"
    bare = Route({}, title, selected=component if routing.services else "")
    if (accepted := subject.accepted_route) is not None:
        replaced = {*(accepted.services or (each.replaces for each in accepted.routes))} - {""}
        if replaced == names:  # an attached route keeps its backends
            yield _with_settings(bare, mapping(subject.earlier_fields.get("gateway")))
    settings = mapping(found.fields.get("gateway")) if found else {}
    backend = Backend.POOL.value if written.endpoint_picker else written.backend
    asked = {"backend": backend, "component": written.component}
    if any(value and name in settings and settings[name] != value for name, value in asked.items()):
        settings = {}
    if not names:
        profile = PROFILES.get(str(written.implementation), PROFILES[DEFAULT_PROFILE])
        settings = {"timeouts": {"request": STREAM_TIMEOUT}} if profile.timeouts is not False else {}
    yield _with_settings(bare, settings)
    if not names and not backend:  # most gateways cannot serve a pool without a picker
        yield _with_settings(bare, {**settings, "backend": Backend.SERVICE.value})
    if settings:
        yield bare
