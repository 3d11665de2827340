"""Stop the candidate's pods at the end of an abort, in its own object or in the one that stable shares."""

from gitops_rollout.planner.abort import shutdown
from gitops_rollout.planner.abort.record import start_wait
from gitops_rollout.planner.allocation.describe import to_replicas
from gitops_rollout.planner.allocation.publish import (
    publish_replicas,
)
from gitops_rollout.planner.state import gate as gates
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.strategies import graphs
from gitops_rollout.planner.strategies.live_ordinals import uncover_candidate
from gitops_rollout.planner.strategies.parallel import sizing
from gitops_rollout.planner.traffic import own_routes, routing


def stop_candidate_object(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Shut the candidate down once its requests have drained. `advance_abort` has restored stable."""
    kind = inputs.kind
    may_have_requests = builder.state.published.has_traffic or builder.state.is_draining
    candidate = builder.state.candidate
    graph = builder.state.graph(candidate)
    if graph is None:
        return builder
    # The last merged gate may have added replicas that the graph does not record yet (a `named` graph records
    # none). Record them, unless the shutdown is already under way.
    if graph.stage == "named" or (
        may_have_requests and not shutdown.graphs_in_final_shutdown(inputs, builder, candidate)
    ):
        builder = _keep_merged_replicas(inputs, builder)
    # Still in phase 1 of the shutdown (see `shutdown`), or already past phase 3.
    if may_have_requests or graphs.is_shut_down(builder.state, candidate):
        return builder
    if _awaits_approval_to_stop(builder):
        return start_wait(builder, inputs.now)
    nearly_stopped = shutdown.graphs_in_final_shutdown(inputs, builder, candidate)
    if not nearly_stopped:
        # Phase 2: stop all but the components that stop last.
        return _stop_unused_candidate(inputs, builder)
    # Phase 3: stop those too. A partition at the full size means a candidate without replicas.
    builder = shutdown.mark_leaving(builder, nearly_stopped)
    full_size = sizing.full_replicas(kind, builder.history, builder.state, candidate)
    return builder.with_partition(full_size, builder.state.lowest_partition or full_size)


def _stop_unused_candidate(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    if own_routes.keeps_candidate(inputs, builder):
        return builder
    if own_routes.was_candidate_kept(builder):  # the user's route has only just moved
        return start_wait(builder, inputs.now)
    return shutdown.begin_shutdown(inputs, builder, builder.state.candidate)


def _awaits_approval_to_stop(builder: PlanBuilder) -> bool:
    """Return whether stopping the candidate would restart stable's pods, which no deadline may decide."""
    state, approved = builder.state, builder.approved
    is_approved = approved is not None and (approved.step, approved.attempt) == (gates.DRAINED, state.attempt)
    return not is_approved and bool(graphs.shared_deletion_label(builder.history, state))


def _keep_merged_replicas(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Keep the replicas of a gate that was merged just before the candidate was abandoned.

    They may already be running, and one commit must not remove both traffic and replicas. A new graph gets
    only the replicas of its gate.

    For example, the user merged a step from 2 to 4 replicas and aborted before the service ran again. The
    candidate keeps 4 until its requests have drained.
    """
    state = builder.state
    if builder.history.get(state.candidate) is None:
        return builder  # an unreadable revision is left unchanged
    published = graphs.replicas_of(state, state.candidate)
    size = sizing.divided_replicas(inputs.kind, builder.history, state, state.candidate)
    approved = to_replicas(size, state.partition or {})
    merged = {name: max(count, published.get(name, 0)) for name, count in approved.items()}
    return publish_replicas(builder, state.candidate, merged)


def revert_shared_object(inputs: PlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Set the partition under which the controller returns the candidate's replicas to stable."""
    current, lowest = builder.state.partition or {}, builder.state.lowest_partition or {}
    # No replica changes while the abort waits for stable to recover or for requests to drain.
    if builder.state.is_draining:
        return builder.with_partition(current, lowest)
    # Raising an ordinal partition does not revert pods. So stable's template is published with the lowest
    # partition of this rollout, even if that is below the source's floor.
    if _omits_partition(inputs, builder):
        return builder.with_partition({}, lowest)
    lowest = uncover_candidate(inputs, builder, lowest)
    return builder.with_partition(lowest, lowest)


def _omits_partition(inputs: PlanInput, builder: PlanBuilder) -> bool:
    """Return whether a rollback omits the partition.

    Some controllers need that, because a replica that is lost below the partition would return as the
    candidate. A rollback that already reverts replicas with a partition keeps it to the end. A partition of
    `{}` records that it was omitted.
    """
    previous, guarantees = builder.previous, inputs.kind.guarantees(builder.state.accepted.controls)
    reverts_with_partition = (
        previous is not None and routing.is_reverting_replicas(previous) and previous.partition != {}
    )
    # With `parking` (a 100% partition between rollouts), groups may still have an older controller's hash.
    # Only the partition protects them.
    return guarantees.rollback_omits_partition and not reverts_with_partition and not builder.policy.parking
