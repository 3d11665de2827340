"""Copy a workload's part of the user's HTTPRoutes, and name every field that would be lost."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.workloads.routes.gateway_api import defaults
from gitops_rollout.workloads.routes.gateway_api.defaults import SERVICE_SETTINGS
from gitops_rollout.workloads.routes.gateway_api.ownership import (
    backends_of,
    find_ownership,
    list_rules,
    serving_refs,
)
from gitops_rollout.workloads.routes.gateway_api.sharing import find_guarded, sharing_faults
from gitops_rollout.workloads.routes.gateway_api.target_port import backend_port, pod_ports
from gitops_rollout.workloads.routes.metadata import copy_metadata
from gitops_rollout.workloads.routes.route_input import RouteInput, canary_header, further_route_name

_SPEC_FIELDS = {"parentRefs", "hostnames", "rules"}
_RULE_FIELDS = {"name", "matches", "filters", "timeouts", "backendRefs"}
_REFERENCE_FIELDS = {"group", "kind", "namespace", "name", "port", "weight", "filters"}
_ADDRESS_FIELDS = (
    "allocateLoadBalancerNodePorts",
    "clusterIP",
    "clusterIPs",
    "externalIPs",
    "externalName",
    "externalTrafficPolicy",
    "healthCheckNodePort",
    "loadBalancerClass",
    "loadBalancerIP",
    "loadBalancerSourceRanges",
    "type",
)
"""They say how other clients reach the user's Service, which stays. A gateway needs only its endpoints."""
_KNOWN_FIELDS: dict[str, set[str]] = {
    # A pool never publishes addresses that are not ready: a candidate may load for a long time.
    Backend.SERVICE: {"selector", "ports", "publishNotReadyAddresses", *SERVICE_SETTINGS, *_ADDRESS_FIELDS},
    Backend.POOL: {
        "selector",
        "targetPorts",
        "targetPortNumber",
        "appProtocol",
        "endpointPickerRef",
        "extensionRef",
    },
}
_DEFAULTS: Object = {**SERVICE_SETTINGS, "portName": "http", "failureMode": "FailClose"}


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
    copied = _read_backend_fields(route_input, references)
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


# Read the fields that the pools copy from the user's Services and InferencePools. Each field of their specs
# is copied, listed here as irrelevant, or refused.


@dataclass(slots=True)
class _BackendFields:
    """The fields of all backends that the pools stand for."""

    metadata: Object = field(default_factory=dict)
    settings: Object = field(default_factory=dict)
    faults: list[str] = field(default_factory=list)


def _read_backend_fields(route_input: RouteInput, references: Sequence[Object]) -> _BackendFields:
    result = _BackendFields()
    first_seen: dict[str, tuple[str, Json]] = {}
    for reference in references:
        kind = text(reference.get("kind")) or "Service"
        name = text(reference.get("name"))
        backend = route_input.neighbours.get(kind, name)
        title = f"{kind} {name}"
        result.faults += [
            f"spec.{unknown} of {title} would be lost, because the generated backends have no such field. "
            "Remove it, or let the route use a plain Service"
            for unknown in mapping(backend.get("spec"))
            if unknown not in _KNOWN_FIELDS.get(kind, ())
        ]
        settings = _read_settings(backend, reference.get("port"))
        result.settings = settings | result.settings
        compared = {key: value for key, value in settings.items() if key != "portName"}
        if port := next(pod_ports(route_input, reference), None) if backend else reference.get("port"):
            compared["the pods' port"] = port
        metadata = copy_metadata(backend, is_backend=True)
        for section, entries in metadata.items():
            result.metadata[section] = mapping(entries) | mapping(result.metadata.get(section))
        compared |= {
            f"the annotation {key}": value for key, value in mapping(metadata.get("annotations")).items()
        }
        for key, value in compared.items():
            first_title, first_value = first_seen.setdefault(key, (title, value))
            if value != first_value:
                result.faults.append(
                    f"its rules differ in {key} ({first_title}: {first_value}, {title}: {value}), but "
                    "a revision gets one backend. Make them agree, or move a rule to a route that is not "
                    "named here"
                )
    result.settings = {key: value for key, value in result.settings.items() if value != _DEFAULTS.get(key)}
    return result


def _read_settings(backend: Object, service_port: Json) -> Object:
    spec = mapping(backend.get("spec"))
    if not spec:
        return {}
    if backend.get("kind") == Backend.POOL:
        picker = spec.get("endpointPickerRef") or spec.get("extensionRef")
        return {
            "appProtocol": None if spec.get("appProtocol") == "http" else spec.get("appProtocol"),
            "failureMode": at(picker, "failureMode") or _DEFAULTS["failureMode"],
            "targetPorts": spec["targetPorts"] if len(sequence(spec.get("targetPorts"))) > 1 else None,
        }
    port = next((port for port in sequence(spec.get("ports")) if at(port, "port") == service_port), None)
    return {
        **{name: spec.get(name) or default for name, default in SERVICE_SETTINGS.items()},
        "appProtocol": at(port, "appProtocol"),
        "portName": at(port, "name") or _DEFAULTS["portName"],
    }
