"""Let a new revision replace a stable revision whose pods do not serve.

A step normally waits for stable to be healthy, because it may take capacity away. But the new revision may be
the repair. So a gate that a person merges opens at once, with a warning. An automatic transition gives stable
`timeouts.rollback` to recover, unless stable serves nothing and there is no capacity to protect.

A fact is an observed condition that a gate waits for: `ROUTABLE` means that every replica of a revision
serves, and `UPDATED` that all replicas run it. `State.offered` is the new revision, and `COMPLETE_BACK` is
the gate that ends a return to stable.

A step is still held if Kthena has lost the ControllerRevision of a stable that serves, or if routers have not
acknowledged their router policy.
"""

from gitops_rollout.rollout.phases import timing
from gitops_rollout.rollout.phases.observation.stuck_rollback import wants_another_revision
from gitops_rollout.rollout.state.builder import PlanBuilder
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType
from gitops_rollout.rollout.state.gate import Gate
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.ready_replicas import ready_units
from gitops_rollout.rollout.strategies.own_sizes import stable_counts
from gitops_rollout.rollout.traffic import stable_capacity
from gitops_rollout.rollout.transitions import Transition, classify_gate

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
    # One crash is not enough: stable may be loading again.
    cannot_start = any(
        pod.reason.startswith(("CrashLoopBackOff", "ImagePullBackOff"))
        or (pod.start_error is not None and pod.start_error.is_definite)
        for pod in inputs.observation.observed_pods
        if state.stable in pod.revisions
    )
    is_broken = (cannot_start or state.brokenStable) and is_stable_down(inputs, builder)
    return builder.with_state(brokenStable=is_broken)


def warn_of_unhealthy_stable(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Warn that the rollout continues without a healthy revision to go back to."""
    stable = builder.state.stable
    if stable_capacity.is_published_empty(inputs, builder):
        return builder  # the rollout itself has stopped it
    finding = inputs.observation.findings.get(Fact(FactType.ROUTABLE, stable))
    detail = f" ({finding.description})" if finding is not None else ""
    message = f"stable {stable} is unhealthy{detail}; the rollout does not wait for it"
    return builder.note("STABLE_UNHEALTHY", message)
