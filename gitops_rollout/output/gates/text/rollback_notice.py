"""The "Rollback" and "Retry" notices at the top of a gate: which revision was stopped, by whom and why.

A rollback has two cases. Either the candidate is abandoned for stable, or a
revision that was stable earlier is rolled out again.
"""

import re
from dataclasses import dataclass

from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.planner.state.gate import targets_former_stable
from gitops_rollout.planner.state.model import Rejected, State
from gitops_rollout.planner.state.phase import RolloutPhase

MAX_CAUSE = 700
"""Room for a pod's name and the kubelet's message, which ends in the cause."""
_CONTACT = re.compile(r" [<(].*")
"""The address or link that follows a person's name."""


@dataclass(frozen=True, slots=True)
class RollbackCause:
    """The user who started a rollback and their reason; both are empty if no command started it."""

    by: str = ""
    reason: str = ""


def is_abandoning_candidate(state: State) -> bool:
    """Return whether the candidate is no longer proposed, and so is being replaced by stable again."""
    return state.phase is RolloutPhase.ROLLING_BACK


def is_rollback(state: State) -> bool:
    """Return whether the workload is on its way to a revision that is or was stable."""
    return state.withdraw is None and (is_abandoning_candidate(state) or targets_former_stable(state))


def rollback_line(state: State, cause: RollbackCause, version: str) -> str:
    """Describe a rollback. `version` names the abandoned candidate, or else the revision being restored."""
    by = _by_user(cause.by)
    reason = f": {quote(cause.reason, 200)}" if cause.reason else ", no reason given"
    rejected = state.rejected
    # A former stable revision returns: by a `rollback` command (`held`), or by a revert in the source.
    if not is_abandoning_candidate(state):
        return f"to {version}, requested{by}{reason}" if state.held else f"the source returns to {version}"
    if rejected is not None and rejected.why == "failed":
        return f"{version} failed: {quote(describe_failure(rejected), MAX_CAUSE)}"
    if cause.by or (rejected is not None and rejected.why == "aborted"):
        return f"{version} was aborted{by}{reason}"
    if state.is_unjudged:
        return f"{version} could not be judged, and is postponed; it has not failed"
    if state.is_postponed:
        return f"{version} found no room, and is postponed; it has not failed"
    return f"the source no longer specifies {version}"


def describe_setback(attempt: AttemptRecord) -> str:
    """Describe the failure or abort that ended an attempt, as a predicate: `failed at step 1: …`."""
    rejected, step = attempt.rejection, attempt.last.published.step
    where = f" at step {quote(step)}" if step and not attempt.last.abort.has_restored else ""
    if rejected is not None and rejected.why == "failed":
        return f"failed{where}: {quote(describe_failure(rejected), MAX_CAUSE)}"
    by = _by_user(attempt.ordered_by)
    return f"was aborted{where}{by}" + (f": {quote(attempt.reason)}" if attempt.reason else "")


def describe_failure(rejected: Rejected) -> str:
    """Return why a revision failed, as a clause that can follow a colon.

    `unhealthy` is stored without its subject. `said` is a check with its evidence, or a whole clause.
    """
    if rejected.unhealthy:
        return f"it {rejected.unhealthy}".removeprefix("it is unhealthy: ")
    return rejected.said or "it was not serving at its progress deadline"


def _by_user(user: str) -> str:
    return f" by {quote(_CONTACT.sub('', user), 60)}" if user else ""


def quote(text: str, max_length: int = 400) -> str:
    """Format untrusted text as a code span, without credentials, links or the start of a hidden marker."""
    return code_span(break_autolinks(mask_text(text)).replace("<!--", "<!\N{WORD JOINER}--"), max_length)
