"""Turn the next move of the parallel (blue/green) strategy into a gate (approval request).

Each step has up to three gates: grow the candidate, move traffic, and shrink stable. Only the growth is part
of a gate's own diff. The service commits the other two changes after the merge. Under `maxSurge: 0`,
the gate that grows the candidate also shrinks stable.
"""

from dataclasses import replace
from functools import partial

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.gateway import Traffic
from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe, divided_size, to_partition, to_replicas
from gitops_rollout.planner.allocation.model import Action, Allocation, Direction, Goal, Move
from gitops_rollout.planner.allocation.next_move import grow_to, next_move
from gitops_rollout.planner.allocation.publish import with_confirmed_split
from gitops_rollout.planner.state.gate import (
    COMPLETE,
    DRAINED,
    Gate,
    build_approval_gate,
    build_step_gate,
    remaining_stages,
)
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, Stage, lowest_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic import route_gates, routing
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def next_parallel_gate(kind: Kind, history: History, state: State, bounds: ReplicaBounds) -> Gate | None:
    """Return the next gate that advances the rollout, or None if it cannot advance."""
    route_ready = routing.published_route(state) is not None or sizing.is_unrouted(kind, state)
    if not route_ready or state.graph(state.offered) is None or is_paused(kind, state):
        return None
    stages = remaining_stages(kind, state, bounds.counts, with_current=True)
    for stage in stages[-1:] if state.lostStable else stages:
        gate = _stage_gate(kind, history, state, stage, bounds)
        if gate is not None:
            return gate
        # The stage is over, even if `capacity` has kept it smaller: only a later weight makes more room.
    return _complete_gate(kind, history, state, bounds)


def is_paused(kind: Kind, state: State) -> bool:
    """Return whether a paused component stops the rollout.

    Before the first step any pause does. Later, only one in the release group that gets the traffic does.
    """
    paused = sizing.paused_components(kind, state)
    if not paused:
        return False
    group = sizing.routed_group(kind, state) or frozenset(kind.counts(state.accepted.controls))
    return state.candidate is None or bool(paused & group)


def _target_partition(kind: Kind, state: State, stage: Stage, bounds: ReplicaBounds) -> Thresholds:
    """Return a stage's final partition. Paused components keep their current one."""
    paused, current = sizing.paused_components(kind, state), state.partition or bounds.initial_partition()
    floored = bounds.clamp(stage.partition)
    return {name: current.get(name, number) if name in paused else number for name, number in floored.items()}


def _describe_confirmed(kind: Kind, history: History, state: State) -> Allocation:
    """Describe the allocation after a merge, which confirms that the candidate's replicas serve."""
    is_running = state.phase is RolloutPhase.ROLLING_OUT
    return describe(kind, history, with_confirmed_split(kind, history, state) if is_running else state)


def step_weight(step: Step) -> int:
    """Return the most traffic that a step allows. One that names no weight gets the share of its replicas."""
    if step.traffic is None:
        return 0
    return 100 if step.traffic.weight is None else step.traffic.weight


def _stage_gate(
    kind: Kind, history: History, state: State, stage: Stage, bounds: ReplicaBounds
) -> Gate | None:
    """Return the gate for the next move toward a stage's partition, or None if the stage has none left."""
    now = _describe_confirmed(kind, history, state)
    step = stage.step
    target = _target_partition(kind, state, stage, bounds)
    traffic_gate = partial(route_gates.traffic_gate, kind, history, state, step)
    can_answer = limits.max_weight(now) > 0
    goal = Goal(
        Direction.FORWARD,
        to_replicas(bounds.counts, target),
        step_weight(step),
        has_begun=state.published.step == step.name or _has_underused_replicas(state, now),
        edits_header=traffic_gate(Traffic(header=can_answer, weight=0)) is not None,
    )
    move = next_move(now, goal)
    partition = to_partition(bounds.counts, move.candidate, target)
    # The first gate creates the candidate's object, even if it can have no replica yet.
    if state.candidate != state.offered or state.partition is None:
        return build_step_gate(history, state, step, partition, bounds)
    if move.action is Action.GROW_CANDIDATE:
        current = {name: state.partition.get(name, number) for name, number in partition.items()}
        return build_step_gate(history, state, step, lowest_partition(current, partition), bounds)
    if move.action is Action.RAISE_WEIGHT:
        return traffic_gate(Traffic(header=can_answer, weight=move.weight))
    # The shutdown needs its gate even if stable has no replicas left.
    retires = move.weight == 100 and not any(move.stable.values())
    if not (retires or move.action is Action.SHRINK_STABLE) or graphs.is_shut_down(state, state.stable):
        return None
    allows: Object = {"stable": dict(sorted(move.stable.items())), "step": state.published.step}
    gate = build_approval_gate(kind, history, state, DRAINED)
    return replace(gate, allows=allows, counts=bounds.counts, stable_replicas=move.stable)


def _has_underused_replicas(state: State, now: Allocation) -> bool:
    """Return whether the last step has left the candidate less traffic than its replicas can carry.

    The next step then begins with their traffic, or its first round would be smaller than the budget. Under
    Manual proof that would cost a merge.
    """
    if state.accepted.parsed_policy.proof is not Proof.CLUSTER or state.inherited.has_smaller_rounds:
        return False
    # The successor of a lost stable takes one round in any case.
    return not state.lostStable and now.route.weight < limits.candidate_share(now, now.candidate.published)


def step_move(kind: Kind, history: History, state: State, partition: Thresholds, weight: int = 0) -> Move:
    """Return the move that publishes a step's partition, and raises the weight to at most `weight`."""
    now = _describe_confirmed(kind, history, state)
    return grow_to(now, Goal(Direction.FORWARD, to_replicas(divided_size(now.candidate), partition), weight))


def weight_during_round(kind: Kind, history: History, state: State, gate: Gate) -> int:
    """Return the candidate's weight in the route while the replicas of a step's gate load."""
    weight = state.published.weight or 0
    step = route_gates.step_with_early_traffic(kind, state, gate)
    if step is None:
        return weight
    return step_move(kind, history, state, gate.partition or {}, step_weight(step)).weight


def _complete_gate(kind: Kind, history: History, state: State, bounds: ReplicaBounds) -> Gate | None:
    """Return the `complete` gate once the candidate has all replicas and stable is shut down."""
    current = state.partition or {}
    stable_gone = state.graph(state.stable) is not None and graphs.is_shut_down(state, state.stable)
    can_serve = (
        kind.counts(state.accepted.controls).get(routing.serving_component(state, bounds.counts), 1) > 0
    )
    if any(current.get(name, 0) for name in bounds.counts) or not stable_gone or not can_serve:
        return None
    return build_approval_gate(kind, history, state, COMPLETE)
