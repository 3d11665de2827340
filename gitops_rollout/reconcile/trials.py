"""Find out how a change of one pipeline has fared in another one.

Revision ids differ between environments, but source commits do not. Two revisions *correspond* if one source
commit asks for both. The other pipeline's output branch records its attempts at corresponding revisions, and
the newest that passed or failed gives the result. A failure counts only if it concerns the same change.
Where each environment gets a commit of its own, equal values in the changed fields relate them instead.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property

from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WHOLE, Spec
from gitops_rollout.gates.text.rollback_notice import _describe_failure
from gitops_rollout.kinds.own_counts import list_counts
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.reconcile.pipeline_record import WorkloadRecord
from gitops_rollout.revision.changed_fields import Field, FieldValues, align_names, compare_fields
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
_EARLIER_ATTEMPTS = 10
"""How far another pipeline may be ahead for its attempts to be found by their values."""
_MAX_COMMITS = 50


@dataclass(frozen=True, slots=True)
class Outcome:
    result: Result
    description: str = ""
    """Worded to follow the name of the other workload."""
    has_run: bool = False
    """Whether the other workload has passed with the change, rather than being unaffected by it."""
    is_untested: bool = False
    """Whether the change was meant for the other workload too, but no pod there has run it."""
    is_stuck: bool = False
    """Whether a pending outcome will not change by itself."""

    @property
    def needs_decision(self) -> bool:
        return self.result is Result.REJECTED or self.is_untested or self.is_stuck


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
        return self.workload.read_values(self.revision)

    @cached_property
    def fields(self) -> frozenset[Field]:
        return compare_fields(self.workload.read_values(self.stable), self.values)


@dataclass
class Trial:
    """The course of a change in one workload of another pipeline."""

    change: Change
    other: WorkloadRecord
    _shared_commits: dict[str, str | None] = field(default_factory=dict, init=False)
    _values: dict[str, FieldValues | None] = field(default_factory=dict, init=False)

    @cached_property
    def outcome(self) -> Outcome:
        return self._judge_by_values() or self._judge_by_commits()

    def _judge_by_values(self) -> Outcome | None:
        """Find the newest attempt that brought each value, unless our commit gave it to both workloads."""
        change = self.change
        then = self._read_commit(change.commits[0]) or {}
        if all(then.get(own) == change.values.get(own) for own in change.fields):
            return None
        attempts = self.other.attempts_since(change.commits[0], _EARLIER_ATTEMPTS)
        unknown, passes = set(change.fields), []
        for attempt, outcome in _judge_attempts(attempts):
            brought = self._list_brought(attempt) & unknown
            if brought and outcome.result in FAILURES:
                return outcome
            if brought and (attempt.after is None or outcome.result is Result.PASSED):
                unknown -= brought
                passes.append(self._check_replicas(attempt) if outcome.result is Result.PASSED else outcome)
            if not unknown:
                return next(filter(None, passes), Outcome(Result.PASSED, has_run=True))
        return None

    def _judge_by_commits(self) -> Outcome:
        waiting = None
        is_retried = False
        for attempt, outcome in _judge_attempts(self._attempts):
            is_shared = self._find_shared_commit(attempt.revision, attempt.first) is not None
            if not is_shared and not self._list_brought(attempt):
                continue
            is_covered = self._covers_change(attempt.revision)
            if outcome.result is Result.PASSED and is_covered:
                return self._judge_pass(attempt.revision)
            if outcome.result in FAILURES and not is_retried and self._is_same_change(attempt):
                return outcome
            if attempt.after is None and is_covered and self._is_same_change(attempt):
                is_retried = True
            if waiting is None and is_shared and outcome.description:
                is_stuck = outcome.result is Result.REJECTED
                waiting = Outcome(Result.PENDING, outcome.description, is_stuck=is_stuck)
        if (stable := next(filter(self._covers_change, self._list_stables()), None)) is not None:
            return self._judge_pass(stable)
        return waiting or self._judge_unstarted()

    @cached_property
    def _attempts(self) -> list[AttemptRecord]:
        return list(self.other.attempts_since(self.change.commits[0], 1))

    def _list_stables(self) -> list[str]:
        """Return the stable revisions since our commit, unless a rollback puts them in doubt."""
        rollbacks = list(filter(_is_rollback, self._attempts))
        if self.other.state is None or any(attempt.after is None for attempt in rollbacks):
            return []
        former = (
            attempt.first.stable
            for attempt in self._attempts
            if self.other.pipeline.is_ancestor(self.change.commits[0], attempt.first.accepted.commit)
        )
        return [self.other.state.stable, *(() if rollbacks else former)]

    def _read_revision(self, name: str) -> FieldValues | None:
        if name not in self._values:
            revision = self.other.revision(name)
            values = self.other.read_values(revision) if revision is not None else None
            self._values[name] = values and align_names(values, self.change.values)
        return self._values[name]

    def _read_commit(self, commit: str) -> FieldValues | None:
        if commit not in self._values:
            values = self.other.values_at(commit)
            self._values[commit] = values and align_names(values, self.change.values)
        return self._values[commit]

    def _list_brought(self, attempt: AttemptRecord) -> set[Field]:
        """Return our changed fields that an attempt has changed to the same values."""
        old, new = self._read_revision(attempt.first.stable), self._read_revision(attempt.revision)
        if old is None or new is None:
            return set()
        change = self.change
        return {own for own in change.fields if old.get(own) != new.get(own) == change.values.get(own)}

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
        """Return whether a revision corresponds, and not because only its side was edited again."""
        commit = self._find_shared_commit(name)
        if commit is None:
            return False
        then, now = self._read_commit(self.change.commits[0]), self._read_commit(commit)
        if then is None or now is None:
            return True
        return all(now.get(own) in (then.get(own), self.change.values.get(own)) for own in self.change.fields)

    def _is_same_change(self, attempt: AttemptRecord) -> bool:
        """Return whether an attempt brought our change, and not only one of its own."""
        old, new = self._read_revision(attempt.first.stable), self._read_revision(attempt.revision)
        if old is None or new is None or self._list_brought(attempt):
            return True
        theirs = {each.path for each in compare_fields(old, new)}
        ours = {each.path for each in self.change.fields}
        may_overlap = not theirs or not ours or not theirs.isdisjoint(ours)
        return may_overlap and not self._covers_change(attempt.first.stable)

    def _judge_unstarted(self) -> Outcome:
        change, state = self.change, self.other.state
        if change.is_newest and self.other.key in self.other.pipeline.source.refused:
            return Outcome(Result.PENDING, "has a spec that is refused")
        if state is not None and self._find_shared_commit(state.stable) and state.offered is None:
            return Outcome(Result.PENDING, "has dropped this change", is_stuck=True)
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
        change = self.change
        commit = self._find_shared_commit(name) or ""
        completed = (each for each in self._attempts if each.revision == name and _is_complete(each))
        if untested := self._check_replicas(next(completed, None) or self.other.spec_at(commit)):
            return untested
        before, after = self._read_commit(change.stable.commit), self._read_commit(commit)
        if before is None or after is None:
            return Outcome(Result.PASSED)
        unchanged = change.fields - compare_fields(before, after)
        missing = {own for own in unchanged if after.get(own) != change.values.get(own)}
        if overridden := self._select_shared_edits(missing):
            names = first_few(sorted({own.path[-1] for own in overridden if own.path}))
            description = f"overrides or lacks the changed {names}, so this change has not run there"
            return Outcome(Result.PASSED, description, is_untested=True)
        return Outcome(Result.PASSED, has_run=bool(change.fields) and not missing)

    def _check_replicas(self, run: AttemptRecord | Spec | None) -> Outcome | None:
        """Object to changed components that have pods here, but had none in that run and have none there."""
        change, other = self.change, self.other
        if run is None or other.state is None:
            return None
        controls = run.controls if isinstance(run, Spec) else run.last.accepted.controls
        own = list_counts(change.workload.kind, change.state.accepted.controls)
        theirs = [list_counts(other.kind, each) for each in (controls, other.state.accepted.controls)]
        idle = [
            name
            for name in sorted(changed_components(other.kind, change.stable.text, change.revision.text))
            if 0 not in (own.get(name), own.get(WHOLE))
            and all(0 in (counts.get(name), counts.get(WHOLE)) for counts in theirs)
        ]
        description = f"has no replicas of {first_few(idle)}, so this change has not run there"
        return Outcome(Result.PASSED, description, is_untested=True) if idle else None

    def _select_shared_edits(self, fields: set[Field]) -> set[Field]:
        """Return the fields whose last commit edited only files that both pipelines read."""
        workload, other = self.change.workload, self.other.pipeline
        own, repository = workload.pipeline, workload.pipeline.repository
        commit = self.change.commits[:2][-1]
        unknown, shared = set(fields), set()
        for _ in range(_MAX_COMMITS):
            is_new = bool(unknown) and not own.is_ancestor(commit, self.change.stable.commit)
            parents = repository.info(commit).parents if is_new and own.contains(commit) else ()
            old, new = map(workload.values_at, (parents[0], commit)) if parents else (None, None)
            if old is None or new is None:
                break
            if (edited := unknown & compare_fields(old, new)) and other.contains(commit):
                own_files = own.list_inputs(commit) - other.list_inputs(commit)
                if all(
                    repository.tree(commit, path) == repository.tree(parents[0], path) for path in own_files
                ):
                    shared |= edited
            commit, unknown = parents[0], unknown - edited
        return shared


def _is_complete(attempt: AttemptRecord) -> bool:
    return attempt.after is not None and attempt.after.stable == attempt.revision


def _is_rollback(attempt: AttemptRecord) -> bool:
    """Return whether an attempt returns, or has returned, to an earlier revision."""
    is_effective = _is_complete(attempt) or (attempt.after is None and not attempt.last.is_declined)
    return is_effective and (attempt.revision in attempt.first.stables or attempt.first.held is not None)


def _judge_attempts(attempts: Iterable[AttemptRecord]) -> Iterator[tuple[AttemptRecord, Outcome]]:
    """Judge the attempts that are no rollbacks, newest first. One that a rollback has undone has failed."""
    returned_to = ""
    for attempt in attempts:
        if _is_rollback(attempt):
            returned_to = returned_to or attempt.revision
            continue
        if _is_complete(attempt) and attempt.revision == returned_to:
            returned_to = ""
        is_undone = bool(returned_to) and _is_complete(attempt)
        yield attempt, Outcome(Result.REJECTED, "was rolled back") if is_undone else _judge_attempt(attempt)


def _judge_attempt(attempt: AttemptRecord) -> Outcome:
    state, after = attempt.last, attempt.after
    if (rejection := attempt.rejection) is not None:
        has_failed = rejection.why == "failed"
        cause = single_line(_describe_failure(rejection) if has_failed else attempt.reason)
        verb = "failed" if has_failed else "was aborted"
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
