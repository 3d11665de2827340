"""Resolve a workload's routing settings into a complete, validated route configuration.

Users reference an HTTPRoute or a ModelRoute in the source, or write the gateway settings inline. Each form
becomes a `Gateway` value with every default filled in, which is stored in the workload's policy. The origin
of each value is recorded for `plan --explain-policy`.
"""

import copy
from collections.abc import Iterable, Iterator
from dataclasses import replace

from gitops_rollout.api.gateway_profiles import (
    DEFAULT_PROFILE,
    KTHENA_ROUTER,
    PROFILES,
    GatewayProfile,
    profile_for,
)
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.policy import gateway_schema as documents
from gitops_rollout.api.policy.gateway import MODEL_ROUTE, Gateway, Picker
from gitops_rollout.api.policy.merge import FieldOrigin, MergedPolicy
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import (
    has_expressions,
    list_open_variables,
    refuse_open_variables,
)
from gitops_rollout.workloads.routes.gateway_api import defaults
from gitops_rollout.workloads.routes.gateway_api.other_routes import warn_of_exposed_rules
from gitops_rollout.workloads.routes.gateway_api.several_roles import (
    pool_role_problems,
    warn_of_narrowed_pools,
    with_pool_roles,
)
from gitops_rollout.workloads.routes.gateway_api.user_routes import copy_user_routes
from gitops_rollout.workloads.routes.kthena.pool_support import pool_support_problems, pool_support_warnings
from gitops_rollout.workloads.routes.kthena.resolve import (
    bypass_warnings,
    model_route_origins,
    resolve_model_route,
)
from gitops_rollout.workloads.routes.pickers.identity import picker_digest
from gitops_rollout.workloads.routes.pickers.lint import lint_pools
from gitops_rollout.workloads.routes.pickers.template import BadTemplate, read_picker
from gitops_rollout.workloads.routes.route_input import RouteInput
from gitops_rollout.workloads.routes.service_route import resolve_service_route
from gitops_rollout.workloads.routes.step_traffic import with_default_traffic, without_traffic
from gitops_rollout.workloads.routes.validation import (
    UNKNOWN_GATEWAY,
    invalid_policy,
    resolved_route_problems,
    settings_problems,
)

_IMPLEMENTATION = "gateway.implementation"


def resolve_route(merged: MergedPolicy, route_input: RouteInput | None) -> MergedPolicy:
    """Add the route configuration and each step's traffic to a policy.

    If there are problems, the returned policy has no route. That only affects a new workload, because others
    keep their last accepted policy.
    """
    if route_input is None:
        message = "traffic needs a route: write route or gateway in the workload's RevisionRollout"
        routed = [index for index, step in enumerate(merged.policy.steps) if step.traffic is not None]
        problems = [invalid_policy(f"steps[{index}].traffic", message) for index in routed]
        return _without_route(merged, problems) if problems else merged
    if problems := [problem.under("route") for problem in _find_open_variables(route_input)]:
        return _without_route(merged, problems)
    if route_input.routing.services:
        return _resolve_services(merged, route_input)
    if route_input.route_kind != MODEL_ROUTE:
        return _resolve_http_route(merged, route_input)
    gateway = resolve_model_route(route_input, merged.policy.steps)
    if isinstance(gateway, tuple):
        return _without_route(merged, gateway)
    merged = replace(merged, warnings=(*merged.warnings, *bypass_warnings(route_input, gateway)))
    return _with_route(merged, gateway, model_route_origins(route_input, gateway))


def _find_open_variables(route_input: RouteInput) -> Iterator[Problem]:
    """Refuse to copy a variable into the workload's folder, where Flux substitutes none."""
    for named in (route_input, *route_input.more_routes):
        if list_open_variables(named.route):
            yield refuse_open_variables(
                named.route, "a generated route gets no variables. Name the Service behind it instead"
            )
    for name in route_input.routing.services:
        service = route_input.neighbours.get("Service", name)
        copied = [at(service, "spec", "ports"), at(service, "spec", "selector")]
        if list_open_variables(service) and has_expressions(copied):
            yield refuse_open_variables(
                service, f"a route needs the ports and the selector of Service {name}"
            )


