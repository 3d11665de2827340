"""Replica and traffic arithmetic for the parallel strategy, where each revision has its own object ("graph").

The replicas of the candidate are added first, traffic follows, and then stable shrinks to what its remaining
traffic needs. So the partition only determines the candidate's size, as the desired replicas minus the
partition. Stable's size is stored separately in `Graph.replicas`, which is None while the source's counts
apply. All arithmetic uses integers. Under `maxSurge: 0` stable shrinks first: see `no_surge`.

A graph's endpoint picker keeps one replica until the graph is deleted.
"""

from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE, Thresholds
from gitops_rollout.kinds.autoscalers.counts import observed_counts
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.history import History
from gitops_rollout.rollout.state.model import Graph, State
from gitops_rollout.rollout.state.partition_math import ReplicaBounds, is_lower
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies import graphs
from gitops_rollout.rollout.strategies.own_sizes import Sizes, controls_of
from gitops_rollout.rollout.strategies.parallel import no_surge

_LAST_FORMAT_THAT_SHRANK_EARLY = 3


def parallel_bounds(kind: Kind, history: History, state: State, revision: str | None) -> ReplicaBounds:
    """Compute the replica bounds of a rollout to `revision`.

    They cover every component that is neither scaled by the cluster nor shared with stable.
    """
    full_size = full_replicas(kind, history, state, revision)
    floors = kind.floors(controls_of(kind, state, revision))
    unshared = graphs.unshared_components(state, full_size)
    counts = {name: count for name, count in full_size.items() if name in unshared}
    smallest = kind.guarantees(state.accepted.controls).min_replicas
    return ReplicaBounds(
        counts,
        {name: floors.get(name, 0) for name in counts},
        min_candidate=smallest,
        stable_counts=no_surge.list_resized(kind, state),
    )


def cluster_scaled_components(kind: Kind, text: Object, controls: Object) -> frozenset[str]:
    """Return the components that steps do not split, because their replica counts are unknown."""
    if kind.parallel is None:
        return frozenset()
    return kind.parallel.autoscaled_components(text, controls).difference(observed_counts(controls))


def full_replicas(kind: Kind, history: History, state: State, revision: str | None) -> dict[str, int]:
    """Return a revision's replicas at full size, without the components that the cluster scales."""
    recorded, controls = history.get(revision), controls_of(kind, state, revision)
    if recorded is None or kind.parallel is None:
        return {}
    scaled = cluster_scaled_components(kind, recorded.text, controls)
    if state.stops_stable_first:  # a Dynamo planner stops with its graph, and so cannot restart the workers
        scaled &= kind.adapter_components(controls)
    split_by_steps = (kind.components(recorded.text).keys() | {WHOLE}) - scaled
    return {name: count for name, count in kind.counts(controls).items() if name in split_by_steps}


def candidate_replicas(kind: Kind, history: History, state: State, partition: Thresholds) -> dict[str, int]:
    """Return the candidate's replicas at a partition: the desired count minus the partition."""
    full_size = parallel_bounds(kind, history, state, state.candidate or state.offered).counts
    return {name: max(0, count - partition.get(name, count)) for name, count in full_size.items()}


def stable_replicas_needed(
    kind: Kind, history: History, state: State, *, allow_unavailable: bool = True
) -> dict[str, int]:
    """Return the replicas that stable needs for its current traffic, for each unshared component.

    This is the maximum of the source's partition, stable's share of the traffic, and 1 while it gets any
    traffic. With `allow_unavailable`, the share is reduced by `capacity.maxUnavailable`.

    For example, with 8 replicas and 25% of the traffic on the candidate, stable needs 6, or 5 with
    `maxUnavailable: 1`.
    """
    full_size, weight = full_replicas(kind, history, state, state.stable), state.published.traffic_percent
    floors, policy = kind.floors(state.accepted.controls), state.accepted.parsed_policy
    smallest = kind.guarantees(state.accepted.controls).min_replicas
    result, unshared = {}, graphs.unshared_components(state, full_size)
    for name, count in full_size.items():
        if name not in unshared:
            continue
        share = count - _count_replaced(kind, state, name, count)
        floor = Sizes.of(kind, state, name).to_stable(floors.get(name, 0), round_up=True)
        unavailable = (
            policy.capacity.max_unavailable.rounded_down(count) if allow_unavailable and weight < 100 else 0
        )
        kept = count if policy.capacity.keep_stable else min(count, 1)
        min_while_serving = kept if weight < 100 else 0
        needed = max(min(floor, count), share - unavailable, min_while_serving)
        result[name] = max(needed, smallest.get(name, 0)) if needed else 0
    return result


