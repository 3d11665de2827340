"""Decide whether the service may take a gate without a merge.

`Authority` lists everything that can stand in for a merge, and `decide_unattended` applies one rule to all of
them. A rollout moves forward by itself only if

1. the workload's current spec and policy were read and accepted,
2. its approval still stands, and
3. the previous change was observed or confirmed. A deadline confirms nothing.

An abort is needed most when other things are broken, so only requests that still reach the candidate hold it.
A rollback to a former stable revision needs only the third condition, and a gate that finishes a round does
not need the first.

The soak, the calendar and the facts of a gate apply with or without a merge: see `timing` and `advance`.
"""

from dataclasses import dataclass
from enum import Enum, auto

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.policy.policy import Deletion, Proof
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.abort import waits
from gitops_rollout.planner.phases import promotion
from gitops_rollout.planner.phases.vetoes import VALUES_REJECTED
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.approvals import TRAFFIC_SUFFIX, ApprovalLoss
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, UNCONTESTED, Answer, Fact, FactType
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inconclusive import Inconclusive, describe_inconclusive
from gitops_rollout.planner.state.inputs import CommandKind, PlanInput, Presence, PublishedPlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.pacing import is_later_round
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.traffic import model_servers, rounds, routing
from gitops_rollout.planner.traffic.selected_revisions import list_collected
from gitops_rollout.planner.transitions import NEEDS_APPROVAL, Transition, classify_gate
from gitops_rollout.workloads.changes.client_changes import CLIENTS_AFFECTED

SOURCE_UNREADABLE = Hold(HoldKind.SOURCE_UNREADABLE, "the source, which is unreadable now")
_COMMITS_LOST = Problem(
    code="APPROVAL_LOST",
    message="the output branch has lost commits, which may have aborted this rollout: "
    "merge its next gate to continue, or abort it",
)
_OUTAGE_NOT_REPEATED = Problem(
    code="RETRY_HELD",
    message="nothing served while the last try waited for room: make room, then merge the gate to try again",
)
_VECTORS_CHANGED = Problem(
    code="VECTORS_CHANGED",
    message="the candidate's vectors are not comparable with stable's: merge its gate when the stored "
    "indexes can be rebuilt, or abort it",
)
_ANSWERS_CHANGED = Problem(
    code="ANSWERS_CHANGED",
    message="the candidate's answers differ from stable's: read the probe's samples, then merge its gate to "
    "accept them, or abort it",
)
_CLIENTS_AFFECTED = Problem(
    code=CLIENTS_AFFECTED,
    message="this revision may break clients, so only a person starts it: merge its gate to accept the "
    "changes that it lists",
)
_ROLLBACK_RUNNING = Problem(
    code="ROLLBACK_RUNNING",
    message="the rollback's pods are loading, and this revision follows them: merge its gate only if it will "
    "serve sooner",
)
_RENAMES = Problem(
    code="GRAPH_RENAMED",
    message="this rollout gives the workload another name, so only a person starts it: merge its gate, or "
    "write `renames: Accepted`",
)
_OBJECTIONS = {
    ApprovalLoss.RENAMES: _RENAMES,
    ApprovalLoss.ROLLBACK_RUNNING: _ROLLBACK_RUNNING,
    ApprovalLoss.CLIENTS_AFFECTED: _CLIENTS_AFFECTED,
    ApprovalLoss.COMMITS_LOST: _COMMITS_LOST,
    ApprovalLoss.OUTAGE: _OUTAGE_NOT_REPEATED,
    ApprovalLoss.VECTORS_CHANGED: _VECTORS_CHANGED,
}
_TARGET_UNCONFIRMED = Problem(
    code="ROLLBACK_UNCONFIRMED",
    message="nothing has confirmed that the rollback's pods serve, so the previous pods keep running: "
    "merge the gate when the new ones are ready, or if they need the GPUs",
)
_ROUTE_UNCONFIRMED = Problem(
    code="CLEANUP_HELD",
    message="nothing has confirmed that stable's traffic has moved, so no deadline stops its pods: merge the "
    "gate once the route is synced",
)


class Authority(Enum):
    """The ways in which a gate can pass without a person's merge."""

    OBSERVATION = auto()
    """Under Cluster proof, the gate is approved already or needs no approval, and its facts are observed."""
    AUTO_MERGE = auto()
    """The service merges the pull request of a step with `gate: Automatic`."""
    CLEANUP_DEADLINE = auto()
    """`cleanup: Deadline` removes unused pods and objects."""
    ROLLBACK_DEADLINE = auto()
    """An abort, a drain or an immediate rollback has waited for as long as the policy's timeouts allow."""


_DEADLINES = frozenset({Authority.CLEANUP_DEADLINE, Authority.ROLLBACK_DEADLINE})


@dataclass(frozen=True, slots=True)
class UnattendedDecision:
    """How a gate may pass without a merge, or why it may not although the policy provides for that."""

    authorities: frozenset[Authority] = frozenset()
    hold: Hold | None = None
    """A doubt about the source. The gate waits until it is fixed, and then passes by `authorities`."""
    objection: Problem | None = None
    """A doubt that a person can settle, so the gate opens for a merge."""

    def allows(self, authority: Authority) -> bool:
        return authority in self.authorities and self.hold is None


