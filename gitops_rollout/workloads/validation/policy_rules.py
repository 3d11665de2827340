"""Policy rules for every kind without routers or release groups."""

from collections.abc import Iterator

from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.policy.strategy import UNLIMITED, Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.values import problem

_GRAPHS_ONLY = "it applies only to Dynamo graphs; remove it"
_PARALLEL_ONLY = "it applies only to parallel rollouts; write strategy: Parallel, or remove it"


def check_basic_policy(policy: Policy, *, splits: bool) -> Iterator[Problem]:
    """Reject the settings that a kind without rules of its own would ignore."""
    if policy.strategy is Strategy.WHOLE and splits:
        yield problem("strategy", "POLICY_INVALID", "this kind always follows the steps; remove the strategy")
    yield from check_unused_settings(policy, is_parallel=is_parallel(policy.strategy))


def check_unused_settings(policy: Policy, *, is_parallel: bool) -> Iterator[Problem]:
    """Reject the settings for Dynamo graphs, and those for parallel rollouts unless this is one."""
    rules = (
        (policy.capacity != UNLIMITED and not is_parallel, "capacity", _PARALLEL_ONLY),
        (bool(policy.release_groups), "releaseGroups", _GRAPHS_ONLY),
        (bool(policy.contracts), "compatibility", _GRAPHS_ONLY),
        (policy.retire_delay > 0 and not is_parallel, "retireDelay", _PARALLEL_ONLY),
        (policy.router_policy.managed, "routerPolicy", _GRAPHS_ONLY),
    )
    yield from (problem(path, "POLICY_INVALID", message) for applies, path, message in rules if applies)
