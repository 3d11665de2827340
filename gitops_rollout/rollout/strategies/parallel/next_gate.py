"""Choose the next gate (approval request) under the parallel (blue/green) strategy.

Each step has up to three gates: grow the candidate, move traffic, and shrink stable. Only the growth is part
of a gate's own diff. The service commits the other two changes after the merge. Under `maxSurge: 0`,
the gate that grows the candidate also shrinks stable.

The candidate's size is the desired replica count minus the partition.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Step
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.external_checks import checks_blocking_weight
from gitops_rollout.rollout.state.gate import (
    COMPLETE,
    DRAINED,
    Gate,
    build_approval_gate,
    build_step_gate,
    remaining_stages,
    rollout_steps,
)
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.partition_math import ReplicaBounds, Stage, is_lower
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.rollout.strategies.own_sizes import Sizes
from gitops_rollout.rollout.strategies.parallel import no_surge, sizing
from gitops_rollout.rollout.traffic import route_gates, routing
from gitops_rollout.rollout.traffic.route_kinds import route_of


def next_parallel_gate(kind: Kind, history: History, state: State, bounds: ReplicaBounds) -> Gate | None:
    """Return the next gate that advances the rollout, or None if it cannot advance."""
    route_ready = routing.published_route(state) is not None or sizing.is_unrouted(kind, state)
    if not route_ready or state.graph(state.offered) is None or is_paused(kind, state):
        return None
    for stage in remaining_stages(kind, state, bounds.counts, with_current=True):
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


def _stage_gate(
    kind: Kind, history: History, state: State, stage: Stage, bounds: ReplicaBounds
) -> Gate | None:
    """Return a stage's next gate: grow the candidate as `maxSurge` allows, move traffic, or shrink stable.

    For example, with 8 replicas, `maxSurge: 2` and a step to 50%, the gates grow the candidate to 2, move 25%
    of the traffic and shrink stable to 6. Then they repeat for the next 2 replicas.
    """
    current = state.partition if state.candidate == state.offered else None
    final = _target_partition(kind, state, stage, bounds)
    target = sizing.limit_to_surge(kind, history, state, final)
    # The first gate of the rollout, which creates the candidate's graph.
    if current is None:
        return build_step_gate(history, state, stage.step, target, bounds)
    target = route_of(state).limit_growth(kind, history, target)
    partition = {name: min(number, current.get(name, number)) for name, number in target.items()}
    traffic_gate = route_gates.step_traffic_gate(
        kind, history, state, _limit_weight(kind, history, state, stage, bounds)
    )
    # Without surge, each round's replicas get their traffic before stable gives up more.
    if traffic_gate and state.published.step == stage.step.name and no_surge.find_budgets(kind, state):
        return traffic_gate
    is_limited = state.accepted.parsed_policy.capacity.max_surge is not None
    if is_lower(partition, current):
        # A renamed component takes the room of one that only stable has, so that one shrinks first.
        is_renamed = (
            graphs.unshared_components(state, graphs.replicas_of(state, state.stable)) - bounds.counts.keys()
        )
        shrink = _shrink_stable_gate(kind, history, state, bounds) if is_renamed and is_limited else None
        return shrink or build_step_gate(history, state, stage.step, partition, bounds)
    makes_room = sizing.may_use_unavailable(state, current, final)
    return traffic_gate or _shrink_stable_gate(kind, history, state, bounds, makes_room=makes_room)


def weight_during_round(kind: Kind, history: History, state: State, gate: Gate) -> int:
    """Return the candidate's weight while the replicas of a step's gate load.

    Without surge, the replicas that serve meanwhile share the traffic evenly, within the step's weight.
    Stable's last replica would otherwise carry twice its load.
    """
    weight = state.published.weight or 0
    step = next((step for step in rollout_steps(kind, state) if step.name == gate.step), None)
    if not weight or step is None or step.traffic is None or checks_blocking_weight(state, step.name):
        return weight
    stable = sizing.stable_replicas_beside(kind, history, state, gate.partition or {})
    serving = graphs.replicas_of(state, state.candidate)
    shares = [
        100 * count // (count + Sizes.of(kind, state, name).to_candidate(stable[name], round_up=True))
        for name, count in serving.items()
        if stable.get(name)
    ]
    step_weight = 100 if step.traffic.weight is None else step.traffic.weight
    return max(weight, min(min(shares, default=0), step_weight))


def _limit_weight(kind: Kind, history: History, state: State, stage: Stage, bounds: ReplicaBounds) -> Step:
    """Limit a step's weight to the replicas that it asks for. The last round without surge allows any.

    Under `maxSurge`, a later step may have some of its replicas already. Their traffic belongs to that step.
    """
    traffic = stage.step.traffic
    if traffic is None or state.accepted.parsed_policy.capacity.max_surge is None:
        return stage.step
    share = sizing.max_candidate_share(kind, history, state, _target_partition(kind, state, stage, bounds))
    weight = share if traffic.weight is None else min(traffic.weight, share)
    return replace(stage.step, traffic=replace(traffic, weight=weight))


def _shrink_stable_gate(
    kind: Kind, history: History, state: State, bounds: ReplicaBounds, *, makes_room: bool = True
) -> Gate | None:
    """Return the `drained` gate that shrinks stable to what its remaining traffic needs.

    Merging it confirms that the route is accepted and the surplus replicas have drained. Without a route it
    is only needed once, at the end, because each step shrinks stable itself.
    """
    if sizing.is_unrouted(kind, state) and any(
        (state.partition or {}).get(name, 0) for name in bounds.counts
    ):
        return None
    state = sizing.with_confirmed_split(kind, history, state)
    graph = state.graph(state.stable)
    if graph is None or graph.replicas is None or graphs.is_shut_down(state, state.stable):
        return None
    needed = sizing.stable_replicas_needed(kind, history, state, allow_unavailable=makes_room)
    # Without surge, a replica is given up only to the candidate: another workload might take its GPUs.
    needed |= sizing.stable_replicas_beside(kind, history, state, state.partition or {})
    running = graphs.replicas_of(state, state.stable)
    # The shutdown needs its gate even if stable has no surplus replicas left.
    retires = state.published.traffic_percent == 100 and not any(needed.values())
    if not retires and not is_lower(needed, running):
        return None
    after = {name: min(number, running.get(name, number)) for name, number in needed.items()}
    allows: Object = {"stable": dict(sorted(after.items())), "step": state.published.step}
    gate = build_approval_gate(kind, history, state, DRAINED)
    return replace(gate, allows=allows, counts=bounds.counts, stable_replicas=after)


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
