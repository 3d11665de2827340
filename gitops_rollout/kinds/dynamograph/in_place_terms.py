"""What a policy may not ask of a graph that holds both revisions (strategy InPlace).

Every problem stands at a path below the RevisionRollout's `spec` and says what to do instead.
"""

from collections.abc import Iterator

from gitops_rollout.api.policy import Policy, ReplicasFrom
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import mapping, sequence
from gitops_rollout.api.workload import Spec
from gitops_rollout.kinds.dynamograph import parallel
from gitops_rollout.kinds.written import problem


def faults(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Find what of `policy` a graph in place cannot do."""
    yield from _unrouted(policy)
    yield from _unkept(spec, policy)
    yield from _autoscaled_faults(spec, policy)


def _unrouted(policy: Policy) -> Iterator[Problem]:
    """Routers of both revisions see all workers of the one Dynamo namespace: requests that reach a router of
    the candidate stay with its workers only where a routing policy is put to it.
    """
    if policy.gateway is not None and not policy.router_policy.managed:
        message = (
            "in an InPlace graph every router sees the workers of both revisions, and mode Isolation sends "
            "no router policy. Write routerPolicy: {mode: ManagementAPI, port: ...}, remove the route, or "
            "write strategy: NewGraph"
        )
        yield problem("route" if policy.gateway.replaces else "gateway", "POLICY_INVALID", message)


def _unkept(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Nothing but routers that are told keeps a request in one revision of the one Dynamo namespace."""
    if policy.router_policy.managed:
        return
    message = (
        "revisionAffinity: required needs a router policy: in an InPlace graph every router sees the "
        "workers of both revisions. Write a route and routerPolicy: {mode: ManagementAPI, port: ...}, or "
        "strategy: NewGraph, or remove revisionAffinity"
    )
    for index, group in enumerate(policy.release_groups):
        if group.affine:
            yield problem(f"releaseGroups[{index}].revisionAffinity", "POLICY_INVALID", message)
    declared = map(mapping, sequence(spec.controls.get("releaseGroups")))
    if any(group.get("revisionAffinity") == "required" for group in declared):
        yield problem("strategy", "POLICY_INVALID", f"spec.rollout.releaseGroups of the graph: {message}")


def _autoscaled_faults(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """What is kept is a number of replicas: of more than that number all others are the candidate's (R8)."""
    if policy.replicas_from is ReplicasFrom.CLUSTER:
        message = "per-component partitions need replica counts from the source; write Source"
        yield problem("replicasFrom", "NOT_YET", message)
    foreign = sorted(parallel.foreign(spec.text, spec.controls))
    if foreign and len(policy.steps) > 1:
        message = (
            f"the cluster scales {', '.join(foreign)}, but a partition protects a fixed number: every added "
            "replica would run the candidate. Write one step, or leave the scaling to the source"
        )
        yield problem("steps", "POLICY_INVALID", message)
