"""Describe an allocation with the replicas that are ready, and the room that is left.

Everything that the rules assume in place of an observation is assumed here.
"""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Proof, ReplicasFrom
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.planner.abort.lost_workers import count_undivided_workers, estimate_unseen_workers
from gitops_rollout.planner.allocation.describe import describe, describe_budget, describe_counts
from gitops_rollout.planner.allocation.model import Allocation, Direction, Goal, Room, Side
from gitops_rollout.planner.allocation.publish import graphs_with_full_stable
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.clocks import traffic_changed
from gitops_rollout.planner.state.facts import ACCEPTED, Answer, Fact, FactType, ObservedPod, PodState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.router_state import is_stable_unbound
from gitops_rollout.planner.state.time_limits import SCHEDULING_TIME
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import downtime, sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import own_routes, routing

_READINESS_BLIP = timedelta(minutes=2)
"""A replica that is ready again within this time is not worth another model load."""


def observe(inputs: PlanInput, builder: PlanBuilder) -> Allocation:
    """Describe both revisions as the cluster shows them. What it does not show is unknown."""
    state = builder.state
    observation = inputs.observation
    if strategy_traits(inputs.kind).object_per_revision:
        now = describe(inputs.kind, builder.history, state)
    else:
        splits = routing.component_splits(inputs.kind, builder.history, state)
        stable = {name: split.stable for name, split in splits.items()}
        candidate = {name: split.candidate for name, split in splits.items()}
        now = describe_counts(inputs.kind, state, stable, candidate)
        now = replace(now, route=replace(now.route, components=frozenset(splits)))
    return replace(
        now,
        stable=replace(
            now.stable,
            ready=_count_serving(inputs, builder, state.stable),
            is_reachable=state.stable not in observation.unreachable and not is_stable_unbound(state),
        ),
        candidate=replace(
            now.candidate,
            ready=_count_serving(inputs, builder, state.candidate),
            is_reachable=state.candidate not in observation.unreachable,
            is_failing=state.abort.is_failing,
        ),
    )


