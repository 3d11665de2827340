"""Take traffic away from an abandoned candidate before its pods are removed.

The candidate is abandoned when it is no longer the offered revision: after an abort, or when a newer revision
replaces it.

There are up to two waits. If stable is too small for all traffic, it is scaled up, and traffic follows its
ready pods (see `next_move`). The rest moves after `timeouts.rollback`, or, if stable's pods are seen to
be starting, when they have had the time for that. Then the candidate drains for at most `timeouts.drain`. A
merged gate or an observation ends a wait early. Otherwise the deadline ends it, with a warning, so a rollback
never depends on an approval. `since.drain` holds the start of the current wait, and `RESTORING_STEP` marks
the first. That one has no deadline if a newer revision is the only reason to leave (`State.is_superseded`).

A deadline stands in for missing knowledge, and does not override what the cluster shows: it neither removes
pods while the live route is not the published one or requests still arrive, nor sends traffic to a stable
without ready pods. The exception is a Service whose old selector includes stable.
"""

from dataclasses import replace
from datetime import datetime, timedelta

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.rollout.allocation.model import Action
from gitops_rollout.rollout.allocation.next_move import next_move
from gitops_rollout.rollout.allocation.observe import (
    abort_goal,
    find_room_hold,
    is_stable_blocked,
    is_stable_observed,
    observe_return,
)
from gitops_rollout.rollout.allocation.publish import (
    graphs_with_full_stable,
    publish_move,
    publish_split,
    publish_traffic,
)
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.clocks import last_progress, traffic_changed
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType, PodState, SyncState
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.phase import RolloutPhase
from gitops_rollout.rollout.state.router_state import (
    is_stable_unbound,
    manages_routers,
    must_unbind_candidate,
)
from gitops_rollout.rollout.state.time_limits import is_left_out
from gitops_rollout.rollout.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.rollout.strategies.parallel import sizing
from gitops_rollout.rollout.strategies.traits import strategy_traits
from gitops_rollout.rollout.traffic import broken_replicas, routing, stable_capacity
from gitops_rollout.rollout.traffic.lost_workers import restore_lost_workers
from gitops_rollout.rollout.traffic.route_kinds import route_of
from gitops_rollout.rollout.traffic.selected_revisions import list_selected
from gitops_rollout.rollout.traffic.shutdown_order import stopped_senders

_FIRST_SAMPLES = timedelta(minutes=1)
"""The time in which metrics, if there are any, show the requests in flight."""
_SELECTOR_DELAY = timedelta(minutes=2)
"""The time in which Flux or Argo CD usually applies a commit."""


def drain_abandoned_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Advance the current wait, and move an abandoned candidate's traffic to stable when that is safe."""
    builder = _check_deadline(inputs, builder)
    state = builder.state
    abandoned = state.phase.abandons_candidate and not state.is_replacing_load
    if abandoned:
        builder = _undo_traffic_increase(builder)
        state = builder.state
    if abandoned and state.stops_stable_first and not manages_routers(state):
        # Stable has no pods and no room, so a drain would only add to the downtime.
        return end_wait(remove_candidate_traffic(inputs, builder))
    # Even without a weight it may have requests: its routers are bound, or the weight has only just fallen.
    in_use = must_unbind_candidate(state) or (abandoned and _had_lost_traffic(inputs, builder))
    if not state.published.has_traffic and state.since.drain is None and in_use:
        return start_wait(inputs, builder)
    # There is no traffic to move, or it already waits for stable, which `_check_deadline` handles.
    if not abandoned or not state.published.has_traffic or routing.is_restoring_stable(builder.state):
        return builder
    return _begin_return(inputs, builder)


