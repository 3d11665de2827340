"""Follow the autoscaler of a workload during a parallel rollout, and move it to the candidate at the end.

`strategies.autoscaling` describes the stages. The total is the number of replicas that the steps
divide between stable and the candidate. It starts as stable's count and then grows with the load. It does not
shrink once a step is taken, because stable's count then falls whenever the candidate takes over traffic.

An update in place follows only the number of groups: see `follow_group_count`.
"""

from collections.abc import Mapping
from dataclasses import replace

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.kinds.autoscalers.counts import observed_counts, with_observed_counts
from gitops_rollout.kinds.autoscalers.targets import scale_target_name
from gitops_rollout.rollout.phases.settle import settle
from gitops_rollout.rollout.phases.source_spec import replica_ownership
from gitops_rollout.rollout.state import _live_groups
from gitops_rollout.rollout.state.autoscaling import Autoscaling, Demand, LiveScale
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import LIVE, Fact, FactType
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.state.inputs import PlanInput, PublishedPlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.strategies import autoscaling, graphs
from gitops_rollout.rollout.strategies.registry import strategy_of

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
    builder = _begin(inputs, builder)
    before, published = builder.state, inputs.published
    if before.autoscaling is None:
        return builder
    # Once a step is taken, the counts mean something only for the commit that was read.
    is_current = published.is_untouched and before == published.file.state
    if is_current or before.candidate is None:
        builder = _resize(inputs, builder, before.autoscaling, inputs.observation.scales)
    builder = _advance_stage(inputs, builder, observed=is_current and builder.state == before)
    if autoscaling.awaits_counts(builder.state):
        finding = inputs.observation.findings.get(LIVE)
        builder = builder.note("AUTOSCALER_UNREAD", f"{_COUNT_UNKNOWN}{f' ({finding})' if finding else ''}")
    for name, scale in sorted(inputs.observation.scales.items()):
        if not scale.has_autoscaler and name in before.autoscaling.components:
            builder = builder.note("AUTOSCALER_MISSING", _describe_missing(inputs.key.name, name))
    if builder.policy.capacity.max_surge is not None:
        builder = builder.note("AUTOSCALER_SURGE", _SURGE)
    return builder if builder.state == before else settle(inputs, builder)


