"""Decide whether a rollout allows a load test, and how many of its requests may fail."""

from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.probe.targets import TargetFinder

_LOWEST_LIMIT = 0.01
"""A few hundred requests cannot test a lower limit."""


def find_load_obstacle(finder: TargetFinder, *, stable_serves: bool) -> str:
    state = finder.state
    if state.published.traffic_percent or not state.has_route:
        return (
            "it passed one before its traffic"
            if state.test_requests
            else "the candidate serves clients already"
        )
    if state.runs_without_stable or not stable_serves:
        return "nothing would serve meanwhile"
    if not finder.kind.splits or any(
        {state.stable, state.candidate} <= {*pod.revisions} for pod in finder.observed
    ):
        return "it could reach pods that serve stable's clients"
    specs = (finder.history[revision].text for revision in (state.stable, state.candidate) if revision)
    is_autoscaled = (
        state.accepted.parsed_policy.replicas_from is ReplicasFrom.CLUSTER
        or finder.kind.adapter_components(state.accepted.controls)
        or any(map(finder.kind.planners, specs))
    )
    return "an autoscaler could react to it" if is_autoscaled else ""


def choose_error_limit(policy: Policy) -> float:
    checks = (check for step in policy.steps for check in step.checks if check.preset is Preset.ERRORS)
    return max([_LOWEST_LIMIT, *(check.maximum or 0 for check in checks)])