def _begin_return(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Move as much of the candidate's traffic as stable can take, and start the wait for the rest."""
    findings = (*inputs.observation.findings.values(), *inputs.probe_results.values())
    if any(finding.fails_most_requests for finding in findings):
        builder = builder.with_published(failing=True)
    state = builder.state
    if route_of(state).selects_pods and any(
        list_selected(state, service) == (state.candidate,) for service in state.followed_services
    ):
        builder = builder.with_state(selectedAlone=state.attempt)
    # Stable must first be able to take the traffic: it needs enough replicas, and bound routers.
    if strategy_traits(inputs.kind).object_per_revision:
        return _restore_stable_graph(inputs, builder)
    is_undersized = builder.rolling_back and routing.is_stable_undersized(inputs.kind, builder.history, state)
    # A single ready replica cannot both keep serving and return to stable.
    is_last = 1 in stable_capacity.count_ready_beside_pending(inputs, builder).values()
    is_last = is_last or broken_replicas.must_move_traffic(inputs, builder)
    if (is_undersized or state.is_superseded) and (
        not is_last or stable_capacity.why_stable_cannot_serve(inputs, builder)
    ):
        return _wait_for_replicas(inputs, builder, stable_capacity.restore_replicas(inputs, builder))
    if is_stable_unbound(state) or _was_stable_down(builder):
        return wait_for_stable_binding(inputs, stable_capacity._protect_replicas(inputs, builder))
    return remove_candidate_traffic(inputs, builder)


def _was_stable_down(builder: PlanBuilder) -> bool:
    """Return whether the candidate had stable's traffic, because stable had no ready pod."""
    return builder.previous is not None and bool(builder.previous.published.diverted)


def _had_lost_traffic(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate may have lost its traffic only just before it was given up.

    Its weight is then 0 while requests are still in flight, or while the live route still sends it some.
    `health.loweredFrom` is its weight before it lost pods.
    """
    previous, live = builder.previous, inputs.observation.live_traffic
    if previous is None or previous.phase is not RolloutPhase.ROLLING_OUT:
        return False
    is_routed = live is not None and previous.candidate in (*live.weights, live.header_revision)
    return is_routed or (previous.health is not None and bool(previous.health.loweredFrom))


def _undo_traffic_increase(builder: PlanBuilder) -> PlanBuilder:
    """Undo a traffic increase that was merged just before the candidate was abandoned.

    For example, the user merged a gate from weight 10 to 50 and aborted before the service ran again. The
    weight stays 10, even if traffic now has to wait for stable.
    """
    previous, current = builder.previous, builder.state.published
    if previous is None or previous.candidate != builder.state.candidate:
        return builder
    before = previous.published
    rises = (current.weight or 0) > (before.weight or 0) or bool(current.header) > bool(before.header)
    return publish_traffic(builder, before.weight, header=before.header) if rises else builder


def remove_candidate_traffic(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Remove all traffic from the candidate and start its drain."""
    unrouted = builder.state.published.split is not None
    builder = publish_split(publish_traffic(builder, 0, header=False), 0)
    builder = builder.with_published(emptied=False, failing=False, awaitsPods=False)
    # Without a route there is nothing to wait for: its traffic only ends when its pods stop.
    return end_wait(builder) if unrouted else start_wait(inputs, builder)


def start_wait(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Start or restart the wait."""
    since = replace(builder.state.since, drain=format_timestamp(inputs.now), unsynced=None)
    return builder.with_state(since=since)


def wait_for_stable_binding(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Delay moving traffic until stable is back in the router policy and serves requests."""
    return start_wait(inputs, builder.with_published(step=routing.RESTORING_STEP))


def end_wait(builder: PlanBuilder) -> PlanBuilder:
    """End the wait, so that the pods may be removed."""
    return builder.with_state(since=replace(builder.state.since, drain=None, unsynced=None))


def wait_deadline(builder: PlanBuilder) -> datetime | None:
    """Return the deadline of the current wait; None if there is no wait, or it has no deadline."""
    since = builder.state.since
    limits = builder.limits
    if since.drain is None or since.unsynced is not None or not builder.state.has_deadlines:
        return None
    if builder.state.published.awaitsPods:
        return parse_timestamp(last_progress(builder.state)) + limits.load
    length = limits.reload if routing.is_restoring_stable(builder.state) else limits.drain
    return parse_timestamp(since.drain) + length


def is_overdue(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the current wait has reached its deadline. A drain counts from the route's sync."""
    deadline, live = wait_deadline(builder), inputs.observation.live_traffic
    if deadline is None or deadline > inputs.now:
        return False
    if live is None or routing.is_restoring_stable(builder.state):
        return True
    if not live.is_current:
        return False
    if not live.changed_at:
        return True
    # A time in the future comes from a cluster whose clock is wrong.
    drained_for = inputs.now - parse_timestamp(live.changed_at)
    return not timedelta() <= drained_for < builder.limits.drain


def find_endless_drain(inputs: PlanInput, builder: PlanBuilder) -> Fact | None:
    """Return the Drained fact of a revision that still gets new requests after `timeouts.drain`."""
    state = builder.state
    if route_of(state).keeps_connections:
        return None
    began = parse_timestamp(state.since.drain or traffic_changed(state))
    if inputs.now < began + builder.limits.drain:
        return None
    return next((fact for fact, found in inputs.observation.findings.items() if found.has_arrivals), None)


def is_held_by_cluster(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the cluster has kept a wait from ending at its deadline, for `timeouts.rollback`."""
    since = builder.state.since
    if since.drain is None or not (since.unsynced or routing.is_restoring_stable(builder.state)):
        return False
    waited = inputs.now - parse_timestamp(since.drain)
    if builder.state.published.awaitsPods:
        waited = inputs.now - parse_timestamp(last_progress(builder.state))
        if is_stable_blocked(inputs, builder):
            return waited >= builder.limits.rollback
    if builder.state.is_superseded or builder.state.published.awaitsPods:
        # Stable has as long to load as a candidate has.
        is_short = inputs.observation.answer_to(Fact(FactType.ROUTABLE, builder.state.stable)) is Answer.NO
        return is_short and waited >= builder.limits.load
    is_unapplied = since.unsynced or inputs.observation.unapplied
    return waited >= (builder.limits.rollback if is_unapplied else builder.limits.reload)


def _check_deadline(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """End the current wait if its deadline has passed, or an observation makes it pointless."""
    since, previous = builder.state.since, builder.previous
    moved_at = since.traffic if builder.state.published.traffic_percent else None
    if moved_at and parse_timestamp(moved_at) > inputs.now + builder.limits.drain:
        # The clock was set back. Stable's drain counts from this time, and must not wait for it to come.
        return builder.with_state(since=replace(since, traffic=format_timestamp(inputs.now)))
    # The observation says nothing about a wait that begins with the commit being planned.
    if since.drain is None or (previous is not None and previous.since.drain != since.drain):
        return builder
    if parse_timestamp(since.drain) > inputs.now:
        # The clock was set back, so restart the wait. Unlike `start_wait`, this keeps `unsynced`.
        return builder.with_state(since=replace(since, drain=format_timestamp(inputs.now)))
    if routing.is_restoring_stable(builder.state):
        builder = _follow_ready_pods(inputs, builder)
        return _wait_for_stable(inputs, builder) if builder.state.published.has_traffic else builder
    if _can_stop_under_old_selector(inputs, builder):
        message = "the Service lacks its new selector, so the candidate stops: that ends its traffic too"
        return end_wait(builder).note("DRAIN_SKIPPED", message)
    return _wait_for_drain(inputs, builder)


def _wait_for_drain(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """End a drain at its deadline, unless the live route may still send requests to the leaving pods."""
    since, live, deadline = builder.state.since, inputs.observation.live_traffic, wait_deadline(builder)
    if since.unsynced is not None:
        return start_wait(inputs, builder) if live is not None and live.is_current else builder
    # Any other route counts, even one that avoids these pods: a late sync may yet apply a commit in between.
    # This is recorded, so that a later pass which cannot read the cluster does not remove them either.
    if live is not None and not live.is_current and deadline is not None and deadline <= inputs.now:
        return builder.with_state(since=replace(since, unsynced=format_timestamp(inputs.now)))
    if find_endless_drain(inputs, builder):
        return builder
    if _keeps_clients_on_candidate(inputs, builder):
        message = (
            "the Service selects stable, so the candidate stops: only that closes its clients' connections"
        )
        return end_wait(builder).note("DRAIN_SKIPPED", message)
    # A router binding must be removed first, in a separate commit.
    if not is_overdue(inputs, builder) or must_unbind_candidate(builder.state):
        return builder
    message = "the drain deadline has passed: the pods stop without proof that their requests have finished"
    return end_wait(builder).note("DRAIN_DEADLINE", message)


def _can_stop_under_old_selector(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether an abort should go on although its selector is not synced.

    Until a user's Service has moved to `_services`, any object of its namespace can block it. If it still
    selects stable too, the end of the candidate's pods moves the traffic just as well.
    """
    state = builder.state
    observation = inputs.observation
    live = observation.live_traffic
    if not route_of(state).selects_pods or not builder.rolling_back or state.superseded == state.attempt:
        return False
    if live is None or live.is_current or state.stable not in live.weights or must_unbind_candidate(state):
        return False
    if stable_capacity.why_stable_cannot_serve(inputs, builder):
        return False
    if state.forced == state.attempt:
        return True
    # A late sync may yet apply the commit in which the Service selects the candidate alone.
    if state.selectedAlone == state.attempt or state.candidate not in live.weights:
        return False
    waited = inputs.now - parse_timestamp(state.since.drain or "")
    return observation.service_sync is not SyncState.UNKNOWN or waited >= _SELECTOR_DELAY


def _keeps_clients_on_candidate(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the drain of an abort may only prolong the time that clients spend on the candidate.

    A new selector moves no open connection. So the pods stay only while they are seen to finish old requests.
    """
    state, observation = builder.state, inputs.observation
    live = observation.live_traffic
    is_aborted = builder.rolling_back and state.superseded != state.attempt
    if not route_of(state).keeps_connections or not is_aborted or live is None or not live.is_current:
        return False
    if must_unbind_candidate(state) or stable_capacity.why_stable_cannot_serve(inputs, builder):
        return False
    if stopped_senders(inputs.kind, builder.history, state, state.candidate):
        return False  # its frontends are stopping, and need the workers until they are gone
    waited = inputs.now - parse_timestamp(max(state.since.drain or "", live.changed_at))
    if waited < builder.limits.settle:
        return False
    has_failed = state.rejected is not None and state.rejected.why == "failed"
    if (
        has_failed
        or state.forced == state.attempt
        or any(finding.has_arrivals for finding in observation.findings.values())
    ):
        return True
    return state.candidate not in observation.in_flight and waited >= builder.limits.settle + _FIRST_SAMPLES


def _follow_ready_pods(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the next half of a round: move the traffic that stable can carry now, or free its GPUs."""
    state = builder.state
    if not builder.rolling_back:
        return builder
    if hold := find_room_hold(inputs, builder):
        builder = builder.note("WAITING_FOR_ROOM", f"no serving pod stops: it waits for {hold}")
    move = next_move(observe_return(inputs, builder), abort_goal(builder))
    is_ready = inputs.observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is Answer.YES
    is_last = not move.weight or not strategy_traits(inputs.kind).object_per_revision
    if is_ready and is_last and builder.policy.proof is Proof.CLUSTER:
        return builder  # the gate `stable-traffic` is proven
    is_default = is_left_out(inputs.desired.policy or builder.policy, "rollback")
    if is_default and not is_ready and is_stable_observed(inputs, builder):
        builder = builder.with_published(awaitsPods=True)
    if move.action is Action.LOWER_WEIGHT:
        return _lower_traffic(inputs, builder, move.weight)
    if is_overdue(inputs, builder) and not stable_capacity.why_stable_cannot_serve(inputs, builder):
        return builder  # all traffic moves in this commit
    return publish_move(inputs.kind, builder, move) if move.action is Action.SHRINK_CANDIDATE else builder


def _lower_traffic(inputs: PlanInput, builder: PlanBuilder, weight: int) -> PlanBuilder:
    published = builder.state.published
    if not weight:
        if not stable_capacity.is_candidate_needed(inputs, builder):
            builder = builder.note("CANDIDATE_UNROUTABLE", _LACKS_REPLICAS)
        return remove_candidate_traffic(inputs, builder)
    if weight == published.traffic_percent:
        return builder
    if published.split is not None:
        return publish_split(builder, weight)
    message = f"the candidate's traffic falls to {weight} %; more follows as stable's pods become ready"
    return publish_traffic(builder, weight, header=False).note("SHARE_LOWERED", message)


def _wait_for_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Move the traffic at the deadline or when the candidate fails, but not to a stable that cannot serve."""
    state, overdue = builder.state, is_overdue(inputs, builder)
    if stable_capacity.awaits_unseen_load(inputs, builder):
        if overdue:
            return start_wait(inputs, stable_capacity.continue_restoring(inputs, builder))
        return builder.note("STABLE_EMPTY", _MAY_BE_LOADING)
    # Stable's routers cannot serve until they are bound again.
    gives_way = _has_candidate_failed(inputs, builder) and not is_stable_unbound(state)
    obstacle = stable_capacity.why_stable_cannot_serve(inputs, builder)
    if obstacle and stable_capacity.is_candidate_needed(inputs, builder):
        # A bad candidate is better than no backend at all.
        builder = stable_capacity.continue_restoring(inputs, builder)
        return (
            builder.note("STABLE_EMPTY", f"{obstacle}: traffic stays on the candidate")
            if overdue
            else builder
        )
    if gives_way:
        return remove_candidate_traffic(inputs, builder).note("CANDIDATE_UNROUTABLE", _LACKS_REPLICAS)
    # A binding that has waited for a sync comes first, and restarts the wait.
    awaits_binding = is_stable_unbound(state) and manages_routers(state) and state.withdraw is None
    if not overdue or awaits_binding:
        return stable_capacity.continue_restoring(inputs, builder)
    message = (
        "the rollback deadline has passed: traffic returns to stable without proof that its pods are ready"
    )
    return remove_candidate_traffic(inputs, builder).note("ROLLBACK_DEADLINE", message)


def _has_candidate_failed(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate has lost so many replicas that stable can serve its traffic as well."""
    state, observation = builder.state, inputs.observation
    serving = observation.request_replicas(state.candidate or "")
    if sizing.is_unrouted(inputs.kind, state) and any(serving.values()):
        return False  # unready pods get no requests here, and removing the ready ones would cost capacity
    if broken_replicas.must_move_traffic(inputs, builder):
        return True
    is_short = observation.answer_to(Fact(FactType.ROUTABLE, state.candidate or "")) is Answer.NO
    return is_short and stable_capacity.can_stable_take_over(inputs, builder)


def _restore_stable_graph(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Under the parallel strategy, scale stable to full size before it gets all traffic back."""
    restored_graphs = graphs_with_full_stable(inputs.kind, builder.history, builder.state)
    # With `maxSurge: 0`, stable grows only as the candidate shrinks. That takes a route or a cluster.
    is_stepwise = builder.state.has_route or builder.policy.proof is Proof.CLUSTER
    can_serve = not stable_capacity.is_published_empty(inputs, builder)
    if stable_capacity.cannot_grow(inputs, builder) and can_serve and not is_stepwise:
        return remove_candidate_traffic(inputs, builder).note(
            "BACK_AT_ONCE", _NO_ROOM.format(builder.state.candidate)
        )
    restored = restore_lost_workers(inputs, builder)
    # Stable is already at full size and can serve.
    is_out_of_service = is_stable_unbound(builder.state) or _was_stable_down(builder)
    if (
        restored_graphs == builder.state.graphs
        and restored.state == builder.state
        and not is_out_of_service
        and not _is_stable_growing(inputs, builder)
    ):
        return remove_candidate_traffic(inputs, builder)
    return _wait_for_replicas(inputs, restored, restored)  # the strategy then scales stable up


def _is_stable_growing(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable is seen to lack published replicas that are on their way, as after a scale-up."""
    state = builder.state
    observation = inputs.observation
    if not state.has_route or observation.answer_to(Fact(FactType.ROUTABLE, state.stable)) is not Answer.NO:
        return False
    pods = (pod for pod in observation.observed_pods or () if state.stable in pod.revisions)
    return (
        all(pod.state is not PodState.FAILING for pod in pods)
        and state.stable not in observation.capacity_waits
    )


def _wait_for_replicas(inputs: PlanInput, before: PlanBuilder, restored: PlanBuilder) -> PlanBuilder:
    emptied = stable_capacity.is_published_empty(inputs, before)
    move = next_move(observe_return(inputs, before), abort_goal(before))
    weight = 100 if _was_stable_down(before) else move.weight
    if not weight and not is_stable_unbound(before.state):
        return _lower_traffic(inputs, before, 0)
    waiting = start_wait(inputs, restored.with_published(step=routing.RESTORING_STEP, emptied=emptied))
    return _lower_traffic(inputs, waiting, weight) if weight else waiting


_MAY_BE_LOADING = (
    "one of the two replicas may still be loading, so the other returns to stable only after "
    "timeouts.rollback: traffic stays on the candidate"
)
_LACKS_REPLICAS = "the candidate lacks ready replicas: its traffic goes to stable at once"
_NO_ROOM = (
    "`capacity` leaves no room for both: the pods of {} stop at once. Stable serves with fewer replicas "
    "until the rest have started"
)
"""The note for a candidate that must stop before stable can grow. Takes the candidate."""
