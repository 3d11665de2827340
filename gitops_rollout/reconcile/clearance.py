"""Decide whether the other pipelines let a revision roll out in this one.

The same change must have passed in each pipeline under `after`. If one of those has no counterpart, or has
not run the change, the pipelines before it are asked too. A failure of the change, or a person's veto, holds
it in all connected pipelines, except those before the one where that happened.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.pipeline_graph import After, list_earlier, list_watched
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import PlanInput
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.origin import find_origin
from gitops_rollout.planner.state.pipeline_order import Clearance
from gitops_rollout.planner.state.veto import Veto, VetoedValue
from gitops_rollout.reconcile.pipeline_record import PipelineRecord
from gitops_rollout.reconcile.shared_values import Change
from gitops_rollout.reconcile.trials import FAILURES, Outcome, Result, Trial, judge_veto
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.changed_fields import Field, FieldValues, describe_fields, pair_fields
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import Revision


@dataclass(frozen=True, slots=True)
class _Objection:
    """One pipeline's reason to hold a revision."""

    pipeline: str
    outcome: Outcome

    @property
    def cause(self) -> str:
        return f"{self.pipeline}/failed" if self.outcome.result in FAILURES else self.pipeline


@dataclass
class _Answers:
    """The other pipelines' answers about one revision."""

    outcomes: dict[str, list[Outcome]] = field(default_factory=dict)
    objections: list[_Objection] = field(default_factory=list)
    veto: str = ""
    untried: str = ""
    is_incomplete: bool = False


@dataclass
class ClearanceJudge:
    """Finds the clearances of one workload's revisions, in one pass."""

    inputs: PlanInput
    pipeline: str
    after: After
    read_record: Callable[[str], PipelineRecord]
    find_counterparts: Callable[[str], Sequence[WorkloadKey] | Outcome]
    """Returns the workloads of a pipeline to ask, or the outcome if it does not depend on them."""
    _answers: dict[tuple[str, str], _Answers] = field(default_factory=dict, init=False)

    def find_clearance(self, state: State, history: History, revision: Revision) -> Clearance:
        """Judge a newer revision than stable, or stable itself before its first publication."""
        if (state.stable, revision.id) not in self._answers:
            self._answers[state.stable, revision.id] = self._collect_answers(state, history, revision)
        answers = self._answers[state.stable, revision.id]
        cleared = Clearance(veto=answers.veto, untried=answers.untried, is_incomplete=answers.is_incomplete)
        objections = [objection for objection in answers.objections if _applies(objection, state, revision)]
        if not objections:
            return cleared
        failures = [objection for objection in objections if objection.outcome.result in FAILURES]
        shown = {objection.pipeline: objection.outcome.description for objection in failures or objections}
        message = "; ".join(f"{name}, {reason}" for name, reason in shown.items())
        outcomes = [objection.outcome for objection in objections]
        return replace(
            cleared,
            hold=Hold(HoldKind.ENVIRONMENT, message, tuple(shown)),
            causes=tuple(dict.fromkeys(objection.cause for objection in objections)),
            is_rejected=bool(failures),
            is_skipped=any(outcome.result is Result.SKIPPED for outcome in outcomes),
            needs_decision=any(outcome.needs_decision for outcome in outcomes),
        )

    def _collect_answers(self, state: State, history: History, revision: Revision) -> _Answers:
        watched = list_watched(self.after, self.pipeline)
        answers = _Answers()
        if not watched:
            return answers
        try:
            change = self._describe_change(state, history, revision)
            for name in watched:
                answers.outcomes[name] = self._ask(name, change, answers)
        except RolloutError as error:
            unreadable = Outcome(Result.PENDING, describe_unreadable(error))
            answers = _Answers({name: [unreadable] for name in watched}, is_incomplete=True)
        else:
            answers.untried = self._describe_untried(change, answers)
        for name, outcomes in answers.outcomes.items():
            answers.objections += (_Objection(name, found) for found in outcomes if found.result in FAILURES)
        earlier = (answers.outcomes[name] for name in list_earlier(self.after, self.pipeline))
        tested = {own for outcomes in earlier for outcome in outcomes for own in outcome.tested}
        answers.objections += _require_passes(self.after, self.pipeline, answers.outcomes, tested)
        return answers

    def _describe_untried(self, change: Change, answers: _Answers) -> str:
        """Name the changed fields that have run nowhere else, although the workload follows another one."""
        earlier = (self.find_counterparts(name) for name in list_earlier(self.after, self.pipeline))
        if all(isinstance(found, Outcome) or not found for found in earlier):
            return ""
        outcomes = [outcome for found in answers.outcomes.values() for outcome in found]
        return describe_fields(change.fields.difference(*(outcome.tested for outcome in outcomes)))

    def _describe_change(self, state: State, history: History, revision: Revision) -> Change:
        inputs = self.inputs
        workload = self.read_record(self.pipeline).workload(inputs.key)
        is_newest = workload.asks_for(inputs.source_commit, revision)
        origin = find_origin(state, revision)
        pending = (state.offered, state.candidate, *(entry.revision for entry in state.queued))
        is_recorded = revision.id in (state.stable, *pending)
        earlier = (origin.commit, origin.head) if is_recorded else (inputs.find_change(),)
        # A force push may have removed them.
        commits = [commit for commit in earlier if workload.pipeline.contains(commit)]
        if is_newest:
            commits.append(inputs.source_commit)
        unique = tuple(dict.fromkeys(commits or [origin.head]))
        return Change(workload, state, history, revision, unique, is_newest)

    def _ask(self, name: str, change: Change, answers: _Answers) -> list[Outcome]:
        """Return the outcome in each counterpart, with a description that follows the pipeline's name."""
        counterparts = self.find_counterparts(name)
        if isinstance(counterparts, Outcome):
            answers.is_incomplete |= counterparts.result is not Result.PASSED
            return [counterparts]
        record = self.read_record(name)
        absence = None
        if not any(map(change.workload.pipeline.contains, change.commits)):
            absence = Outcome(Result.SKIPPED, "as a force push has removed this change's commit")
        elif not any(map(record.contains, change.commits)):
            absence = Outcome(
                Result.PENDING, f"whose source does not hold commit {change.commits[-1][:10]} yet"
            )
        outcomes = []
        for key in counterparts:
            trial = Trial(change, record.workload(key))
            holding, later = _list_vetoes(trial)
            if later and not answers.veto:
                answers.veto = later[0].describe(name)
            if absence is not None and not holding:
                continue
            outcome = judge_veto(holding[0]) if holding else trial.outcome
            if later and not holding and outcome.veto is not None:  # a person here decides if it is a fix
                outcome = Outcome(Result.PENDING, outcome.description, is_stuck=not _awaits_merge(trial))
            outcomes.append(replace(outcome, description=f"where {workload_ref(key)} {outcome.description}"))
        return outcomes or [absence] if absence is not None else outcomes


