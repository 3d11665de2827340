"""Plan a workload whose revision history is missing or damaged.

Only changes that are safe without the history are made: scaling down, and rolling back to a known revision.
No scale-up is accepted and nothing is pruned. Normal planning resumes once the history is readable again.
"""

from gitops_rollout.planner.abort import causes, publish
from gitops_rollout.planner.phases import vetoes
from gitops_rollout.planner.phases.commands import dispatch
from gitops_rollout.planner.phases.observation.router_updates import apply_safe_router_change
from gitops_rollout.planner.phases.output_branch.candidate_edits import handle_candidate_edits
from gitops_rollout.planner.phases.output_branch.merges import apply_merges
from gitops_rollout.planner.phases.source_spec import spec_changes
from gitops_rollout.planner.phases.unattended import void_lost_approvals
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import CommandKind, PlanInput, PublishedPlanInput
from gitops_rollout.planner.strategies.registry import strategy_of


def apply_safe_changes(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Apply scale-downs and rollbacks, including the router policy changes that a rollback needs.

    Merged gates are applied only if every revision that may be serving is known. Otherwise they are left on
    the branch until the history is repaired.
    """
    published, state = inputs.published, builder.state
    serving = (state.stable, state.candidate, state.offered, *(graph.revision for graph in state.graphs))
    revisions_known = all(builder.history.get(revision) for revision in serving if revision is not None)
    if revisions_known:
        builder = apply_merges(inputs, builder)
    # Without stable's revision there is nothing to roll back to.
    if builder.history.get(state.stable) is not None:
        # `apply_merges` includes the manual edits. If it was skipped, they are read here, but approve
        # nothing.
        edited = (
            builder if revisions_known else handle_candidate_edits(inputs, published, builder, trusted=False)
        )
        rolled_back = _roll_back_if_wanted(inputs, edited, revisions_known=revisions_known)
        # A rollback has just begun or is under way: move its traffic, then recompute the partition
        # and the replica counts.
        is_draining = edited.state.is_draining or edited.state.published.has_traffic
        if rolled_back is not edited or (edited.rolling_back and is_draining):
            builder = strategy_of(inputs.kind).update_replicas(
                inputs, publish.drain_abandoned_candidate(inputs, rolled_back)
            )
        builder = (
            spec_changes.scale_down(inputs, builder) if revisions_known or published.is_untouched else builder
        )
        # A router policy change must be the only change in its commit.
        if builder.state == published.file.state:
            builder = apply_safe_router_change(inputs, builder)
        if revisions_known or builder.state != published.file.state:
            builder = void_lost_approvals(inputs, builder)
    return builder


def _roll_back_if_wanted(inputs: PlanInput, builder: PlanBuilder, *, revisions_known: bool) -> PlanBuilder:
    """Start a rollback if the user aborts or the source has returned to stable."""
    builder = dispatch.mark_forced(inputs, builder)
    if inputs.command is not None:
        builder = vetoes.record_abort(inputs, builder)
        builder = builder.with_postponement(steps=(), once=False)  # only a merge may resume it
    if builder.state.is_superseded and inputs.command is not None:  # only `abort` is accepted
        return causes.make_urgent(builder)
    aborts = builder.state._has_recorded_abort or (
        inputs.command is not None
        and inputs.command.kind is CommandKind.ABORT
        and builder.state.offered is not None
    )
    if aborts and revisions_known:
        builder = dispatch.mark_aborted(inputs, builder)
    return spec_changes.end_attempt_if_stable_wanted(inputs, builder, aborts=aborts)
