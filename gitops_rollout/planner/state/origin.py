"""The source commits by which a rollout is shown and grouped."""

from dataclasses import replace

from gitops_rollout.planner.state.model import Origin, State
from gitops_rollout.workloads.revisions.record import Revision


def as_requested(state: State, revision: Revision) -> Revision:
    """Return a revision for display, with the commit that brought it back if it is an earlier one."""
    origin = state.origin
    if origin is not None and origin.head and origin.revision == revision.id != state.stable:
        return replace(revision, commit=origin.commit)
    return revision


def find_origin(state: State, revision: Revision) -> Origin:
    """Return the source change that last asked for an offered or queued revision."""
    for origin in (*state.queued, state.origin):
        if origin is not None and origin.head and origin.revision == revision.id:
            return origin
    return Origin(revision.id, revision.commit, revision.commit)


def grouping_commit(state: State, revision: Revision) -> str:
    """Return the source's head at the pass that offered a gate's revision, or else at the last commit."""
    if revision.id != state.offered or state.held is not None:
        return state.accepted.commit
    return state.origin.head if state.origin is not None else revision.commit