def decide_unattended(inputs: PlanInput, builder: PlanBuilder, gate: Gate | None) -> UnattendedDecision:
    """Decide whether the due gate may pass without a merge."""
    if gate is None:
        return UnattendedDecision()
    decision = _weigh_doubts(inputs, builder, gate)
    if any(map(decision.allows, _DEADLINES)) and _stops_stable_unconfirmed(inputs, builder, gate):
        others = decision.authorities - _DEADLINES
        return UnattendedDecision(others, objection=None if others else _ROUTE_UNCONFIRMED)
    return decision


def _weigh_doubts(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> UnattendedDecision:
    state = builder.state
    authorities = _find_authorities(inputs, builder, gate)
    if harm := _find_cleanup_harm(inputs, builder, gate):
        return UnattendedDecision(objection=harm)
    is_forward = _moves_forward(state, gate)
    if is_forward and authorities and _is_target_unconfirmed(inputs, builder, gate):
        observed = authorities & {Authority.OBSERVATION}
        return UnattendedDecision(observed, objection=None if observed else _TARGET_UNCONFIRMED)
    if not is_forward or gates.targets_former_stable(state):
        return UnattendedDecision(authorities)
    approvals = builder.approvals
    loss = approvals.loss if gate.step == gates.COMPLETE else approvals.loss_before_end
    if not promotion.is_rollout_gate(gate) or (loss is ApprovalLoss.RENAMES and not authorities):
        loss = None
    objection = inputs.desired.objection if loss is None else _describe_loss(state, loss)
    # A change of the router policy cannot be merged, and moves neither pods nor traffic.
    if objection is not None and gate.step not in gates.POLICY_CHANGES:
        return UnattendedDecision(objection=objection)
    may_wait = authorities and not rounds.finishes_round(inputs.kind, state, gate)
    return UnattendedDecision(authorities, _find_unaccepted_input(inputs, builder) if may_wait else None)


def _describe_loss(state: State, loss: ApprovalLoss) -> Problem:
    if loss is ApprovalLoss.INCONCLUSIVE:
        return _describe_inconclusive(state)
    if loss is not ApprovalLoss.VETOED or state.vetoedOffer is None:
        return _OBJECTIONS[loss]
    message = (
        f"this revision still has {state.vetoedOffer.cause}. Only a person starts it: merge its gate if it "
        "fixes that fault"
    )
    return Problem(code=VALUES_REJECTED, message=message)


def _describe_inconclusive(state: State) -> Problem:
    records = state.approvals.unaccepted
    if all(record.cause is Inconclusive.CHANGED_ANSWERS for record in records):
        return _ANSWERS_CHANGED
    message = f"{describe_inconclusive(records)}. Merge the gate to go on without a full verdict, or abort"
    return Problem(code="CHECK_INCONCLUSIVE", message=message)


def _find_cleanup_harm(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> Problem | None:
    """Describe the requests that would fail if a gate removed pods or objects."""
    if gate.step == gates.DRAINED and (fact := waits.find_endless_drain(inputs, builder)):
        message = f"{fact.subject}: {inputs.observation.findings[fact]}. To stop them anyway, merge the gate"
        return Problem(code="DRAIN_BYPASSED", message=message)
    if gate.step == gates.COMPLETE and (names := list_collected(builder.state, inputs.key)):
        message = (
            f"Service {first_few(names)} is deleted with {inputs.key.name}, and is missing until the next "
            "sync. The gate says how to avoid that"
        )
        return Problem(code="SERVICE_GAP", message=message)
    return None


def void_lost_approvals(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Ask for a new merge if the output branch has lost commits, since one of them may have been an abort."""
    if not inputs.published.has_lost_commits:
        return builder
    builder = builder.with_postponement(steps=(), once=False)
    if builder.state.offered is None:
        return builder
    if inputs.command is not None and inputs.command.kind is CommandKind.PROMOTE:
        return builder.with_state(approvedOnce=None)
    builder = builder.revoke_approvals().mark_inconclusive(accepted=False)
    return builder.require_merge().with_state(changedVectors=None)


def _find_authorities(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> frozenset[Authority]:
    state = builder.state
    is_observed = builder.policy.proof is Proof.CLUSTER
    applies = {
        Authority.OBSERVATION: is_observed and _follows_observation(inputs, builder, gate),
        Authority.AUTO_MERGE: inputs.uses_pull_requests and gates.is_automatic(inputs.kind, state, gate),
        Authority.CLEANUP_DEADLINE: gates.is_cleanup(state, gate),
        Authority.ROLLBACK_DEADLINE: state.has_deadlines,
    }
    return frozenset(authority for authority in applies if applies[authority])


def _follows_observation(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    state = builder.state
    if gate.step == gates.DRAINED and graphs.shared_deletion_label(builder.history, state):
        return False  # it would restart the pods that serve
    if state.withdraw is not None and gate.step in (gates.DELETE, gates.UNPROTECTED):
        return builder.policy.deletion is Deletion.AUTOMATIC
    transition = classify_gate(state, gate)
    if transition is Transition.ATTACH and state.needs_take_over:
        return builder.approvals.promotion is not None
    merged = gate.base_step in builder.approvals.steps
    # The rest of an approved step, which `capacity` had no room for, needs no second approval.
    remainder = transition is Transition.STEP and merged and strategy_traits(inputs.kind).object_per_revision
    # A step that only moves traffic has no replica gate, so its traffic gate needs the approval.
    needs_approval = transition in NEEDS_APPROVAL or (transition is Transition.REQUESTS and not merged)
    return (
        not needs_approval
        or remainder
        or ((rounds.rounds_step_up(state, gate) or is_later_round(state, gate)) and not gate.renumbered)
        or (not inputs.uses_pull_requests and gates.is_automatic(inputs.kind, state, gate))
        or gates.is_preapproved(inputs.kind, state, gate)
        or promotion.approves(inputs.kind, builder, gate)
        or (transition is Transition.ATTACH and _is_uncontested_route(inputs, state))
    )


def _is_uncontested_route(inputs: PlanInput, state: State) -> bool:
    """Return whether a first route would take traffic only from the route that it replaces.

    Moving that route's rate limit to the generated one counts too, and so does activating an idle route.
    """
    published = routing.published_route(state)
    first = published is None and inputs.observation.answer_to(UNCONTESTED) is Answer.YES
    moves_limit = model_servers.adds_only_rate_limit(published, routing.wanted_route(state))
    return first or moves_limit or routing.activates_idle_route(state)


def _moves_forward(state: State, gate: Gate) -> bool:
    """Return False for the gates that restore stable, or that end a drain which has already begun."""
    transition = classify_gate(state, gate)
    if transition is Transition.DRAINED:
        return gate.partition is not None
    return transition not in {
        Transition.BACK,
        Transition.COMPLETE_BACK,
        Transition.BIND_STABLE,
        Transition.RESTORE,
        Transition.UNBIND,
    }


def _is_target_unconfirmed(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether an immediate rollback would stop pods although its own are not known to serve."""
    state = builder.state
    # Without a route or without surge, each step of a Parallel rollout also shrinks stable.
    shrinks_stable = not state.has_route or builder.policy.capacity.forbids_surge
    stops_pods = gate.step == gates.DRAINED or (gate.partition is not None and shrinks_stable)
    if not builder.approvals.is_immediate or not stops_pods:
        return False
    # A gate that passed at its deadline has no base.
    last = builder.approvals.last
    if last is not None and last.base and last.step.endswith(TRAFFIC_SUFFIX):
        return False
    return bool(inputs.observation.missing((LIVE, Fact(FactType.ROUTABLE, gate.revision))))


def _stops_stable_unconfirmed(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate would stop pods of stable although its route is not known to be synced."""
    state, last = builder.state, builder.approvals.last
    if not (builder.rolling_out and state.has_route and gate.step in (gates.DRAINED, gates.COMPLETE)):
        return False
    if gate.step == gates.COMPLETE and graphs.is_shut_down(state, state.stable):
        return False
    # Stable may stop in several stages. The first one has confirmed the route for the rest.
    is_confirmed = last is not None and (last.attempt, last.step) == (state.attempt, gates.DRAINED)
    return not is_confirmed and inputs.observation.answer_to(LIVE) is not Answer.YES


def _find_unaccepted_input(inputs: PlanInput, builder: PlanBuilder) -> Hold | None:
    """Return a hold unless the current spec and policy are accepted. Either may be an attempt to stop."""
    desired = inputs.desired
    problems = builder.problems or desired.problems
    kind = HoldKind.SPEC_REFUSED
    match desired.presence:
        case Presence.UNSEEN:
            return SOURCE_UNREADABLE
        case Presence.ABSENT if builder.state.withdraw is not None:
            return None
        case Presence.HELD if desired.has_opted_out:
            remedy = "restore it in the source"
            return Hold(kind, f"its RevisionRollout, which is missing: {remedy}", remedy=remedy)
        case Presence.ABSENT | Presence.HELD:
            awaited = "its spec, which is missing or unreadable"
        case Presence.PRESENT if desired.policy is None:
            kind = HoldKind.POLICY_UNREADABLE
            awaited = "its policy, which is unknown"
        # A file in the place of the route refuses nothing, and `advance` suppresses the gates itself.
        case Presence.PRESENT if not problems or (desired.route_obstructed and problems == desired.problems):
            return None
        case _:
            awaited = "its spec, which is refused"
    files = sorted({*(desired.broken_files or (problem.file for problem in problems))} - {""})
    remedy = f"fix {first_few(files)}" if files else "fix or restore it in the source"
    return Hold(kind, f"{awaited}: {remedy}", tuple(files), remedy=remedy)
