"""Find out how a change of one pipeline has fared in another one.

Revision ids differ between environments, but source commits do not. Two revisions *correspond* if one source
commit asks for both. The other pipeline's output branch records its attempts at corresponding revisions, and
the newest that passed or failed gives the result. A failure counts only if it concerns the same change.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.kinds.own_counts import list_counts
from gitops_rollout.kinds.revision.references import rename_config_maps
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.reconcile.pipeline_record import WorkloadRecord
from gitops_rollout.revision.changed_fields import Field, FieldValues, compare_fields, read_fields
from gitops_rollout.revision.history import History
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.state.check_verdict import single_line
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.origin import find_origin
from gitops_rollout.rollout.traffic.routing import changed_components


class Result(Enum):
    PASSED = auto()
    PENDING = auto()
    SKIPPED = auto()
    """The other pipeline has moved on to a newer revision."""
    FAILING = auto()
    """A check has failed there, without a rollback."""
    REJECTED = auto()


FAILURES = (Result.FAILING, Result.REJECTED)
_NOT_STARTED = "has not started this change"


@dataclass(frozen=True, slots=True)
class Outcome:
    result: Result
    description: str = ""
    """Worded to follow the name of the other workload."""
    has_run: bool = False
    """Whether the other workload has passed with the change, rather than being unaffected by it."""
    is_untested: bool = False
    """Whether the change was meant for the other workload too, but no pod there has run it."""


@dataclass(frozen=True)
class Change:
    """The step from stable to a newer revision, in the pipeline that waits."""

    workload: WorkloadRecord
    state: State
    history: History
    revision: Revision
    commits: tuple[str, ...]
    """Source commits that ask for the revision, oldest first."""
    is_newest: bool
    """Whether the source still asks for it."""

    @property
    def stable(self) -> Revision:
        return self.history[self.state.stable]

    @cached_property
    def values(self) -> FieldValues:
        return _read_values(self.workload, self.revision)

    @cached_property
    def fields(self) -> frozenset[Field]:
        """The changed fields. Empty if only the content of ConfigMaps changes."""
        return compare_fields(_read_values(self.workload, self.stable), self.values)


@dataclass
class Trial:
    """The course of a change in one workload of another pipeline."""

    change: Change
    other: WorkloadRecord
    _shared_commits: dict[str, str | None] = field(default_factory=dict, init=False)

    @cached_property
    def outcome(self) -> Outcome:
        waiting = None
        is_retried = False
        for attempt, is_undone in _mark_undone(self._attempts):
            if not self._find_shared_commit(attempt.revision, attempt.first):
                continue
            outcome = Outcome(Result.REJECTED, "was rolled back") if is_undone else _judge_attempt(attempt)
            if outcome.result is Result.PASSED and self._covers_change(attempt.revision):
                return self._judge_pass(attempt.revision)
            if outcome.result in FAILURES and not is_retried and self._is_same_change(attempt):
                return outcome
            is_retried = is_retried or (attempt.after is None and self._is_same_change(attempt))
            if waiting is None and outcome.description:
                waiting = Outcome(Result.PENDING, outcome.description)
        state = self.other.state
        is_returning = any(attempt.after is None and _is_rollback(attempt) for attempt in self._attempts)
        if state is not None and not is_returning and self._covers_change(state.stable):
            return self._judge_pass(state.stable)
        return waiting or self._judge_unstarted()

    @cached_property
    def _attempts(self) -> list[AttemptRecord]:
        return list(self.other.attempts_since(self.change.commits[0]))

    def _find_shared_commit(self, name: str, state: State | None = None) -> str | None:
        """Return a commit that asks for both revisions. `state` says when the other one was offered."""
        if name in self._shared_commits:
            return self._shared_commits[name]
        change, other = self.change, self.other
        found = None
        if (revision := other.revision(name)) is not None:
            found = next((commit for commit in change.commits if other.asks_for(commit, revision)), None)
            seen_at = find_origin(state, revision).head if state is not None else revision.commit
            if found is None and change.workload.pipeline.is_ancestor(change.commits[0], seen_at):
                is_shared = change.workload.asks_for(seen_at, change.revision)
                found = seen_at if is_shared and other.asks_for(seen_at, revision) else None
        self._shared_commits[name] = found
        return found

    def _covers_change(self, name: str) -> bool:
        """Return whether a stable revision corresponds, and not because only its side was reverted."""
        first = self.change.commits[0]
        commit, revision = self._find_shared_commit(name), self.other.revision(name)
        if commit is None or revision is None:
            return False
        completed_at = (
            attempt.after.accepted.commit
            for attempt in self._attempts
            if attempt.revision == name and attempt.after is not None and _is_complete(attempt)
        )
        if commit == first or any(self.other.pipeline.is_ancestor(first, at) for at in completed_at):
            return True
        if (spec := self.other.spec_at(first)) is None:
            return True
        dropped = compare_fields(read_fields(self.other.kind, spec.text), _read_values(self.other, revision))
        return dropped.isdisjoint(self.change.fields)

    def _is_same_change(self, attempt: AttemptRecord) -> bool:
        """Return whether an attempt brought our change, and not only one of its own."""
        old, new = self.other.revision(attempt.first.stable), self.other.revision(attempt.revision)
        if old is None or new is None:
            return True
        values, change = _read_values(self.other, new), self.change
        fields = compare_fields(_read_values(self.other, old), values)
        if any(values.get(shared) == change.values.get(shared) for shared in fields & change.fields):
            return True
        may_overlap = not fields or not change.fields or not fields.isdisjoint(change.fields)
        return may_overlap and not self._covers_change(old.id)

    def _judge_unstarted(self) -> Outcome:
        change, state = self.change, self.other.state
        if change.is_newest and self.other.key in self.other.pipeline.source.refused:
            return Outcome(Result.PENDING, "has a spec that is refused")
        has_seen = state is not None and self.other.pipeline.is_ancestor(
            change.commits[0], state.accepted.commit
        )
        if state is None or change.is_newest or not has_seen:
            return Outcome(Result.PENDING, _NOT_STARTED)
        if any(self._find_shared_commit(entry.revision, state) for entry in state.queued):
            return Outcome(Result.PENDING, _NOT_STARTED)
        return Outcome(Result.SKIPPED, "has skipped this change")

    def _judge_pass(self, name: str) -> Outcome:
        """Check that pods have run the change."""
        change, other = self.change, self.other
        commit = self._find_shared_commit(name) or ""
        before, after = other.spec_at(change.stable.commit), other.spec_at(commit)
        if after is not None and (idle := self._list_idle_components(after.controls)):
            description = f"has no replicas of {first_few(idle)}, so this change has not run there"
            return Outcome(Result.PASSED, description, is_untested=True)
        if before is None or after is None:
            return Outcome(Result.PASSED)
        values = read_fields(other.kind, after.text)
        changed = compare_fields(read_fields(other.kind, before.text), values)
        missing = {
            shared for shared in change.fields - changed if values.get(shared) != change.values.get(shared)
        }
        if missing and (overridden := missing & self._list_shared_edits()):
            names = first_few(sorted({path[-1] for path in overridden if path}))
            description = f"overrides or lacks the changed {names}, so this change has not run there"
            return Outcome(Result.PASSED, description, is_untested=True)
        return Outcome(Result.PASSED, has_run=bool(change.fields) and not missing)

    def _list_idle_components(self, controls: Object) -> list[str]:
        """Return the changed components that have pods here, but neither had nor have any there."""
        change, other = self.change, self.other
        own = list_counts(change.workload.kind, change.state.accepted.controls)
        theirs = [
            list_counts(other.kind, each)
            for each in (controls, other.state.accepted.controls if other.state is not None else controls)
        ]
        return [
            name
            for name in sorted(changed_components(other.kind, change.stable.text, change.revision.text))
            if 0 not in (own.get(name), own.get(WHOLE))
            and all(0 in (counts.get(name), counts.get(WHOLE)) for counts in theirs)
        ]

    def _list_shared_edits(self) -> set[Field]:
        """Return the fields that were changed by commits which edit only files that both pipelines read."""
        change = self.change
        own, repository = change.workload.pipeline, change.workload.pipeline.repository
        previous = change.stable
        fields: set[Field] = set()
        for revision in change.history.record(change.revision):
            if not change.stable.number < revision.number <= change.revision.number:
                continue
            commit = revision.commit
            is_later = commit != previous.commit and own.is_ancestor(previous.commit, commit)
            if is_later and self.other.pipeline.contains(commit):
                parent = repository.info(commit).parents[0]
                own_files = own.list_inputs(commit) - self.other.pipeline.list_inputs(commit)
                if all(repository.tree(commit, path) == repository.tree(parent, path) for path in own_files):
                    sides = (_read_values(change.workload, side) for side in (previous, revision))
                    fields |= compare_fields(*sides)
            previous = revision
        return fields


def _read_values(workload: WorkloadRecord, revision: Revision) -> FieldValues:
    """Read a revision as the source spells it, with the plain names of its ConfigMaps."""
    plain_names = {version.copy_name: version.name for version in revision.config_maps}
    return read_fields(workload.kind, rename_config_maps(revision.text, workload.key.namespace, plain_names))


def _is_complete(attempt: AttemptRecord) -> bool:
    return attempt.after is not None and attempt.after.stable == attempt.revision


def _is_rollback(attempt: AttemptRecord) -> bool:
    """Return whether an attempt returns, or has returned, to an earlier revision."""
    is_effective = _is_complete(attempt) or (attempt.after is None and not attempt.last.is_declined)
    return is_effective and (attempt.revision in attempt.first.stables or attempt.first.held is not None)


def _mark_undone(attempts: Iterable[AttemptRecord]) -> Iterator[tuple[AttemptRecord, bool]]:
    """Yield the attempts that are no rollbacks, newest first, and whether a rollback has undone each."""
    returned_to = ""
    for attempt in attempts:
        if _is_rollback(attempt):
            returned_to = returned_to or attempt.revision
            continue
        if _is_complete(attempt) and attempt.revision == returned_to:
            returned_to = ""
        yield attempt, bool(returned_to) and _is_complete(attempt)


def _judge_attempt(attempt: AttemptRecord) -> Outcome:
    state, after = attempt.last, attempt.after
    if (rejection := attempt.rejection) is not None:
        cause = single_line(rejection.said or rejection.unhealthy or attempt.reason)
        verb = "failed" if rejection.why == "failed" else "was aborted"
        return Outcome(Result.REJECTED, f"{verb} ({cause})" if cause else verb)
    rows = (
        (_is_complete(attempt), Result.PASSED, ""),
        (after is not None and after.held is not None, Result.REJECTED, "was rolled back"),
        (attempt.is_postponed, Result.PENDING, "waits for room"),
        (after is not None, Result.SKIPPED, ""),
        (state.has_failed_check, Result.FAILING, "has failed a check"),
        (state.is_declined, Result.PENDING, "was declined"),
        (state.candidate != attempt.revision, Result.PENDING, _NOT_STARTED),
    )
    outcomes = (Outcome(result, description) for matches, result, description in rows if matches)
    return next(outcomes, Outcome(Result.PENDING, f"is at step {state.published.step}"))
