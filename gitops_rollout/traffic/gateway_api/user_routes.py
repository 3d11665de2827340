"""Copy a workload's part of the user's HTTPRoutes, and name every field that would be lost."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.semantics.sops import is_encrypted
from gitops_rollout.traffic.gateway_api import defaults
from gitops_rollout.traffic.gateway_api.backend_fields import read_backend_fields
from gitops_rollout.traffic.gateway_api.ownership import backends_of, find_ownership, list_rules, serving_refs
from gitops_rollout.traffic.gateway_api.sharing import find_guarded, sharing_faults
from gitops_rollout.traffic.gateway_api.target_port import backend_port
from gitops_rollout.traffic.metadata import copy_metadata
from gitops_rollout.traffic.route_input import RouteInput, canary_header, further_route_name

_SPEC_FIELDS = {"parentRefs", "hostnames", "rules"}
_RULE_FIELDS = {"name", "matches", "filters", "timeouts", "backendRefs"}
_REFERENCE_FIELDS = {"group", "kind", "namespace", "name", "port", "weight", "filters"}


def copy_user_routes(route_input: RouteInput, shared: Gateway) -> tuple[Gateway, list[str]]:
    """Add the named routes to the settings that they share. The result is valid only without faults."""
    routes: list[Gateway] = []
    own_rules: list[Object] = []
    faults: list[str] = []
    for named in (route_input, *route_input.more_routes):
        ownership = find_ownership(named)
        name = further_route_name(named.key, named.routing.route) if routes else shared.name
        routes.append(_copy_route(named, ownership.rules, replace(shared, name=name)))
        own_rules += [list_rules(named.route)[index] for index in ownership.rules]
        found = ownership.faults or _route_faults(named, ownership.rules)
        faults += [f"HTTPRoute {named.routing.route}: {fault}" for fault in found]
    if route_input.routing.gateway.timeouts and own_rules and all(rule.get("timeouts") for rule in own_rules):
        faults.append(
            "each of its rules has timeouts, so gateway.timeouts has no effect; keep one of the two"
        )
    references = [reference for rule in own_rules for reference in serving_refs(rule)]
    copied = read_backend_fields(route_input, references)
    gateway = replace(
        shared.with_routes(routes),
        port=shared.port or backend_port(route_input, references),
        backends=tuple(sorted(backends_of(own_rules, route_input.key.namespace))),
        backend_metadata=copied.metadata,
        backend_settings=copied.settings,
    )
    return gateway, list(dict.fromkeys(faults or copied.faults))


def _copy_route(route_input: RouteInput, own: Collection[int], shared: Gateway) -> Gateway:
    spec = mapping(at(route_input.route, "spec"))
    rules = list_rules(route_input.route)
    guarded = find_guarded(rules, own, shared.header)
    timeouts = route_input.routing.gateway.timeouts
    return replace(
        shared,
        parents=tuple(
            defaults.parent_with_defaults(mapping(ref)) for ref in sequence(spec.get("parentRefs"))
        ),
        hostnames=tuple(map(text, sequence(spec.get("hostnames")))),
        rules=tuple(_copy_rule(rules[index], timeouts, guarded.get(index)) for index in own),
        replaces=route_input.routing.route,
        metadata=copy_metadata(route_input.route),
    )


def _copy_rule(rule: Object, timeouts: Json, guarded: Json) -> Object:
    fields: Object = {
        "name": text(rule.get("name")),
        "matches": defaults.matches_with_defaults(rule.get("matches")),
        "filters": defaults.filters_with_defaults(rule.get("filters")),
        "timeouts": mapping(rule.get("timeouts")) or timeouts,
        "backendFilters": next(iter(_backend_filters(rule)), None),
        "guarded": guarded,
    }
    copy: Object = {name: value for name, value in fields.items() if value}
    if isinstance(retry := rule.get("retry"), dict):
        copy["retry"] = retry
    if isinstance(session := rule.get("sessionPersistence"), dict):
        copy["sessionPersistence"] = defaults.session_with_defaults(session)
    return copy


def _backend_filters(rule: Object) -> list[Json]:
    return [defaults.filters_with_defaults(reference.get("filters")) for reference in serving_refs(rule)]


def _route_faults(route_input: RouteInput, own: Collection[int]) -> Iterator[str]:
    rules = list_rules(route_input.route)
    lost = [name for name in mapping(at(route_input.route, "spec")) if name not in _SPEC_FIELDS]
    for index in own:
        rule = rules[index]
        for name in sorted(rule.keys() - _RULE_FIELDS):
            if name not in defaults.EXPERIMENTAL_RULE_FIELDS:
                lost.append(f"rules[{index}].{name}")
            elif not isinstance(rule[name], dict | None):
                yield f"spec.rules[{index}].{name} must be a mapping"
        for position, reference in enumerate(sequence(rule.get("backendRefs"))):
            unknown = sorted(mapping(reference).keys() - _REFERENCE_FIELDS)
            lost += [f"rules[{index}].backendRefs[{position}].{name}" for name in unknown]
        filters = _backend_filters(rule)
        if any(other != filters[0] for other in filters):
            yield f"the backendRefs of spec.rules[{index}] become one, but have different filters; keep one"
    for name in lost:
        yield (
            f"the route's spec.{name} would be lost, because the generated route has no such field; remove it"
        )
    if len(own) < len(rules):
        yield from sharing_faults(rules, own, route_input.header, [*map(canary_header, route_input.sharers)])
        if is_encrypted(route_input.route or {}):
            yield "it is encrypted, so it cannot be published with only its other rules. Decrypt it"