def _resolve_services(merged: MergedPolicy, route_input: RouteInput) -> MergedPolicy:
    gateway = resolve_service_route(route_input, merged.policy)
    if isinstance(gateway, tuple):
        return _without_route(merged, gateway)
    settings = route_input.routing.gateway
    port = str(gateway.port or "each revision's own")
    origins = (
        FieldOrigin(
            "route", ", ".join(f"Service/{name}" for name in gateway.services), route_input.document_name
        ),
        FieldOrigin("gateway.component", gateway.component, route_input.origin_of(settings.component)),
        FieldOrigin("gateway.targetPort", port, route_input.origin_of(settings.target_port)),
    )
    return _with_route(merged, gateway, origins)


def _resolve_http_route(merged: MergedPolicy, route_input: RouteInput) -> MergedPolicy:
    steps = merged.policy.steps
    profile, profile_name, profile_problems = _gateway_profile(route_input)
    problems = (*profile_problems, *settings_problems(route_input, profile, steps))
    try:
        gateway = _build_gateway(route_input)
    except BadTemplate as error:
        return _without_route(
            merged, (*problems, invalid_policy("gateway.endpointPicker.template", str(error)))
        )
    if route_input.routing.route:
        gateway, faults = copy_user_routes(route_input, gateway)
        problems = (*problems, *(invalid_policy("route", fault) for fault in faults))
    gateway = with_pool_roles(route_input, gateway)
    problems = (*problems, *pool_role_problems(route_input, gateway))
    # Routes without a picker template may come from an earlier release, and an upgrade must not change them.
    if profile.drains_at_zero_weight and gateway.picker is not None and gateway.picker.template is not None:
        gateway = replace(gateway, drains_at_zero_weight=True)
    problems = problems or tuple(resolved_route_problems(route_input, gateway, profile, steps))
    if profile_name == KTHENA_ROUTER:
        problems = (*problems, *pool_support_problems(route_input, gateway))
        merged = replace(merged, warnings=(*merged.warnings, *pool_support_warnings(route_input)))
    if problems:
        return _without_route(merged, problems)
    warnings = (*lint_pools(route_input, gateway, profile), *warn_of_narrowed_pools(route_input, gateway))
    merged = replace(merged, warnings=(*merged.warnings, *warnings))
    if any(step.traffic and step.traffic.header for step in steps):
        merged = replace(merged, warnings=(*merged.warnings, *warn_of_exposed_rules(route_input, gateway)))
    return _with_route(
        merged, gateway, _origins(route_input, gateway, f"{profile_name} ({profile.feature_list})")
    )


def _without_route(merged: MergedPolicy, problems: Iterable[Problem]) -> MergedPolicy:
    policy = copy.replace(merged.policy, steps=without_traffic(merged.policy.steps))
    return replace(merged, policy=policy, problems=(*merged.problems, *problems))


def _with_route(merged: MergedPolicy, gateway: Gateway, origins: Iterable[FieldOrigin]) -> MergedPolicy:
    policy = copy.replace(merged.policy, gateway=gateway, steps=with_default_traffic(merged.policy.steps))
    return replace(merged, policy=policy, origins=(*merged.origins, *origins, *_step_origins(merged.policy)))


def _gateway_profile(route_input: RouteInput) -> tuple[GatewayProfile, str, tuple[Problem, ...]]:
    """Return the gateway implementation's profile, its display name, and a problem if it is unknown."""
    implementation = route_input.routing.gateway.implementation
    if isinstance(implementation, documents.ProfileModel):
        return documents.profile_from_model(implementation), "as written", ()
    name = implementation or DEFAULT_PROFILE
    if name in PROFILES:
        return profile_for(name, route_input.kind.profile), name, ()
    known = ", ".join(sorted(PROFILES))
    message = f"{name[:40]!r} is unknown; write one of {known}, or a mapping of its capabilities"
    return UNKNOWN_GATEWAY, name, (invalid_policy(_IMPLEMENTATION, message),)


def _build_gateway(route_input: RouteInput) -> Gateway:
    settings = route_input.routing.gateway
    rule: Object = {"matches": defaults.matches_with_defaults([*(settings.matches or [])])}
    if settings.timeouts:
        rule["timeouts"] = settings.timeouts
    return Gateway(
        parents=tuple(defaults.parent_with_defaults(parent) for parent in settings.parent_refs or ()),
        rules=(rule,),
        component=route_input.component,
        name=route_input.generated_name,
        hostnames=tuple(settings.hostnames or ()),
        header=route_input.header,
        backend=documents.parse_backend(settings.backend),
        port=settings.target_port,
        picker=_resolve_picker(route_input),
        replaces=route_input.routing.route,
        adopt=route_input.adopt,
    )


