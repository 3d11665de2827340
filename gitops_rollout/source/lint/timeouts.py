"""Warn about timeouts that a user would expect, but that do not apply."""

from collections.abc import Callable, Iterator, Sequence

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.json_values import Json, at, sequence, text
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.merge import PolicyDocument
from gitops_rollout.api.policy.policy import TIMEOUT_FIELDS
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.neighbours import Neighbours
from gitops_rollout.workloads.routes.route_input import RouteInput

_TIMEOUT_POLICIES = {
    "envoy-gateway": ("BackendTrafficPolicy", ("spec", "timeout", "http", "requestTimeout")),
    "kgateway": ("TrafficPolicy", ("spec", "timeouts", "request")),
}
"""The gateways that keep Envoy's limit of 15 seconds, with the kind and field of a policy that lifts it."""


def warn_of_dropped_timeouts(documents: Sequence[PolicyDocument]) -> Iterator[Problem]:
    """Name the timeouts that are lost because the first document to set `timeouts` sets all of them."""
    setters = [
        (document.name, document.fields.timeouts)
        for document in documents
        if document.fields is not None and document.fields.is_written("timeouts")
    ]
    if len(setters) < 2:
        return
    (_, effective), *shared = setters
    decided = {*effective.model_fields_set}
    for policy_name, timeouts in shared:
        dropped = [
            f"{name}: {format_duration(getattr(timeouts, name))}"
            for name in TIMEOUT_FIELDS
            if name in timeouts.model_fields_set - decided
            and getattr(timeouts, name) != getattr(effective, name)
        ]
        decided |= timeouts.model_fields_set
        if dropped:
            message = (
                f"these timeouts replace all those of RolloutPolicy {policy_name}, so defaults apply instead "
                f"of its `{', '.join(dropped)}`. Repeat them here"
            )
            yield Problem(path="timeouts", code="TIMEOUTS_DROPPED", message=message)


def warn_of_cut_streams(
    route_input: RouteInput, gateway: Gateway, neighbours_in: Callable[[str], Neighbours]
) -> Iterator[Problem]:
    """Warn if a generated HTTPRoute has a rule without timeouts, on a gateway that may then end streams."""
    implementation = route_input.routing.gateway.implementation
    if isinstance(implementation, str) and implementation in _TIMEOUT_POLICIES:
        cause = f"{implementation} ends"
        alternative = ""
    # On an unknown gateway, the copy of a user's route is as good as the original.
    elif implementation is None and not gateway.replaces:
        cause = "Envoy Gateway and kgateway end"
        alternative = ", or name another gateway under gateway.implementation"
    else:
        return
    if any(
        not all(rule.get("timeouts") for rule in route.rules)
        and not _has_timeout_policy(route, route_input.key.namespace, neighbours_in)
        for route in gateway.routes
    ):
        message = (
            f"without a timeout on the route, {cause} an answer after 15 seconds. "
            f"Write gateway.timeouts: {{request: 1h}}{alternative}"
        )
        yield Problem(
            path="route" if gateway.replaces else "gateway", code="ROUTE_TIMEOUT_MISSING", message=message
        )


def _has_timeout_policy(route: Gateway, namespace: str, neighbours_in: Callable[[str], Neighbours]) -> bool:
    """Return whether a gateway policy in the source sets a request timeout for the route or its Gateway."""
    targets = [(namespace, route.replaces or route.name)]
    targets += [
        (text(parent.get("namespace")) or namespace, text(parent.get("name"))) for parent in route.parents
    ]
    return any(
        at(policy, *field) is not None and _may_target(at(policy, "spec"), name)
        for target_namespace, name in targets
        for kind, field in _TIMEOUT_POLICIES.values()
        for _, policy in neighbours_in(target_namespace).of_kind(kind)
    )


def _may_target(spec: Json, name: str) -> bool:
    references = [at(spec, "targetRef"), *sequence(at(spec, "targetRefs"))]
    return bool(at(spec, "targetSelectors")) or any(at(reference, "name") == name for reference in references)
