"""Released functions that computed weights and replica counts. They now ask `rollout.allocation`."""

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.allocation import limits, publish, return_limits
from gitops_rollout.rollout.allocation.describe import (
    describe,
    describe_counts,
    divided_size,
    shrinks_early,
    to_partition,
    to_replicas,
)
from gitops_rollout.rollout.allocation.model import Action, Move
from gitops_rollout.rollout.allocation.next_move import next_move
from gitops_rollout.rollout.allocation.observe import abort_goal, observe, observe_return
from gitops_rollout.rollout.phases.observation.protection import find_protection, support_stable
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.partition_math import is_lower
from gitops_rollout.rollout.state.router_state import is_stable_unbound
from gitops_rollout.rollout.strategies.parallel.next_gate import step_move
from gitops_rollout.rollout.strategies.parallel.sizing import divided_replicas
from gitops_rollout.rollout.traffic.route_kinds import route_of
from gitops_rollout.rollout.traffic.routing import serving_component


def candidate_replicas(kind: Kind, history: History, state: State, partition: Thresholds) -> dict[str, int]:
    return to_replicas(divided_replicas(kind, history, state, state.candidate or state.offered), partition)


def stable_replicas_needed(
    kind: Kind, history: History, state: State, *, allow_unavailable: bool = True
) -> dict[str, int]:
    return limits.stable_need(describe(kind, history, state), may_lack=allow_unavailable)


def may_use_unavailable(state: State, partition: Thresholds, target: Thresholds) -> bool:
    return shrinks_early(state) or is_lower(target, partition)


def component_surge(kind: Kind, state: State, name: str) -> int | None:
    return limits.count_surge(describe_counts(kind, state, {}, {}), name)


def stable_replicas_after_step(
    kind: Kind, history: History, state: State, partition: Thresholds
) -> dict[str, int]:
    return dict(step_move(kind, history, state, partition).stable)


def stable_replicas_beside(
    kind: Kind, history: History, state: State, partition: Thresholds
) -> dict[str, int]:
    return limits.stable_beside(
        describe(kind, history, state), candidate_replicas(kind, history, state, partition)
    )


def limit_to_surge(kind: Kind, history: History, state: State, partition: Thresholds) -> Thresholds:
    now = describe(kind, history, publish.with_confirmed_split(kind, history, state))
    size = divided_size(now.candidate)
    return to_partition(size, limits.fitting_replicas(now, to_replicas(size, partition)), partition)


def max_candidate_weight(kind: Kind, history: History, state: State) -> int:
    return limits.max_weight(describe(kind, history, state))


def max_candidate_share(kind: Kind, history: History, state: State, partition: Thresholds) -> int:
    return limits.candidate_share(
        describe(kind, history, state), candidate_replicas(kind, history, state, partition)
    )


def limit_weight(kind: Kind, history: History, state: State, weight: int, asked: int | None) -> int:
    return route_of(state).limit_weight(kind, history, weight, asked)


def delay_entry_growth(kind: Kind, history: History, state: State, partition: Thresholds) -> Thresholds:
    return route_of(state).limit_growth(kind, history, partition)


def next_weight(inputs: PlanInput, builder: PlanBuilder) -> int:
    return next_move(observe_return(inputs, builder), abort_goal(builder)).weight


def shrink_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    now = observe_return(inputs, builder)
    move = Move.of(
        now, Action.SHRINK_CANDIDATE, candidate=return_limits.candidate_need(now, abort_goal(builder))
    )
    return publish.publish_move(inputs.kind, builder, move) if now.route.is_settled else builder


def grow_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    replicas = return_limits.restored_stable(observe_return(inputs, builder), abort_goal(builder))
    return publish.publish_restored_stable(inputs.kind, builder, replicas)


def divert_from_dead_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    move = find_protection(inputs, builder)
    is_diversion = move is not None and move.action in (Action.DIVERT, Action.END_DIVERSION)
    return support_stable(inputs, builder, move) if is_diversion else None


def is_candidate_alone(state: State, counts: Thresholds) -> bool:
    """Return whether stable is scaled to zero or unbound, so that no traffic can be moved back to it."""
    graph = state.graph(state.stable)
    scaled_to_zero = (
        graph is not None
        and graph.replicas is not None
        and not graph.replicas.get(serving_component(state, counts), 1)
    )
    return scaled_to_zero or is_stable_unbound(state)


def can_stable_take_over(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether all traffic would load stable's ready replicas no more than the candidate's are now.

    That is assumed if they cannot be counted.
    """
    state = builder.state
    now = observe(inputs, builder)
    candidate = now.candidate.capacity if now.candidate.is_reachable else 0
    stable = 0 if state.stable in inputs.observation.unreachable else now.stable.capacity
    return candidate is None or stable is None or 100 * candidate <= state.published.traffic_percent * stable