def _resolve_picker(route_input: RouteInput) -> Picker | None:
    settings = route_input.routing.gateway.endpoint_picker
    if settings is None:
        return None
    if settings.template is None:
        return documents.picker_from_model(settings)
    if not route_input.generates_pools:
        return None
    return read_picker(
        settings, route_input.neighbours, route_input.key.namespace, route_input.unreadable_files
    )


def _origins(route_input: RouteInput, gateway: Gateway, implementation: str) -> Iterator[FieldOrigin]:
    """Yield each resolved value with the place that it came from."""
    settings, settings_document = route_input.routing.gateway, route_input.document_name
    routes = gateway.routes
    hostnames = [hostname for route in routes for hostname in route.hostnames]
    source = (
        f"HTTPRoute {', '.join(route_input.routing.routes)}"
        if route_input.routing.route
        else settings_document
    )
    parents = ", ".join(_format_parent(mapping(parent)) for route in routes for parent in route.parents)
    header = f"{gateway.header.name}: {gateway.header.value}"
    paths = ", ".join(str(at(match, "path", "value")) for route in routes for match in route.matches)
    port = str(gateway.port or "each revision's own")
    filters, timeouts = [], []
    for rule in (rule for route in routes for rule in route.rules):
        filters += [text(at(rule_filter, "type")) for rule_filter in sequence(rule.get("filters"))]
        timeouts += [f"{name} {value}" for name, value in mapping(rule.get("timeouts")).items()]
    # Each row: the field, its resolved value, the user's setting (false if absent), and its origin.
    rows: tuple[tuple[str, str, object, str], ...] = (
        ("gateway.parentRefs", parents, True, source),
        ("gateway.hostnames", ", ".join(hostnames) or "any", hostnames, source),
        ("gateway.matches", paths, route_input.routing.route or settings.matches, source),
        ("gateway.canaryHeader", header, settings.canary_header, settings_document),
        ("gateway.component", gateway.component, settings.component, settings_document),
        ("gateway.backend", gateway.backend.value, settings.backend, settings_document),
        ("gateway.targetPort", port, settings.target_port, settings_document),
        ("gateway.endpointPicker", format_picker(gateway), settings.endpoint_picker, settings_document),
        ("gateway.filters", ", ".join(filters) or "none", route_input.routing.route, source),
        (
            "gateway.timeouts",
            ", ".join(timeouts) or "none",
            route_input.routing.route or settings.timeouts,
            settings_document if settings.timeouts else source,
        ),
        ("adopt.revisionLabel", "=".join(gateway.adopt or ("none",)), gateway.adopt, settings_document),
        ("gateway.implementation", implementation, settings.implementation, settings_document),
        ("gateway.name", ", ".join(route.name for route in routes), None, settings_document),
    )
    yield from (
        FieldOrigin(field, value, origin if configured else "derived")
        for field, value, configured, origin in rows
    )


def _step_origins(policy: Policy) -> Iterator[FieldOrigin]:
    for step in with_default_traffic(policy.steps):
        before = next(original for original in policy.steps if original.name == step.name)
        configured = before.traffic is not None
        weight = step.traffic.weight if step.traffic else None
        value = "its share of the replicas" if weight is None else f"{weight} %"
        header = ", header" if step.traffic and step.traffic.header else ""
        yield FieldOrigin(
            f"steps[{step.name}].traffic", value + header, "as written" if configured else "derived"
        )


def format_picker(gateway: Gateway) -> str:
    if gateway.picker is not None and gateway.picker.template is not None:
        # The digest lets `diff` show that an edit of the Deployment changes the route.
        digest = picker_digest(gateway.picker)[:6]
        return f"a copy of Deployment {gateway.picker.name} ({digest}), port {gateway.picker.port}"
    return f"{gateway.picker.name}:{gateway.picker.port}" if gateway.picker is not None else "none"


def _format_parent(parent: Object) -> str:
    return "/".join(text(parent.get(field)) for field in ("namespace", "name") if parent.get(field))
