"""Return an abandoned candidate's traffic and GPUs to stable, as fast as stable's pods become ready.

Each round has two commits. The first lowers the candidate's weight to the share that stable's ready replicas
cannot carry. Once that route is in effect, the second scales the candidate down to that weight, which makes
room for more of stable. If both revisions share one object, its controller replaces the pods instead.

Both follow from the number of replicas that must keep serving, the "serving target". It is the desired count
minus `capacity.maxUnavailable`. It is lower if the candidate fails, or if an abort gets no room otherwise.
It is the full count if nothing has failed, and other pods would take the freed GPUs.
"""

from dataclasses import replace
from fractions import Fraction
from math import floor

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.clocks import traffic_changed
from gitops_rollout.rollout.state.facts import ACCEPTED, Answer, Fact, FactType
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.ready_replicas import ready_units
from gitops_rollout.rollout.state.router_state import is_stable_unbound
from gitops_rollout.rollout.state.time_limits import SCHEDULING_TIME
from gitops_rollout.rollout.state.timestamps import parse_timestamp
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.rollout.strategies.own_sizes import Sizes, stable_counts
from gitops_rollout.rollout.strategies.parallel import downtime, no_surge, sizing
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.rollout.traffic import own_routes, routing
from gitops_rollout.rollout.traffic.lost_workers import count_undivided_workers, estimate_unseen_workers


def first_weight(inputs: PlanInput, builder: PlanBuilder) -> int:
    """Return the candidate's weight for the first commit, from the state before stable is scaled up.

    Without a cluster, the replicas that stable has kept count as ready. No others do even with a cluster,
    because a late sync may yet remove them.
    """
    state = builder.state
    if state.is_superseded:  # nothing has failed, so nothing is assumed
        return state.published.traffic_percent
    if strategy_traits(inputs.kind).object_per_revision:
        kept = graphs.replicas_of(state, state.stable) | estimate_unseen_workers(inputs, state)
    else:
        splits = routing.component_splits(inputs.kind, builder.history, state)
        kept = {name: split.stable for name, split in splits.items()}
    seen = count_ready(inputs, builder, state.stable)
    ready = {**seen, **{name: min(count, seen.get(name, count)) for name, count in kept.items()}}
    return _weight_left(inputs, builder, ready)


def next_weight(inputs: PlanInput, builder: PlanBuilder) -> int:
    """Return the candidate's weight for the replicas of stable that are ready now."""
    published = builder.state.published
    if is_stable_observed(inputs, builder):
        ready = count_ready(inputs, builder, builder.state.stable)
        return 0 if _has_all_it_can_get(inputs, builder, ready) else _weight_left(inputs, builder, ready)
    # Stable has traffic already, so it is known to serve.
    return 0 if published.failing and published.traffic_percent < 100 else published.traffic_percent


def _has_all_it_can_get(inputs: PlanInput, builder: PlanBuilder, ready: Thresholds) -> bool:
    """Return whether a shared object's partition protects every replica that the candidate still has."""
    state = builder.state
    if (
        not strategy_traits(inputs.kind).rolls_back_by_template
        or state.stable in inputs.observation.unreachable
        or state.is_superseded
    ):
        return False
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


