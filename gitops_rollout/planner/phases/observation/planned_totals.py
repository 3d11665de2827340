"""Follow the Dynamo planners of both revisions with the total that a parallel rollout's steps divide.

The total starts as stable's running count. Later it grows by each ready worker that either planner adds, and
falls by each that stable's planner removes beyond stable's share. An abort gives stable that total. So the
candidate's planner never lowers it: a faster candidate says nothing about stable's need. Under `maxSurge: 0`
the total does not grow after the first step.

Both planners round their share up, so a peak can leave the total one too high. That is harmless until the
candidate waits for room: then the total is rounded down.

The total is counted in stable's workers, and converted if the candidate's are smaller: four workers with two
GPUs each give it eight with one. Larger workers keep the number, as their model may just need the memory.
"""

from dataclasses import replace
from fractions import Fraction
from math import ceil

from gitops_rollout.api.json_values import Object
from gitops_rollout.planner.allocation.publish import publish_replicas
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE
from gitops_rollout.planner.state.inputs import PublishedPlanInput
from gitops_rollout.planner.state.model import Graph, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.planned_counts import PlannedCount
from gitops_rollout.planner.strategies import graphs, own_sizes, planned_counts
from gitops_rollout.planner.strategies.planned_sizes import update_planned_counts
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts, with_observed_counts, with_own_totals
from gitops_rollout.workloads.replica_size import compare_smaller_workers

_COUNT_UNKNOWN = (
    "its steps are sized from the workers that its planner runs, whose number is not known yet: no gate "
    "opens until the cluster has been read"
)


