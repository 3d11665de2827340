"""Refuse a policy that needs an optional capability which the workload's kind does not implement."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.values import problem


def check_capabilities(kind: Kind, policy: Policy, route_field: str) -> Iterator[Problem]:
    """Yield a problem for each such setting. `route_field` is the one that asks for a route, if any does."""
    strategy = policy.strategy
    variant = kind.under(strategy) if strategy else kind
    has_steps = _implements(variant, "counts") and _implements(variant, "read_partition")
    missing = {}
    if len(policy.steps) > 1 and not has_steps:
        missing["steps"] = "rollouts in steps"
    if strategy is Strategy.IN_PLACE and not variant.splits:
        missing["strategy"] = "two revisions in one object"
    if is_parallel(strategy) and variant.parallel is None:
        missing["strategy"] = "a separate object for each revision"
    if strategy is Strategy.RECREATE and not (variant.parallel and variant.parallel.keeps_name()):
        missing["strategy"] = "Recreate (Parallel stops stable first with `capacity.downtime`)"
    if route_field and not _implements(variant, "endpoint"):
        missing[route_field] = "traffic splitting"
    if policy.replicas_from is ReplicasFrom.CLUSTER and not _implements(variant, "without_replicas"):
        missing["replicasFrom"] = "autoscaled replicas"
    for field, feature in missing.items():
        message = f"the support for {kind.kind} does not include {feature}; remove `{field}`"
        yield problem(field, "POLICY_INVALID", message)


def _implements(kind: Kind, method: str) -> bool:
    return getattr(type(kind), method, None) is not getattr(Kind, method)
