"""Follow the autoscaler of a workload during a parallel rollout.

`strategies.autoscaling` describes the stages. The total is the number of replicas that the steps
divide between stable and the candidate. It starts as stable's count and then grows with the load. It does not
shrink once a step is taken, because stable's count then falls whenever the candidate takes over traffic.

An update in place follows only the number of groups: see `follow_group_count`.
"""

from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.allocation.publish import publish_replicas, publish_traffic, publish_weight
from gitops_rollout.planner.phases.observation.autoscaler_stages import advance_stage, update_cap
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.phases.source_spec import replica_ownership
from gitops_rollout.planner.state import live_groups
from gitops_rollout.planner.state.autoscaling import Autoscaling, Demand, LiveScale
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Observation
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput, PublishedPlanInput
from gitops_rollout.planner.state.kept_fields import Limits
from gitops_rollout.planner.state.model import Health, State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies import autoscaling, graphs, own_sizes
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.autoscalers.counts import observed_counts, with_observed_counts, with_own_totals
from gitops_rollout.workloads.autoscalers.targets import scale_target_name
from gitops_rollout.workloads.protocol import Kind

_COUNT_UNKNOWN = (
    "its steps are sized from the live replica count, which is not known yet: no gate opens until the "
    "cluster has been read"
)
_SURGE = (
    "`capacity.maxSurge` limits only the replicas that the steps ask for: the autoscaler decides when stable "
    "shrinks, and may keep more"
)


