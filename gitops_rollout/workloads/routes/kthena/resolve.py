"""Derive a workload's route configuration from the user's ModelRoute, and the ModelServer that it targets."""

from collections.abc import Iterator, Mapping, Sequence

from pydantic.alias_generators import to_camel

from gitops_rollout.api.gateway_profiles import KTHENA_ROUTER, GatewayProfile
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.policy.gateway import Backend, Gateway, ModelRouting
from gitops_rollout.api.policy.merge import FieldOrigin
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import describe_absence
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.modelserving.schema import KIND as MODEL_SERVING
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import PodLabels
from gitops_rollout.workloads.routes.gateway_api.defaults import parent_with_defaults
from gitops_rollout.workloads.routes.kthena import selection
from gitops_rollout.workloads.routes.kthena.objects import (
    has_target,
    match_labels,
    pd_group,
    routing_of,
    rules_of,
    server_name,
    target_names,
    targets_of,
    weight_of,
)
from gitops_rollout.workloads.routes.kthena.precedence import rival_routes
from gitops_rollout.workloads.routes.kthena.schema import MAX_ENTRIES
from gitops_rollout.workloads.routes.metadata import copy_metadata
from gitops_rollout.workloads.routes.route_input import RouteInput
from gitops_rollout.workloads.routes.step_traffic import step_traffic_problems, with_default_traffic
from gitops_rollout.workloads.routes.validation import adopt_problems, invalid_policy
from gitops_rollout.workloads.values import without

ROUTE_BYPASSED = "ROUTE_BYPASSED"
_PROFILE = GatewayProfile()
_DERIVED_SETTINGS = (
    "parent_refs",
    "hostnames",
    "matches",
    "backend",
    "target_port",
    "endpoint_picker",
    "timeouts",
)


def resolve_model_route(route_input: RouteInput, steps: Sequence[Step]) -> Gateway | tuple[Problem, ...]:
    """Return the route configuration, or the problems that prevent one."""
    if problems := tuple(_settings_problems(route_input, steps)):
        return problems
    key, route = route_input.key, route_input.route or {}
    endpoints = selection.role_endpoints(route_input.kind, route_input.source_text, key.name)
    servers = {
        name: mapping(at(route_input.router_objects.servers.get((key.namespace, name)), "spec"))
        for name in sorted(target_names(route))
    }
    own = [name for name, spec in servers.items() if selection.selects_workload(spec, key.name, endpoints)]
    if len(own) != 1:
        return (invalid_policy("route", _why_no_template(route_input, servers, own)),)
    spec, server = mapping(route.get("spec")), selection.as_template(servers[own[0]], key.name)
    roles = selection.serving_roles(server, endpoints)
    routing = ModelRouting(without(spec, ("rules", "parentRefs")), own[0], server)
    gateway = Gateway(
        parents=tuple(parent_with_defaults(mapping(parent)) for parent in sequence(spec.get("parentRefs"))),
        rules=tuple(map(_with_explicit_weights, rules_of(route))),
        component=route_input.routing.gateway.component or next(iter(roles), ""),
        name=route_input.generated_name,
        header=route_input.header,
        backend=Backend.MODEL_SERVER,
        replaces=route_input.routing.route,
        adopt=route_input.adopt,
        model_routing=routing,
        metadata=copy_metadata(route),
        backends=((Backend.MODEL_SERVER.value, own[0]),),
        backend_metadata=copy_metadata(
            route_input.router_objects.servers[key.namespace, own[0]], is_backend=True
        ),
    )
    faults = [f"ModelServer {own[0]}: {why}" for why in _server_faults(route_input, server, endpoints)]
    faults += [f"ModelRoute {gateway.replaces}: {why}" for why in _split_faults(gateway, steps)]
    problems = (
        *(invalid_policy("route", fault) for fault in faults),
        *_role_problems(route_input, gateway, roles),
        *_rival_problems(route_input, gateway),
    )
    return problems or gateway


def _with_explicit_weights(rule: Object) -> Object:
    targets: list[Json] = [{**target, "weight": weight_of(target)} for target in targets_of(rule)]
    return {**rule, "targetModels": targets}


