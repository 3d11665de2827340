"""Decide whether the other pipelines let a revision roll out in this one.

The same change must have passed in each pipeline under `after`. If one of those has no counterpart, or has
not run the change, the pipelines before it are asked too. A failure of the change holds it in all connected
pipelines, except those before the one where it failed.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.pipeline_graph import After, list_earlier, list_watched
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import RolloutError
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.reconcile.pipeline_record import PipelineRecord
from gitops_rollout.reconcile.trials import FAILURES, Change, Outcome, Result, Trial
from gitops_rollout.revision.history import History
from gitops_rollout.revision.record import Revision
from gitops_rollout.rollout.state.inputs import PlanInput
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.origin import find_origin
from gitops_rollout.rollout.state.pipeline_order import Clearance


@dataclass(frozen=True, slots=True)
class _Objection:
    """One pipeline's reason to hold a revision."""

    pipeline: str
    outcome: Outcome

    @property
    def cause(self) -> str:
        return f"{self.pipeline}/failed" if self.outcome.result in FAILURES else self.pipeline


@dataclass
class ClearanceJudge:
    """Finds the clearances of one workload's revisions, in one pass."""

    inputs: PlanInput
    pipeline: str
    after: After
    read_record: Callable[[str], PipelineRecord]
    find_counterparts: Callable[[str], Sequence[WorkloadKey] | Outcome]
    """Returns the workloads of a pipeline to ask, or the outcome if it does not depend on them."""
    _objections: dict[tuple[str, str], list[_Objection]] = field(default_factory=dict, init=False)

    def find_clearance(self, state: State, history: History, revision: Revision) -> Clearance:
        if (state.stable, revision.id) not in self._objections:
            self._objections[state.stable, revision.id] = self._list_objections(state, history, revision)
        known = self._objections[state.stable, revision.id]
        objections = [objection for objection in known if _applies(objection, state, revision)]
        if not objections:
            return Clearance()
        failures = [objection for objection in objections if objection.outcome.result in FAILURES]
        shown = {objection.pipeline: objection.outcome.description for objection in failures or objections}
        message = "; ".join(f"{name}, {reason}" for name, reason in shown.items())
        outcomes = [objection.outcome for objection in objections]
        return Clearance(
            Hold(HoldKind.ENVIRONMENT, message, tuple(shown)),
            tuple(dict.fromkeys(objection.cause for objection in objections)),
            is_rejected=bool(failures),
            is_skipped=any(outcome.result is Result.SKIPPED for outcome in outcomes),
            needs_decision=any(outcome.needs_decision for outcome in outcomes),
        )

    def _list_objections(self, state: State, history: History, revision: Revision) -> list[_Objection]:
        watched = list_watched(self.after, self.pipeline)
        try:
            change = self._describe_change(state, history, revision) if watched else None
            outcomes = {name: self._ask(name, change) for name in watched if change is not None}
        except RolloutError as error:
            unreadable = Outcome(Result.PENDING, describe_unreadable(error))
            outcomes = {name: [unreadable] for name in watched}
        failures = [
            _Objection(name, outcome)
            for name, found in outcomes.items()
            for outcome in found
            if outcome.result in FAILURES
        ]
        return [*failures, *_require_passes(self.after, self.pipeline, outcomes)]

    def _describe_change(self, state: State, history: History, revision: Revision) -> Change:
        inputs = self.inputs
        workload = self.read_record(self.pipeline).workload(inputs.key)
        is_newest = workload.asks_for(inputs.source_commit, revision)
        origin = find_origin(state, revision)
        pending = (state.offered, state.candidate, *(entry.revision for entry in state.queued))
        earlier = (origin.commit, origin.head) if revision.id in pending else (inputs.find_change(),)
        # A force push may have removed them.
        commits = [commit for commit in earlier if workload.pipeline.contains(commit)]
        if is_newest:
            commits.append(inputs.source_commit)
        unique = tuple(dict.fromkeys(commits or [origin.head]))
        return Change(workload, state, history, revision, unique, is_newest)

    def _ask(self, name: str, change: Change) -> list[Outcome]:
        """Return the outcome in each counterpart, with a description that follows the pipeline's name."""
        counterparts = self.find_counterparts(name)
        if isinstance(counterparts, Outcome):
            return [counterparts]
        record = self.read_record(name)
        if not any(map(change.workload.pipeline.contains, change.commits)):
            return [Outcome(Result.SKIPPED, "as a force push has removed this change's commit")]
        if not any(map(record.contains, change.commits)):
            message = f"whose source does not hold commit {change.commits[-1][:10]} yet"
            return [Outcome(Result.PENDING, message)]
        outcomes = []
        for key in counterparts:
            outcome = Trial(change, record.workload(key)).outcome
            outcomes.append(replace(outcome, description=f"where {workload_ref(key)} {outcome.description}"))
        return outcomes


def describe_unreadable(error: RolloutError) -> str:
    return f"which cannot be read now: {error}"


def _require_passes(
    after: After, follower: str, outcomes: Mapping[str, Sequence[Outcome]]
) -> Iterator[_Objection]:
    """Yield the objections of a pipeline's predecessors."""
    for name in after.get(follower, ()):
        found = outcomes[name]
        if unfinished := [outcome for outcome in found if outcome.result is not Result.PASSED]:
            yield _Objection(name, unfinished[0])
        elif not any(outcome.has_run for outcome in found):
            objections = list(_require_passes(after, name, outcomes))
            earlier = (outcome for other in list_earlier(after, name) for outcome in outcomes[other])
            if not objections and not any(outcome.has_run for outcome in earlier):
                objections = [_Objection(name, outcome) for outcome in found if outcome.is_untested]
            yield from objections


def _applies(objection: _Objection, state: State, revision: Revision) -> bool:
    promoted = state.approvals.promotion
    if promoted is not None and revision.id == state.offered and objection.cause in promoted.pipelines:
        return False
    if revision.id != state.candidate:
        return True
    # Two pipelines whose checks have failed must not wait for each other.
    if objection.outcome.result is Result.FAILING:
        return not state.has_failed_check
    return objection.outcome.result is not Result.SKIPPED  # it had passed when it started