def count_ready(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> Thresholds:
    return ready_units(inputs.kind, builder.state.accepted.controls, inputs.observation, revision or "")


def _count_serving(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> Thresholds:
    """Count the ready replicas that requests need. Others, as of another release group, may be down."""
    ready = count_ready(inputs, builder, revision)
    recorded = builder.history.get(revision)
    if not ready or recorded is None:
        return {}
    if WHOLE in ready:
        return ready
    roles = inputs.kind.roles(recorded.text) or ready
    group = sizing.routed_group(inputs.kind, builder.state) or ready
    return {name: count for name, count in ready.items() if name in roles and name in group}


def observe_step(inputs: PlanInput, builder: PlanBuilder) -> Allocation:
    """Describe a running rollout, in which the candidate may have lost replicas, or stable all of its own."""
    state = builder.state
    observation = inputs.observation
    now = observe(inputs, builder)
    stable, candidate = now.stable, now.candidate
    if observation.answer_to(Fact(FactType.GONE, state.stable)) is Answer.YES:
        stable = replace(stable, ready=dict.fromkeys(stable.ready, 0))
    elif state.published.diverted and not observation.missing((Fact(FactType.ROUTABLE, state.stable),)):
        stable = replace(stable, ready={**stable.ready, **stable.published})
    is_shared = not strategy_traits(inputs.kind).object_per_revision
    if builder.policy.capacity.forbids_surge and not is_shared:
        # A round has set the weight for stable's new size, which may not be applied yet.
        staying = {
            name: min(count, stable.published.get(name, count)) for name, count in stable.ready.items()
        }
        stable = replace(stable, ready=staying)
    desired = observation.desired_replicas.get(state.candidate or "")
    if desired and is_shared and builder.policy.replicas_from is ReplicasFrom.CLUSTER:
        # The partition is a percentage.
        candidate = replace(candidate, published=dict.fromkeys(candidate.published, max(desired.values())))
    # A planner that removes workers has seen that the others carry the traffic.
    ready = dict(candidate.ready)
    for graph in graphs.graphs_of(state, state.candidate):
        for name, live in observation.planned_counts.get(graph.name, {}).items():
            if ready.get(name, -1) >= live.replicas:
                ready[name] = max(ready[name], candidate.published.get(name, candidate.wanted.get(name, 0)))
    candidate = replace(candidate, ready=ready)
    candidate = replace(candidate, unfit=_count_unfit(inputs, builder, candidate))
    weight = state.published.traffic_percent - state.published.diverted
    route = replace(now.route, weight=weight, is_diverted=bool(state.published.diverted))
    return replace(now, stable=stable, candidate=candidate, route=route)


def _count_unfit(inputs: PlanInput, builder: PlanBuilder, candidate: Side) -> dict[str, int]:
    """Count the candidate's unready replicas, if they are a reason for the service to grow stable."""
    state = builder.state
    since = state.health.notServingSince if state.health is not None else None
    if since is None or inputs.now - parse_timestamp(since) < _READINESS_BLIP:
        return {}
    if state.is_postponed or state.candidate in inputs.observation.capacity_waits:
        return {}  # stable's new pods would only wait for the candidate's room
    if state.autoscaling or state.planned or not strategy_traits(inputs.kind).object_per_revision:
        return {}  # an autoscaler or a planner grows stable by itself, and a partition cannot
    return {
        name: max(0, count - candidate.ready.get(name, count)) for name, count in candidate.published.items()
    }


def list_hung_pods(inputs: PlanInput, revision: str | None) -> list[ObservedPod]:
    """Return the pods that have lost readiness without a failure. Kthena still counts them as running."""
    if not inputs.kind.under(None).splits:
        return []
    pods = (pod for pod in inputs.observation.observed_pods or () if pod.revisions == (revision,))
    return [pod for pod in pods if pod.has_lost_readiness and pod.state is PodState.STARTING]


def count_hung(inputs: PlanInput, revision: str | None, side: Side) -> dict[str, int]:
    """Count the replicas with a hung pod, in each component that still has a ready one to lose."""
    pods = list_hung_pods(inputs, revision)
    hung = {}
    for name, published in side.published.items():
        ready = side.ready.get(name, 0)
        count = min(sum(name in (WHOLE, pod.component) for pod in pods), published - ready)
        if ready and count > 0:
            hung[name] = count
    return hung


def observe_return(inputs: PlanInput, builder: PlanBuilder) -> Allocation:
    """Describe a workload whose candidate gives its traffic and replicas back."""
    state = builder.state
    now = observe(inputs, builder)
    # Only the cluster knows the full size of the workers that a planner scales under Manual proof.
    planned = count_undivided_workers(inputs, state, state.stable)
    stable = replace(now.stable, wanted={**now.stable.wanted, **planned})
    hung = count_hung(inputs, state.candidate, now.candidate)
    candidate = replace(now.candidate, wanted={**now.candidate.wanted, **planned}, hung=hung)
    room = Room.SHORT if state.stable in inputs.observation.capacity_waits else Room.FREE
    budget = replace(
        describe_budget(inputs.kind, state, stable.wanted) if planned else now.budget,
        room=Room.FULL if is_stable_blocked(inputs, builder) else room,
        is_room_contested=find_room_hold(inputs, builder) is not None,
        regrows_in_rounds=_regrows_in_rounds(inputs, builder),
    )
    route = replace(now.route, is_settled=_may_stop_candidate(inputs, builder))
    stable = replace(stable, ready=_count_lasting(inputs, builder, replace(now, stable=stable)))
    return Allocation(stable=stable, candidate=candidate, budget=budget, route=route)


def abort_goal(builder: PlanBuilder) -> Goal:
    """Return the goal of a candidate that leaves. If nothing has failed, no serving pod stops for stable."""
    state = builder.state
    is_routine = (state.is_superseded or state.is_postponed) and not state.abort.is_failing
    return Goal(Direction.BACK, is_urgent=not is_routine)


def _count_lasting(inputs: PlanInput, builder: PlanBuilder, now: Allocation) -> Thresholds:
    """Count stable's replicas that traffic may return to: those that are ready, and will stay."""
    state = builder.state
    stable = now.stable
    if not routing.is_restoring_stable(state):
        if state.is_superseded:  # nothing has failed, so nothing is assumed
            return {}
        # In the first commit, the replicas that stable has kept count as ready, unless they are seen not to
        # be. No others do even with a cluster, because a late sync may yet remove them.
        kept = {**stable.published, **estimate_unseen_workers(inputs, state)}
        if inputs.stop is not None and state.graphs and is_stable_observed(inputs, builder):
            return {**kept, **stable.ready}  # an emergency stop may have grown stable
        seen = {name: min(count, kept.get(name, count)) for name, count in stable.ready.items()}
        return {**kept, **seen}
    if is_stable_observed(inputs, builder):
        return stable.wanted if _has_all_it_can_get(inputs, builder) else stable.ready
    # Stable has traffic already, so one replica serves, and that is better than a failing candidate.
    is_enough = state.abort.is_failing and state.published.traffic_percent < 100
    return dict.fromkeys(stable.wanted, 1) if is_enough else {}


def _has_all_it_can_get(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a shared object's partition protects every replica that the candidate still has."""
    state = builder.state
    if not strategy_traits(inputs.kind).rolls_back_by_template or state.is_superseded:
        return False
    ready = count_ready(inputs, builder, state.stable)
    kept = state.lowest_partition or {}
    # With stable's template published, the replicas above the partition are those that return.
    return all(
        split.candidate and ready.get(name, 0) >= kept.get(name, 0) + split.candidate
        for name, split in routing.component_splits(inputs.kind, builder.history, state).items()
    )


def is_stable_observed(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the cluster has applied stable's replicas, and shows how many are ready."""
    stable = builder.state.stable
    return stable not in inputs.observation.unapplied and bool(count_ready(inputs, builder, stable))


def is_stable_blocked(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable's pods wait for room that nothing is about to make."""
    state = builder.state
    wait = inputs.observation.capacity_waits.get(state.stable)
    if wait is None or wait.starting_pods or wait.stopping_pods or inputs.observation.unapplied:
        return False
    return inputs.now - parse_timestamp(state.since.changed) >= SCHEDULING_TIME


def find_room_hold(inputs: PlanInput, builder: PlanBuilder) -> Hold | None:
    """Return the hold under which a candidate that has not failed keeps its serving pods."""
    state = builder.state
    if not state.is_superseded or state.abort.is_failing:
        return None
    is_short = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.NO
    if not is_short and strategy_traits(inputs.kind).object_per_revision:
        return None  # stable needs no room, or a reviewer confirms that
    return inputs.desired.find_hold(HoldKind.ROOM)


def _regrows_in_rounds(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable has several kinds of worker, and is short of room or under `maxSurge`."""
    state = builder.state
    if state.autoscaling or state.stops_stable_first or builder.policy.proof is not Proof.CLUSTER:
        return False
    if not state.abort.has_traffic_to_move:
        return False
    if builder.policy.capacity.max_surge is None:
        is_short = graphs_with_full_stable(inputs.kind, builder.history, state) != state.graphs
        was_restoring = builder.previous is not None and routing.is_restoring_stable(builder.previous)
        if not state.is_superseded or not (
            (is_short and was_restoring) or is_stable_blocked(inputs, builder)
        ):
            return False
    spec = builder.history.spec(inputs.key, builder.history[state.stable].text, state.accepted.controls)
    return len(downtime.find_workers(inputs.kind, spec)) > 1


def _may_stop_candidate(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate has its own object, and no route needs more of it than its weight."""
    state = builder.state
    return (
        state.graph(state.candidate) is not None
        and builder.history.get(state.candidate) is not None
        and is_weight_in_effect(inputs, builder)
        and not own_routes.keeps_candidate(inputs, builder)
        and not graphs.shared_deletion_label(builder.history, state)
    )


def is_weight_in_effect(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the cluster is seen to follow the published weight, or has had a drain's time to."""
    state = builder.state
    observation = inputs.observation
    if builder.previous is not None and builder.previous.published.weight != state.published.weight:
        return False
    if state.is_superseded and not is_stable_observed(inputs, builder):
        return False
    if not state.has_route:
        return is_stable_observed(inputs, builder) or state.published.split == 100
    if observation.live_traffic is not None:
        return observation.live_traffic.is_current and observation.answer_to(ACCEPTED) is not Answer.NO
    waited = inputs.now - parse_timestamp(traffic_changed(state))
    has_drained = not state.abort.awaits_pods and waited >= builder.limits.drain
    return state.published.weight == 100 or has_drained
