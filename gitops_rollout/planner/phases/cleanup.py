"""Pass the gates that only remove unused pods and objects at their deadline (`cleanup: Deadline`).

Stable's pods are unused only once the cluster or a merge has confirmed the route (see `unattended`). Until
then, or if the cluster or a metric check speaks against the gate, it opens for a person. An urgent gate opens
too, so that a merge can shorten the wait.
"""

from gitops_rollout.planner.phases import due_gate, timing
from gitops_rollout.planner.phases.observation.advance import missing_facts
from gitops_rollout.planner.phases.output_branch.merges import take_gate
from gitops_rollout.planner.phases.output_branch.orphans import keep_until_next_gate
from gitops_rollout.planner.phases.settle import settle
from gitops_rollout.planner.phases.unattended import Authority, decide_unattended
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.facts import LIVE, Answer, Fact, FactType
from gitops_rollout.planner.state.gate import COMPLETE, DRAINED, Gate, is_cleanup
from gitops_rollout.planner.state.inputs import PlanInput, PublishedPlanInput
from gitops_rollout.planner.strategies.graphs import shared_deletion_label
from gitops_rollout.planner.traffic import pool_lifecycle
from gitops_rollout.planner.transitions import required_facts


def clean_up_at_deadline(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Take the due cleanup gate, in a commit of its own."""
    state, published = builder.state, inputs.published
    if not state.cleans_up_at_deadline or state != published.file.state or not published.is_untouched:
        return builder
    gate = due_gate.next_gate_due(inputs.kind, builder.history, state)
    if gate is None or not _is_due(inputs, builder, gate):
        return builder
    if not decide_unattended(inputs, builder, gate).allows(Authority.CLEANUP_DEADLINE):
        return builder
    if obstacle := _describe_obstacle(inputs, builder, gate):
        return builder.note("CLEANUP_HELD", f"{gate.step} does not pass at its deadline: {obstacle}")
    builder = pool_lifecycle.delete_retired_objects(inputs, builder)
    if gate.step == DRAINED:
        builder = builder.note(
            "DRAIN_DEADLINE", "the drain deadline has passed: the unused pods of stable stop"
        )
    elif inputs.observation.answer_to(LIVE) is not Answer.YES and not state.shares_object:
        builder = _retire_unconfirmed(inputs, builder)
    return settle(inputs, take_gate(inputs, builder, gate, gate.approval(builder.approved_base)))


def _retire_unconfirmed(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Keep the stopped objects. A sync that had skipped their last commit would never stop or prune them."""
    state = builder.state
    leaving = {graph.name for graph in state.graphs if graph.stage == "leaving"}
    # The controller's Services are collected with the original object, and only this commit restores them.
    owners = {inputs.key.name} if any(service.owned for service in state.followed_services) else set()
    builder = keep_until_next_gate(inputs, builder, leaving - owners)
    names = ", ".join(sorted(leaving - builder.state.orphans.keys()))
    message = f"{names} is removed unconfirmed: if the sync has been down, check that it is gone"
    return builder.note("CLEANUP_UNCONFIRMED", message) if names else builder


def needs_no_review(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate waits for its deadline without being opened."""
    if timing.cleanup_deadline(inputs, builder, gate) is None or timing.is_urgent(inputs, builder, gate):
        return False
    return not is_held(inputs, builder, gate)


def is_held(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    """Return whether a gate needs a merge although a deadline would otherwise pass it."""
    if decide_unattended(inputs, builder, gate).objection is not None:
        return True
    if not is_cleanup(builder.state, gate):
        return False
    return bool(shared_deletion_label(builder.history, builder.state)) or _is_obstructed(
        inputs, builder, gate
    )


def _is_obstructed(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    return _is_due(inputs, builder, gate) and bool(_describe_obstacle(inputs, builder, gate))


def _is_due(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> bool:
    deadline = timing.cleanup_deadline(inputs, builder, gate)
    return (
        deadline is not None
        and deadline <= inputs.now
        and timing.gate_timing(inputs, builder, gate).may_open
        and not missing_facts(inputs, builder, gate)
    )


def _describe_obstacle(inputs: PlanInput, builder: PlanBuilder, gate: Gate) -> str:
    """Describe the evidence against a cleanup, or return ""."""
    if inputs.desired.route_obstructed:
        return "another file occupies the place of the route"
    if builder.state.is_draining:  # `draining` ends this wait, and has declined to
        return "the cluster has not applied the route, or did so only recently"
    state = builder.state
    observation = inputs.observation
    required = required_facts(state, gate)
    awaited = [fact for fact in required if observation.answer_to(fact) is Answer.NO]
    if gate.step == COMPLETE and builder.rolling_back and any(graph.podSelector for graph in state.graphs):
        # An adopted stable gets its own selector back, which also matches the candidate's pods.
        awaited = awaited or [*observation.missing((Fact(FactType.GONE, state.candidate or ""),))]
    if gate.step == DRAINED:
        measured = tuple(fact for fact in observation.findings if fact.type is FactType.PASSED)
        awaited += observation.missing(measured)
    return f"it waits for {', '.join(map(str, awaited))}" if awaited else ""
