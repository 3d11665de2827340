"""Resolve `route: Service/NAME`, where Services carry the traffic and only their selectors change.

A Service has no weights and matches no headers. It spreads connections over the ready pods that it selects.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from pydantic.alias_generators import to_camel

from gitops_rollout.api.json_values import Object, at, sequence
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Policy, Step
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.text.wording import describe_absence, first_few
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.routes.gateway_api.serving_part import find_serving
from gitops_rollout.workloads.routes.gateway_api.target_port import backend_port, ports_named
from gitops_rollout.workloads.routes.neighbours import backend_selector
from gitops_rollout.workloads.routes.route_input import RouteInput
from gitops_rollout.workloads.routes.validation import component_problems, invalid_policy

_USABLE_SETTINGS = {"component", "target_port", "backend"}


def resolve_service_route(route_input: RouteInput, policy: Policy) -> Gateway | tuple[Problem, ...]:
    """Return the route configuration, or all problems."""
    route_input = _with_component(route_input)
    problems = (
        *_settings_problems(route_input, policy),
        *_step_problems(policy.steps),
        *_service_problems(route_input),
    )
    if problems:
        return problems
    names = route_input.routing.services
    references: list[Object] = [
        {"name": name, "port": at(port, "port")}
        for name in names
        for port in sequence(at(route_input.neighbours.get("Service", name), "spec", "ports"))
    ]
    return Gateway(
        parents=(),
        rules=(),
        component=route_input.component,
        name=names[0],
        backend=Backend.SERVICE,
        port=route_input.routing.gateway.target_port or backend_port(route_input, references),
        services=names,
    )


def _with_component(route_input: RouteInput) -> RouteInput:
    """Take the serving component from the first Service, if that reaches only one."""
    routing = route_input.routing
    components = route_input.kind.components(route_input.source_text)
    reached = [name for name in components if _reaches(route_input, routing.services[0], name)]
    if routing.gateway.component or len(reached) != 1:
        return route_input
    settings = routing.gateway.model_copy(update={"component": reached[0]})
    return replace(route_input, routing=replace(routing, gateway=settings))


def _endpoint(route_input: RouteInput, component: str) -> Endpoint | None:
    return route_input.kind.endpoint(route_input.source_text, route_input.key.name, component)


def _reaches(route_input: RouteInput, name: str, component: str) -> bool:
    """Return whether a Service selects a component of the workload, under the workload's own name."""
    endpoint = _endpoint(route_input, component)
    if endpoint is None:
        return False
    selector = backend_selector(route_input.neighbours.get("Service", name))
    serving = find_serving(route_input.kind, route_input.key, route_input.source_text, component, endpoint)
    is_selected = bool(selector) and any(pod.may_match({"matchLabels": selector}) for pod in serving.pods)
    return is_selected or name == endpoint.service


def _settings_problems(route_input: RouteInput, policy: Policy) -> Iterator[Problem]:
    settings = route_input.routing.gateway
    if not is_parallel(policy.strategy):
        message = "a Service can be the route only if each revision is an object of its own"
        yield invalid_policy("route", f"{message}; write strategy: Parallel")
    for name in sorted(type(settings).model_fields.keys() - _USABLE_SETTINGS):
        if getattr(settings, name) is not None:
            yield invalid_policy(f"gateway.{to_camel(name)}", "a Service has no such setting; remove it")
    if settings.backend not in (None, Backend.SERVICE):
        yield invalid_policy("gateway.backend", "a Service selects the pods itself; remove backend")
    if route_input.routing.adopt is not None:
        yield invalid_policy("adopt", "a Service selects adopted pods without a revision label; remove adopt")
    yield from component_problems(route_input)


def _step_problems(steps: Sequence[Step]) -> Iterator[Problem]:
    has_traffic = False
    for index, step in enumerate(steps):
        path = f"steps[{index}]"
        weight = step.traffic.weight if step.traffic else None
        if step.traffic and step.traffic.header:
            yield invalid_policy(f"{path}.traffic.header", "a Service cannot match headers; remove header")
        if any(check.before_traffic and check.needs_route for check in step.checks):
            message = (
                "beforeTraffic needs the canary header, which a Service cannot match; write a first step "
                "with weight: 0, list the check without beforeTraffic, and call the candidate's own Service"
            )
            yield invalid_policy(f"{path}.checks", message)
        if weight == 0 and (has_traffic or step.replicas.is_100_percent):
            message = "only steps before the first with traffic, and before the last, can have weight 0"
            yield invalid_policy(f"{path}.traffic.weight", f"{message}; leave traffic out")
        elif weight and not (step.replicas.percent and weight == step.replicas.number):
            message = "a Service has no weights, its traffic follows the ready replicas"
            yield invalid_policy(f"{path}.traffic.weight", f"{message}; leave traffic out")
        has_traffic = has_traffic or weight != 0


def _service_problems(route_input: RouteInput) -> Iterator[Problem]:
    endpoint = route_input.endpoint
    if endpoint is None:
        return
    if endpoint.pool:
        message = f"{route_input.component} is an endpoint picker, which needs a Gateway; name an HTTPRoute"
        yield invalid_policy("route", message)
        return
    for name in route_input.routing.services:
        if problem := _check_service(route_input, name, endpoint):
            yield problem


def _check_service(route_input: RouteInput, name: str, endpoint: Endpoint) -> Problem | None:
    key = route_input.key
    title = f"Service {name} in namespace {key.namespace}"
    service = route_input.neighbours.get("Service", name)
    if ("Service", name) in route_input.refused_backends or is_encrypted(service):
        cause = "is encrypted, so its selector cannot change" if service else "is refused"
        return Problem(path="route", code="ROUTE_UNKNOWN", message=f"{title} {cause}; correct it")
    if name == endpoint.service and not service:
        return None
    if not service:
        hint = f". The operator's Service is {endpoint.service}" if endpoint.service else ""
        message = f"{title} {describe_absence(route_input.unreadable_files)}{hint}"
        return Problem(path="route", code="ROUTE_UNKNOWN", message=message)
    if not _reaches(route_input, name, route_input.component):
        labels = ", ".join(f"{label}: {value}" for label, value in endpoint.labels.items())
        message = f"{title} selects no pod of {route_input.component}; write the selector {{{labels}}}"
        return invalid_policy("route", message)
    if not _has_pod_port(route_input, name, endpoint):
        message = f"{title} names a targetPort that {route_input.component} does not declare"
        return invalid_policy("route", f"{message}; name the container's port so, or write its number")
    return _check_other_pods(route_input, title, service)


def _has_pod_port(route_input: RouteInput, name: str, endpoint: Endpoint) -> bool:
    """Return whether a Service has a port that leads to the pods. It skips those without a named port."""
    implied = [port["targetPort"] for port in endpoint.service_ports]
    return any(
        not isinstance(target := at(port, "targetPort"), str)
        or target in implied
        or any(
            ports_named(target, route_input.kind.components(route_input.source_text)[route_input.component])
        )
        for port in sequence(at(route_input.neighbours.get("Service", name), "spec", "ports"))
    )


def _check_other_pods(route_input: RouteInput, title: str, service: Object) -> Problem | None:
    key = route_input.key
    if others := route_input.pod_owners.list_others(f"{key.kind} {key.name}", backend_selector(service)):
        message = f"{title} also selects the pods of {first_few(others)}, which a rollout would cut off"
        return invalid_policy("route", f"{message}; narrow its selector")
    return None
