"""Grow, scale and shut down the workload objects of the parallel (blue/green) strategy.

Each revision runs in an object of its own, called its "graph". The candidate's size is the desired replica
count minus the partition. `abort.shutdown` has the order in which an outgoing revision stops.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import Thresholds
from gitops_rollout.planner.abort import shutdown
from gitops_rollout.planner.abort.stop_candidate import stop_candidate_object
from gitops_rollout.planner.allocation import refit
from gitops_rollout.planner.allocation.describe import describe
from gitops_rollout.planner.allocation.publish import (
    graphs_after_step,
    publish_move,
    publish_replicas,
    publish_split,
    publish_step,
    publish_weight,
    with_confirmed_split,
)
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import Published, State
from gitops_rollout.planner.state.partition_math import build_stages
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import is_stable_unbound
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.autoscaling import forget_autoscaling
from gitops_rollout.planner.strategies.bounds import replica_bounds
from gitops_rollout.planner.strategies.parallel import creation, downtime, no_surge, sizing
from gitops_rollout.planner.strategies.parallel.next_gate import step_move
from gitops_rollout.workloads.protocol import Kind


def update_graphs(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Update the graphs for the current phase of the rollout or rollback."""
    state = builder.state
    if state.candidate is None:
        return _update_without_candidate(inputs, builder)
    wanted = (state.candidate, state.offered)
    kept = tuple(graph for graph in state.graphs if graph.stage != "named" or graph.revision in wanted)
    builder = builder.with_state(graphs=kept)
    if builder.rolling_back:
        return stop_candidate_object(inputs, builder)
    if state.is_replacing_load:
        loading = replace(builder.state, offered=state.candidate)
        sized = graphs_after_step(inputs.kind, builder.history, loading, state.partition or {})
        return creation.add_offered_graph(inputs, builder.with_state(graphs=sized))
    builder = _shrink_to_approved(inputs, builder)
    builder = publish_step(inputs.kind, builder, builder.state.partition or {})
    # Stable's shutdown ends once the candidate has all traffic and the drain is over.
    if state.published.traffic_percent != 100 or state.is_draining:
        return builder
    return shutdown.mark_leaving(builder, shutdown.graphs_in_final_shutdown(inputs, builder, state.stable))


def _update_without_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Without a candidate, give stable the source's replicas and name the offered revision's graph."""
    builder, record = builder.with_state(published=Published()), builder.state.autoscaling
    if record is not None and record.revision != builder.state.offered:
        builder = forget_autoscaling(builder)
    builder = builder.with_state(graphs=creation.stable_graphs_at_rest(inputs, builder))
    return builder if builder.state.offered is None else creation.add_offered_graph(inputs, builder)


def _shrink_to_approved(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """After a reverted approval has drained, shrink the candidate to the step that is still approved.

    For example, the user merged the 50% step and then reverted that merge in Git. Once requests have drained,
    the partition rises to that of the previous step.
    """
    state = builder.state
    if state.is_draining or state.partition is None:
        return builder
    steps = gates.rollout_steps(inputs.kind, state)
    names = [step.name for step in steps]
    approved = builder.approved.step.removesuffix(TRAFFIC_SUFFIX) if builder.approved else None
    approved_indexes = [names.index(name) for name in (state.published.step, approved) if name in names]
    # `drained` gives no size to shrink to. If it ended the candidate's drain, the published step may.
    shrank_stable = builder.approved is not None and "stable" in builder.approved.allows
    if approved == gates.DRAINED and (shrank_stable or not approved_indexes):
        return builder
    if state.lostStable and approved is not None and approved not in names:
        return builder  # the rest of that step is skipped, but its replicas may be the first to serve
    bounds = replica_bounds(inputs.kind, builder.history, state)
    # Find the partition of the published or the approved step, whichever is later. With neither, the
    # candidate gets no replicas.
    limit = bounds.initial_partition()
    for stage in build_stages(steps, bounds.counts):
        if names.index(stage.step.name) <= max(approved_indexes, default=-1):
            limit = bounds.clamp(stage.partition)
    raised = {name: max(number, limit.get(name, number)) for name, number in state.partition.items()}
    return (
        builder.with_partition(raised, state.lowest_partition or raised)
        if raised != state.partition
        else builder
    )


def shrink_stable(inputs: PlanInput, builder: PlanBuilder, gate: gates.Gate) -> PlanBuilder:
    """Apply a `drained` gate: scale stable to what its traffic needs, or shut it down if it gets none."""
    state = with_confirmed_split(inputs.kind, builder.history, builder.state)
    builder = replace(builder, state=state)
    if state.graph(state.stable) is None:
        return builder
    stable_replicas = gate.stable_replicas or {}
    if state.published.traffic_percent == 100 and not any(stable_replicas.values()):
        return shutdown.begin_shutdown(inputs, builder, state.stable)
    return publish_replicas(builder, state.stable, stable_replicas)


def shrink_stable_for_step(inputs: PlanInput, builder: PlanBuilder, partition: Thresholds) -> PlanBuilder:
    """Without a route or without surge, scale stable down as the candidate takes a step."""
    kind, history, state = inputs.kind, builder.history, builder.state
    if state.is_replacing_load or not sizing.is_unrouted(kind, state):
        return publish_step(kind, builder, partition)
    move = step_move(kind, history, state, partition)
    builder = publish_split(builder, move.weight)
    stable_graphs = graphs.graphs_of(state, state.stable)
    if move.weight == 100 and any(
        shutdown.components_stopped_last(inputs, builder, graph) for graph in stable_graphs
    ):
        return shutdown.begin_shutdown(inputs, builder, state.stable)
    return publish_replicas(builder, state.stable, move.stable)


def lower_weight_before_scaling(
    inputs: PlanInput, builder: PlanBuilder, new_controls: Object
) -> tuple[PlanBuilder, bool]:
    """Lower the candidate's weight to what it can carry under `new_controls`.

    The returned flag is True if the weight changed, so that the controls must wait for the next pass.
    """
    kind, history, state = inputs.kind, builder.history, builder.state
    if (
        not state.published.weight
        or state.published.diverted
        or builder.rolling_back
        or is_stable_unbound(state)
    ):
        return builder, False
    scaled = scale_graphs(inputs, builder, new_controls).state
    weight = refit.weight_for_counts(describe(kind, history, state), describe(kind, history, scaled))
    return (publish_weight(builder, weight), True) if weight < state.published.weight else (builder, False)


def apply_capacity(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Resize both revisions for a changed `capacity`. The rest of the running step follows in rounds."""
    state = builder.state
    graph = state.graph(state.candidate)
    if not builder.rolling_out or graph is None or state.published.traffic_percent == 100:
        return builder
    # A candidate that has traffic has found room beside stable.
    if not state.published.traffic_percent and downtime.must_stop_stable(inputs, builder, graph):
        message = "downtime is now accepted: the candidate stops, then a new gate opens"
        return end_attempt(builder).note("DRAINS_FIRST", message)
    move = refit.fit_new_budget(describe(inputs.kind, builder.history, state))
    return publish_move(inputs.kind, builder, move)


