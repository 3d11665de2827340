"""Check that a ModelServing can follow its rollout policy.

Some policy settings apply only to Dynamo graphs, and others only to strategy Parallel. Problem paths are
relative to the RevisionRollout's `spec`.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Policy, Proof, ReplicasFrom
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.autoscalers.counts import NEEDS_CLUSTER
from gitops_rollout.workloads.modelserving.manifest import ServingManifest
from gitops_rollout.workloads.modelserving.validation.names import check_generated_name_length
from gitops_rollout.workloads.modelserving.validation.own_labels import check_parallel_labels
from gitops_rollout.workloads.validation.names import REVISION_PREFIX
from gitops_rollout.workloads.validation.policy_rules import check_unused_settings
from gitops_rollout.workloads.values import problem

_UNSUPPORTED_STRATEGY = "a ModelServing supports the strategies InPlace and Parallel; write one of them"


def check_policy(policy: Policy) -> Iterator[Problem]:
    """Reject strategies other than InPlace and Parallel, and settings that the chosen one cannot use."""
    if policy.strategy not in (None, Strategy.IN_PLACE, Strategy.PARALLEL):
        yield problem("strategy", "POLICY_INVALID", _UNSUPPORTED_STRATEGY)
    yield from check_unused_settings(policy, is_parallel=policy.strategy is Strategy.PARALLEL)


def check_parallel_policy(spec: Spec, policy: Policy) -> Iterator[Problem]:
    """Yield the policy settings and name lengths that strategy Parallel cannot support."""
    name = spec.key.name
    if policy.replicas_from is ReplicasFrom.CLUSTER and policy.proof is not Proof.CLUSTER:
        yield problem("replicasFrom", "POLICY_INVALID", NEEDS_CLUSTER)
    yield from check_parallel_labels(spec)
    prefixed: Object = {**spec.text, "metadata": {"name": f"{REVISION_PREFIX}{name}"}}
    for finding in check_generated_name_length(ServingManifest(prefixed)):
        added = len(REVISION_PREFIX)
        message = f"a parallel object adds {added} characters to the name: {finding.message}"
        yield problem("strategy", "POLICY_INVALID", message)