def may_use_unavailable(state: State, partition: Thresholds, target: Thresholds) -> bool:
    """Return whether stable may shrink by `maxUnavailable` for a step that ends at the partition `target`.

    The next step may wait for a merge or a window, so under `maxSurge` only the rounds of this one do.
    """
    if state.format <= _LAST_FORMAT_THAT_SHRANK_EARLY:
        return True  # the gate that such a release has opened stays valid
    return state.accepted.parsed_policy.capacity.max_surge is None or is_lower(target, partition)


def _count_replaced(kind: Kind, state: State, component: str, count: int) -> int:
    """Return how many of stable's `count` replicas of a component the candidate's traffic frees.

    Weights are whole percentages: 1 of 6 replicas carries 16%, which frees none. If `maxSurge` then left no
    room for the next replica, the rollout would never end, so that rounding is undone.
    """
    weight, max_surge = state.published.traffic_percent, allowed_surge(kind, state, count)
    freed = count * weight // 100
    if max_surge is None or not weight:
        return freed
    within_weight = (count * (weight + 1) - 1) // 100
    sizes = Sizes.of(kind, state, component)
    published = graphs.replicas_of(state, state.candidate).get(component, 0)
    for_room = sizes.to_stable(published) if sizes.differ else published + 1 - max(max_surge, 1)
    return max(freed, min(within_weight, for_room))


def is_unrouted(kind: Kind, state: State) -> bool:
    """Return whether the parallel strategy runs without a route, so that traffic follows replica counts.

    Services and ModelServers then select the pods of both revisions, and every pod gets the same share.
    """
    gateway = state.accepted.parsed_policy.gateway
    return kind.parallel is not None and not state.has_route and gateway is None


def with_confirmed_split(kind: Kind, history: History, state: State) -> State:
    """Without a route, record the traffic share of the candidate's published replicas as confirmed."""
    if not is_unrouted(kind, state) or state.candidate is None:
        return state
    split = max_candidate_share(kind, history, state, state.partition or {})
    return replace(state, published=replace(state.published, split=split or None))


def allowed_surge(kind: Kind, state: State, count: int) -> int | None:
    """Return how many replicas may run in addition to `count` (`capacity.maxSurge`), or None for no limit.

    It is at least 1, so that the candidate can start, unless stable may give up a replica first.
    """
    max_surge = state.accepted.parsed_policy.capacity.max_surge
    if max_surge is None:
        return None
    return max(0 if _allowed_unavailable(kind, state, count) else 1, max_surge.rounded_up(count))


