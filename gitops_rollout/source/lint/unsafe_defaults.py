"""Warn, in `validate` only, about a hand-written policy that lacks a protection which `init` would write."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few


def warn_of_unsafe_defaults(policy: Policy, *, has_cluster: bool) -> Iterator[Problem]:
    checks = (check for step in policy.steps for check in step.checks)
    holding = sorted(
        {check.name for check in checks if not check.is_written("on_failure") and not check.external}
    )
    if holding and policy.proof is Proof.CLUSTER:
        message = (
            f"if check {first_few(holding)} fails, the candidate keeps its traffic until someone aborts. "
            "Write onFailure: Rollback, or onFailure: Hold if that is intended"
        )
        yield Problem(code="CHECK_INEFFECTIVE", message=message)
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
