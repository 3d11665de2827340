"""Keep ready replicas from staying idle. Each function returns None if it has nothing to do."""

from dataclasses import replace

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.planner import transitions
from gitops_rollout.planner.allocation.model import Action, Direction, Goal
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.allocation.observe import observe_step
from gitops_rollout.planner.allocation.publish import publish_move
from gitops_rollout.planner.phases import due_gate, timing
from gitops_rollout.planner.phases.observation import checks, unjudged
from gitops_rollout.planner.phases.unattended import decide_unattended
from gitops_rollout.planner.state import clocks, external_checks
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import ApprovalLoss
from gitops_rollout.planner.state.builder import PlanBuilder, end_attempt
from gitops_rollout.planner.state.external_checks import CheckState
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.router_state import is_stable_unbound
from gitops_rollout.planner.state.timestamps import format_timestamp, parse_timestamp
from gitops_rollout.planner.traffic import rounds

_LONG_HOLDS = (HoldKind.WINDOW, HoldKind.FREEZE, HoldKind.ENVIRONMENT)


def reuse_last_replicas(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> PlanBuilder | None:
    """Return the traffic of stable's last replicas if they turn out to have to stay."""
    state = builder.state
    is_idle = state.published.weight == 100 and not state.published.diverted and not is_stable_unbound(state)
    if gate is None or not is_idle or not rounds.count_replaced(inputs.kind, builder.history, state, gate):
        return None
    room = None if inputs.desired.is_room_coming else inputs.desired.find_hold(HoldKind.ROOM)
    hold = inputs.desired.find_hold(HoldKind.STABLE_NEEDED) or room
    is_held = hold is not None and hold == timing.gate_timing(inputs, builder, gate).hold
    if not is_held and not _has_failed_check(inputs, builder, gate):
        return None
    share = rounds.carried_share(inputs.kind, state)
    now = observe_step(inputs, builder)
    move = next_move(now, Goal(Direction.BACK, now.candidate.published, share))
    if not share or move.action is not Action.LOWER_WEIGHT:
        return None
    message = f"stable's last replicas must stay, so the candidate's traffic falls to {share} %"
    return publish_move(inputs.kind, builder, move).note("SHARE_LOWERED", message)


def _has_failed_check(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a check with `onFailure: Hold` has failed, and keeps the gate closed."""
    if not timing.required_soak_seconds(inputs, builder, gate):
        return False
    return any(
        inputs.observation.answer_to(fact) is Answer.NO for fact in checks.unpassed_checks(inputs, builder)
    )


def end_stalled_replacement(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Return a drained candidate's replicas to stable if the newer revision does not come to take them."""
    state = builder.state
    is_drained = state.has_route and not state.published.has_traffic and not state.is_draining
    if state.phase is not RolloutPhase.REPLACING or not is_drained or gates.targets_former_stable(state):
        return None
    if state.is_replacing_load or not rounds.has_given_up_capacity(inputs.kind, state):
        return None
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    hold = timing.gate_timing(inputs, builder, gate).hold
    if hold is not None and hold.kind is HoldKind.CLUSTER_UNREACHABLE:
        return None
    waited = inputs.now - parse_timestamp(clocks.last_progress(state))
    # A review can take days. Only the fix of a candidate that cannot serve is worth that wait.
    can_serve = inputs.observation.has_ready_replica(state.candidate)
    awaits_review = can_serve and not decide_unattended(inputs, builder, gate).authorities
    is_late = builder.policy.proof is Proof.CLUSTER and (awaits_review or waited >= builder.limits.progress)
    if not (is_late or builder.policy.suspend or (hold is not None and hold.kind in _LONG_HOLDS)):
        return None
    message = f"{state.offered} cannot start yet, so the idle replicas of {state.candidate} return to stable"
    return end_attempt(builder).note("WAITING_FOR_ROLLBACK", message)


def end_stalled_round(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder | None:
    """Return to stable if ready replicas cannot get the traffic of those that stable gave up for them."""
    state = builder.state
    if not builder.rolling_out or not rounds.has_given_up_capacity(inputs.kind, state):
        return None
    gate = due_gate.next_gate_due(inputs.kind, builder.history, replace(state, rejected=None, withdraw=None))
    if gate is None or gate.weight is None or not rounds.finishes_round(inputs.kind, state, gate):
        return None
    health = state.health
    # A lowered weight belongs to a round that had ended. The wait counts from the last commit.
    if health is None or health.loweredFrom or health.notServingSince or builder.previous != state:
        return None
    if inputs.observation.missing(transitions.soak_facts(state)) or gates.targets_former_stable(state):
        return None
    if state.is_declined:
        return end_attempt(builder)
    obstacle = _find_lasting_obstacle(inputs, builder, gate)
    return _give_up_round(inputs, builder, obstacle) if obstacle else None


def _give_up_round(inputs: PlanInput, builder: PlanBuilder, obstacle: str) -> PlanBuilder:
    """A candidate that only waits for a person to accept its checks has not failed."""
    state = builder.state
    is_unjudged = (
        builder.approvals.loss_before_end is ApprovalLoss.INCONCLUSIVE and not state.has_failed_check
    )
    return unjudged.postpone(inputs, builder) if is_unjudged else checks.reject_for_check(builder, obstacle)


def _find_lasting_obstacle(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> str:
    """Describe what has kept a round's traffic gate closed for too long, or return ""."""
    state = builder.state
    limits = builder.limits
    names = external_checks.blocking_checks(state, gate)
    blocking = [check for check in external_checks.external_checks(state, gate) if check.name in names]
    for check in blocking:
        if check.state is CheckState.FAILED:
            return f"{check.name}: {check.reason or 'reported as failed'}"
    # An evaluation through the canary header can begin only when the route is synced.
    live = inputs.observation.live_traffic
    synced = live.changed_at if live is not None and live.changed_at <= format_timestamp(inputs.now) else ""
    waited = inputs.now - parse_timestamp(max(state.since.changed, synced))
    limit = limits.outage if state.runs_without_stable else limits.progress
    awaited = []
    for check in blocking:
        if check.is_probe and check.obstacle and waited >= limits.load:  # the model may still be loading
            return f"{check.name}: undecided at the progress deadline: {check.obstacle}"
        # With the header, the replicas are busy with the evaluation that their step asks for.
        if not check.is_probe and (state.stops_stable_first or not state.published.header):
            awaited.append(f"the verdict of check {check.name}")
    if hold := timing.gate_timing(inputs, builder, gate).hold:
        awaited.append(hold.message)
    if decide_unattended(inputs, builder, gate).objection:
        awaited.append(f"the merge of gate {gate.step}")
    if inputs.desired.route_obstructed or state.withdraw is not None:
        awaited.append("a repair of the source")
    if not awaited or waited < limit:
        return ""
    length = format_duration(int(limit.total_seconds()))
    return f"its ready pods had no traffic for {length}, in place of stable's, and waited for {awaited[0]}"
