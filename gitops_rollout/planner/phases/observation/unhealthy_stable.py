"""Let a new revision replace a stable revision whose pods do not serve.

A step normally waits for stable to be healthy, because it may take capacity away. But the new revision may be
the repair. So a gate that a person merges opens at once, with a warning. An automatic transition gives stable
`timeouts.rollback` to recover, unless stable serves nothing and there is no capacity to protect.

If stable is lost, the last step comes next. That and its hung replicas are recorded in the state.

A fact is an observed condition that a gate waits for: `ROUTABLE` means that every replica of a revision
serves, and `UPDATED` that all replicas run it. `State.offered` is the new revision, and `COMPLETE_BACK` is
the gate that ends a return to stable.

A step is still held if Kthena has lost the ControllerRevision of a stable that serves, or if routers have not
acknowledged their router policy.
"""

from dataclasses import replace

from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.planner.abort import stable_capacity
from gitops_rollout.planner.allocation.observe import count_hung, list_hung_pods, observe
from gitops_rollout.planner.phases import due_gate, timing
from gitops_rollout.planner.phases.observation.stuck_rollback import wants_another_revision
from gitops_rollout.planner.phases.observation.waiting_for_room import AUTOSCALER_DELAY
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, ObservedPod, PodState
from gitops_rollout.planner.state.gate import Gate
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.ready_replicas import ready_units
from gitops_rollout.planner.state.room import Shortage
from gitops_rollout.planner.state.time_limits import SCHEDULING_TIME
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.planner.strategies.own_sizes import stable_counts
from gitops_rollout.planner.strategies.traits import strategy_traits
from gitops_rollout.planner.transitions import Transition, classify_gate

_REPLACING = frozenset({Transition.ATTACH, Transition.FIRST_STEP, Transition.STEP})
"""The transitions that lead to replacing stable's pods."""


def waived_fact(inputs: PlanInput, builder: PlanBuilder, gate: Gate, *, automatic: bool) -> Fact | None:
    """Return the fact about stable's health that this gate does not wait for, if there is one."""
    state, observation = builder.state, inputs.observation
    serving = Fact(FactType.ROUTABLE, state.stable)
    # With `stable_history_lost`, the fact is false although stable is not down: its controller might
    # re-create stable's pods on the candidate. That is never waived.
    if observation.answer_to(serving) is not Answer.NO or observation.stable_history_lost:
        return None
    down = is_stable_down(inputs, builder)
    waited = inputs.now - timing.waiting_since(inputs, builder, gate)
    overdue = waited >= builder.limits.rollback
    transition = classify_gate(state, gate)
    if transition is Transition.ATTACH and state.stable in observation.unreachable:
        return None  # it would move all traffic to the broken backend
    if transition in _REPLACING and state.offered is not None and (not automatic or down or overdue):
        return serving
    # A rollback cannot finish while stable is broken. End it, so that the corrected revision can start.
    # During a downtime, the correction would stop stable again, so it does not wait for stable's load either.
    may_end = overdue or (down and state.stops_stable_first)
    if transition is Transition.COMPLETE_BACK and may_end and wants_another_revision(inputs, builder):
        return Fact(FactType.UPDATED, state.stable)
    return None


