"""What a policy says to Dynamo graphs alone, and so cannot mean of a ModelServing."""

from collections.abc import Iterator

from gitops_rollout.api.graph_terms import UNLIMITED, Strategy
from gitops_rollout.api.policy import Policy
from gitops_rollout.api.problems import Problem
from gitops_rollout.kinds.written import problem

_MOVES = "a ModelServing is InPlace, where its partition moves, or Parallel; write one, or leave strategy out"
_NOTHING = "it applies only to Dynamo graphs; remove it"
_PARALLEL_ONLY = "it applies only to parallel objects; write strategy: Parallel, or remove it"


def strategy_faults(policy: Policy) -> Iterator[Problem]:
    """Refuse every strategy but InPlace and Parallel, and terms that only graphs have (DESIGN 5)."""
    apart = policy.strategy is Strategy.PARALLEL
    rows = (
        (policy.strategy not in (None, Strategy.IN_PLACE, Strategy.PARALLEL), "strategy", _MOVES),
        (policy.renames_graph and not apart, "renames", _PARALLEL_ONLY),
        (policy.capacity != UNLIMITED and not apart, "capacity", _PARALLEL_ONLY),
        (bool(policy.release_groups), "releaseGroups", _NOTHING),
        (bool(policy.contracts), "compatibility", _NOTHING),
        (policy.retire_delay > 0 and not apart, "retireDelay", _PARALLEL_ONLY),
        (policy.router_policy.managed, "routerPolicy", _NOTHING),
    )
    yield from (problem(path, "POLICY_INVALID", message) for holds, path, message in rows if holds)
