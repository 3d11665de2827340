"""Let a serving pod stop only if its room will reach the successor.

Kubernetes reserves nothing: a freed GPU goes to the first pending pod that fits. So a gate that stops pods
first is held while the successor could not use their nodes, or other pods are ahead of it. Its reviewer is
told if that could not be checked, and if the load will outlast the window. The same check precedes each
round of a return for a newer revision.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from fractions import Fraction

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.policy.calendar import Calendar
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.policy.strategy import Strategy, is_parallel
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec
from gitops_rollout.cluster.observe.replicas.startup_time import shortest_startup_seconds
from gitops_rollout.cluster.observe.room.forecast import forecast_room
from gitops_rollout.planner.plan import Plan
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, PodState
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.room import RoomForecast, Shortage
from gitops_rollout.planner.state.room_use import RoomCheck, RoomUse
from gitops_rollout.planner.state.suggested_commands import suggest_override
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.own_sizes import Sizes, controls_of
from gitops_rollout.planner.traffic import routing
from gitops_rollout.planner.traffic.rounds import count_round
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.reconcile.guards.turns import find_demands
from gitops_rollout.workloads.pod_sets import list_pod_sets
from gitops_rollout.workloads.rendering.metadata import OUR_PREFIX
from gitops_rollout.workloads.replica_size import compare_gpus
from gitops_rollout.workloads.revisions.history import REVISION_LABEL, History

_NEAR_FUTURE = timedelta(days=1)
_NEEDS_NODE = RoomForecast(
    misfit="its larger replicas need a new node, which would only be ordered after a serving pod has stopped",
    remedy="Add that node, or use `strategy: Parallel`, under which the new pods start first",
    shortage=Shortage.NODES_FULL,
)


def guard_room(
    inputs: PlanInput,
    before: State,
    planned: Plan,
    cluster: ClusterReader | None,
    replan: Callable[[PlanInput], Plan],
) -> Plan:
    """Return `planned` with notices for its reviewer, or the plan under a hold."""
    state = planned.state
    is_superseded = before.is_superseded or state.is_superseded
    if cluster is not None and (is_superseded or _drains_for_successor(before, state)):
        hold = _find_return_hold(inputs, before, planned.history, cluster)
        if hold is not None or is_superseded:
            return planned if hold is None else replan(inputs.with_holds(hold))
    if not planned.room.replaced or state.offered is None:
        return planned
    is_repair = inputs.observation.answer_to(Fact(FactType.ROUTABLE, before.candidate or "")) is Answer.NO
    if state.lostStable or (before.phase is RolloutPhase.REPLACING and is_repair):
        return planned  # the pods that restart first do not serve
    controls = controls_of(inputs.kind, state, state.offered)
    successor = planned.history.spec(inputs.key, planned.history[state.offered].text, controls)
    ratios = _compare_replicas(inputs, planned, successor)
    forecast, pods = _read_forecast(inputs, planned, cluster, successor, ratios)
    forecast = (
        _NEEDS_NODE if forecast.needs_node and _must_wait_for_node(inputs, before, ratios) else forecast
    )
    check = _classify(forecast)
    needs_free_gpus = any(change > 0 for change in _count_added(planned.room, ratios).values())
    room = replace(planned.room, check=check, needs_free_gpus=needs_free_gpus)
    is_observed = state.accepted.parsed_policy.proof is Proof.CLUSTER
    if cluster is not None and cluster.is_unreachable and is_observed:
        return replan(inputs.with_holds(Hold(HoldKind.CLUSTER_UNREACHABLE, "the cluster, to check for room")))
    if check in (RoomCheck.CONTESTED, RoomCheck.BLOCKED):
        obstacle = describe_obstacle(forecast)
        hold = _build_hold(inputs, planned, forecast, obstacle)
        held = replan(inputs.with_holds(hold))
        if not held.room.replaced:  # otherwise it was merged or overridden
            note = Problem(code="WAITING_FOR_ROOM", message=f"no pod stops: it waits for {hold}")
            blocking = () if forecast.misfit else _name_unlabelled_pods(forecast)
            room = replace(room, obstacle=obstacle, shortage=forecast.shortage, blocking_pods=blocking)
            room = replace(room, blocked=forecast.blocked, has_given_up=held.room.has_given_up)
            return replace(held, room=room, notes=(*held.notes, note), watches_cluster=True)
    notices = [_describe_closing(inputs, planned, successor, pods)]
    if (
        forecast.unchecked
        and find_demands(successor)
        and (cluster is not None or is_parallel(state.strategy))
    ):
        notices.append(
            f"it is unchecked whether the new pods get the GPUs that stable frees: {forecast.unchecked}. "
            "Before you merge, check that they can use stable's nodes, and that no pod is pending for GPUs"
        )
    is_rechecked = room.merges_itself or (inputs.applies_to_cluster and state.stops_stable_first)
    if check is RoomCheck.CLEAR and find_demands(successor) and not is_rechecked:
        notices.append(
            "the check that the new pods get the GPUs that stable frees dates from the last pass that could "
            "read the cluster, and your merge does not repeat it. A pod that is pending by then can take them"
        )
    return replace(
        planned,
        room=room,
        checklist=(*planned.checklist, *filter(None, notices)),
        watches_cluster=planned.watches_cluster or cluster is not None,
    )


def _drains_for_successor(before: State, after: State) -> bool:
    """Return whether a plan takes the traffic from replicas in place, so that a newer revision gets them."""
    is_replaced = before.phase is RolloutPhase.ROLLING_OUT and after.phase is RolloutPhase.REPLACING
    is_routine = after.held is None and not gates.targets_former_stable(after)
    return is_replaced and is_routine and before.published.has_traffic and not is_parallel(before.strategy)


def _compare_replicas(inputs: PlanInput, planned: Plan, successor: Spec) -> dict[str, Fraction]:
    """Return how many of stable's replicas have the GPUs of a successor, for each replaced component."""
    state = planned.state
    controls = controls_of(inputs.kind, state, state.stable)
    stable = planned.history.spec(inputs.key, planned.history[state.stable].text, controls)
    return {name: compare_gpus(stable, successor, name) for name in planned.room.replaced}


