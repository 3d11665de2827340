"""Decide which recorded revisions to keep.

A live revision is one that runs, is offered (waiting at its first gate), or may be needed again at short
notice. Live revisions are never pruned. The policy's `revisionHistoryLimit` applies to all others.
"""

from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.revisions.history import History


def live_revisions(state: State) -> frozenset[str]:
    """Return the revisions that are in use or may be needed again.

    Besides stable, the candidate and the offered revision, these are:

    - the former stable revisions within the policy's `rollbackWindow`;
    - `held`, the target of a `rollback` command;
    - `rejected`, a declined, aborted or failed revision, which the user may retry;
    - `postponed`, which is offered again, and `queued`, which may still pass an earlier pipeline;
    - those of `graphs`, which have a workload object of their own;
    - `baselines`, which were imported from the history of the workload's controller.
    """
    window = state.accepted.parsed_policy.rollback_window
    named = (state.stable, state.candidate, state.offered, *state.stables[:window])
    held = state.held.revision if state.held is not None else None
    rejected = state.rejected.revision if state.rejected is not None else None
    postponed = state.postponed.revision if state.postponed is not None else None
    graphs = [graph.revision for graph in state.graphs] + [pin.revision for pin in state.baselines]
    queued = [entry.revision for entry in state.queued]
    return frozenset(filter(None, (*named, held, rejected, postponed, *queued, *graphs)))


def prune_history(builder: PlanBuilder) -> History:
    """Return the history pruned to its limit. Nothing is pruned while a candidate or a deletion is pending.

    An unapproved offer does not suspend pruning. While its gate waits, newer revisions may keep replacing it,
    and the history would grow without bound.
    """
    state = builder.state
    if state.candidate is not None or state.withdraw is not None:
        return builder.history
    protected = set(live_revisions(state))
    # Also keep the source's revision, which the `rollback` command overrides and `resume` returns to.
    if state.held is not None:
        protected |= {revision.id for revision in builder.history if revision.digest == state.held.insteadOf}
    return builder.history.pruned(protected, builder.policy.revision_history_limit)
