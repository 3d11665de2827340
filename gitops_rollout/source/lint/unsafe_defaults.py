"""Warn, in `validate` only, about fields that are less safe under Manual proof than they look."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem


def warn_of_unsafe_defaults(policy: Policy, *, has_cluster: bool) -> Iterator[Problem]:
    if has_cluster and policy.proof is Proof.MANUAL and policy.replicas_from is ReplicasFrom.CLUSTER:
        message = (
            "under Manual proof, the gate `replicas` opens even if its merge would reset the count to 1. "
            "Write proof: Cluster, which waits until the count has another owner"
        )
        yield Problem(code="AUTOSCALER_LIMITS", message=message)
    limits_surge = policy.capacity.max_surge is not None and policy.strategy is not Strategy.RECREATE
    if policy.proof is Proof.MANUAL and limits_surge:
        message = (
            "maxSurge suggests a full cluster, which Manual proof cannot see: another pod may take a "
            "freed GPU, and capacity then stays missing until you abort. Write proof: Cluster"
        )
        yield Problem(path="capacity.maxSurge", code="ROOM_UNSEEN", message=message)