def _count_added(room: RoomUse, ratios: Mapping[str, Fraction]) -> dict[str, Fraction]:
    """Return the room that a round takes beyond what it frees, in replicas of stable."""
    return {
        name: room.started.get(name, stopped) * ratios[name] - stopped
        for name, stopped in room.replaced.items()
    }


def _leaves_room_for_later(inputs: PlanInput, planned: Plan, ratios: Mapping[str, Fraction]) -> bool:
    """Return whether a round frees more GPUs than it uses, although the new revision needs them all."""
    kind = inputs.kind if inputs.kind.splits else inputs.kind.under(Strategy.PARALLEL)
    for name, added in _count_added(planned.room, ratios).items():
        sizes = Sizes.of(kind, planned.state, name)
        if added < 0 and sizes.candidate * ratios[name] >= sizes.stable:
            return True
    return False


def _must_wait_for_node(inputs: PlanInput, before: State, ratios: Mapping[str, Fraction]) -> bool:
    """Return whether a larger replica in place would stop its predecessor before its node has come.

    A rollout that has already removed replicas for a lower count goes on, as a hold would keep them missing.
    """
    if is_parallel(before.strategy) or max(ratios.values()) <= 1:
        return False
    return before.candidate is None or not gates.changes_counts(inputs.kind, before, before.stable)


def _find_return_hold(
    inputs: PlanInput, before: State, history: History, cluster: ClusterReader
) -> Hold | None:
    """Return a hold if a candidate that has not failed would free its GPUs for other pods than stable's."""
    stable = history.get(before.stable)
    if stable is None:
        return None
    try:
        pods = list_leaving_pods(inputs, before, cluster, leaving=before.candidate, successor=before.stable)
    except ClusterUnavailable:
        return None  # stable's pods are not counted either, so nothing moves
    wait = inputs.observation.capacity_waits.get(before.stable)
    kind = inputs.kind.under(before.strategy)
    stopped, started = {}, {}
    for name, count in count_round(kind, before).items():
        sizes = Sizes.of(kind, before, name)
        started[name] = max(1, sizes.to_stable(count))
        # A larger replica needs the room of several rounds, and a pending pod can take it after the last.
        stopped[name] = max(count, sizes.to_candidate(started[name], round_up=True))
    forecast = forecast_room(
        cluster,
        history.spec(inputs.key, stable.text, controls_of(kind, before, before.stable)),
        pods,
        stopped,
        started=started if started != stopped else None,
        pending_since=wait.since if wait is not None else "",
    )
    if not forecast.ahead:
        return None
    message = f"room for stable: {describe_obstacle(forecast)}. {forecast.remedy}"
    return Hold(HoldKind.ROOM, message, _name_pods(forecast), remedy=forecast.remedy)


def list_leaving_pods(
    inputs: PlanInput, state: State, cluster: ClusterReader, *, leaving: str | None, successor: str | None
) -> list[Object]:
    """Return the pods of the objects of the revision `leaving`, without those that run its successor."""
    observed = inputs.kind.under(state.strategy).observed
    names = [graph.name for graph in graphs.graphs_of(state, leaving)]
    return [
        pod
        for name in names or [routing.object_name(state, leaving) or inputs.key.name]
        for pod in cluster.pods(inputs.key.namespace, observed.pods(name))
        if at(pod, "metadata", "labels", REVISION_LABEL) != successor
    ]