def is_stable_down(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether stable has no ready replica of a component that it should run."""
    controls = builder.state.accepted.controls
    ready = ready_units(inputs.kind, controls, inputs.observation, builder.state.stable)
    desired = stable_counts(inputs.kind, builder.state)
    return any(not count and desired.get(component, 1) for component, count in ready.items())


def record_broken_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record that stable cannot start, before a downtime removes the pods that show it."""
    state = builder.state
    if state.candidate is not None:
        return builder
    if not state.stops_stable_first:
        return builder.with_state(brokenStable=False)
    if inputs.observation.observed_pods is None:
        return builder
    cannot_start = any(map(_cannot_start, _list_unready_pods(inputs, state)))
    is_broken = (cannot_start or state.brokenStable) and is_stable_down(inputs, builder)
    return builder.with_state(brokenStable=is_broken)


def _list_unready_pods(inputs: PlanInput, state: State) -> list[ObservedPod]:
    pods = inputs.observation.observed_pods or ()
    return [pod for pod in pods if state.stable in pod.revisions and pod.state is not PodState.READY]


def _cannot_start(pod: ObservedPod) -> bool:
    """One crash is not enough: the pod may be loading again."""
    is_backing_off = pod.reason.startswith(("CrashLoopBackOff", "ImagePullBackOff"))
    return is_backing_off or (pod.start_error is not None and pod.start_error.is_definite)


def record_unfit_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record the faults of stable that change the next move, because a gate follows from the state alone."""
    state = builder.state
    if state.offered is None or builder.policy.proof is not Proof.CLUSTER:
        is_recorded = state.lostStable or state.hungStable
        return builder.with_state(lostStable=False, hungStable={}) if is_recorded else builder
    # The observation describes the commit that was read, which an offer does not change.
    is_current = builder.previous is not None and builder.previous.published == state.published
    if is_current and inputs.observation.observed_pods is not None and not inputs.observation.unapplied:
        builder = _record_hung_replicas(inputs, _record_lost_stable(inputs, builder))
    return builder if builder.state == state else settle(inputs, builder)


def _record_lost_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    state = builder.state
    if state.lostStable and builder.policy.steps[-1].name in builder.approvals.steps:
        return builder  # the repair has begun, and has stopped the pods that would show a recovery
    if builder.rolling_out and not any((state.partition or {}).values()):
        return builder  # the candidate has its full size, so there is no step to skip
    is_stopped = (
        state.stops_stable_first or state.is_waking or stable_capacity.is_published_empty(inputs, builder)
    )
    # A repair that has found no room for its full size takes the steps after all.
    if is_stopped or state.postponed is not None or not is_stable_down(inputs, builder):
        return builder.with_state(lostStable=False)
    if wait := inputs.observation.capacity_waits.get(state.stable):
        # Pods that wait for a GPU keep their place in the queue. Those that match no node have none to lose.
        has_lasted = bool(wait.since) and inputs.now - parse_timestamp(wait.since) >= AUTOSCALER_DELAY
        fits_nowhere = wait.shortage is Shortage.NO_MATCHING_NODE and not wait.starting_pods
        return builder.with_state(lostStable=fits_nowhere and has_lasted)

    def is_lost(pod: ObservedPod) -> bool:
        is_overdue = bool(pod.since) and inputs.now - parse_timestamp(pod.since) >= builder.limits.load
        # A pod in a crash loop looks like a starting one for a part of the time.
        return _cannot_start(pod) or is_overdue or (state.lostStable and pod.restarts > 0)

    unready = [pod for pod in _list_unready_pods(inputs, state) if pod.state is not PodState.TERMINATING]
    # After a scale from zero, the controller needs a moment to create pods.
    is_settled = state.lostStable or inputs.now - parse_timestamp(state.since.changed) >= SCHEDULING_TIME
    has_cause = bool(unready) or (is_settled and _lacks_pods(inputs, state))
    return builder.with_state(lostStable=has_cause and all(map(is_lost, unready)))


def _lacks_pods(inputs: PlanInput, state: State) -> bool:
    """Return whether a component of stable has no pod at all, not even one that is being replaced."""
    observation = inputs.observation
    present = {pod.component for pod in observation.observed_pods or () if state.stable in pod.revisions}
    desired = observation.desired_replicas.get(state.stable, {})
    if desired and not any(desired.values()):
        return False  # the live object asks for none, whatever this plan publishes
    needed = {name for name in observation.request_replicas(state.stable) if desired.get(name)}
    return not present or not needed <= present


def _record_hung_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Record them only if they change the due gate, because each commit rebuilds an open one."""
    state = builder.state
    pods = list_hung_pods(inputs, state.stable)
    if not pods or not strategy_traits(inputs.kind).object_per_revision:
        return builder.with_state(hungStable={})
    hung = count_hung(inputs, state.stable, observe(inputs, builder).stable)
    with_hung, without = (
        due_gate.next_gate_due(inputs.kind, builder.history, replace(state, hungStable=each))
        for each in (hung, {})
    )
    if not hung or (not state.hungStable and with_hung == without):
        return builder.with_state(hungStable={})
    message = (
        f"{first_few([pod.name for pod in pods])} of stable lost readiness, and Kthena might stop ready "
        "replicas first. So stable keeps more of them until it has no traffic. Delete each such pod"
    )
    return builder.with_state(hungStable=hung).note("STABLE_UNHEALTHY", message)


def warn_of_unhealthy_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Warn that the rollout continues without a healthy revision to go back to."""
    stable = builder.state.stable
    if stable_capacity.is_published_empty(inputs, builder):
        return builder  # the rollout itself has stopped it
    finding = inputs.observation.findings.get(Fact(FactType.ROUTABLE, stable))
    detail = f" ({finding.description})" if finding is not None else ""
    message = f"stable {stable} is unhealthy{detail}; the rollout does not wait for it"
    if builder.state.lostStable:
        message += ", and takes its last step next"
    return builder.note("STABLE_UNHEALTHY", message)