def follow_planners(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Size the rollout from the planners' counts, before any gate is judged."""
    builder = update_planned_counts(inputs, _drop_unplanned(inputs, builder))
    state = builder.state
    if not state.planned or not state.graphs:
        return builder
    if state.phase is RolloutPhase.OFFERED:
        builder = _begin(inputs, builder)
    elif builder.rolling_out and inputs.published.is_untouched and state == inputs.published.file.state:
        builder = _follow(inputs, builder)
    if planned_counts.awaits_totals(inputs.kind, builder.history, builder.state):
        finding = inputs.observation.findings.get(LIVE)
        builder = builder.note("AUTOSCALER_UNREAD", f"{_COUNT_UNKNOWN}{f' ({finding})' if finding else ''}")
    return builder if builder.state == state else update_planned_counts(inputs, builder)


def _read_totals(inputs: PublishedPlanInput, state: State) -> dict[str, int]:
    """Return the totals in stable's workers."""
    return observed_counts(own_sizes.controls_of(inputs.kind, state, state.stable))


def _compare_workers(inputs: PublishedPlanInput, builder: PlanBuilder) -> dict[str, Fraction]:
    state = builder.state
    old, new = (
        builder.history.spec(inputs.key, builder.history[revision].text, state.accepted.controls)
        for revision in (state.stable, state.offered or state.candidate or state.stable)
    )
    return compare_smaller_workers(inputs.kind, old, new)


def _with_totals(inputs: PublishedPlanInput, builder: PlanBuilder, totals: dict[str, int]) -> Object:
    """Return the controls with these totals of stable's workers, and the same in the new revision's."""
    state = builder.state
    controls = state.accepted.controls
    ratios = _compare_workers(inputs, builder)
    converted = {}
    for name, total in totals.items():
        if state.is_autoscaled(name):
            converted[name] = observed_counts(controls)[name]
        else:
            converted[name] = ceil(Fraction(total, ratios.get(name, 1)))
    own = {name: total for name, total in totals.items() if total != converted[name]}
    return with_own_totals(with_observed_counts(controls, converted), state.stable, own)


def _drop_unplanned(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Return to the source's counts if it stops the planner in mid-rollout."""
    state = builder.state
    before = _read_totals(inputs, state)
    if not before or not state.planned:
        return builder
    planned = planned_counts.list_planned(inputs.kind, builder.history, state)
    totals = {name: total for name, total in before.items() if name in planned or state.is_autoscaled(name)}
    if totals == before:
        return builder
    controls = _with_totals(inputs, builder, totals)
    builder, waits = strategy_of(inputs.kind).requests_first(inputs, builder, controls)
    return settle(inputs, builder if waits else strategy_of(inputs.kind).scaled(inputs, builder, controls))


def _begin(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Size the offered revision. An open gate that an earlier release has sized stays as it is."""
    state = builder.state
    previous = inputs.published.file.state
    totals = _take_totals(inputs, builder)
    is_same_offer = (previous.phase, previous.offered) == (state.phase, state.offered)
    if is_same_offer and totals == _read_totals(inputs, state):
        return builder
    controls = _with_totals(inputs, builder, totals)
    if controls == state.accepted.controls:
        return builder
    return settle(inputs, builder.with_state(accepted=replace(state.accepted, controls=controls)))


def _take_totals(inputs: PublishedPlanInput, builder: PlanBuilder) -> dict[str, int]:
    """Take the totals from stable. A renamed worker gets that of stable's worker with the same role."""
    kind = inputs.kind
    state = builder.state
    controls = state.accepted.controls
    lacks_room = _lacks_room(inputs, state)
    running = _read_running(inputs, state, lacks_room=lacks_room)
    stable_text = builder.history[state.stable].text
    before = _read_totals(inputs, state)
    if not kind.planned_components(stable_text, controls) <= running.keys():
        return before
    stable_roles = kind.roles(stable_text)
    by_role = {stable_roles.get(name): count for name, count in running.items()}
    new_roles = kind.roles(builder.history[state.offered or ""].text)
    written = kind.counts(with_observed_counts(controls, {}))
    smallest = kind.guarantees(controls).min_replicas
    totals = {name: before[name] for name in before if state.is_autoscaled(name)}
    for name in sorted(planned_counts.sized_components(kind, builder.history, state)):
        count = running.get(name, by_role.get(new_roles.get(name, ""), written[name]))
        # A new total replaces the open gate, so the reviewer is spared a moderate fall.
        is_near = before.get(name, 0) // 2 < count <= before.get(name, 0) and not lacks_room
        totals[name] = max(1, smallest.get(name, 1), before[name] if is_near else count)
    return totals


def _read_running(inputs: PublishedPlanInput, state: State, *, lacks_room: bool) -> dict[str, int]:
    """Return stable's planned counts, without the workers for which the cluster has no room."""
    observation = inputs.observation
    stable = state.graph(state.stable)
    counts = {}
    for name, live in observation.planned_counts.get(stable.name if stable else "", {}).items():
        counts[name] = live.replicas
        if lacks_room:
            ready = observation.serving_replicas.get(state.stable, {}).get(name, 0)
            counts[name] = min(live.replicas, ready or live.replicas)
    return counts


def _lacks_room(inputs: PublishedPlanInput, state: State) -> bool:
    observation = inputs.observation
    pods = (pod for pod in observation.observed_pods or () if state.stable in pod.revisions)
    return state.stable in observation.capacity_waits or any(pod.reason == "Unschedulable" for pod in pods)


def _follow(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    state = builder.state
    before = _read_totals(inputs, state)
    totals = dict(before)
    planned = {name: dict(records) for name, records in state.planned.items()}
    followed = []
    for graph in state.graphs:
        for name, record in state.planned.get(graph.name, {}).items():
            if name in totals and record.target is None and record.size:
                planned[graph.name][name], change = _measure(inputs, builder, graph, name, before[name])
                # Without surge, a planner may only have taken a GPU that a round has freed.
                totals[name] += min(0, change) if builder.policy.capacity.forbids_surge else change
                followed.append((graph.revision, name))
    if planned == state.planned and _is_out_of_room(inputs, builder):
        totals = {
            name: min(total, _round_down(inputs, builder, name) or total) for name, total in totals.items()
        }
    if planned == state.planned and totals == before:
        return builder
    smallest = inputs.kind.guarantees(state.accepted.controls).min_replicas
    totals = {name: max(1, smallest.get(name, 1), total) for name, total in totals.items()}
    if totals != before:
        controls = _with_totals(inputs, builder, totals)
        builder, waits = strategy_of(inputs.kind).requests_first(inputs, builder, controls)
        if waits:
            return settle(inputs, replace(builder, waits_for_scaling=True))
        builder = strategy_of(inputs.kind).scaled(inputs, builder, controls)
    builder = settle(inputs, _lower_stable(builder.with_state(planned=planned)))
    # The sizes that follow from a planner's decision are no instruction to the planners.
    for revision, name in followed:
        holder = builder.state.graph(revision)
        if holder is not None and (size := (holder.replicas or {}).get(name)):
            planned[holder.name][name] = replace(planned[holder.name][name], size=size)
    return builder.with_state(planned=planned)


def _measure(
    inputs: PublishedPlanInput, builder: PlanBuilder, graph: Graph, name: str, total: int
) -> tuple[PlannedCount, int]:
    """Return a component's record for its live count, and the change of the total."""
    state = builder.state
    record = state.planned[graph.name][name]
    live = inputs.observation.planned_counts.get(graph.name, {}).get(name)
    ready = inputs.observation.serving_replicas.get(graph.revision, {}).get(name)
    if live is None or ready is None or not live.is_applied:
        return record, 0
    seen = (record.size or 0) if record.seen is None else record.seen
    running = min(live.replicas, max(seen, ready))
    if graph.revision != state.stable:
        if running <= seen:
            return record, 0
        # Workers that only make up the planner's minimum are no sign of load.
        minimum = inputs.kind.planned_minimums(builder.history[graph.revision].text).get(name, 0)
        added = max(0, running - max(seen, record.size or 0, minimum))
        return replace(record, seen=running), ceil(added * _compare_workers(inputs, builder).get(name, 1))
    weight = state.published.traffic_percent
    if live.replicas > seen:
        record = replace(record, raisedAt=weight)
    if running == seen:
        return record, 0
    share = total - total * weight // 100
    change = max(0, running - max(seen, share)) + min(0, running - min(seen, share))
    return replace(record, seen=running), change


def _is_out_of_room(inputs: PublishedPlanInput, builder: PlanBuilder) -> bool:
    """Return whether a surge beside a serving stable has found no room, and none is coming."""
    state = builder.state
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if wait is None or wait.is_room_coming or wait.starting_pods or state.waiting_since is None:
        return False
    return 0 < state.published.traffic_percent < 100 and not builder.policy.capacity.forbids_surge


def _round_down(inputs: PublishedPlanInput, builder: PlanBuilder, name: str) -> int | None:
    """Return the smallest total that explains the workers of both revisions, if a peak has raised it."""
    state = builder.state
    observation = inputs.observation
    graph = graphs.graph_name_of(state, state.stable, name)
    record = state.planned.get(graph, {}).get(name)
    live = observation.planned_counts.get(graph, {}).get(name)
    if record is None or record.raisedAt is None or record.target is not None or live is None:
        return None
    stable = observation.serving_replicas.get(state.stable, {}).get(name, 0)
    candidate = observation.serving_replicas.get(state.candidate or "", {}).get(name, 0)
    if live.replicas != stable or stable <= 1:
        return None  # the peak goes on, or stable has no worker to spare
    share = 100 - state.published.traffic_percent
    replaced = ceil(candidate * _compare_workers(inputs, builder).get(name, 1))
    return max(stable + replaced - 1, (stable - 1) * 100 // share + 1)


def _lower_stable(builder: PlanBuilder) -> PlanBuilder:
    """Record the workers that stable's planner has removed, so that an abort waits for them."""
    state = builder.state
    stable = state.graph(state.stable)
    replicas = graphs.replicas_of(state, state.stable)
    for name, record in state.planned.get(stable.name if stable else "", {}).items():
        if record.target is None and record.seen is not None and name in replicas:
            replicas[name] = min(replicas[name], max(1, record.seen))
    return publish_replicas(builder, state.stable, replicas)
