"""Derive and validate the traffic of each rollout step.

A step that sets no traffic gets a weight equal to its share of the replicas. Weights may only rise, may not
exceed that share, and must be supported by the gateway implementation, as its `GatewayProfile` says.

A `beforeTraffic` check tests the new revision before it gets any weight, by requests with the canary header.
"""

import copy
from collections.abc import Iterator, Sequence

from gitops_rollout.api.gateway_profiles import GatewayProfile
from gitops_rollout.api.policy.gateway import Backend, Traffic
from gitops_rollout.api.policy.policy import Step


def with_default_traffic(steps: Sequence[Step]) -> tuple[Step, ...]:
    """Fill in each step's traffic. The default weight is its share of the replicas, rounded down.

    A step that introduces a `beforeTraffic` check gets the canary header: nothing else reaches its candidate.
    """
    need_header, result = _steps_introducing_checks(steps), []
    for step in steps:
        traffic = step.traffic or _default_traffic(step)
        result.append(
            copy.replace(
                step, traffic=copy.replace(traffic, header=traffic.header or step.name in need_header)
            )
        )
    return tuple(result)


def _steps_introducing_checks(steps: Sequence[Step]) -> set[str]:
    """Return the names of the steps that are the first to list some `beforeTraffic` check."""
    first = {
        check.name: step.name
        for step in reversed(steps)
        for check in step.checks
        if check.before_traffic and check.needs_route
    }
    return set(first.values())


def without_traffic(steps: Sequence[Step]) -> tuple[Step, ...]:
    """Remove the traffic settings from the steps, for a workload without a route."""
    return tuple(copy.replace(step, traffic=None) for step in steps)


def _default_traffic(step: Step) -> Traffic:
    return Traffic(weight=int(step.replicas.number) if step.replicas.percent else None)


def step_traffic_problems(
    steps: Sequence[Step], backend: Backend, profile: GatewayProfile
) -> Iterator[tuple[str, str]]:
    """Yield each invalid or unsupported traffic setting as (path below `steps`, message)."""
    highest = 0
    for index, step in enumerate(steps):
        traffic = step.traffic or _default_traffic(step)
        weight, uses_pools = traffic.weight or 0, backend is Backend.POOL
        header_path, weight_path = f"[{index}].traffic.header", f"[{index}].traffic.weight"
        if traffic.header and not profile.headers:
            cause = f"this gateway skips matches with headers ({profile.evidence})"
            yield header_path, f"{cause}; leave header out"
        if uses_pools and traffic.header and not profile.pool_per_rule:
            cause = f"requests with the canary header reach the wrong pool ({profile.evidence})"
            yield header_path, f"{cause}; leave header out, or use Services"
        if uses_pools and not profile.weighted_pools and (traffic.weight is None or 0 < weight < 100):
            cause = (
                f"{_describe_weight(step, traffic)} needs two weighted InferencePools in one rule, which "
                f"this gateway is not known to do ({profile.evidence})"
            )
            yield weight_path, f"{cause}; write weight: 0 or 100, or another implementation"
        if step.replicas.percent and weight > step.replicas.number:
            cause = f"{weight} % of the traffic is too much for {step.replicas} of the replicas"
            yield weight_path, f"{cause}; lower the weight to that percentage"
        if traffic.weight is not None and weight < highest:
            cause = f"{weight} is below the weight {highest} of an earlier step"
            yield weight_path, f"{cause}; weights must not decrease"
        if step.replicas.is_100_percent and weight != 100:
            cause = "the last step must send all traffic to the candidate"
            yield weight_path, f"{cause}: write weight: 100, or leave traffic out"
        highest = max(highest, weight)


def before_traffic_problems(
    steps: Sequence[Step], backend: Backend, profile: GatewayProfile
) -> Iterator[tuple[str, str]]:
    """Find `beforeTraffic` checks whose evaluation could not reach the candidate through this gateway."""
    if profile.headers and (backend is not Backend.POOL or profile.pool_per_rule):
        return
    message = (
        f"beforeTraffic needs the canary header, which this gateway cannot route ({profile.evidence}); "
        "write a first step with weight: 0, and list the check without beforeTraffic"
    )
    need_header = _steps_introducing_checks(steps)
    yield from (
        (f"[{index}].checks", message) for index, step in enumerate(steps) if step.name in need_header
    )


def _describe_weight(step: Step, traffic: Traffic) -> str:
    if traffic.weight is None:
        return f"its default weight, for {step.replicas} of the replicas,"
    return f"its weight of {traffic.weight}"
