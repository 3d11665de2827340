"""Connect the state `machine` to the planner: observe, advance, and publish the step."""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner.abort import machine, stable_capacity
from gitops_rollout.planner.abort.lost_workers import restore_lost_workers
from gitops_rollout.planner.abort.machine import Partition, Remark, Step
from gitops_rollout.planner.abort.observe import has_late_requests, observe_abort
from gitops_rollout.planner.abort.record import with_abort
from gitops_rollout.planner.allocation.model import Action, Allocation, Move
from gitops_rollout.planner.allocation.observe import find_room_hold, observe
from gitops_rollout.planner.allocation.publish import publish_return, publish_split, publish_traffic
from gitops_rollout.planner.state.abort import Cause, Stage
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic.route_kinds import route_of
from gitops_rollout.planner.traffic.selected_revisions import list_selected

_NOTES = {
    Remark.SHARE_LOWERED: (
        "SHARE_LOWERED",
        "the candidate's traffic falls to {weight} %; more follows as stable's pods become ready",
    ),
    Remark.NO_ROOM_FOR_BOTH: (
        "BACK_AT_ONCE",
        "`capacity` leaves no room for both: the pods of {candidate} stop at once. Stable serves with fewer "
        "replicas until the rest have started",
    ),
    Remark.CANDIDATE_SHORT: (
        "CANDIDATE_UNROUTABLE",
        "the candidate lacks ready replicas: its traffic goes to stable at once",
    ),
    Remark.MAY_BE_LOADING: (
        "STABLE_EMPTY",
        "one of the two replicas may still be loading, so the other returns to stable only after "
        "timeouts.rollback: traffic stays on the candidate",
    ),
    Remark.STABLE_CANNOT_SERVE: ("STABLE_EMPTY", "{obstacle}: traffic stays on the candidate"),
    Remark.ROLLBACK_DEADLINE: (
        "ROLLBACK_DEADLINE",
        "the rollback deadline has passed: traffic returns to stable without proof that its pods are ready",
    ),
    Remark.DRAIN_DEADLINE: (
        "DRAIN_DEADLINE",
        "the drain deadline has passed: the pods stop without proof that their requests have finished",
    ),
    Remark.OLD_SELECTOR: (
        "DRAIN_SKIPPED",
        "the Service lacks its new selector, so the candidate stops: that ends its traffic too",
    ),
    Remark.OPEN_CONNECTIONS: (
        "DRAIN_SKIPPED",
        "the Service selects stable, so the candidate stops: only that closes its clients' connections",
    ),
}


def drain_abandoned_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the next step of an abort, or of a rollout's drain."""
    builder = _record_sole_server(inputs, _correct_traffic_clock(inputs, builder))
    if builder.state.abort.stage is Stage.NONE and not has_late_requests(inputs, builder):
        return builder
    builder = _record_start(inputs, _undo_traffic_increase(builder))
    planned = builder.state.planned
    if builder.state.abort.stage is Stage.RECORDED and not builder.state.stops_stable_first:
        builder = restore_lost_workers(inputs, builder)
    seen = observe_abort(inputs, builder, adds_workers=builder.state.planned != planned)
    abort = builder.state.abort
    if (
        abort.stage is Stage.RESTORING
        and not seen.predates_wait
        and (hold := find_room_hold(inputs, builder))
    ):
        builder = builder.note("WAITING_FOR_ROOM", f"no serving pod stops: it waits for {hold}")
    return _publish(inputs, builder, seen.allocation, machine.advance_abort(abort, seen, inputs.now))


def remove_candidate_traffic(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Apply the gate `stable-traffic`."""
    seen = observe_abort(inputs, builder)
    step = Step(builder.state.abort, Move.of(seen.allocation, Action.WAIT))
    return _publish(inputs, builder, seen.allocation, machine.return_all_traffic(step, seen, inputs.now))


def _publish(inputs: PlanInput, builder: PlanBuilder, before: Allocation, step: Step) -> PlanBuilder:
    for remark in step.remarks:
        code, message = _NOTES[remark]
        obstacle = stable_capacity.why_stable_cannot_serve(inputs, builder)
        message = message.format(
            weight=step.move.weight, candidate=builder.state.candidate, obstacle=obstacle
        )
        builder = builder.note(code, message)
    partition = Partition.KEEP if builder.state.graphs else step.partition
    # The first return is sized from the replicas that have not run the candidate, before any wait.
    if partition is Partition.PROTECT:
        builder = stable_capacity.protect_replicas(inputs, builder)
    elif partition is Partition.BEGIN_RETURN:
        builder = stable_capacity.restore_replicas(inputs, builder)
    builder = with_abort(builder, step.abort)
    if partition is Partition.CONTINUE_RETURN:
        builder = stable_capacity.continue_restoring(inputs, builder)
    return publish_return(inputs.kind, builder, before, step.move)


def _correct_traffic_clock(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Stable's drain counts from the last move of traffic. If the clock was set back, it counts from now."""
    since = builder.state.since
    moved_at = since.traffic if builder.state.published.traffic_percent else None
    if moved_at and parse_timestamp(moved_at) > inputs.now + builder.limits.drain:
        return builder.with_state(since=replace(since, traffic=format_timestamp(inputs.now)))
    return builder


def _record_sole_server(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Without a route, a candidate that serves alone has all traffic, as after a scale from zero."""
    previous, state = builder.previous, builder.state
    if state.abort.cause is Cause.NONE or previous is None or not previous.runs_candidate:
        return builder
    if not previous.runs_without_stable or not sizing.is_unrouted(inputs.kind, state):
        return builder
    now = observe(inputs, builder)
    # A command or a verdict may arrive without an observation. The next pass then corrects this.
    may_serve = now.candidate.capacity is None and builder.policy.proof is Proof.CLUSTER
    is_alone = (now.candidate.capacity or may_serve) and not now.stable.capacity
    return publish_split(builder, 100) if is_alone else builder


def _undo_traffic_increase(builder: PlanBuilder) -> PlanBuilder:
    """Undo a traffic increase that was merged just before the candidate was abandoned.

    For example, the user merged a gate from weight 10 to 50 and aborted before the service ran again. The
    weight stays 10, even if traffic now has to wait for stable.
    """
    previous, state = builder.previous, builder.state
    if state.abort.cause is Cause.NONE or previous is None or previous.candidate != state.candidate:
        return builder
    before, current = previous.published, state.published
    rises = (current.weight or 0) > (before.weight or 0) or bool(current.header) > bool(before.header)
    return publish_traffic(builder, before.weight, header=before.header) if rises else builder


def _record_start(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the facts that an abort's later plans cannot see."""
    state = builder.state
    abort = state.abort
    findings = (*inputs.observation.findings.values(), *inputs.probe_results.values())
    # An abort does not wait for the checks, so their results may come when it has begun.
    if abort.has_traffic_to_move and any(finding.fails_most_requests for finding in findings):
        abort = replace(abort, is_failing=True)
    if abort.stage is not Stage.RECORDED:
        return builder if abort == state.abort else with_abort(builder, abort)
    services = (
        state.followed_services if route_of(state).selects_pods and not state.stops_stable_first else ()
    )
    if any(list_selected(state, service) == (state.candidate,) for service in services):
        abort = replace(abort, was_selected_alone=True)
    return with_abort(builder, abort)