def component_surge(kind: Kind, state: State, name: str) -> int | None:
    """Return how many replicas of a component may run beyond its count, or None for no limit."""
    if name in no_surge.find_budgets(kind, state):
        return 0
    count = kind.counts(state.accepted.controls).get(name, 0)
    smallest = kind.guarantees(state.accepted.controls).min_replicas.get(name, 0)
    max_surge = allowed_surge(kind, state, count)
    if max_surge is not None and (sizes := Sizes.of(kind, state, name)).differ:
        # The candidate must be able to replace a whole replica of stable.
        max_surge = max(max_surge, sizes.to_candidate(max(1, smallest), round_up=True))
    # Neither object can run fewer than its smallest count, and traffic moves by at least 1%.
    return max_surge and max(max_surge, smallest, -(-count // 100))


def _allowed_unavailable(kind: Kind, state: State, count: int) -> int:
    """Return how many replicas stable may lose before the candidate serves (`capacity.maxUnavailable`).

    Stable keeps at least one. With a route, only the components that `no_surge` lists lose any.
    """
    unavailable = state.accepted.parsed_policy.capacity.max_unavailable.rounded_down(count)
    return min(unavailable, count - 1) if is_unrouted(kind, state) and count else 0


def has_no_surge_room(kind: Kind, state: State) -> bool:
    """Return whether stable cannot grow until the candidate has shrunk (`maxSurge: 0`)."""
    return any(component_surge(kind, state, name) == 0 for name in kind.counts(state.accepted.controls))


def stable_replicas_after_step(
    kind: Kind, history: History, state: State, partition: Thresholds
) -> dict[str, int]:
    """Return stable's replicas after a step without a route.

    Stable drops the replicas that the candidate is confirmed to have replaced, and more if `maxSurge` leaves
    no room for the step.

    For example, the candidate is confirmed at 2 of 8 replicas, and the step grows it to 4. Stable shrinks to
    6, or to 5 with `maxSurge: 1` and `maxUnavailable: 1`.
    """
    needed = stable_replicas_needed(kind, history, state, allow_unavailable=False)
    minimum = stable_replicas_needed(kind, history, state, allow_unavailable=True)
    counts, running = kind.counts(state.accepted.controls), graphs.replicas_of(state, state.stable)
    candidate = candidate_replicas(kind, history, state, partition)
    result = {}
    for name, needed_count in needed.items():
        sizes = Sizes.of(kind, state, name)
        max_surge = (
            component_surge(kind, state, name) if sizes.differ else allowed_surge(kind, state, counts[name])
        )
        # The replicas that fit next to the candidate. Stable never grows here, and lack of room shrinks it
        # only as far as `maxUnavailable` allows.
        room = needed_count
        if max_surge is not None:
            room = sizes.to_stable(counts[name] + max_surge - candidate.get(name, 0))
        result[name] = min(running.get(name, sizes.stable), needed_count, max(minimum[name], room))
    if no_surge.needs_last_replicas(kind, state, partition):
        return dict.fromkeys(result, 0)
    return result | stable_replicas_beside(kind, history, state, partition)


def stable_replicas_beside(
    kind: Kind, history: History, state: State, partition: Thresholds
) -> dict[str, int]:
    """Return the replicas that the candidate leaves to stable, for the components without surge."""
    budgets = no_surge.find_budgets(kind, state)
    if not budgets or state.published.traffic_percent == 100:  # the rest is stable's shutdown
        return {}
    full_size = full_replicas(kind, history, state, state.stable)
    running = full_size | graphs.replicas_of(state, state.stable)
    candidate = candidate_replicas(kind, history, state, partition)
    result = {}
    for name in graphs.unshared_components(state, budgets.keys() & full_size.keys()):
        budget = budgets[name]
        # A component that the candidate lacks, such as a renamed one, shrinks in proportion.
        proportional = -(-budget.count * max_candidate_share(kind, history, state, partition) // 100)
        sizes = Sizes.of(kind, state, name)
        left = sizes.to_stable(sizes.candidate - candidate.get(name, proportional))
        # The candidate is too large for the budget if a user has scaled it by hand.
        minimum = sizes.to_stable(_stable_minimum(kind, history, state, name, budget))
        result[name] = max(left, min(running[name], minimum))
    return result


def _stable_minimum(kind: Kind, history: History, state: State, name: str, budget: no_surge.Budget) -> int:
    """Return the partition that stable must keep while the candidate's next replicas start."""
    sizes = Sizes.of(kind, state, name)
    if state.published.traffic_percent == 100:
        return sizes.to_candidate(graphs.replicas_of(state, state.stable).get(name, 0), round_up=True)
    if not is_unrouted(kind, state):
        if sizes.differ:  # the most replicas whose share the weight covers, in whole percent
            running = graphs.replicas_of(state, state.candidate).get(name, 0)
            covered = (budget.count * (state.published.traffic_percent + 1) - 1) // 100
            return budget.stable_minimum(min(running, covered))
        return budget.stable_minimum(_count_replaced(kind, state, name, budget.count))
    published = candidate_replicas(kind, history, state, state.partition or {})
    return budget.stable_minimum(published.get(name, budget.count))


def limit_to_surge(kind: Kind, history: History, state: State, partition: Thresholds) -> Thresholds:
    """Raise a partition until the candidate fits next to stable within `capacity.maxSurge`.

    Without a route, this uses the size that stable will have once the step is taken.

    For example, stable runs all 8 replicas and `maxSurge` is 2. Only 2 candidate replicas fit, so a partition
    of 4 becomes 6.
    """
    running = graphs.replicas_of(state, state.stable)
    if is_unrouted(kind, state) and state.phase is RolloutPhase.ROLLING_OUT:
        needed = stable_replicas_needed(
            kind, history, with_confirmed_split(kind, history, state), allow_unavailable=False
        )
        running = {name: min(count, needed.get(name, count)) for name, count in running.items()}
    counts = kind.counts(state.accepted.controls)
    budgets = no_surge.find_budgets(kind, state)
    if is_unrouted(kind, state) and no_surge.needs_last_replicas(kind, state, partition):
        published = candidate_replicas(kind, history, state, state.partition or {})
        if all(budgets[name].fits_one_round(published[name]) for name in budgets.keys() & published.keys()):
            return partition  # there is no weight to move first, so this step itself stops stable
    raised = {}
    for name, number in partition.items():
        if name in budgets:
            raised[name] = max(number, _stable_minimum(kind, history, state, name, budgets[name]))
            continue
        count = counts.get(name, 0)
        max_surge = component_surge(kind, state, name)
        # A component that stable lacks grows as if stable had it.
        stable_count = count - _count_replaced(kind, state, name, count)
        if name in running:
            stable_count = Sizes.of(kind, state, name).to_candidate(running[name])
        # Without surge, the only room is that of the replicas which stable gives up in advance.
        if max_surge == 0:
            stable_count -= min(stable_count, _allowed_unavailable(kind, state, count))
        room = count if max_surge is None else max(0, count + max_surge - stable_count)
        raised[name] = max(number, count - room)
    return raised


def max_candidate_weight(kind: Kind, history: History, state: State) -> int:
    """Return the highest weight for the published replicas.

    A component that can only grow once stable stops sets no limit, or stable would never lose its traffic.
    """
    partition = dict(state.partition or {})
    for name, budget in no_surge.find_budgets(kind, state).items():
        if name in partition and budget.is_last_round(budget.count - partition[name]):
            partition[name] = min(partition[name], kind.floors(state.accepted.controls).get(name, 0))
    return max_candidate_share(kind, history, state, partition)


def max_candidate_share(kind: Kind, history: History, state: State, partition: Thresholds) -> int:
    """Return the highest percentage of traffic that the candidate can carry at a partition.

    A request needs every component of its release group, such as both prefill and decode, so the component
    with the smallest share sets the limit.
    """
    counts = kind.counts(controls_of(kind, state, state.candidate or state.offered))
    replicas = candidate_replicas(kind, history, state, partition)
    group = routed_group(kind, state)
    shares = [
        100 * replicas[name] // counts[name]
        for name in replicas
        if counts[name] > 0 and (not group or name in group)
    ]
    return min(shares, default=100)


def release_groups(kind: Kind, state: State) -> Mapping[str, frozenset[str]]:
    """Return the release groups by name: those of the policy, or else those of the spec."""
    grouping = kind.parallel or kind.component_partitions
    declared = grouping.groups(state.accepted.controls) if grouping is not None else {}
    return state.accepted.parsed_policy.components_by_release_group(declared)


def routed_group(kind: Kind, state: State) -> frozenset[str]:
    """Return the components of the release group that receives traffic. Empty means all components."""
    gateway = state.accepted.parsed_policy.gateway
    component = gateway.component if gateway is not None else ""
    return next(
        (members for members in release_groups(kind, state).values() if component in members), frozenset()
    )


def paused_components(kind: Kind, state: State) -> frozenset[str]:
    """Return the paused components and all others in their release groups.

    A graph without release groups counts as one group, because a request passes through all of it.
    """
    grouping = kind.parallel or kind.component_partitions
    paused = grouping.paused(state.accepted.controls) if grouping is not None else frozenset()
    paused = graphs.unshared_components(state, paused)
    if not paused:
        return frozenset()
    everything = frozenset(kind.counts(state.accepted.controls))
    groups = release_groups(kind, state).values()
    grouped = frozenset().union(*groups)
    paused_groups = [members for members in groups if members & paused]
    return frozenset().union(*paused_groups, paused - grouped) if groups else everything


def graphs_after_step(kind: Kind, history: History, state: State, partition: Thresholds) -> tuple[Graph, ...]:
    """Return the graphs after a step's merge: the candidate has grown. Only without surge has stable shrunk.

    If stable still followed the source's counts, they are now recorded, so that it can shrink later.
    """
    if state.is_replacing_load:
        state = replace(state, graphs=_graphs_without_candidate(state), candidate=state.offered)
    stable = state.graph(state.stable)
    if stable is not None and stable.replicas is None:
        full_size = full_replicas(kind, history, state, state.stable)
        state = replace(state, graphs=graphs.graphs_with_replicas(state, state.stable, full_size))
    if left := stable_replicas_beside(kind, history, state, partition):
        kept = graphs.replicas_of(state, state.stable) | left
        state = replace(state, graphs=graphs.graphs_with_replicas(state, state.stable, kept))
    replicas = candidate_replicas(kind, history, state, partition)
    return graphs.graphs_with_replicas(state, state.offered or state.candidate, replicas)


def _graphs_without_candidate(state: State) -> tuple[Graph, ...]:
    """Stop a candidate that has never had traffic. Its empty object is removed when the rollout ends."""
    result = []
    for graph in state.graphs:
        if graph.revision == state.offered:  # it may have been replaced earlier in this downtime
            result.append(replace(graph, stage="serving"))
        elif graph.revision != state.candidate:
            result.append(graph)
        elif all(other is graph or other.name != graph.name for other in state.graphs):
            result.append(replace(graph, replicas=dict.fromkeys(graph.replicas or {}, 0), stage="leaving"))
    return tuple(result)


def candidate_exists(state: State) -> bool:
    """Return whether the candidate has a graph that is not fully shut down."""
    return state.graph(state.candidate) is not None and not graphs.is_shut_down(state, state.candidate)


def graphs_with_full_stable(kind: Kind, history: History, state: State) -> tuple[Graph, ...]:
    """Return the graphs with stable at full size. Growing stable is safe, so it needs no gate."""
    stable = state.graph(state.stable)
    if stable is None or stable.replicas is None:
        return state.graphs
    own = {graph.revision for graph in graphs.graphs_of(state, state.stable)}
    resized = graphs.graphs_with_replicas(
        state, state.stable, full_replicas(kind, history, state, state.stable)
    )
    return tuple(replace(graph, stage="serving") if graph.revision in own else graph for graph in resized)
