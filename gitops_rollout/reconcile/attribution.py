"""Record in an output commit who changed each workload in the source. The audit log reads this."""

from collections.abc import Iterable, Iterator

from gitops_rollout.output.commit_message import CHANGED_BY
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.source.change_search import Aspect, ChangeSearch
from gitops_rollout.workloads.autoscalers.counts import with_observed_counts


def author_trailers(search: ChangeSearch | None, reports: Iterable[WorkloadReport]) -> Iterator[str]:
    """Yield a trailer for each change that is older than the source's head, which `Source-Author` covers."""
    if search is None:
        return
    for report in reports:
        aspect = changed_aspect(report.previous_state, report.state)
        if aspect is None:
            continue
        commit = search.find(report.key, aspect)
        if commit != search.head.commit:
            author = search.author_of(commit) if commit else ""
            yield f"{CHANGED_BY}: {report.key.namespace}/{report.key.name} {author or 'unknown'}"


def changed_aspect(before: State | None, after: State | None) -> Aspect | None:
    """Return the most important change of the source that a commit takes in; None for a step or an abort."""
    if before is None or after is None:
        return None if after is None else Aspect.REVISION
    if (before.withdraw is None) != (after.withdraw is None):
        return Aspect.PRESENCE
    old = before.accepted
    new = after.accepted
    if old.commit == new.commit:
        return None
    if after.held is None and _requested_revision(before) != _requested_revision(after):
        return Aspect.REVISION
    if with_observed_counts(old.controls, {}) != with_observed_counts(new.controls, {}):
        return Aspect.CONTROLS
    return Aspect.POLICY if old.policy != new.policy else None


def _requested_revision(state: State) -> str:
    set_aside = state.rejected or state.postponed
    return state.offered or (set_aside.revision if set_aside else state.stable)
