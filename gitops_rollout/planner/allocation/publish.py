"""Write a weight, or the replicas of both revisions, to the state."""

from dataclasses import replace

from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.allocation import limits
from gitops_rollout.planner.allocation.describe import describe, divided_size, to_replicas
from gitops_rollout.planner.allocation.model import Action, Allocation, Counts, Move
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History


def publish_move(kind: Kind, builder: PlanBuilder, move: Move) -> PlanBuilder:
    """Publish a move that needs no gate."""
    state = builder.state
    match move.action:
        case Action.DIVERT:
            return replace(builder, state=with_diversion(state))
        case Action.END_DIVERSION:
            return replace(builder, state=without_diversion(state))
        case Action.LOWER_WEIGHT:
            return publish_weight(builder, move.weight)
        case Action.GROW_STABLE:
            return publish_replicas(builder, state.stable, move.stable)
        case Action.SHRINK_CANDIDATE:
            return publish_replicas(
                _publish_candidate(kind, builder, move.candidate), state.stable, move.stable
            )
        case Action.WAIT | Action.DONE:
            return builder
        case Action.RAISE_WEIGHT | Action.GROW_CANDIDATE | Action.SHRINK_STABLE:
            raise ValueError(f"only a gate can publish the move {move.action.name}")


def publish_return(kind: Kind, builder: PlanBuilder, before: Allocation, move: Move) -> PlanBuilder:
    """Publish all parts of an abort's move. A shared object's counts follow from its partition."""
    if move.action is Action.LOWER_WEIGHT:
        builder = publish_weight(builder.with_published(header=None), move.weight)
    if not builder.rolling_back or not strategy_traits(kind).object_per_revision:
        return builder
    if move.candidate != before.candidate.published:
        builder = _publish_candidate(kind, builder, move.candidate)
    return publish_restored_stable(kind, builder, move.stable)


def publish_weight(builder: PlanBuilder, weight: int) -> PlanBuilder:
    """Publish the candidate's weight, and leave the canary header as it is."""
    if builder.state.published.split is not None:
        return publish_split(builder, weight)
    return builder.with_published(weight=weight or None)


def publish_split(builder: PlanBuilder, share: int) -> PlanBuilder:
    """Record the share of the traffic that the candidate's replicas get without a route."""
    return builder.with_published(split=share or None)


def publish_traffic(builder: PlanBuilder, weight: int | None, *, header: bool | None) -> PlanBuilder:
    """Publish the candidate's weight in the route, and whether it gets requests with the canary header."""
    return builder.with_published(header=header or None, weight=weight or None)


def with_diversion(state: State) -> State:
    """Return the state with all traffic on the candidate, and a record of the part that is stable's."""
    published = state.published
    return replace(state, published=replace(published, weight=100, diverted=100 - published.traffic_percent))


def without_diversion(state: State) -> State:
    """Return the state with the weight of its step, even if stable is down and its share is diverted."""
    published = state.published
    if not published.diverted:
        return state
    return replace(state, published=replace(published, weight=100 - published.diverted or None, diverted=0))


def publish_replicas(
    builder: PlanBuilder, revision: str | None, replicas: Counts, *, is_complete: bool = False
) -> PlanBuilder:
    """Publish counts in a revision's own objects. Unless they are complete, other components keep theirs."""
    state = builder.state
    counts = replicas if is_complete else {**graphs.replicas_of(state, revision), **replicas}
    return builder.with_state(graphs=graphs.graphs_with_replicas(state, revision, counts))


def publish_step(kind: Kind, builder: PlanBuilder, partition: Thresholds) -> PlanBuilder:
    return builder.with_state(graphs=graphs_after_step(kind, builder.history, builder.state, partition))


def publish_restored_stable(kind: Kind, builder: PlanBuilder, replicas: Counts) -> PlanBuilder:
    """End stable's shutdown, and give it these counts. Its other components get their full size."""
    restored = graphs_with_full_stable(kind, builder.history, builder.state)
    builder = builder.with_state(graphs=restored)
    running = graphs.replicas_of(builder.state, builder.state.stable)
    smaller = {name: count for name, count in replicas.items() if count < running.get(name, count)}
    return publish_replicas(builder, builder.state.stable, smaller) if smaller else builder


def _publish_candidate(kind: Kind, builder: PlanBuilder, replicas: Counts) -> PlanBuilder:
    """Shrink the candidate, and raise the partition, from which a rollout derives its size."""
    state = builder.state
    bounds = sizing.parallel_bounds(kind, builder.history, state, state.candidate)
    partition = dict(state.partition or {})
    for name in partition.keys() & replicas.keys() & bounds.counts.keys():
        partition[name] = max(partition[name], bounds.counts[name] - replicas[name])
    if builder.rolling_back:
        builder = publish_replicas(builder, state.candidate, replicas)
    else:
        partition = dict(bounds.round_up_candidate(partition))
    return builder.with_partition(partition, state.lowest_partition or partition)


def with_confirmed_split(kind: Kind, history: History, state: State) -> State:
    """Without a route, record the traffic share of the candidate's published replicas as confirmed."""
    if not sizing.is_unrouted(kind, state) or state.candidate is None:
        return state
    now = describe(kind, history, replace(state, offered=state.candidate))
    split = limits.candidate_share(now, now.candidate.published)
    return replace(state, published=replace(state.published, split=split or None))


def graphs_after_step(kind: Kind, history: History, state: State, partition: Thresholds) -> tuple[Graph, ...]:
    """Return the graphs after a step's merge: the candidate has grown. Only without surge has stable shrunk.

    If stable still followed the source's counts, they are now recorded, so that it can shrink later.
    """
    if state.is_replacing_load:
        state = replace(state, graphs=_graphs_without_candidate(state), candidate=state.offered)
    now = describe(kind, history, state)
    replicas = to_replicas(divided_size(now.candidate), partition)
    stable = graphs.replicas_of(state, state.stable)
    if (graph := state.graph(state.stable)) is not None and graph.replicas is None:
        stable = sizing.full_replicas(kind, history, state, state.stable)
    if not state.lostStable or partition != state.partition:  # it may recover until a step is approved
        stable |= limits.stable_beside(now, replicas)
    state = replace(state, graphs=graphs.graphs_with_replicas(state, state.stable, stable))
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


def graphs_with_full_stable(kind: Kind, history: History, state: State) -> tuple[Graph, ...]:
    """Return the graphs with stable at full size. Growing stable is safe, so it needs no gate."""
    stable = state.graph(state.stable)
    if stable is None or stable.replicas is None:
        return state.graphs
    own = {graph.revision for graph in graphs.graphs_of(state, state.stable)}
    resized = graphs.graphs_with_replicas(
        state, state.stable, sizing.full_replicas(kind, history, state, state.stable)
    )
    return tuple(replace(graph, stage="serving") if graph.revision in own else graph for graph in resized)
