"""Find the aborts and rollbacks in the history of the output branch, whichever process has pushed them."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import islice, takewhile
from typing import Literal

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import CommitInfo, Repository
from gitops_rollout.output.lineage import parse_state
from gitops_rollout.output.listing import Output, read_output, read_workload_kind
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import NAME

RECENT = timedelta(hours=1)
"""How far back a reader starts that has no position on the branch."""
_MAX_COMMITS = 10_000
_MAY_HAVE_STOPPED = re.compile(rb"\bwhy: (aborted|failed)\b|\b(vetoes|held):")
"""This only selects rollout files, which is far cheaper than parsing all of them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Stop:
    """The decision to take a revision out of service."""

    cause: Literal["abort", "rollback", "failure"]
    revision: str
    target: str
    """The revision that the workload returns to."""
    by: str = ""
    reason: str = ""

    @property
    def summary(self) -> str:
        outcome = {"abort": "was aborted", "rollback": "was rolled back", "failure": "has failed"}[self.cause]
        by = f" by {self.by}" if self.by else ""
        reason = f": {self.reason}" if self.reason else ""
        return f"{self.revision} {outcome}{by}, and {self.target} takes over{reason}"


@dataclass(frozen=True, slots=True)
class RecordedStop:
    key: WorkloadKey
    stop: Stop
    commit: CommitInfo


def find_stop(before: State, after: State) -> Stop | None:
    """Return the stop that a commit decides. The later steps of an abort or a rollback are none."""
    known = {(veto.revision, veto.attempt, veto.command) for veto in before.vetoes}
    new = [veto for veto in after.vetoes if (veto.revision, veto.attempt, veto.command) not in known]
    veto, held, rejected = new[-1] if new else None, after.held, after.rejected
    by, reason = (veto.by, veto.reason) if veto else ("", "")
    is_newly_held = held is not None and (before.held is None or before.held.revision != held.revision)
    if is_newly_held or (veto is not None and veto.command == "rollback"):
        revision = veto.revision if veto else before.running_or_offered or before.stable
        target = held.revision if held else after.offered or after.stable
        return Stop(cause="rollback", revision=revision, target=target, by=by, reason=reason)
    if rejected is not None and rejected != before.rejected and rejected.why == "failed":
        reason = f"it {rejected.unhealthy}" if rejected.unhealthy else rejected.said
        return Stop(cause="failure", revision=rejected.revision, target=after.stable, reason=reason)
    if rejected is not None and rejected != before.rejected and rejected.why == "aborted":
        return Stop(cause="abort", revision=rejected.revision, target=after.stable, by=by, reason=reason)
    # The same commit may offer the next revision, and then only the veto is left of an abort.
    if veto is not None and veto.revision == before.running_or_offered and before.has_rollout_to_stop:
        return Stop(cause="abort", revision=veto.revision, target=after.stable, by=by, reason=reason)
    return None


def list_commits_after(
    output: Repository, position: str | None, head: str, now: datetime
) -> list[CommitInfo]:
    """List the first-parent commits that follow `position`, oldest first.

    If it is unknown, or the branch was rewritten, list those of the last `RECENT`.
    """
    line = islice(_walk_first_parents(output, head), _MAX_COMMITS)
    if position is None or not (output.has(position) and output.is_ancestor(position, head)):
        return [*takewhile(lambda info: info.committed >= (now - RECENT).timestamp(), line)][::-1]
    commits = [*takewhile(lambda info: info.commit != position, line)]
    if commits and commits[-1].parents[:1] != (position,):  # a merge has made it a second parent
        commits = [*takewhile(lambda info: not output.is_ancestor(info.commit, position), commits)]
    return commits[::-1]


def read_stops(output: Repository, root: str, commits: Sequence[CommitInfo]) -> Iterator[RecordedStop]:
    """Yield the stops that these commits decide."""
    for commit in commits:
        before = read_output(output, next(iter(commit.parents), None), root)
        after = read_output(output, commit.commit, root)
        for (namespace, name), tree in sorted(after.workload_trees.items()):
            if before.workload_trees.get((namespace, name), tree) == tree:
                continue
            raw = _read_rollout_file(after, namespace, name)
            if not _MAY_HAVE_STOPPED.search(raw):
                continue
            key = WorkloadKey(namespace, read_workload_kind(after, namespace, name) or "", name)
            old, new = parse_state(key, _read_rollout_file(before, namespace, name)), parse_state(key, raw)
            if old is not None and new is not None and (stop := find_stop(old, new)):
                yield RecordedStop(key, stop, commit)


def _read_rollout_file(output: Output, namespace: str, name: str) -> bytes:
    return dict(output.files(namespace, name, (NAME,))).get(NAME, b"")


def _walk_first_parents(output: Repository, head: str) -> Iterator[CommitInfo]:
    commit: str | None = head
    while commit is not None:
        info = output.info(commit)
        yield info
        commit = next(iter(info.parents), None)
