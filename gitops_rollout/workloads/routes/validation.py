"""Validate a workload's routing settings.

All problems are reported together, each with the path of the setting that causes it. `settings_problems`
checks the settings as written. `resolved_route_problems` then checks the route that they produce.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from pydantic.alias_generators import to_camel

from gitops_rollout.api.gateway_profiles import GatewayProfile
from gitops_rollout.api.policy import gateway_schema as documents
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.preflight import preflight_route
from gitops_rollout.workloads.routes.route_input import RouteInput
from gitops_rollout.workloads.routes.step_traffic import (
    before_traffic_problems,
    step_traffic_problems,
    with_default_traffic,
)
from gitops_rollout.workloads.validation.names import label_error

UNKNOWN_GATEWAY = GatewayProfile()
"""A placeholder for an unknown gateway implementation. Steps are not checked against it."""


def settings_problems(
    route_input: RouteInput, profile: GatewayProfile, steps: Sequence[Step]
) -> Iterator[Problem]:
    """Yield the problems that can be found before the route configuration is resolved."""
    routing, settings = route_input.routing, route_input.routing.gateway
    backend = documents.parse_backend(settings.backend)
    inline_fields = [
        name for name in ("parent_refs", "hostnames", "matches") if getattr(settings, name) is not None
    ]
    if routing.route and inline_fields:
        message = "the route named under `route` already sets this; keep one of the two"
        yield invalid_policy(f"gateway.{to_camel(inline_fields[0])}", message)
    if not routing.route and settings.parent_refs is None:
        message = "a route needs a Gateway: write parentRefs, or name a route of the source"
        yield invalid_policy("gateway.parentRefs", message)
    yield from backend_problems(backend, profile)
    if settings.timeouts and profile.timeouts is False:
        message = "this gateway ignores a route's timeouts; remove them, and use the gateway's own settings"
        yield invalid_policy("gateway.timeouts", message)
    for named in (route_input, *route_input.more_routes):
        if routing.route and named.route is None:
            yield named.unknown_route_problem()
    yield from component_problems(route_input)
    yield from adopt_problems(route_input)
    if profile is not UNKNOWN_GATEWAY:
        for path, message in (
            *step_traffic_problems(steps, backend, profile),
            *before_traffic_problems(steps, backend, profile),
        ):
            yield invalid_policy(f"steps{path}", message)


def backend_problems(backend: Backend, profile: GatewayProfile) -> Iterator[Problem]:
    """Yield a problem if the gateway implementation does not support the backend type."""
    if backend is Backend.POOL and not profile.pools:
        message = f"this gateway does not support InferencePools ({profile.evidence}); write Service"
        yield invalid_policy("gateway.backend", message)
    if backend is Backend.SERVICE and not profile.services:
        message = f"this gateway does not support Service backends ({profile.evidence}); write InferencePool"
        yield invalid_policy("gateway.backend", message)


def component_problems(route_input: RouteInput) -> Iterator[Problem]:
    names = list(route_input.kind.components(route_input.source_text))
    component = route_input.component
    if not component:
        yield invalid_policy(
            "gateway.component",
            f"cannot tell which of {', '.join(names)} serves requests; name it under gateway.component",
        )
    if component and component not in names:
        yield invalid_policy("gateway.component", f"there is no {component}; there are {', '.join(names)}")


def adopt_problems(route_input: RouteInput) -> Iterator[Problem]:
    """Yield a problem if `adopt.revisionLabel` cannot tell revisions apart."""
    adopt, names = route_input.routing.adopt, route_input.kind.components(route_input.source_text)
    component = route_input.component or next(iter(names), "")
    endpoint = route_input.kind.endpoint(route_input.source_text, route_input.key.name, component)
    if adopt is None:
        return
    why = label_error(adopt.key, adopt.value) or (
        endpoint.why_label_unusable(adopt.key) if endpoint is not None else ""
    )
    if why:
        yield invalid_policy("adopt.revisionLabel", why)


def resolved_route_problems(
    route_input: RouteInput, gateway: Gateway, profile: GatewayProfile, steps: Sequence[Step]
) -> Iterator[Problem]:
    """Yield the problems of the rendered route. Their position in the route goes into the message."""
    path = "route" if route_input.routing.route else "gateway"
    for route in gateway.routes:
        origin = f"{path} {route.replaces}".rstrip()
        for problem in preflight_route(route_input.key, route, profile, with_default_traffic(steps)):
            place = f"{origin}: {problem.path}" if problem.path else origin
            yield replace(problem, path=path, message=f"{place}: {problem.message}")


def invalid_policy(path: str, message: str) -> Problem:
    return Problem(path=path, code="POLICY_INVALID", message=message)
