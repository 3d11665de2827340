"""Take a step in place in rounds of `maxUnavailable` replicas, under Cluster proof.

Left alone, the controller stops the next replica as soon as the last one is ready. That does harm in two
cases. With a route, the new replicas get no traffic until the step ends, while stable keeps shrinking. And
another workload's pending pod takes the GPU that the next replica frees.

So a routed step always has rounds, and any other gets them when its room is in doubt. One approval covers
all rounds, and `Published.goal` records where they end.
"""

from dataclasses import replace

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.partition_math import ReplicaBounds, lowest_partition
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import own_sizes
from gitops_rollout.planner.strategies.live_ordinals import first_candidates
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic.routing import component_splits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def limit_to_round(kind: Kind, state: State, gate: Gate) -> Gate:
    """Return the gate of a step's next round, or `gate` if the step is taken at once."""
    has_rounds = state.has_route or state.published.goal is not None
    if not has_rounds or not gate.partition or not _can_pace(kind, state):
        return gate
    scopes = kind.ordinal_scopes(own_sizes.controls_of(kind, state, gate.revision))
    before = {**gate.counts, **own_sizes.stable_counts(kind, state), **(state.partition or {})}
    partition = dict(gate.partition)
    for name in partition.keys() & scopes.keys() & gate.counts.keys():
        scope = scopes[name]
        if scope.max_unavailable and not scope.in_percent:
            kept = min(before[name], gate.counts[name]) - scope.max_unavailable
            partition[name] = max(partition[name], kept)
    return gate if partition == gate.partition else replace(gate, partition=partition, goal=gate.partition)


def continue_after_takeover(kind: Kind, state: State, gate: Gate, bounds: ReplicaBounds) -> Gate:
    """Make the takeover of a former candidate's replicas the first round of its step.

    Otherwise no step would be reached, and those replicas would get no traffic during the next round.
    """
    if state.phase is not RolloutPhase.REPLACING or not state.has_route or not gate.partition:
        return gate
    goal = gates.step_partitions(kind, state, bounds).get(gate.step, gate.partition)
    goal = lowest_partition(gate.partition, bounds.clamp(goal))
    return replace(gate, goal=goal) if goal != gate.partition and has_paced_rounds(kind, state) else gate


def is_later_round(state: State, gate: Gate) -> bool:
    return state.published.goal is not None and gate.step == state.published.step


def returns_in_rounds(kind: Kind, history: History, state: State) -> bool:
    """Return whether draining the candidate for a newer revision would idle more replicas than a round."""
    if not state.published.weight or state.held is not None or not _can_pace(kind, state):
        return False
    scopes = kind.ordinal_scopes(state.accepted.controls)
    return any(
        name in scopes and not scopes[name].in_percent and 0 < scopes[name].max_unavailable < split.candidate
        for name, split in component_splits(kind, history, state).items()
    )


def count_next_stops(inputs: PlanInput, builder: PlanBuilder) -> Thresholds:
    """Count the replicas of stable that the controller will stop next, without a further commit."""
    state = builder.state
    if state.candidate in inputs.observation.capacity_waits:
        return {}  # it stops none until its pending pods are ready
    partition = state.partition or {}
    positions = _find_reached(inputs, builder)
    scopes = inputs.kind.ordinal_scopes(state.accepted.controls) if positions else {}
    stops = {}
    for name, reached in positions.items():
        scope = scopes.get(name)
        if scope is not None and scope.max_unavailable and reached > partition[name]:
            stops[name] = min(reached - partition[name], scope.max_unavailable)
    return stops


def pause_step(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Move the partition to where the controller is, if its next round lacks room. Otherwise return None."""
    state = builder.state
    partition = state.partition or {}
    lowest = state.lowest_partition or partition
    goal = state.published.goal
    promoted = builder.approvals.promotion
    is_held = inputs.desired.find_hold(HoldKind.ROOM) is not None and not (promoted and promoted.override)
    pauses = is_held and bool(count_next_stops(inputs, builder))
    if not pauses and goal is None:
        return None

    paused = dict(partition)
    for name, reached in _find_reached(inputs, builder).items():
        if pauses and reached > partition[name]:
            paused[name] = reached
        elif goal is not None and reached < partition[name]:
            # The controller began another round before the pause was applied.
            paused[name] = max(reached, goal.get(name, partition[name]))
    if paused == partition:
        return None
    goal = goal or dict(partition)
    builder = builder.with_partition(paused, lowest_partition(lowest, paused))
    return builder.with_published(goal=None if paused == goal else goal)


def _find_reached(inputs: PlanInput, builder: PlanBuilder) -> Thresholds:
    """Return the partitions down to which the controller has replaced stable's replicas."""
    state = builder.state
    if not builder.rolling_out or state.published.step is None or not _can_pace(inputs.kind, state):
        return {}
    if inputs.observation.unapplied or any(numbering.gaps for numbering in inputs.observation.numberings):
        return {}
    reached = first_candidates(inputs, builder)
    return {name: reached[name] for name in state.partition or {} if name in reached}


def _can_pace(kind: Kind, state: State) -> bool:
    return state.phase in (RolloutPhase.OFFERED, RolloutPhase.ROLLING_OUT) and has_paced_rounds(kind, state)


def has_paced_rounds(kind: Kind, state: State) -> bool:
    if state.accepted.parsed_policy.proof is not Proof.CLUSTER or state.inherited.skips_pacing:
        return False
    if gates.targets_former_stable(state):
        return False
    if not kind.splits or not strategy_traits(kind).rolls_back_by_template or state.runs_without_stable:
        return False
    guarantees = kind.guarantees(state.accepted.controls)
    return guarantees.can_raise_partition and not guarantees.single_step_reason
