"""Additional checks for the HTTPRoutes that the service renders.

Each check catches a route that the API server accepts but that would then fail requests.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.routes.gateway_api.defaults import EXPERIMENTAL_RULE_FIELDS
from gitops_rollout.workloads.routes.gateway_api.schema.httproute import route_problems
from gitops_rollout.workloads.routes.gateway_api.schema.inferencepool import POOL_GROUP
from gitops_rollout.workloads.routes.gateway_api.schema.nodes import is_integer, quote_value
from gitops_rollout.workloads.values import problem, without

EXPERIMENTAL_POOL_GROUP = "inference.networking.x-k8s.io"
MAX_REVISIONS = 2
"""The maximum number of backends with traffic in one rule: stable and the candidate."""

_WRONG_GROUP_HINTS = {
    "": "no group means core Service",
    EXPERIMENTAL_POOL_GROUP: "the old experimental group",
}


def lint_route(route: Object) -> tuple[Problem, ...]:
    """Return every reason not to publish a rendered HTTPRoute, including its schema problems."""
    standard = route
    if rules := sequence(at(route, "spec", "rules")):
        rules = [
            without(rule, EXPERIMENTAL_RULE_FIELDS) if isinstance(rule, dict) else rule for rule in rules
        ]
        standard = with_at(route, ("spec", "rules"), rules)
    return (*route_problems(standard), *_lint_rules(route))


def _lint_rules(route: Object) -> Iterator[Problem]:
    rules = at(route, "spec", "rules")
    if rules is None:
        yield problem(
            "spec.rules", "REQUIRED", "a route without rules serves nothing; write one with backendRefs"
        )
    for index, rule in enumerate(sequence(rules)):
        for issue in (*_check_weights(mapping(rule)), *_check_pool_groups(mapping(rule))):
            yield issue.under(f"spec.rules[{index}]")


def _check_weights(rule: Object) -> Iterator[Problem]:
    """Require one or two backends with traffic. Weights are relative and need not add up to 100."""
    refs = sequence(rule.get("backendRefs"))
    redirects = any(
        "requestRedirect" in mapping(rule_filter) for rule_filter in sequence(rule.get("filters"))
    )
    if not refs and not redirects:
        yield problem("backendRefs", "REQUIRED", "a rule without backends answers with errors; write one")
    with_traffic = [ref for ref in refs if _gets_traffic(mapping(ref))]
    if refs and not with_traffic:
        message = (
            "all weights are 0: gateways answer with errors or behave unpredictably; give one backend a "
            "weight"
        )
        yield problem("backendRefs", "WEIGHTS", message)
    if len({_identity(ref) for ref in with_traffic}) > MAX_REVISIONS:
        message = f"more than {MAX_REVISIONS} revisions with weight > 0; stable and candidate are enough"
        yield problem("backendRefs", "WEIGHTS", message)


def _gets_traffic(ref: Object) -> bool:
    """Return whether a backend may get requests. The schema reports a weight of the wrong type."""
    weight = ref.get("weight", 1)
    return weight != 0 if is_integer(weight) else True


def _identity(ref: Json) -> tuple[str, ...]:
    kind = text(at(ref, "kind")) or "Service"
    return (text(at(ref, "group")), kind, text(at(ref, "namespace")), text(at(ref, "name")))


def _check_pool_groups(rule: Object) -> Iterator[Problem]:
    """Require the current API group in InferencePool references, or no gateway would find the pool."""
    for path, ref in _references(rule):
        group = ref.get("group", "")
        if ref.get("kind") != "InferencePool" or not isinstance(group, str) or group == POOL_GROUP:
            continue
        why = _WRONG_GROUP_HINTS.get(group, "it has none")
        message = f"no InferencePool in group {quote_value(group)} ({why}); write {POOL_GROUP}"
        if group != EXPERIMENTAL_POOL_GROUP:
            message += f", not {EXPERIMENTAL_POOL_GROUP} either"
        yield problem(f"{path}.group", "KIND", message)


def _references(rule: Object) -> Iterator[tuple[str, Object]]:
    """Yield the path and value of each backend of a rule, including mirrors."""
    for index, ref in enumerate(sequence(rule.get("backendRefs"))):
        yield f"backendRefs[{index}]", mapping(ref)
        yield from _mirrors(f"backendRefs[{index}].", mapping(ref))
    yield from _mirrors("", rule)


def _mirrors(path: str, owner: Object) -> Iterator[tuple[str, Object]]:
    for index, rule_filter in enumerate(sequence(owner.get("filters"))):
        yield (
            f"{path}filters[{index}].requestMirror.backendRef",
            mapping(at(rule_filter, "requestMirror", "backendRef")),
        )