def _must_make_room(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether serving pods stop for a stable without room. Their GPUs may go to anybody."""
    state = builder.state
    is_routine = (state.is_superseded or state.is_postponed) and not state.published.failing
    return not is_routine and is_stable_blocked(inputs, builder)


def count_ready(inputs: PlanInput, builder: PlanBuilder, revision: str | None) -> Thresholds:
    return ready_units(inputs.kind, builder.state.accepted.controls, inputs.observation, revision or "")


def _weight_left(inputs: PlanInput, builder: PlanBuilder, ready: Thresholds) -> int:
    """Return the percentage that stable cannot carry yet. Its scarcest component decides."""
    state = builder.state
    weight = state.published.traffic_percent
    if is_stable_unbound(state) or state.stable in inputs.observation.unreachable:
        return weight
    targets = _serving_targets(inputs, builder, ready)
    names = _request_components(inputs, builder) & targets.keys() & ready.keys()
    carried = min((Fraction(ready[name], targets[name]) for name in names), default=Fraction())
    if carried >= 1:
        return 0
    is_expendable = state.published.failing or builder.policy.capacity.accepts_downtime
    if is_expendable and _must_make_room(inputs, builder):
        smallest = _replicas_for(inputs, builder, dict.fromkeys(targets, 1))
        if graphs.replicas_of(state, state.candidate) == smallest:
            return 0  # even if nothing serves until stable has started
    return min(weight, max(1, floor(100 * (1 - carried))))


def _request_components(inputs: PlanInput, builder: PlanBuilder) -> frozenset[str]:
    """Return the components of stable that a request needs, and that the candidate does not share."""
    kind = inputs.kind
    state = builder.state
    if not strategy_traits(kind).object_per_revision:
        return frozenset(routing.component_splits(kind, builder.history, state))
    counts = kind.counts(state.accepted.controls)
    if WHOLE in counts:
        return frozenset(counts)
    names = graphs.unshared_components(state, kind.roles(builder.history[state.stable].text) or counts)
    return names & (sizing.routed_group(kind, state) or names)


def find_room_hold(inputs: PlanInput, builder: PlanBuilder) -> Hold | None:
    """Return the hold under which a candidate that has not failed keeps its serving pods."""
    state = builder.state
    if not state.is_superseded or state.published.failing:
        return None
    is_short = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.NO
    if not is_short and strategy_traits(inputs.kind).object_per_revision:
        return None  # stable needs no room, or a reviewer confirms that
    return inputs.desired.find_hold(HoldKind.ROOM)


def count_round(kind: Kind, state: State) -> dict[str, int]:
    """Return the replicas of each component that one round may stop, if nothing has failed."""
    controls = state.accepted.controls
    if strategy_traits(kind).object_per_revision:
        sizes = _max_unavailable(kind, state, kind.counts(controls))
    else:
        sizes = {name: scope.max_unavailable for name, scope in kind.ordinal_scopes(controls).items()}
    return {name: max(1, sizes.get(name, 1)) for name in state.partition or ()}


def _max_unavailable(kind: Kind, state: State, counts: Thresholds) -> dict[str, int]:
    """Return the replicas of each component that the policy allows to be unavailable."""
    allowed = state.accepted.parsed_policy.capacity.max_unavailable
    sizes = {name: allowed.rounded_down(count) for name, count in counts.items()}
    for name, budget in no_surge.find_budgets(kind, state).items():
        own = Sizes.of(kind, state, name)
        is_stable = counts.get(name) == own.stable
        sizes[name] = own.to_stable(budget.unavailable, round_up=True) if is_stable else budget.unavailable
    return sizes


def _policy_targets(inputs: PlanInput, builder: PlanBuilder, *, may_lack: bool = True) -> dict[str, int]:
    """Return the replicas of each component that the policy wants serving, counted in stable's."""
    counts = dict(stable_counts(inputs.kind, builder.state))
    counts |= count_undivided_workers(inputs, builder.state, builder.state.stable)
    unavailable = _max_unavailable(inputs.kind, builder.state, counts) if may_lack else {}
    return {name: max(1, count - unavailable.get(name, 0)) for name, count in counts.items() if count}


def _serving_targets(inputs: PlanInput, builder: PlanBuilder, ready: Thresholds) -> dict[str, int]:
    """Return the replicas of each component, of both revisions together, that must keep serving."""
    state = builder.state
    targets = _policy_targets(inputs, builder, may_lack=find_room_hold(inputs, builder) is None)
    can_serve = all(ready.get(name) for name in _request_components(inputs, builder) & targets.keys())
    if state.published.failing:
        lacks_room = state.stable in inputs.observation.capacity_waits
        if can_serve or lacks_room or builder.policy.capacity.max_surge is not None:
            return dict.fromkeys(targets, 1)
    usable = dict(count_ready(inputs, builder, state.candidate))
    if _must_make_room(inputs, builder):
        for name, count in graphs.replicas_of(state, state.candidate).items():
            usable[name] = min(usable.get(name, count), count - 1)
        if not can_serve:  # the scheduler may have given all room to one kind of worker
            ready = dict.fromkeys(ready, 0)
    for name in targets.keys() & usable.keys() & ready.keys():
        carried = Sizes.of(inputs.kind, state, name).to_stable(usable[name])
        targets[name] = max(1, min(targets[name], ready[name] + carried))
    return targets


def _replicas_for(inputs: PlanInput, builder: PlanBuilder, targets: Thresholds) -> dict[str, int]:
    """Return the replicas that the candidate keeps for its weight."""
    state = builder.state
    smallest = inputs.kind.guarantees(state.accepted.controls).min_replicas
    replicas = graphs.replicas_of(state, state.candidate)
    for name in graphs.unshared_components(state, replicas.keys() & targets.keys()):
        sizes = Sizes.of(inputs.kind, state, name)
        needed = state.published.replicas_for_traffic(sizes.to_candidate(targets[name], round_up=True))
        replicas[name] = min(replicas[name], max(needed, smallest.get(name, 1)))
    return replicas


def shrink_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Scale the candidate's own object down to its weight, if that weight is in effect."""
    state = builder.state
    if (
        state.graph(state.candidate) is None
        or builder.history.get(state.candidate) is None
        or not is_weight_in_effect(inputs, builder)
        or own_routes.keeps_candidate(inputs, builder)
        or graphs.shared_deletion_label(builder.history, state)
    ):
        return builder
    ready = count_ready(inputs, builder, state.stable)
    kept = _replicas_for(inputs, builder, _serving_targets(inputs, builder, ready))
    counts = inputs.kind.counts(state.accepted.controls)
    partition = dict(state.partition or {})
    for name in partition.keys() & kept.keys():
        partition[name] = max(partition[name], counts[name] - kept[name])
    builder = builder.with_partition(partition, state.lowest_partition or partition)
    return builder.with_state(graphs=graphs.graphs_with_replicas(state, state.candidate, kept))


def is_weight_in_effect(inputs: PlanInput, builder: PlanBuilder) -> bool:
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
    has_drained = not state.published.awaitsPods and waited >= builder.limits.drain
    return state.published.weight == 100 or has_drained


def grow_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Give stable's own object all of its replicas, or those of the next round.

    Rounds are for several kinds of worker under `maxSurge`. The scheduler might otherwise give all room to
    one kind, and stable could not serve. If that happens where no serving pod may stop to make room, that
    kind gives the room back, and the rest goes in rounds.
    """
    kind = inputs.kind
    state = builder.state
    restored = replace(state, graphs=sizing.graphs_with_full_stable(kind, builder.history, state))
    if not _grows_in_rounds(inputs, builder):
        return replace(builder, state=restored)
    running = graphs.replicas_of(state, state.stable)
    kept = _replicas_for(inputs, builder, _policy_targets(inputs, builder))
    replicas = graphs.replicas_of(restored, state.stable)
    for name in graphs.unshared_components(state, replicas.keys() & kept.keys() & running.keys()):
        surge = sizing.component_surge(kind, state, name)
        sizes = Sizes.of(kind, state, name)
        room = replicas[name] - sizes.to_stable(kept[name] - (1 if surge is None else surge), round_up=True)
        is_hoarding = surge is None and is_stable_blocked(inputs, builder)
        replicas[name] = min(replicas[name], room if is_hoarding else max(running[name], room))
    return builder.with_state(graphs=graphs.graphs_with_replicas(restored, state.stable, replicas))


def _grows_in_rounds(inputs: PlanInput, builder: PlanBuilder) -> bool:
    state = builder.state
    if (
        state.autoscaling
        or state.stops_stable_first
        or builder.policy.proof is not Proof.CLUSTER
        or not routing.is_restoring_stable(state)
    ):
        return False
    if builder.policy.capacity.max_surge is None:
        is_short = sizing.graphs_with_full_stable(inputs.kind, builder.history, state) != state.graphs
        has_begun = (
            is_short and builder.previous is not None and routing.is_restoring_stable(builder.previous)
        )
        if not state.is_superseded or not (has_begun or is_stable_blocked(inputs, builder)):
            return False
    spec = builder.history.spec(inputs.key, builder.history[state.stable].text, state.accepted.controls)
    return len(downtime.find_workers(inputs.kind, spec)) > 1
