"""Check a route configuration by rendering it with placeholder pools (backends), before it is published.

The route must be valid with stable alone and with a candidate. If it is, and some step uses the canary
header, a sample request is routed for every production match, that is, every match that the user wrote. With
the header it must reach the candidate, and without the header it must not, as long as the candidate has no
weight. No samples are routed at all if any match uses a regular expression.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from gitops_rollout.api.gateway_profiles import GatewayProfile
from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.policy.gateway import Backend, Gateway
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.routes.gateway_api.lint import lint_route
from gitops_rollout.workloads.routes.gateway_api.precedence import Request, request_for, route_request
from gitops_rollout.workloads.routes.gateway_api.render import (
    is_redirect,
    render_pool,
    render_reference_grants,
    render_route,
)
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import pool_problems
from gitops_rollout.workloads.routes.gateway_api.schema.referencegrant import grant_problems
from gitops_rollout.workloads.routes.pools import MAX_POOL_NAME_LENGTH, Pool, TrafficSplit
from gitops_rollout.workloads.validation.names import LABEL_LENGTH, dns_1035_error

_NON_PATH_FIELDS = ("headers", "method", "queryParams")


def preflight_route(
    key: WorkloadKey, gateway: Gateway, profile: GatewayProfile, steps: Sequence[Step]
) -> list[Problem]:
    """Return the problems that would make the route invalid or misroute requests at any step.

    Problem paths refer to the route without canary rules, which corresponds to the user's settings.
    """
    stable, candidate = _placeholder_pool("stable", gateway), _placeholder_pool("candidate", gateway)
    problems = [*_header_problems(gateway), *_rule_problems(key, gateway)]
    problems += lint_route(render_route(key, gateway, TrafficSplit(stable)))
    for field in _NON_PATH_FIELDS if profile.paths_only else ():
        if any(match.get(field) for match in gateway.matches):
            message = f"this gateway {profile.evidence}; match only on paths"
            problems.append(Problem(path=f"matches.{field}", code="POLICY_INVALID", message=message))
    if gateway.backend is Backend.POOL:
        problems += pool_problems(render_pool(key, stable, gateway))
    for grant in render_reference_grants(key, gateway).values():
        problems += grant_problems(grant)
    if problems:
        return problems
    uses_header = any(step.traffic is not None and step.traffic.header for step in steps)
    route_with_both = render_route(
        key, gateway, TrafficSplit(stable, candidate, header=uses_header, weight=50)
    )
    # Canary rules shift the rule indexes, so these paths would not correspond to the user's settings.
    split_problems = [replace(problem, path="") for problem in lint_route(route_with_both)]
    if not split_problems and uses_header and not _uses_regex(gateway):
        split_problems += _misrouting_problems(key, gateway, stable, candidate)
    return list(dict.fromkeys(split_problems))


def _header_problems(gateway: Gateway) -> Iterator[Problem]:
    """Yield a problem if the canary header is `Host`, or a production match already uses it."""
    canary_header = gateway.header.name.lower()
    if canary_header == "host":
        yield Problem(
            path="canaryHeader", code="CONFLICT", message="Host cannot be the canary header; choose another"
        )
    headers = [header for match in gateway.matches for header in sequence(match.get("headers"))]
    if any(text(at(header, "name")).lower() == canary_header for header in headers):
        message = (
            f"one of the route's own matches uses the header {gateway.header.name}; choose another "
            "canaryHeader"
        )
        yield Problem(path="canaryHeader", code="DUPLICATE", message=message)


def _rule_problems(key: WorkloadKey, gateway: Gateway) -> Iterator[Problem]:
    if not gateway.parents:
        yield Problem(path="parentRefs", code="REQUIRED", message="it names no Gateway")
    if all(map(is_redirect, gateway.rules)):
        yield Problem(
            path="rules", code="REQUIRED", message="every rule redirects, so no request reaches a pod"
        )
    if gateway.picker is not None:
        name = gateway.picker.name.replace("{revision}", _ANY_REVISION)
        if gateway.picker.template is not None:
            name = replace(_placeholder_pool("", gateway), name=key.name[:MAX_POOL_NAME_LENGTH]).picker_name
        if (why := dns_1035_error(name)) or len(name) > LABEL_LENGTH:
            message = why or f'"{name}" is longer than the {LABEL_LENGTH} characters of a Service'
            yield Problem(path="endpointPicker.name", code="NAME", message=message)


_ANY_REVISION = "r0123456789"
"""A placeholder with the length of a real revision name."""


def _misrouting_problems(
    key: WorkloadKey, gateway: Gateway, stable: Pool, candidate: Pool
) -> Iterator[Problem]:
    """Yield a problem for each match where the canary header does not select the candidate."""
    header_route = render_route(key, gateway, TrafficSplit(stable, candidate, header=True, weight=0))
    for match in gateway.matches:
        request = request_for(gateway.hostnames[0] if gateway.hostnames else "any.example", match)
        canary = replace(request, headers={**request.headers, gateway.header.name: gateway.header.value})
        plain_backends, canary_backends = _backends(header_route, request), _backends(header_route, canary)
        # If the plain request is redirected, the canary request must be too.
        if (
            canary_backends != ({candidate.name} if plain_backends else set())
            or candidate.name in plain_backends
        ):
            message = f"with the canary header, {request.path} might not reach the candidate"
            yield Problem(path="matches", code="CONFLICT", message=message)


def _backends(route: Object, request: Request) -> set[str]:
    return {backend.name for backend in route_request([route], request) or () if backend.weight > 0}


def _uses_regex(gateway: Gateway) -> bool:
    """Return whether any match uses a regular expression.

    User-supplied expressions are never evaluated, so such routes skip the sample requests. Their canary rules
    are still copies with one more header.
    """
    parts = [
        part
        for match in gateway.matches
        for part in (match.get("path"), *sequence(match.get("headers")), *sequence(match.get("queryParams")))
    ]
    return any(at(part, "type") == "RegularExpression" for part in parts)


def _placeholder_pool(revision: str, gateway: Gateway) -> Pool:
    """Build a placeholder pool whose name has the maximum length."""
    port = gateway.port or 8000
    picker = gateway.picker
    if picker is not None:
        picker = replace(picker, name=picker.name.replace("{revision}", _ANY_REVISION))
    return Pool(
        revision.ljust(MAX_POOL_NAME_LENGTH, "x"),
        revision,
        {"revision": revision},
        port,
        gateway.backend,
        picker,
    )
