"""The source commits to show for a revision that is being rolled out."""

from dataclasses import replace

from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.state.model import Origin, State


def as_requested(state: State, revision: Revision) -> Revision:
    """Return a revision for display, with the commit that brought it back if it is an earlier one."""
    commit = _origin_of(state, revision).commit
    return replace(revision, commit=commit) if commit else revision


def landing_commit(state: State, revision: Revision) -> str:
    """Return the commit with which a revision reached the source branch. Gates are grouped by it."""
    return _origin_of(state, revision).landed or revision.commit


def _origin_of(state: State, revision: Revision) -> Origin:
    if state.origin is not None and state.origin.revision == revision.id != state.stable:
        return state.origin
    return Origin(revision.id)
