"""Warn of the holds and the uneven rounds of a rollout to replicas of another size."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy, Proof
from gitops_rollout.api.policy.strategy import is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.planner.traffic.service_share import why_sizes_cannot_share
from gitops_rollout.reconcile.guards.smaller_workers import USE_PARALLEL, why_planned_capacity_falls
from gitops_rollout.source.lint.fields import FIELD_INEFFECTIVE
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.replica_size import compare_gpus, keeps_own_counts

_LARGER_IN_PLACE = (
    "each larger replica starts only after a serving one has stopped, so the rollout waits unless it fits "
    "the nodes that exist. If a node autoscaler must add one, use `strategy: Parallel`"
)


def warn_of_new_size(kind: Kind, policy: Policy, old: Spec, new: Spec) -> Iterator[Problem]:
    before = kind.counts(old.controls)
    counts = kind.counts(new.controls)
    if before != counts and keeps_own_counts(kind, old, new):
        if why := why_sizes_cannot_share(policy, before, counts):
            yield Problem(code="TRAFFIC_REFUSED", message=why)
        if why := _explain_uneven_rounds(policy, before, counts):
            yield Problem(code=FIELD_INEFFECTIVE, message=why)
    if why := why_planned_capacity_falls(kind, policy.strategy, old, new):
        yield Problem(
            code="WAITING_FOR_ROOM", message=f"the rollout will wait, because {why}. {USE_PARALLEL}"
        )
    is_checked_in_place = kind.splits and policy.proof is Proof.CLUSTER and not is_parallel(policy.strategy)
    if is_checked_in_place and any(compare_gpus(old, new, name) > 1 for name in counts):
        yield Problem(code="WAITING_FOR_ROOM", message=_LARGER_IN_PLACE)


def _explain_uneven_rounds(policy: Policy, before: Thresholds, after: Thresholds) -> str:
    if not is_parallel(policy.strategy) or not policy.capacity.forbids_surge:
        return ""
    for name in sorted(before.keys() & after.keys()):
        fewer, more = sorted((before[name], after[name]))
        if fewer and more % fewer:
            return (
                f"{before[name]} replicas cannot be replaced evenly by {after[name]}, so some rounds leave "
                "GPUs unused, which another pod can take. Allow a surge to avoid that"
            )
    return ""
