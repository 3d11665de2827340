"""Find out how a change of one pipeline has fared in another one.

`shared_values` says which values the other workload must have run. Its output branch records its rollouts,
and the newest one with those values gives the result. A failure counts even if it had only some of them,
because nobody knows which was at fault.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import cached_property

from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.output.attempts import AttemptRecord
from gitops_rollout.output.gates.text.rollback_notice import describe_failure
from gitops_rollout.planner.state.check_verdict import single_line
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.veto import Veto
from gitops_rollout.reconcile.pipeline_record import WorkloadRecord
from gitops_rollout.reconcile.shared_values import Change, SharedValues
from gitops_rollout.workloads.own_counts import list_counts
from gitops_rollout.workloads.revisions.changed_fields import (
    Field,
    FieldValues,
    compare_fields,
    describe_fields,
)
from gitops_rollout.workloads.revisions.spellings import Value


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
    """Whether the other workload has passed with the whole change, rather than being unaffected by it."""
    is_untested: bool = False
    """Whether the change was meant for the other workload too, but no pod there has run it."""
    is_stuck: bool = False
    """Whether a pending outcome will not change by itself."""
    tested: frozenset[Field] = frozenset()
    untested: frozenset[Field] = frozenset()
    """The changed fields that pods have run there, and those that `is_untested` refers to."""
    veto: Veto | None = None
    """Set if a person's decision is the cause of a rejection."""

    @property
    def needs_decision(self) -> bool:
        return self.result is Result.REJECTED or self.is_untested or self.is_stuck


@dataclass(frozen=True, slots=True)
class _Run:
    """One attempt of the other workload, or the revision that was stable before the oldest."""

    revision: str
    stable: str
    """The revision that it was to replace."""
    outcome: Outcome
    state: State


@dataclass
class Trial:
    """The course of a change in one workload of another pipeline."""

    change: Change
    other: WorkloadRecord
    shared: SharedValues = field(init=False)

    def __post_init__(self) -> None:
        self.shared = SharedValues(self.change, self.other)

    @cached_property
    def outcome(self) -> Outcome:
        if self.other.state is None:
            return self._judge_unstarted({})
        translation = self.shared.translation
        outcomes = [self._judge_separate(own, value) for own, value in sorted(translation.separate.items())]
        if translation.joint:
            outcomes.append(self._judge_joint(translation.joint))
        if translation.overridden:
            cause = f"overrides or lacks the changed {describe_fields(translation.overridden)}"
            outcomes.append(_untested(f"{cause}, so this change has not run there", translation.overridden))
        worst = max(outcomes, key=lambda found: (found.result.value, found.is_untested), default=None)
        if worst is not None and worst.result is not Result.PASSED:
            return worst
        tested = self.change.fields.intersection(own for found in outcomes for own in found.tested)
        untested = frozenset(own for found in outcomes for own in found.untested)
        has_run = bool(tested) and tested == self.change.fields
        return replace(worst or Outcome(Result.PASSED), has_run=has_run, tested=tested, untested=untested)

    def _judge_joint(self, values: Mapping[Field, Value]) -> Outcome:
        runs = self._list_runs(self.other.attempts_since(self.change.commits[0], 1))
        return self._search(runs, values, self.change.later_fields) or self._judge_unstarted(values)

    def _judge_separate(self, own: Field, value: Value) -> Outcome:
        if outcome := self._search(self._list_runs(self.shared.past_attempts), {own: value}):
            return outcome
        if _has_values(self.shared.newest, {own: value}):
            return self._judge_unstarted({own: value})
        return _untested(f"has not passed the new {describe_fields([own])}", [own])

    def _search(
        self, runs: Iterable[_Run], values: Mapping[Field, Value], later_fields: Iterable[Field] = ()
    ) -> Outcome | None:
        """Return the result of the newest run that has failed with any of the values, or has them all.

        An unfinished `rollback` does not hide that its target has passed before.
        """
        returning = None
        for run in runs:
            old = self.shared.read_revision(run.stable)
            new = self.shared.read_revision(run.revision)
            if run.outcome.result in FAILURES:
                if self._shares_fault(old, new, values):
                    return returning or run.outcome
            elif run.outcome.result is not Result.SKIPPED and self._is_ours(new, values, later_fields):
                if run.outcome.result is Result.PASSED:
                    return self._check_replicas(run, values)
                if self._is_ours(old, values, later_fields):
                    continue  # it is trying something else
                if run.state.held is None:
                    return returning or run.outcome
                returning = returning or run.outcome
        return returning

    def _is_ours(
        self, found: FieldValues | None, values: Mapping[Field, Value], later_fields: Iterable[Field]
    ) -> bool:
        """Return whether a revision has the values, and no later change, which may be what lets it pass."""
        asked = self.shared.asked or {}
        return (
            found is not None
            and _has_values(found, values)
            and all(found.get(own) in (asked.get(own), self.change.values.get(own)) for own in later_fields)
        )

    def _shares_fault(
        self, old: FieldValues | None, new: FieldValues | None, values: Mapping[Field, Value]
    ) -> bool:
        """Return whether a failed run brought one of the values, and we replace none of its others."""
        if old is None or new is None:
            return False
        brought = compare_fields(old, new)
        ours = self.shared.translation.values
        return any(own in brought and new.get(own) == value for own, value in values.items()) and all(
            ours.get(own, new.get(own)) == new.get(own) for own in brought
        )

    def _judge_unstarted(self, values: Mapping[Field, Value]) -> Outcome:
        change = self.change
        state = self.other.state
        if change.is_newest and self.other.key in self.other.pipeline.source.refused:
            return Outcome(Result.PENDING, "has a spec that is refused")
        if state is None:
            return Outcome(Result.PENDING, "is not published yet")
        queued = (self.shared.read_revision(entry.revision) for entry in state.queued)
        if any(self._is_ours(found, values, change.later_fields) for found in (self.shared.newest, *queued)):
            return Outcome(Result.PENDING, _NOT_STARTED)
        if change.is_newest:
            return Outcome(Result.PENDING, "has dropped this change", is_stuck=True)
        return Outcome(Result.SKIPPED, "has skipped this change")

    def _check_replicas(self, run: _Run, values: Iterable[Field]) -> Outcome:
        """Object to changed components that have pods here, but had none in that run and have none there."""
        change = self.change
        fields = change.fields.intersection(values)
        own = list_counts(change.workload.kind, change.state.accepted.controls)
        states = (run.state, self.other.state or run.state)
        theirs = [list_counts(self.other.kind, state.accepted.controls) for state in states]
        idle = {
            name
            for name in {changed.component for changed in fields} - {""}
            if 0 not in (own.get(name), own.get(WHOLE))
            and all(0 in (counts.get(name), counts.get(WHOLE)) for counts in theirs)
        }
        # Where both only begin, the workload may be running here already, and has no other revision.
        if not idle or (change.is_first and run.revision == run.stable and not run.state.stables):
            return Outcome(Result.PASSED, tested=fields)
        untested = {changed for changed in fields if changed.component in idle}
        description = f"has no replicas of {first_few(sorted(idle))}, so this change has not run there"
        return replace(_untested(description, untested), tested=fields - untested)

    def _list_runs(self, attempts: Iterable[AttemptRecord]) -> Iterator[_Run]:
        """Judge the attempts, newest first. A revision that a later rollback has undone has failed."""
        current = self.other.state
        if current is None:
            return
        oldest = current
        returned_to = ""
        for attempt in attempts:
            oldest = attempt.first
            if _is_complete(attempt) and attempt.revision == returned_to:
                returned_to = ""
            outcome = _judge_attempt(attempt, current, is_undone=bool(returned_to))
            yield _Run(attempt.revision, attempt.first.stable, outcome, attempt.last)
            if _is_rollback(attempt):
                returned_to = returned_to or attempt.revision
        if returned_to in ("", oldest.stable) and current.veto_of(oldest.stable) is None:
            yield _Run(oldest.stable, oldest.stable, Outcome(Result.PASSED), oldest)