def _settings_problems(route_input: RouteInput, steps: Sequence[Step]) -> Iterator[Problem]:
    key, settings = route_input.key, route_input.routing.gateway
    if key.kind != MODEL_SERVING and not route_input.kind.pod_templates(route_input.source_text):
        message = f"a ModelRoute can split only a {MODEL_SERVING} or a Deployment; name an HTTPRoute"
        yield invalid_policy("route", message)
    if route_input.route is None:
        yield route_input.unknown_route_problem()
    for name in _DERIVED_SETTINGS:
        if getattr(settings, name) is not None:
            message = "it applies only to an HTTPRoute; your ModelRoute and ModelServer set this. Remove it"
            yield invalid_policy(f"gateway.{to_camel(name)}", message)
    if settings.implementation not in (None, KTHENA_ROUTER):
        yield invalid_policy("gateway.implementation", "only Kthena's router serves a ModelRoute; remove it")
    for path, message in step_traffic_problems(steps, Backend.MODEL_SERVER, _PROFILE):
        yield invalid_policy(f"steps{path}", message)
    yield from adopt_problems(route_input)


def _why_no_template(route_input: RouteInput, servers: Mapping[str, Object], own: Sequence[str]) -> str:
    route, workload = f"ModelRoute {route_input.routing.route}", route_input.key.name
    if own:
        return (
            f"{route} reaches {workload} through several ModelServers ({', '.join(own)}), but a revision "
            "gets only one. Let its rules target the same one"
        )
    absence = describe_absence(route_input.unreadable_files)
    targets = ", ".join(name if spec else f"{name} (which {absence})" for name, spec in servers.items())
    return (
        f"{route} targets no ModelServer that selects the entry pods of {workload}; its targets are "
        f"{targets or 'none'}. Add one to the source, or correct its workloadSelector.matchLabels"
    )


def _server_faults(
    route_input: RouteInput, server: Object, endpoints: Mapping[str, Endpoint]
) -> Iterator[str]:
    sides = (mapping(pd_group(server).get(side)) for side in selection.PD_FIELDS)
    for label in sorted(selection.PER_POD_LABELS & set(match_labels(server)).union(*sides)):
        yield f"it selects by {label}, which not all pods of {route_input.key.name} share; remove that label"
    if why := selection.why_unservable(server, endpoints):
        yield why
    port = at(server, "workloadPort", "port")
    if not isinstance(port, int) or isinstance(port, bool) or not 1 <= port <= 65535:
        yield "write the pods' port, from 1 to 65535, as spec.workloadPort.port"
    if not text(server.get("inferenceEngine")):
        yield "write spec.inferenceEngine, such as vLLM"


def _split_faults(gateway: Gateway, steps: Sequence[Step]) -> Iterator[str]:
    """Yield the reasons why the route has no room for a candidate."""
    routing = routing_of(gateway)
    uses_header = any(step.traffic and step.traffic.header for step in with_default_traffic(steps))
    split = {index: rule for index, rule in enumerate(gateway.rules) if has_target(rule, routing.server_name)}
    needed = len(gateway.rules) + (len(split) if uses_header else 0)
    if needed > MAX_ENTRIES:
        yield (
            f"with the canary header it needs {needed} rules, but Kthena allows {MAX_ENTRIES}. Move some to "
            "another ModelRoute, or leave header out of the steps"
        )
    for index, rule in split.items():
        names = [server_name(target) for target in targets_of(rule)]
        if len(names) + names.count(routing.server_name) > MAX_ENTRIES:
            yield f"spec.rules[{index}] has no room for the candidate: Kthena allows {MAX_ENTRIES} targets"
        headers = {name.lower() for name in mapping(at(rule, "modelMatch", "headers"))}
        if uses_header and gateway.header.name.lower() in headers:
            yield f"spec.rules[{index}] matches {gateway.header.name}; choose another gateway.canaryHeader"
    if uses_header and gateway.header.name.lower() == "host":
        yield "the router cannot match the header Host; choose another gateway.canaryHeader"


def _role_problems(route_input: RouteInput, gateway: Gateway, roles: Sequence[str]) -> Iterator[Problem]:
    if roles and gateway.component not in roles:
        message = f"the ModelServer sends requests to {', '.join(roles)}; name one of them, or remove it"
        yield invalid_policy("gateway.component", message)
    if len(roles) > 1 and route_input.rolls_by_component:
        message = (
            f"requests pass through {' and '.join(sorted(roles))}, which RoleRollingUpdate replaces "
            "separately, so one ModelServer would mix revisions. Write strategy: Parallel, or use "
            "ServingGroupRollingUpdate"
        )
        yield invalid_policy("route", message)


