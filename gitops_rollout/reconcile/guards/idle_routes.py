"""Let a generated route start idle if its gateway would serve it before its policies."""

import copy
from dataclasses import replace

from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.reconcile.guards.surroundings import ClusterReader, GitView
from gitops_rollout.source.passthrough.attachments.successors import SuccessorFinder

_LATE_POLICY_GROUPS = ("agentgateway.dev", "gateway.kgateway.dev")
"""Their controller sends a new route to agentgateway's proxy a moment before the route's policies."""


def start_routes_idle(
    inputs: PlanInput, published: Gateway | None, git: GitView, cluster: ClusterReader | None
) -> PlanInput:
    """Mark those routes in the desired policy. The planner removes the mark once a route is published."""
    policy = inputs.desired.policy
    if policy is None or policy.gateway is None:
        return inputs
    namespace = inputs.key.namespace
    replaced = {route.replaces for route in published.routes} if published else set()
    finder = SuccessorFinder(inputs.key, git.source.passthrough.neighbours(namespace))
    idle = []
    for successor in finder.of_routes(policy.gateway, skipped=replaced):
        references = git.references.to(successor.old, successor.old_labels)
        if cluster is not None:
            references += cluster.policies.read(namespace).index.to(successor.old, successor.old_labels)
        if any(reference.origin.group in _LATE_POLICY_GROUPS for reference in references):
            idle.append(successor.new.name)
    if not idle:
        return inputs
    policy = copy.replace(policy, gateway=policy.gateway.with_idle(idle))
    return replace(inputs, desired=replace(inputs.desired, policy=policy))