def _read_forecast(
    inputs: PlanInput,
    planned: Plan,
    cluster: ClusterReader | None,
    successor: Spec,
    ratios: Mapping[str, Fraction],
) -> tuple[RoomForecast, Sequence[Object]]:
    """Return the forecast, and stable's pods."""
    if cluster is None:
        return RoomForecast(unchecked="the service reads no cluster"), ()
    state = planned.state
    try:
        pods = list_leaving_pods(inputs, state, cluster, leaving=state.stable, successor=state.offered)
    except ClusterUnavailable:
        return RoomForecast(unchecked="stable's pods could not be listed"), ()
    is_loading = any(
        pod.state is PodState.STARTING and not pod.restarts and state.stable in pod.revisions
        for pod in inputs.observation.observed_pods or ()
    )
    if shortest_startup_seconds(pods) is None and not is_loading:
        return RoomForecast(), pods  # none of them serves or is about to, and the successor may be the repair
    forecast = forecast_room(
        cluster,
        successor,
        pods,
        planned.room.replaced,
        leaves_gap=planned.room.leaves_gap,
        started=planned.room.started,
        keeps_room=_leaves_room_for_later(inputs, planned, ratios),
    )
    return forecast, pods


def _classify(forecast: RoomForecast) -> RoomCheck:
    if forecast.misfit or _name_unlabelled_pods(forecast):
        return RoomCheck.BLOCKED
    if forecast.ahead:
        return RoomCheck.CONTESTED
    return RoomCheck.UNCHECKED if forecast.unchecked else RoomCheck.CLEAR


def _name_pods(forecast: RoomForecast) -> tuple[str, ...]:
    return tuple(f"{pod.namespace}/{pod.name}" for pod in forecast.ahead)


def _name_unlabelled_pods(forecast: RoomForecast) -> tuple[str, ...]:
    """Return the pods ahead that belong to other teams, or to an adopted object."""
    return tuple(
        f"{pod.namespace}/{pod.name}"
        for pod in forecast.ahead
        if not any(label.startswith(OUR_PREFIX) for label, _ in pod.labels)
    )


def describe_obstacle(forecast: RoomForecast) -> str:
    whose = "another rollout's pending pods" if _classify(forecast) is RoomCheck.CONTESTED else "pending pods"
    return forecast.misfit or f"{whose} would take the freed GPUs first ({first_few(_name_pods(forecast))})"


def _build_hold(inputs: PlanInput, planned: Plan, forecast: RoomForecast, cause: str) -> Hold:
    gate = planned.approved if planned.takes_proven_gate else planned.gate
    step = gate.step.removesuffix(TRAFFIC_SUFFIX) if gate is not None else gates.DRAINED
    is_drain = step == gates.DRAINED
    target = gates.COMPLETE if is_drain else step
    lead = ". To go on regardless, for all rounds of this step, run"
    override = suggest_override(inputs, lead, planned.state.offered, target, skips_soak=is_drain)
    remedy = f"{forecast.remedy}{override}"
    return Hold(
        HoldKind.ROOM, f"room for the new revision: {cause}. {remedy}", _name_pods(forecast), remedy=remedy
    )


def _describe_closing(inputs: PlanInput, planned: Plan, successor: Spec, pods: Sequence[Object]) -> str:
    """Return a notice if a window closes or a freeze begins within a day, and so may overlap the load."""
    windows = planned.state.accepted.parsed_policy.windows
    closing = Calendar(windows, inputs.desired.freezes, inputs.key.namespace).next_closing(inputs.now)
    if closing is None or not inputs.now < closing <= inputs.now + _NEAR_FUTURE:
        return ""
    beginning = f"rollouts are held from {format_timestamp(closing)}"
    ending = "The round is then finished nevertheless, and the hold applies to the next"
    measured = shortest_startup_seconds(pods)
    seconds = int(
        measured or max((pod_set.declared_startup for pod_set in list_pod_sets(successor)), default=0)
    )
    if not seconds:
        return f"{beginning}, and this load may outlast that. {ending}"
    evidence = "stable's took" if measured else "its startup probe allows"
    last_start = format_timestamp(closing - timedelta(seconds=seconds))
    return (
        f"{beginning}, and this load will outlast that unless it starts by {last_start}: "
        f"{evidence} {format_duration(seconds)}. {ending}"
    )
