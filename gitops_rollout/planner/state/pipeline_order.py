"""The planner's view of the other pipelines that `after` connects with its own."""

from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.api.hold import Hold
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision


@dataclass(frozen=True, slots=True)
class Clearance:
    """Whether the other pipelines let a revision roll out in this one."""

    hold: Hold | None = None
    causes: tuple[str, ...] = ()
    """An identifier for each cause of the hold. `promote --override` records them."""
    is_rejected: bool = False
    """Whether the same change has failed, was aborted or was rolled back in another pipeline."""
    is_skipped: bool = False
    """Whether an earlier pipeline has moved on without it, so that it cannot pass any more."""
    needs_decision: bool = False
    """Whether the hold lasts until a person acts."""
    veto: str = ""
    """The description of a veto that lets only a person start the revision."""
    untried: str = ""
    """The changed fields that no other pipeline has run, because they are meant for this one alone."""
    is_incomplete: bool = False
    """Whether a pipeline could not be asked for its vetoes."""


@dataclass(frozen=True, slots=True)
class PipelineOrder:
    """Set for a pipeline that follows another one, or that another one follows."""

    find_clearance: Callable[[State, History, Revision], Clearance]
    has_predecessors: bool
