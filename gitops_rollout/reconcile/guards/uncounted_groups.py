"""Refuse to route traffic to a step in place whose number of groups nobody can know.

An autoscaled workload's partition is a percentage, which Kthena rounds to whole groups. A step may then
update none, and its share of the requests would fail. Only the cluster shows that.
"""

from collections.abc import Callable

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.live_groups import assume_groups
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.reconcile.guards.surroundings import ClusterReader

_REMEDY = "name a cluster under `cluster:` in the pipeline's settings, or write replicasFrom: Source"
_HOLD = Hold(
    HoldKind.STABLE_NEEDED,
    f"the number of its autoscaled groups, without which a step may get traffic but no pod: {_REMEDY}",
    remedy=_REMEDY,
)


def guard_uncounted_groups(
    inputs: PlanInput, planned: Plan, cluster: ClusterReader | None, replan: Callable[[PlanInput], Plan]
) -> Plan:
    """Hold the first step. A rollout that has begun goes on, and so does a rollback."""
    state = planned.state
    if cluster is not None or state.phase is not RolloutPhase.OFFERED or not state.has_route:
        return planned
    kind = inputs.kind.under(state.strategy)
    is_in_percent = not strategy_traits(kind).object_per_revision and assume_groups(kind, state)
    if not is_in_percent or targets_former_stable(state):
        return planned
    return replan(inputs.with_holds(_HOLD))
