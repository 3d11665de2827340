"""Keep stable at its count if the GPUs that a lower one frees would not reach the candidate.

A commit that lowers the count with its pods lets stable fall to that count when the candidate finds no room
(`source_spec/resizing.py`). No gate precedes that, so `room_guard` does not see it.
"""

from collections.abc import Callable
from dataclasses import replace

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.room.forecast import forecast_room
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.reconcile.guards.room_guard import describe_obstacle, list_leaving_pods
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.own_counts import OwnCounts, read_own_counts


def guard_lower_count(
    inputs: PlanInput,
    before: State,
    planned: Plan,
    cluster: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    lowered = _count_lowered(before, planned.state)
    hold = _find_hold(inputs, planned, lowered, cluster) if lowered and cluster is not None else None
    if hold is None:
        return planned
    held = replan(inputs.with_holds(hold))
    if _count_lowered(before, held.state):
        return planned  # a person has overridden such holds
    note = Problem(code="WAITING_FOR_ROOM", message=f"stable keeps its count: it waits for {hold}")
    return replace(held, notes=(*held.notes, note), watches_cluster=True)


def _count_lowered(before: State, after: State) -> dict[str, int]:
    """Count the replicas that stable begins to give up."""
    old, new = (
        read_own_counts(state.accepted.controls).get(after.stable, OwnCounts({})) for state in (before, after)
    )
    if old.full:
        return {}
    return {name: full - new.replicas[name] for name, full in new.full.items() if full > new.replicas[name]}


def _find_hold(
    inputs: PlanInput, planned: Plan, lowered: dict[str, int], cluster: ClusterReader
) -> Hold | None:
    state = planned.state
    candidate = state.candidate or ""
    try:
        pods = list_leaving_pods(inputs, state, cluster, leaving=state.stable, successor=candidate)
    except ClusterUnavailable:
        return Hold(HoldKind.ROOM, "the cluster, to check for room")
    controls = controls_of(inputs.kind, state, candidate)
    wait = inputs.observation.capacity_waits.get(candidate)
    forecast = forecast_room(
        cluster,
        planned.history.spec(inputs.key, planned.history[candidate].text, controls),
        pods,
        lowered,
        started=dict.fromkeys(lowered, 1),
        pending_since=wait.since if wait is not None else "",
    )
    if not forecast.ahead:
        return None
    remedy = f"{forecast.remedy}. To scale down regardless, revert the commit, and commit the count alone"
    message = f"room for the new revision: {describe_obstacle(forecast)}. {remedy}"
    return Hold(HoldKind.ROOM, message, remedy=remedy)
