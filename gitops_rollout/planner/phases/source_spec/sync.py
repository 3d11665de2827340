"""Bring the state in line with the source: the policy first, then the revision, then the controls.

To accept something is to record it in the rollout file. One commit may move traffic or change replicas, but
never both, because the cluster applies the two independently. If both are due, the replicas wait for the next
pass. The exceptions are safe in either order: an abort also scales stable up, and a round without surge moves
traffic to replicas that serve already.
"""

from dataclasses import replace

from gitops_rollout.planner.phases.settle import settle, with_accepted_strategy
from gitops_rollout.planner.phases.source_spec import image_updates, replica_ownership, resizing, spec_changes
from gitops_rollout.planner.phases.source_spec.policy_changes import accept_policy
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput, Presence, PublishedPlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.registry import strategy_of


def sync_with_source(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Accept the source's changes, and update traffic, partitions and pools to match."""
    before = inputs.published.file.state
    result = _accept_and_settle(inputs, builder, with_controls=True)
    if _changes_traffic_and_replicas(before, result.state):
        held = _accept_and_settle(inputs, builder, with_controls=False)
        if held.state != result.state:
            message = "this commit moves traffic, so replicas and other controls wait for the next one"
            result = held.note("CONTROLS_HELD", message)
    if _traffic_fields(before) != _traffic_fields(result.state):
        inputs = with_accepted_strategy(inputs, result)
        # Traffic moves in this commit, so unapproved candidate replicas on the branch stay until the next
        # one.
        return strategy_of(inputs.kind).keeps_shown(inputs, inputs.published, result)
    return result


def _accept_and_settle(
    inputs: PublishedPlanInput, builder: PlanBuilder, *, with_controls: bool
) -> PlanBuilder:
    builder = _accept_spec(
        inputs, replace(builder, problems=inputs.desired.problems), with_controls=with_controls
    )
    builder = _accept_suspension(inputs, builder)
    builder = image_updates.label_offered_revision(inputs, builder)
    return settle(with_accepted_strategy(inputs, builder), builder)


def _accept_spec(inputs: PlanInput, builder: PlanBuilder, *, with_controls: bool) -> PlanBuilder:
    """Validate the spec, and accept its policy and revision, and its controls if `with_controls` is set."""
    spec = inputs.desired.spec
    may_exist = inputs.desired.may_be_unread and builder.state.withdraw is None
    if inputs.desired.presence in (Presence.REFUSED, Presence.UNSEEN) or may_exist:
        return spec_changes.continue_held_rollback(inputs, builder)
    if inputs.desired.presence is not Presence.PRESENT or spec is None:
        return builder
    policy = inputs.desired.policy
    # Validate under the source's strategy, unless `accept_policy` is going to keep the current one.
    strategy_frozen = (
        policy is None or builder.state.candidate is not None or graphs.stable_borrows_workers(builder.state)
    )
    kind = inputs.kind if policy is None or strategy_frozen else inputs.kind.under(policy.strategy)
    refused = (
        *kind.check_update(
            graphs.running_text(builder.history, builder.state), builder.state.accepted.controls, spec
        ),
        *resizing.check_way_back(inputs, builder, kind, spec),
        *strategy_of(kind).find_mixing_problems(kind, builder, spec, policy),
    )
    if refused:
        # The last accepted spec stays in effect, and its rollout continues only through merges.
        problems = tuple(problem.within(spec.file, spec.document) for problem in refused)
        return replace(spec_changes.continue_held_rollback(inputs, builder), problems=problems)
    builder = accept_policy(inputs, builder)
    inputs = with_accepted_strategy(inputs, builder)
    builder = spec_changes.offer_wanted_revision(inputs, builder, spec)
    builder = resizing.record_sizes(inputs, builder, spec)
    builder = spec_changes.accept_controls(inputs, builder, spec) if with_controls else builder
    builder = resizing.note_waiting_counts(inputs, builder, spec)
    return replica_ownership.prune_released(inputs.kind, builder)


def _accept_suspension(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Obey `suspend: true` even if nothing else is accepted. Only an accepted policy lifts it."""
    desired = inputs.desired
    is_requested = desired.policy.suspend if desired.policy is not None else desired.suspended
    if not is_requested or builder.policy.suspend:
        return builder
    accepted = builder.state.accepted
    return builder.with_state(accepted=replace(accepted, policy={**accepted.policy, "suspend": True}))


def _changes_traffic_and_replicas(before: State, after: State) -> bool:
    """Return whether one commit would both move traffic and change replicas.

    Completing a rollout moves no traffic: the candidate keeps it and merely becomes stable.
    """
    if before.stable != after.stable:
        return False
    return _traffic_fields(before) != _traffic_fields(after) and _replica_fields(before) != _replica_fields(
        after
    )


def _traffic_fields(state: State) -> tuple[object, ...]:
    route_config = state.routed.gated_route if state.routed is not None else None
    return state.published.header, state.published.weight, route_config


def _replica_fields(state: State) -> tuple[object, ...]:
    graphs = [(graph.name, graph.replicas) for graph in state.graphs]
    return state.published.partition, state.accepted.controls, graphs