def judge_veto(veto: Veto) -> Outcome:
    cause = f" ({veto.reason})" if veto.reason else ""
    return Outcome(Result.REJECTED, f"{veto.outcome}{cause}", veto=veto)


def _has_values(found: FieldValues | None, values: Mapping[Field, Value]) -> bool:
    return found is not None and all(found.get(own) == value for own, value in values.items())


def _untested(description: str, fields: Iterable[Field]) -> Outcome:
    return Outcome(Result.PASSED, description, is_untested=True, untested=frozenset(fields))


def _is_complete(attempt: AttemptRecord) -> bool:
    return attempt.after is not None and attempt.after.stable == attempt.revision


def _is_rollback(attempt: AttemptRecord) -> bool:
    """Return whether an attempt returns, or has returned, to an earlier revision."""
    is_effective = _is_complete(attempt) or (attempt.after is None and not attempt.last.is_declined)
    return is_effective and (attempt.revision in attempt.first.stables or attempt.first.held is not None)


def _judge_attempt(attempt: AttemptRecord, current: State, *, is_undone: bool) -> Outcome:
    state = attempt.last
    after = attempt.after
    veto = current.veto_of(attempt.revision)
    if veto is not None and state.attempt <= veto.attempt:
        return judge_veto(veto)
    if is_undone and _is_complete(attempt):
        return Outcome(Result.REJECTED, "was rolled back")
    if (rejection := attempt.rejection) is not None and attempt.revision not in state.stables:
        has_failed = rejection.why == "failed"
        if not has_failed and (after or state).veto_of(attempt.revision) is not None:
            return Outcome(Result.SKIPPED)  # a person has lifted the veto
        cause = single_line(describe_failure(rejection) if has_failed else attempt.reason)
        verb = "failed" if has_failed else "was aborted"
        return Outcome(Result.REJECTED, f"{verb} ({cause})" if cause else verb)
    # Before 0.6.0, a `rollback` during a rollout recorded no veto.
    is_taken_back = after is not None and after.held is not None and not after.vetoes
    awaits_person = state.candidate != attempt.revision and state.vetoedOffer is not None
    rows = (
        (_is_complete(attempt), Result.PASSED, ""),
        (is_taken_back, Result.REJECTED, "was rolled back"),
        (after is not None and after.is_unjudged, Result.PENDING, "could not be judged"),
        (attempt.is_postponed, Result.PENDING, "waits for room"),
        (after is not None or awaits_person, Result.SKIPPED, ""),
        (state.has_failed_check, Result.FAILING, "has failed a check"),
        (state.is_declined, Result.PENDING, "was declined"),
        (state.candidate != attempt.revision, Result.PENDING, _NOT_STARTED),
    )
    outcomes = (Outcome(result, description) for matches, result, description in rows if matches)
    return next(outcomes, Outcome(Result.PENDING, f"is at step {state.published.step}"))