def _awaits_merge(trial: Trial) -> bool:
    return trial.other.state is not None and trial.other.state.vetoedOffer is not None


def _list_vetoes(trial: Trial) -> tuple[list[Veto], list[Veto]]:
    """Return the other workload's vetoes of a change: those after its commit, and those before it."""
    change = trial.change
    holding: list[Veto] = []
    earlier: list[Veto] = []
    for recorded in reversed(trial.other.state.vetoes if trial.other.state is not None else ()):
        renamed = _rename_fields(recorded, trial)
        veto = renamed.narrow(value for value in renamed.values if _keeps(trial, renamed, value))
        if veto is not None:
            is_fix = not change.is_first and _may_be_fix(trial, veto)
            (earlier if is_fix else holding).append(veto)
    return holding, earlier


def _rename_fields(veto: Veto, trial: Trial) -> Veto:
    """Rename the components and containers in another pipeline's veto to those of this workload."""
    revision = trial.other.revision(veto.revision)
    theirs = [*(trial.other.read_values(revision) if revision is not None else ()), *veto.fields]
    return veto.with_fields(pair_fields(theirs, trial.change.values))


def _translate(trial: Trial) -> FieldValues:
    values = {**trial.change.values, **trial.shared.translation.values}
    return {own: value for own, value in values.items() if value is not None}


def _keeps(trial: Trial, veto: Veto, value: VetoedValue) -> bool:
    """Return whether a change has a rejected value that no person has let through in a fix."""
    change = trial.change
    has_value = value.is_in(change.values) or value.is_in(_translate(trial))
    if change.is_first:  # it has no stable, so the other workload's counts
        stable = trial.other.state.stable if trial.other.state is not None else veto.revision
        is_accepted = veto.completed or stable != veto.revision
        if is_accepted and value.is_in(trial.shared.read_revision(stable) or {}):
            return False
        # The removed field may have been the other workload's own.
        return has_value and (not value.is_removal or veto.matches(change.values))
    if value.is_in(change.values, change.stable_values):
        return True
    if not has_value or not value.is_in(change.stable_values):
        return has_value
    former = filter(None, map(change.history.get, change.state.stables))
    has_introduced = any(not value.is_in(change.workload.read_values(revision)) for revision in former)
    return has_introduced and not veto.completed and not _is_later(trial, change.stable.commit, veto)


def _may_be_fix(trial: Trial, veto: Veto) -> bool:
    """Return whether the change came after a veto. Merely adding our workload to the source fixes nothing."""
    change = trial.change
    if not _is_later(trial, change.commits[0], veto):
        return False
    is_added = change.workload.values_at(veto.commit) is None
    return not is_added or trial.shared.read_commit(veto.commit) != trial.shared.asked


def _is_later(trial: Trial, commit: str, veto: Veto) -> bool:
    """Return whether a commit is known to have come after a veto."""
    is_known = bool(veto.commit) and trial.change.workload.pipeline.contains(commit)
    return is_known and not trial.other.pipeline.is_ancestor(commit, veto.commit)


def describe_unreadable(error: RolloutError) -> str:
    return f"which cannot be read now: {error}"


def _require_passes(
    after: After, follower: str, outcomes: Mapping[str, Sequence[Outcome]], tested: Set[Field]
) -> Iterator[_Objection]:
    """Yield the objections of a pipeline's predecessors. `tested` has the fields that any of them has run."""
    for name in after.get(follower, ()):
        found = outcomes[name]
        if unfinished := [outcome for outcome in found if outcome.result is not Result.PASSED]:
            yield _Objection(name, unfinished[0])
        elif not any(outcome.has_run for outcome in found):
            objections = list(_require_passes(after, name, outcomes, tested))
            yield from objections or (
                _Objection(name, outcome) for outcome in found if not outcome.untested <= tested
            )


def _applies(objection: _Objection, state: State, revision: Revision) -> bool:
    promoted = state.approvals.promotion
    if promoted is not None and revision.id == state.offered and objection.cause in promoted.pipelines:
        return False
    if revision.id != state.candidate:
        return True
    # Two pipelines whose checks have failed must not wait for each other.
    if objection.outcome.result is Result.FAILING:
        return not state.has_failed_check
    # It was cleared when it started.
    return objection.outcome.result is not Result.SKIPPED and not objection.outcome.is_untested