def scale_graphs(inputs: PlanInput, builder: PlanBuilder, new_controls: Object) -> PlanBuilder:
    """Accept new replica counts. The current step still applies, and stable keeps what its traffic needs."""
    kind, state, history = inputs.kind, builder.state, builder.history
    builder = builder.with_state(accepted=replace(state.accepted, controls=new_controls))
    if state.candidate is None or state.partition is None:
        return builder
    partition = _rescaled_partition(kind, builder, state)
    builder = builder.with_partition(partition, state.lowest_partition or partition)
    if builder.rolling_out and state.published.split is not None:
        # A candidate that does not grow with the count covers less of it, and stable must make up for that.
        share = with_confirmed_split(kind, history, builder.state).published.traffic_percent
        builder = publish_split(builder, min(state.published.split, share))
    graph = state.graph(state.stable)
    # Without recorded replicas, stable follows the source's counts anyway.
    if graph is None or graph.replicas is None or (state.runs_candidate and state.runs_without_stable):
        return builder
    replicas = refit.scale_stable(
        describe(kind, history, state).stable,
        describe(kind, history, builder.state),
        is_giving_way=builder.rolling_out and not state.published.diverted,
    )
    # A graph that is being removed is not scaled.
    running = graphs.replicas_of(state, state.stable)
    retired = {name: running[name] for name in graphs.retired_components(state, state.stable)}
    full_size = sizing.full_replicas(kind, history, builder.state, state.stable)
    builder = publish_replicas(builder, state.stable, {**full_size, **replicas, **retired}, is_complete=True)
    if not builder.rolling_out:
        return builder
    return publish_move(kind, builder, refit.fit_new_counts(describe(kind, history, builder.state)))


def _rescaled_partition(kind: Kind, builder: PlanBuilder, before: State) -> Thresholds:
    """Recompute the partition for new replica counts.

    A component that has reached its step stays at that step. Any other, such as a paused one, keeps its
    candidate count, with at least one replica. An abandoned candidate never grows.

    For example, the user merged a 50% step and then scales from 4 to 8 replicas: the partition goes from 2 to
    4. For a paused component with 1 candidate replica, it goes from 3 to 7.
    """
    history, after = builder.history, builder.state
    old = replica_bounds(kind, history, before)
    new = replica_bounds(kind, history, after)
    # With few replicas, an early step can replace all of stable. Nothing is then left to share the new ones.
    is_alone = no_surge.find_budgets(kind, before) and graphs.is_shut_down(before, before.stable)
    if after.is_replacing_load or (builder.rolling_out and (before.published.split == 100 or is_alone)):
        return new.clamp(dict.fromkeys(new.counts, 0))
    old_by_step = gates.step_partitions(kind, before, old)
    new_by_step = gates.step_partitions(kind, after, new)
    step = before.published.step or ""
    paused = sizing.paused_components(kind, after)
    current = before.partition or {}
    advancing = after.phase is RolloutPhase.ROLLING_OUT
    partition = {}
    for name, count in new.counts.items():
        candidate_count = old.counts.get(name, count) - current.get(name, old.counts.get(name, count))
        at_step = (
            advancing
            and step in new_by_step
            and name not in paused
            and current.get(name) == old_by_step.get(step, {}).get(name)
        )
        min_candidate = min(int(advancing), count)  # 1, or 0 if abandoned or scaled to zero
        kept_candidate = max(min(candidate_count, count), min_candidate)
        # For a component that is not at its step. The partition written in the source (the floor) wins.
        fallback = max(new.floors.get(name, 0), count - kept_candidate)
        partition[name] = new_by_step[step].get(name, fallback) if at_step else min(fallback, count)
    return new.round_up_candidate(partition)
