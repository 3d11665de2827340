"""Move the user's autoscaler to the candidate of a parallel rollout, and cap it while room is short.

`strategies.autoscaling` describes the stages, and the objects that carry them into the cluster.
"""

from dataclasses import replace
from typing import Final

from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Fact, FactType
from gitops_rollout.planner.state.inputs import PublishedPlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import autoscaling, graphs
from gitops_rollout.planner.strategies.autoscaling import planned_count
from gitops_rollout.workloads.autoscalers.counts import observed_counts


def advance_stage(
    inputs: PublishedPlanInput, builder: PlanBuilder, *, is_state_observed: bool
) -> PlanBuilder:
    """Move the autoscaler, in two commits, once the candidate has all replicas and stable needs none."""
    state = builder.state
    record = state.autoscaling
    if record is None:
        return builder
    if state.stops_stable_first:
        return builder.with_state(autoscaling=replace(record, stage="moved"))
    # Without surge, the last replicas get room only once stable has stopped, which its autoscaler would undo.
    has_rounds = record.mayCap and builder.policy.capacity.forbids_surge
    has_all_replicas = not any((state.partition or {}).values())
    has_all_traffic = not state.has_route or state.published.weight == 100
    is_alone = state.published.traffic_percent == 100 and not state.published.diverted
    is_due = (has_all_replicas and has_all_traffic) or (has_rounds and is_alone)
    if not (autoscaling.is_advancing(state) and is_due):
        return builder.with_state(autoscaling=replace(record, stage="pinned"))

    # Each stage must have reached the cluster before the next, so that no object has two autoscalers.
    required_facts = (LIVE,) if has_rounds else (LIVE, Fact(FactType.ROUTABLE, state.candidate or ""))
    if not is_state_observed or inputs.observation.missing(required_facts):
        return builder
    stage: Final = "unpinned" if record.stage == "pinned" else "moved"
    return builder.with_state(autoscaling=replace(record, stage=stage))


def update_cap(inputs: PublishedPlanInput, builder: PlanBuilder, *, is_state_observed: bool) -> PlanBuilder:
    """Cap the revision whose autoscaler takes room that the steps need, and no other."""
    state = builder.state
    record = state.autoscaling
    if record is None or not record.mayCap or not autoscaling.is_advancing(state) or state.stops_stable_first:
        return autoscaling.cap(builder, None)
    if not planned_count(state, state.stable, WHOLE):
        # A graph that is leaving publishes its zero anyway.
        needs_zero = any(
            each.stage == "serving" or each.isCapped for each in graphs.graphs_of(state, state.stable)
        )
        return autoscaling.cap(builder, state.stable if needs_zero and record.stage == "moved" else None)
    scaled = autoscaling.scaled_revision(state)
    if any(graph.isCapped for graph in graphs.graphs_of(state, scaled)):
        # Stable may follow the load between rounds. A candidate that grew again would hold up stable's end.
        is_serving = not inputs.observation.missing((Fact(FactType.ROUTABLE, state.candidate or ""),))
        is_capped = not (is_state_observed and is_serving and scaled == state.stable)
    else:
        is_capped = is_state_observed and _is_in_the_way(inputs, state)
    return autoscaling.cap(builder, scaled if is_capped else None)


def _is_in_the_way(inputs: PublishedPlanInput, state: State) -> bool:
    """Return whether the candidate's pods wait for room that a smaller count would make."""
    wait = inputs.observation.capacity_waits.get(state.candidate or "")
    if wait is None or not wait.needs_freed_room:
        return False
    planned = planned_count(state, autoscaling.scaled_revision(state), WHOLE)
    live = inputs.observation.scales.get(WHOLE)
    total = observed_counts(state.accepted.controls).get(WHOLE, 0)
    return live is not None and planned < min(live.replicas, total)
