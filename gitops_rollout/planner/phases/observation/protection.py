"""Make the moves that protect clients when a revision loses pods. They need no gate, and approve no step."""

from dataclasses import replace

from gitops_rollout.api.hold import HoldKind
from gitops_rollout.planner import transitions
from gitops_rollout.planner.abort import stable_capacity
from gitops_rollout.planner.allocation.model import Action, Direction, Goal, Move
from gitops_rollout.planner.allocation.next_move import next_move
from gitops_rollout.planner.allocation.observe import observe_step
from gitops_rollout.planner.allocation.publish import publish_move, publish_traffic
from gitops_rollout.planner.phases import timing
from gitops_rollout.planner.state import external_checks
from gitops_rollout.planner.state.approvals import ApprovalLoss
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.external_checks import CheckState
from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.gate import everything_approved
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.router_state import manages_routers


def find_protection(inputs: PlanInput, builder: PlanBuilder) -> Move | None:
    """Return the move that the pods call for, whatever the gates wait for; else None."""
    if not builder.state.runs_candidate:
        return None
    now = observe_step(inputs, builder)
    now = replace(now, route=replace(now.route, is_settled=timing.has_settled(inputs, builder)))
    may_divert = now.stable.is_down and _may_take_all_traffic(inputs, builder)
    move = next_move(now, Goal(Direction.HOLD, may_divert=may_divert))
    return None if move.action is Action.WAIT else move


def relieve_candidate(inputs: PlanInput, builder: PlanBuilder, move: Move | None) -> PlanBuilder | None:
    """Publish the move if it lowers the candidate's weight. Only a gate raises that again."""
    state = builder.state
    if move is None or move.action is not Action.LOWER_WEIGHT:
        return None
    if state.candidate in inputs.observation.unreachable:
        message = f"the gateway cannot reach the backend of {state.candidate}: its traffic returns to stable"
        return publish_traffic(builder, 0, header=False).note("BACKEND_UNREACHABLE", message)
    weight = state.published.weight
    message = f"fewer of its replicas are ready: its traffic falls from {weight} % to {move.weight} %"
    return publish_move(inputs.kind, builder, move).note("SHARE_LOWERED", message)


def support_stable(inputs: PlanInput, builder: PlanBuilder, move: Move | None) -> PlanBuilder | None:
    """Publish any other move. It is less urgent than the rejection of a bad candidate."""
    if move is None:
        return None
    builder = publish_move(inputs.kind, builder, move)
    if move.action is Action.DIVERT:
        message = (
            f"stable {builder.state.stable} has no ready pod: the candidate gets all traffic until it has"
        )
        return builder.note("STABLE_UNHEALTHY", message)
    return builder


def _may_take_all_traffic(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether the candidate has users' requests already, has passed its probe, or is a repair."""
    state = builder.state
    if not builder.rolling_out or not state.has_route or manages_routers(state):
        return False
    if stable_capacity.is_published_empty(inputs, builder) and not state.lostStable:
        return False  # the rollout itself has stopped stable, and its gates move the traffic
    doubts = (HoldKind.POLICY_NOT_ATTACHED, HoldKind.CLUSTER_UNREACHABLE)
    if any(map(inputs.desired.find_hold, doubts)) or inputs.desired.route_obstructed:
        return False
    found = external_checks.external_checks(state, None)
    if any(check.state is CheckState.FAILED for check in found):
        return False
    if state.published.weight:
        return True
    due = [check for check in found if check.state is not CheckState.EARLY]
    is_probed = any(check.is_probe for check in due)
    missing = set(inputs.observation.missing(transitions.soak_facts(state)))
    # The step of a repair has approved all traffic, and its first ready replica is better than none.
    is_repair = state.lostStable and everything_approved(inputs.kind, state)
    if is_repair:
        missing.discard(Fact(FactType.ROUTABLE, state.candidate or ""))
    loss = builder.approvals.loss
    may_be_doubtful = is_repair or _beats_nothing(inputs, builder)
    may_serve = loss is None or (loss is ApprovalLoss.INCONCLUSIVE and may_be_doubtful)
    is_approved = state.rejected is None and may_serve and not inputs.desired.objection
    is_blocked = external_checks.checks_blocking_weight(state, state.published.step or "")
    have_ended = all(check.verdict or external_checks.find_inconclusive(state, check.name) for check in due)
    is_tested = (is_probed or is_repair) and have_ended
    return is_tested and is_approved and not missing and not is_blocked


def _beats_nothing(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a candidate without a verdict serves clients better than a stable without pods.

    It does not if it shows signs of a fault, or if stable is only scaled to zero and a request may wake it.
    """
    desired = inputs.observation.desired_replicas.get(builder.state.stable, {})
    is_asleep = set(desired.values()) == {0}
    causes = {record.cause for record in builder.approvals.unaccepted}
    return not is_asleep and Inconclusive.SUSPECTED_FAULT not in causes