def follow_group_count(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder | None:
    """Record the live groups of an update in place, and lower the traffic to what they carry; else None.

    A commit rebuilds the open gate, so a count that would only allow more traffic waits for a traffic gate.
    """
    state, observation = builder.state, inputs.observation
    published = state.published
    live = sum(max(counts.values(), default=0) for counts in observation.desired_replicas.values())
    # Without a UID, the object is missing and its count is a default.
    if not published.groups or state.offered is None or not live or not observation.uid:
        return None
    counted = builder.with_published(groups=live)
    limit = _live_groups.max_weight(counted.state)
    is_overloaded = published.traffic_percent > limit or (published.header and not limit)
    if builder.rolling_out and is_overloaded and not published.diverted:
        message = f"the autoscaler has left it fewer groups: its traffic falls to {limit} %"
        lowered = counted.with_published(header=published.header if limit else None, weight=limit or None)
        return lowered.note("SHARE_LOWERED", message)
    before, after = (_live_groups.updated_share(each.state) for each in (builder, counted))
    if not before or not after:
        return counted if live != published.groups else None
    is_due = published.groups == _live_groups.UNCOUNTED or (gate is not None and gate.weight is not None)
    return counted if is_due and before != after else None


def _describe_missing(workload: str, component: str) -> str:
    return (
        f"no autoscaler in the cluster names {scale_target_name(workload, component)}, so none will move to "
        "the new object, and its count will stay fixed. If you have one, correct the name of its target"
    )


def _begin(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Start the record for an offered revision, if stable's counts have been handed to the cluster."""
    kind, state = inputs.kind, builder.state
    graph = state.graph(state.offered)
    if state.phase is not RolloutPhase.OFFERED or graph is None:
        return builder
    offered = kind.components(builder.history[graph.revision].text).keys() | {WHOLE}
    names = autoscaling.autoscaled_components(kind, builder.history, state) & offered
    names = graphs.unshared_components(state, names - replica_ownership.counts_to_release(kind, state).keys())
    if names == (state.autoscaling.components.keys() if state.autoscaling is not None else frozenset()):
        return builder
    builder = autoscaling.forget_autoscaling(builder)
    if not names:
        return builder
    return builder.with_state(autoscaling=Autoscaling(graph.revision, dict.fromkeys(sorted(names))))


def _resize(
    inputs: PublishedPlanInput, builder: PlanBuilder, record: Autoscaling, scales: Mapping[str, LiveScale]
) -> PlanBuilder:
    """Record the totals that the live counts call for, and scale the current step to them."""
    state = builder.state
    if not record.components.keys() <= scales.keys():
        return builder
    before = observed_counts(state.accepted.controls)
    estimates = {
        name: _estimate(state, name, demand, before.get(name, 0), scales[name])
        for name, demand in record.components.items()
    }
    totals = before | {name: total for name, (total, _) in estimates.items()}
    components: dict[str, Demand | None] = {name: demand for name, (_, demand) in estimates.items()}
    builder = builder.with_state(autoscaling=replace(record, components=components))
    if totals == before:
        return builder
    controls = with_observed_counts(state.accepted.controls, totals)
    builder, waits = strategy_of(inputs.kind).requests_first(inputs, builder, controls)
    if waits:
        return replace(builder, waits_for_scaling=True)
    scaled = strategy_of(inputs.kind).scaled(inputs, builder, controls)
    if autoscaling.scaled_revision(state) == state.stable:
        return scaled
    # The autoscaler has already grown the candidate, and neither `maxSurge` nor a pause may take that back.
    scaled = scaled.with_partition(state.partition or {}, state.lowest_partition or {})
    # Stable has no autoscaler now and cannot grow. An abort must know that it is short of replicas.
    kept = graphs.replicas_of(state, state.stable)
    return scaled.with_state(graphs=graphs.graphs_with_replicas(scaled.state, state.stable, kept))


def _estimate(
    state: State, component: str, demand: Demand | None, total: int, live: LiveScale
) -> tuple[int, Demand]:
    """Return a component's total and its reference point."""
    count = live.replicas
    if demand is None or state.candidate is None:
        # A new total replaces the open gate, so the reviewer is spared a moderate fall.
        total = _within_limits(total if total // 2 < count <= total else count, live)
        return total, Demand(total if count else 0, total, live.has_autoscaler)
    demand = replace(demand, has_autoscaler=live.has_autoscaler)
    if count and not demand.lowest:  # woken from zero
        demand = replace(demand, lowest=count, total=total)
    if autoscaling.is_advancing(state) and autoscaling.scaled_revision(state) == state.stable:
        needed = _count_needed(state, component, total, count)
        if 0 < needed < demand.lowest:
            demand = replace(demand, lowest=needed, total=total)
        count = max(count, _extrapolate(state, component, demand, count))
    return _within_limits(max(total, count), live), demand


def _count_needed(state: State, component: str, total: int, stable_count: int) -> int:
    """Return the replicas that stable's load needs. Without a route, its floor lags a step behind that."""
    floor = graphs.replicas_of(state, state.stable).get(component, 0)
    if not state.has_route and 0 < stable_count <= floor < total:
        return max(1, total - graphs.replicas_of(state, state.candidate).get(component, 0))
    return stable_count


def _extrapolate(state: State, component: str, demand: Demand, stable_count: int) -> int:
    """Estimate the replicas that the whole load needs, from those that the autoscaler gave stable.

    An autoscaler with per-pod metrics sizes stable for its share of the traffic, and one that measures the
    whole service sizes it for everything. The estimate is right for both if it is the lower of stable's
    growth applied to the total, and stable's count divided by its share.

    For example, stable fell from 8 to 4 replicas at a weight of 50, and now has 6. The total is 12.
    """
    if not demand.lowest or stable_count <= graphs.replicas_of(state, state.stable).get(component, 0):
        return 0  # its floor explains the count
    share = 100 - (state.published.weight or 0)
    # Without a route, every replica of either revision carries the same load.
    candidate_count = graphs.replicas_of(state, state.candidate).get(component, 0)
    by_share = stable_count + candidate_count if not state.has_route else stable_count * 100 // (share or 100)
    return min(demand.total * stable_count // demand.lowest, by_share)


def _within_limits(total: int, live: LiveScale) -> int:
    """Limit a total to the autoscaler's range. A revision needs one replica to prove itself."""
    return max(1, live.minimum, min(total, live.maximum or total))


def _advance_stage(inputs: PublishedPlanInput, builder: PlanBuilder, *, observed: bool) -> PlanBuilder:
    """Move the autoscaler, in two commits, once the candidate has all replicas and stable needs none."""
    state, record = builder.state, builder.state.autoscaling
    if record is None:
        return builder
    has_all_traffic = not state.has_route or state.published.weight == 100
    if not autoscaling.is_advancing(state) or any((state.partition or {}).values()) or not has_all_traffic:
        return builder.with_state(autoscaling=replace(record, stage="pinned"))
    missing = inputs.observation.missing((LIVE, Fact(FactType.ROUTABLE, state.candidate or "")))
    if not observed or missing:
        return builder
    return builder.with_state(
        autoscaling=replace(record, stage="unpinned" if record.stage == "pinned" else "moved")
    )
