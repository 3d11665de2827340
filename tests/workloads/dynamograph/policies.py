"""Rollout policies for a graph, and the problems that the kind finds in them."""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Gateway
from gitops_rollout.api.policy.policy import STEP_ALL, Policy, Step
from gitops_rollout.api.policy.steps import Share
from gitops_rollout.api.policy.strategy import Strategy
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.workloads.dynamograph.manifests import accepted, graph

ROUTE = Gateway(parents=(), rules=(), component="router", name="chat")
STEPS = (Step(name="one", replicas=Share(1)), STEP_ALL)
NEW_GRAPH = Policy(steps=STEPS, strategy=Strategy.NEW_GRAPH, renames=True, gateway=ROUTE)
CHAT = graph()


def policy_problems(policy: Policy, value: Object = CHAT) -> list[Problem]:
    return [*DYNAMO_GRAPH.check_policy(accepted(value), policy)]


AT_WORKERS = replace(ROUTE, component="decode")