def _rival_problems(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    for name, takes_all in rival_routes(route_input.key.namespace, gateway, route_input.router_objects):
        if takes_all:
            message = (
                f"ModelRoute {'/'.join(name)} matches the same requests. The oldest route wins, so it would "
                f"take them from the generated one. Move its rules into {gateway.replaces}, or remove it"
            )
            yield Problem(path="route", code="ROUTE_NOT_OWNED", message=message)


def bypass_warnings(route_input: RouteInput, gateway: Gateway) -> Iterator[Problem]:
    """Warn about the ModelRoutes of the source whose requests would not follow the steps."""
    key, objects = route_input.key, route_input.router_objects
    endpoints = selection.role_endpoints(route_input.kind, route_input.source_text, key.name)
    reasons = {
        name: "serves the same model, and wins where both match because it is older"
        for name, _ in rival_routes(key.namespace, gateway, objects)
    }
    for server in selection.servers_of(objects, key, endpoints):
        for name in objects.routes_to(server):
            reasons[name] = f"reaches every revision of {key.name} through ModelServer {server[1]}"
    reasons.pop((key.namespace, gateway.replaces), None)
    for name, reason in sorted(reasons.items()):
        message = f"ModelRoute {'/'.join(name)} {reason}, so its requests do not follow the steps"
        yield Problem(path="route", code=ROUTE_BYPASSED, message=message)


def shared_server_warnings(
    route_input: RouteInput, gateway: Gateway, pods: Mapping[WorkloadKey, Sequence[PodLabels]]
) -> Iterator[Problem]:
    """Warn if the user's ModelServer also selects other workloads, which the generated ones do not."""
    key, name = route_input.key, routing_of(gateway).server_name
    labels = match_labels(at(route_input.router_objects.servers[key.namespace, name], "spec"))
    for other, other_pods in pods.items():
        is_neighbour = other != key and other.namespace == key.namespace
        if is_neighbour and any(pod.may_match({"matchLabels": labels}) for pod in other_pods):
            message = (
                f"ModelServer {name} also selects the pods of {other.name}, which get no requests through "
                f"the generated route. Give {other.name} a ModelServer and a target of its own"
            )
            yield Problem(path="route", code="MODEL_SERVER_SHARED", message=message)


def model_route_origins(route_input: RouteInput, gateway: Gateway) -> list[FieldOrigin]:
    """Return each derived value with the object that it came from."""
    routing = routing_of(gateway)
    route, server = f"ModelRoute {gateway.replaces}", f"ModelServer {routing.server_name}"
    fields, settings = routing.route_fields, route_input.routing.gateway
    split_rules = sum(has_target(rule, routing.server_name) for rule in gateway.rules)
    labels = ",".join(f"{label}={value}" for label, value in sorted(match_labels(routing.server).items()))
    rows = (
        ("route.modelName", text(fields.get("modelName")), route),
        ("route.loraAdapters", ", ".join(map(text, sequence(fields.get("loraAdapters")))), route),
        ("route.parentRefs", ", ".join(text(parent.get("name")) for parent in gateway.parents), route),
        ("route.rules", f"{split_rules} of {len(gateway.rules)} are split between the revisions", route),
        ("modelServer.model", text(routing.server.get("model")), server),
        ("modelServer.inferenceEngine", text(routing.server.get("inferenceEngine")), server),
        ("modelServer.workloadPort", str(at(routing.server, "workloadPort", "port")), server),
        ("modelServer.matchLabels", labels, server),
        ("modelServer.pdGroup", text(pd_group(routing.server).get("groupKey")), server),
        ("gateway.component", gateway.component, route_input.origin_of(settings.component)),
        (
            "gateway.canaryHeader",
            f"{gateway.header.name}: {gateway.header.value}",
            route_input.origin_of(settings.canary_header),
        ),
        ("adopt.revisionLabel", "=".join(gateway.adopt or ()), route_input.origin_of(gateway.adopt)),
        ("gateway.name", gateway.name, route_input.origin_of(None)),
    )
    return [FieldOrigin(field, value or "none", origin) for field, value, origin in rows]