def follow_autoscaler(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Size the rollout from the observed counts, and take the next stage of the autoscaler's move."""
    builder = _start_record(inputs, builder)
    before = builder.state
    record = before.autoscaling
    if record is None:
        return builder

    # Once a step is taken, the counts mean something only for the commit that was read.
    are_counts_current = inputs.published.is_untouched and before == inputs.published.file.state
    if are_counts_current or before.candidate is None:
        builder = _resize(inputs, builder, record)
    is_state_observed = are_counts_current and builder.state == before
    builder = advance_stage(inputs, builder, is_state_observed=is_state_observed)
    builder = update_cap(inputs, builder, is_state_observed=is_state_observed)
    builder = _add_notes(inputs, builder, record)
    if builder.state == before:
        return builder
    return settle(inputs, builder)


def follow_group_count(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder | None:
    """Record the live groups of an update in place, and lower the traffic to what they carry; else None.

    A commit rebuilds the open gate, so a count that would only allow more traffic waits for a traffic gate.
    """
    recorded_groups = builder.state.published.groups
    counted_groups = _count_live_groups(inputs.observation)
    if not recorded_groups or not counted_groups or builder.state.offered is None:
        return None
    recounted = builder.with_published(groups=counted_groups)
    if not live_groups.updated_share(recounted.state) and _had_replica(inputs, builder):
        recounted = recounted.with_published(vacated=(WHOLE,))
    lowered = _lower_excess_traffic(recounted)
    if lowered is not None:
        return lowered

    old_share = live_groups.updated_share(builder.state)
    new_share = live_groups.updated_share(recounted.state)
    if not old_share or not new_share:
        # A step that updates no group is widened to one, and that needs the exact count.
        is_needed = counted_groups != recorded_groups
    else:
        is_first_count = recorded_groups == live_groups.UNCOUNTED
        is_traffic_gate = gate is not None and gate.weight is not None
        is_needed = old_share != new_share and (is_first_count or is_traffic_gate)
    return recounted if is_needed else None


def _had_replica(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the step has had a group. A workload that began it with a single one skips it."""
    state, pods = builder.state, inputs.observation.pods
    if not builder.rolling_out or not live_groups.rounds_up(state) or not live_groups.updated_share(state):
        return False
    health = state.health or Health()
    has_left_traces = health.readyPods or health.watched or health.waitingSince or (pods and pods.names)
    return state.published.groups != live_groups.UNCOUNTED or bool(has_left_traces)


def _count_live_groups(observation: Observation) -> int:
    """Return the desired groups of all revisions together, or 0 if they are unknown."""
    if not observation.uid:
        return 0  # the object is missing, and its count is a default
    return sum(max(counts.values(), default=0) for counts in observation.desired_replicas.values())


def _lower_excess_traffic(builder: PlanBuilder) -> PlanBuilder | None:
    """Limit the candidate's traffic to what its groups can carry. Return None if nothing has to change."""
    published = builder.state.published
    if not builder.rolling_out or published.diverted:
        return None
    max_weight = live_groups.max_weight(builder.state)
    if max_weight == 0 and (published.traffic_percent > 0 or published.header):
        # Without a group, it cannot answer the requests with the canary header either.
        builder = publish_traffic(builder, 0, header=False)
    elif published.traffic_percent > max_weight:
        builder = publish_weight(builder, max_weight)
    else:
        return None
    message = f"the autoscaler has left it fewer groups: its traffic falls to {max_weight} %"
    return builder.note("SHARE_LOWERED", message)


def _add_notes(inputs: PublishedPlanInput, builder: PlanBuilder, record: Autoscaling) -> PlanBuilder:
    """Note unknown counts, missing autoscalers, and a `maxSurge` that an autoscaler may exceed."""
    if autoscaling.awaits_counts(builder.state):
        message = _COUNT_UNKNOWN
        if finding := inputs.observation.findings.get(LIVE):
            message += f" ({finding})"
        builder = builder.note("AUTOSCALER_UNREAD", message)
    for name, scale in sorted(inputs.observation.scales.items()):
        if name in record.components and not scale.has_autoscaler:
            builder = builder.note("AUTOSCALER_MISSING", _describe_missing(inputs.key.name, name))
    if builder.policy.capacity.max_surge is not None and not record.mayCap:
        builder = builder.note("AUTOSCALER_SURGE", _SURGE)
    return builder


def _describe_missing(workload: str, component: str) -> str:
    return (
        f"no autoscaler in the cluster names {scale_target_name(workload, component)}, so none will move to "
        "the new object, and its count will stay fixed. If you have one, correct the name of its target"
    )


def _start_record(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Start the record for an offered revision, if stable's counts have been handed to the cluster."""
    state = builder.state
    graph = state.graph(state.offered)
    if state.phase is not RolloutPhase.OFFERED or graph is None:
        return builder
    names = _components_to_follow(inputs.kind, builder, graph.revision)
    recorded_names = set() if state.autoscaling is None else set(state.autoscaling.components)
    if names == recorded_names:
        return builder
    builder = autoscaling.forget_autoscaling(builder)
    if not names:
        return builder
    may_cap = names == {WHOLE}  # a graph's component cannot be scaled to zero through its adapter
    return builder.with_state(
        autoscaling=Autoscaling(graph.revision, dict.fromkeys(sorted(names)), mayCap=may_cap)
    )


def _components_to_follow(kind: Kind, builder: PlanBuilder, revision: str) -> frozenset[str]:
    """Return stable's autoscaled components of which `revision` gets replicas of its own."""
    state = builder.state
    autoscaled = autoscaling.autoscaled_components(kind, builder.history, state)
    in_revision = {WHOLE, *kind.components(builder.history[revision].text)}
    still_published = {*replica_ownership.counts_to_release(kind, state)}
    if replica_ownership.is_count_derived(kind, state):
        still_published.discard(WHOLE)
    return graphs.unshared_components(state, (autoscaled & in_revision) - still_published)


def _resize(inputs: PublishedPlanInput, builder: PlanBuilder, record: Autoscaling) -> PlanBuilder:
    """Record the totals that the live counts call for, and scale the current step to them."""
    state = builder.state
    scales = inputs.observation.scales
    if any(name not in scales for name in record.components):
        return builder
    old_totals = observed_counts(state.accepted.controls)
    old_own = observed_counts(own_sizes.controls_of(inputs.kind, state, state.stable))
    totals = dict(old_totals)
    planned = old_own.keys() - record.components.keys()
    own_totals = {name: old_own[name] for name in sorted(planned) if old_own[name] != totals.get(name)}
    is_moved = autoscaling.scaled_revision(state) != state.stable
    demands: dict[str, Demand | None] = {}
    for name, old_demand in record.components.items():
        # The load is measured in the replicas of the revision that the autoscaler scales.
        old_total = (old_totals if is_moved else old_own).get(name, 0)
        own, new = (
            autoscaling.find_limits(state, revision, name) for revision in (state.stable, record.revision)
        )
        limits = new if is_moved else own
        live = (
            replace(scales[name], minimum=limits.minimum, maximum=limits.maximum) if limits else scales[name]
        )
        if old_demand is None or state.candidate is None:
            total, demand = _estimate_before_steps(old_total, live)
        else:
            total, demand = _estimate_during_steps(state, name, old_demand, old_total, live)
        if own and new:
            own_totals[name] = old_own.get(name, total) if is_moved else total
            total = total if is_moved else _convert_total(state, total, own, new)
        totals[name] = total
        demands[name] = demand
    builder = builder.with_state(autoscaling=replace(record, components=demands))
    controls = with_own_totals(
        with_observed_counts(state.accepted.controls, totals), state.stable, own_totals
    )
    if controls == state.accepted.controls:
        return builder
    return _scale_step(inputs, builder, controls)


def _convert_total(state: State, total: int, own: Limits, new: Limits) -> int:
    """Return the new replicas that do the work of stable's. The maximums show how two sizes compare."""
    revisions = (state.stable, state.candidate or state.offered)
    is_resized = any(kept.limits and kept.limits.size for kept in state.kept if kept.revision in revisions)
    converted = -(-total * new.maximum // max(own.maximum, 1)) if is_resized else total
    return max(min(converted, new.maximum), new.minimum, 1)


def _scale_step(inputs: PublishedPlanInput, builder: PlanBuilder, controls: Object) -> PlanBuilder:
    """Scale the current step to new totals, unless the candidate's traffic has to fall first."""
    before = builder.state
    strategy = strategy_of(inputs.kind)
    builder, must_wait = strategy.requests_first(inputs, builder, controls)
    if must_wait:
        return replace(builder, waits_for_scaling=True)
    builder = strategy.scaled(inputs, builder, controls)
    if autoscaling.scaled_revision(before) == before.stable:
        return builder
    # The autoscaler has already grown the candidate, and neither `maxSurge` nor a pause may take that back.
    builder = builder.with_partition(before.partition or {}, before.lowest_partition or {})
    # Stable has no autoscaler now and cannot grow. An abort must know that it is short of replicas.
    stable_counts = graphs.replicas_of(before, before.stable)
    return publish_replicas(builder, before.stable, stable_counts, is_complete=True)


def _estimate_before_steps(total: int, live: LiveScale) -> tuple[int, Demand]:
    """Return a component's total and its first reference point, while stable has the whole load."""
    # A new total replaces the open gate, so the reviewer is spared a fall of less than half.
    is_close_enough = total // 2 < live.replicas <= total
    if not is_close_enough:
        total = live.replicas
    total = _within_limits(total, live)
    lowest = total if live.replicas else 0
    return total, Demand(lowest=lowest, total=total, has_autoscaler=live.has_autoscaler)


def _estimate_during_steps(
    state: State, component: str, demand: Demand, total: int, live: LiveScale
) -> tuple[int, Demand]:
    """Return a component's total, which only a lower maximum can reduce, and its reference point."""
    demand = replace(demand, has_autoscaler=live.has_autoscaler)
    is_woken_from_zero = live.replicas and not demand.lowest
    if is_woken_from_zero:
        demand = replace(demand, lowest=live.replicas, total=total)
    new_total = max(total, live.replicas)
    if autoscaling.is_advancing(state) and autoscaling.scaled_revision(state) == state.stable:
        # Stable shrinks as the candidate takes over traffic, so its growth counts from its lowest point.
        was_forced = state.autoscaling is not None and state.autoscaling.wasCapped
        if 0 < live.replicas < demand.lowest and not was_forced:
            demand = replace(demand, lowest=live.replicas, total=total)
        new_total = max(new_total, _extrapolate(state, component, demand, live.replicas))
    return _within_limits(new_total, live), demand


def _count_needed(state: State, component: str, demand: Demand) -> int:
    """Return the replicas that stable needed at its lowest. Without a route, its floor lags a step behind."""
    total = observed_counts(state.accepted.controls).get(component, 0)
    floor = autoscaling.planned_count(state, state.stable, component)
    was_kept_up_by_floor = floor < total and demand.lowest * total <= floor * demand.total
    if was_kept_up_by_floor and not state.has_route:
        left = total - autoscaling.planned_count(state, state.candidate, component)
        return max(1, demand.total * left // total)
    return demand.lowest


def _extrapolate(state: State, component: str, demand: Demand, stable_count: int) -> int:
    """Estimate the replicas that the whole load needs, from those that the autoscaler gave stable.

    An autoscaler with per-pod metrics sizes stable for its share of the traffic, and one that measures the
    whole service sizes it for everything. The estimate is right for both if it is the lower of stable's
    growth applied to the total, and stable's count divided by its share.

    For example, stable fell from 8 to 4 replicas at a weight of 50, and now has 6. The total is 12.
    """
    if not 0 < demand.lowest < stable_count:
        return 0  # it has not grown, and an autoscaler takes minutes to follow a lower floor
    if stable_count <= autoscaling.planned_count(state, state.stable, component):
        return 0  # its floor explains the count
    by_growth = demand.total * stable_count // _count_needed(state, component, demand)
    stable_share = 100 - (state.published.weight or 0)
    if not state.has_route:
        # Every replica of either revision carries the same load.
        by_share = stable_count + autoscaling.planned_count(state, state.candidate, component)
    elif stable_share:
        by_share = stable_count * 100 // stable_share
    else:
        by_share = stable_count
    return min(by_growth, by_share)


def _within_limits(total: int, live: LiveScale) -> int:
    """Limit a total to the autoscaler's range. A revision needs one replica to prove itself."""
    if live.maximum:
        total = min(total, live.maximum)
    return max(total, live.minimum, 1)
