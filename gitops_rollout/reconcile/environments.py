"""Hold a rollout for the other pipelines that `after` in the settings connects with this one.

This module finds a workload's counterpart in each of them, by `source.counterparts`, and lets the planner ask
`clearance` about its revisions. Rollbacks and aborts never wait for another environment.

A workload without a counterpart is not held, because it may exist in this environment only. It gets a
warning instead, until its annotation says so. It is held wherever a counterpart may merely be out of sight,
as in a file that cannot be read.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.pipeline_graph import list_earlier, list_watched
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.plan import Plan, plan
from gitops_rollout.planner.state.gate import REPLICAS, targets_former_stable
from gitops_rollout.planner.state.inputs import PlanInput, PublishedState
from gitops_rollout.planner.state.pipeline_order import Clearance, PipelineOrder
from gitops_rollout.reconcile.clearance import ClearanceJudge, describe_unreadable
from gitops_rollout.reconcile.pipeline_record import PipelineRecord, WorkloadRecord
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.reasons import Reason
from gitops_rollout.reconcile.report.workload_status import Tense, status_of
from gitops_rollout.reconcile.snapshot import RemoteRefs, list_workloads
from gitops_rollout.reconcile.trials import Outcome, Result
from gitops_rollout.source.counterparts import (
    COUNTERPART_ANNOTATION,
    NamedCounterparts,
    has_similar_name,
    infer_counterparts,
)
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.workloads.registry import workload_ref

COUNTERPART_UNKNOWN = "COUNTERPART_UNKNOWN"


@dataclass(frozen=True)
class Environment:
    """The current status of an earlier pipeline."""

    report: Report
    contains_commit: bool
    """Whether that pipeline's source commit includes the commit being rolled out here."""
    source: Source | None = None
    """That pipeline's source. Without it, counterparts are found by their names alone."""

    @cached_property
    def workloads(self) -> Mapping[WorkloadKey, WorkloadReport]:
        return {workload.key: workload for workload in self.report.workloads}

    @cached_property
    def files(self) -> Mapping[WorkloadKey, str]:
        """The file or chart that defines each workload; empty if that is unknown."""
        return {key: _origin(self.source, key) for key in self.workloads}

    def may_hide(self, kind: str) -> bool:
        """Return whether a workload of this kind may come from a file or chart without that being known."""
        source = self.source
        return source is not None and (
            source.may_hide(kind) or any(key.kind == kind for key in source.refused)
        )


ReadEnvironment = Callable[[str, str, datetime], Environment]
"""Reads a pipeline's status, given its name, our source commit and the time. May raise RolloutError."""


@dataclass(frozen=True, slots=True)
class Counterparts:
    """The workloads of one earlier pipeline that a workload follows."""

    keys: Sequence[WorkloadKey] = ()
    obstacle: str = ""
    """Why they cannot be determined, worded to follow the pipeline's name. It holds the rollout."""
    warning: Problem | None = None
    """Set if none was found, or only doubtful ones."""
    is_unreadable: bool = False


@dataclass
class EarlierEnvironments:
    """The pipelines that must roll out first. Each is read at most once per pass and commit."""

    names: Sequence[str] = ()
    read_status: ReadEnvironment | None = None
    _statuses: dict[tuple[str, str], Environment | str] = field(default_factory=dict)
    """The status by pipeline name and commit, or a message saying why it could not be read."""
    pipeline: str = ""
    """The name of the pipeline that waits."""
    after: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The setting `after` of every pipeline."""
    read_record: Callable[[str], PipelineRecord] | None = None
    """Reads a pipeline from Git alone, and may raise RolloutError. Without it, `read_status` has to do."""
    read_heads: Callable[[Sequence[str], RemoteRefs], str | None] = lambda _names, _refs: None
    """Returns a version of these pipelines' settings and branches; None if one cannot be read."""
    _records: dict[str, Environment | str] = field(default_factory=dict, init=False)

    def read_version(self, own: RemoteRefs) -> str | None:
        """Return a text that changes with everything that a rollout reads from other pipelines."""
        watched = list_watched(self._graph, self.pipeline)
        return self.read_heads(watched, own) if watched else ""

    def add_order(self, inputs: PlanInput, source: Source | None) -> PlanInput:
        """Let the planner ask about each of a workload's revisions."""
        is_followed = any(self.pipeline in earlier for earlier in self.after.values())
        if inputs.desired.order is not None or not (self.names or is_followed):
            return inputs
        subject = (inputs.key, inputs.source_commit, inputs.now, source)

        def find_keys(name: str) -> Sequence[WorkloadKey] | Outcome:
            found = self.find_counterparts(name, *subject)
            if found.obstacle:
                return Outcome(Result.PENDING, found.obstacle)
            # Without a warning, the annotation says that there is none.
            return found.keys if found.keys or found.warning else Outcome(Result.PASSED)

        def ask_status(*_: object) -> Clearance:
            hold = self.find_hold(*subject)
            return Clearance(hold, hold.subject if hold else ())

        order = PipelineOrder(ask_status, has_predecessors=bool(self.names))
        if self.read_record is not None:
            judge = ClearanceJudge(inputs, self.pipeline, self._graph, self.read_record, find_keys)
            order = replace(order, find_clearance=judge.find_clearance)
        return replace(inputs, desired=replace(inputs.desired, order=order))

    def plan_workload(
        self,
        inputs: PlanInput,
        published: PublishedState,
        precomputed: Plan | None = None,
        source: Source | None = None,
    ) -> Plan:
        """Plan a workload, holding back the revisions that other pipelines have not cleared.

        `precomputed` is the plan for `inputs`, if the caller already has it.
        """
        ordered = self.add_order(inputs, source)
        planned = (precomputed if ordered is inputs else None) or plan(ordered, published)
        state = planned.state
        # The source's revision may take the place of a rollback's first gate, once it is cleared.
        may_follow = state.held is not None and state.offered not in (None, state.candidate)
        if may_follow and self.names and self.read_status is not None:
            planned = replace(planned, polls_pipelines=True)
        is_pending = state.queued or (state.offered is not None and not targets_former_stable(state))
        watched = list_watched(self._graph, self.pipeline) if is_pending and not planned.blocked else []
        if not watched:
            return planned
        subject = (inputs.key, inputs.source_commit, inputs.now, source)
        found = {name: self.find_counterparts(name, *subject) for name in watched}
        # A workload that only some regions have still follows staging.
        follows = any(found[name].keys for name in list_earlier(self._graph, self.pipeline))
        warnings = [found[name].warning for name in self.names if found[name].keys or not follows]
        if unread := [name for name in watched if name not in self.names and found[name].is_unreadable]:
            message = f"{first_few(unread)} cannot be read, so a failure there would not hold this rollout"
            warnings.append(Problem(code=COUNTERPART_UNKNOWN, message=message))
        matched = tuple(
            (name, each.keys[0]) for name, each in found.items() if each.keys and not each.warning
        )
        planned = replace(planned, notes=(*planned.notes, *filter(None, warnings)), counterparts=matched)
        # Keep polling: events in other pipelines close a gate or clear a revision, but move none of our refs.
        may_change = (planned.gate_to_open or state.queued) and self.read_status is not None
        return replace(planned, polls_pipelines=True) if may_change else planned

    def list_earlier_counterparts(self, inputs: PlanInput, source: Source) -> list[WorkloadRecord]:
        """Return a workload's counterparts in all pipelines before this one. May raise RolloutError."""
        subject = (inputs.key, inputs.source_commit, inputs.now, source)
        return [
            self.read_record(name).workload(key)
            for name in sorted(list_earlier(self._graph, self.pipeline))
            if self.read_record is not None
            for key in self.find_counterparts(name, *subject).keys
        ]

    @cached_property
    def _graph(self) -> Mapping[str, Sequence[str]]:
        return {**self.after, self.pipeline: self.names}

    def find_hold(self, key: WorkloadKey, commit: str, now: datetime, source: Source | None) -> Hold | None:
        """Return a hold unless the earlier pipelines are stable at a commit. A pass asks by revision."""
        reasons = {
            name: reason
            for name in self.names
            for reason in self._reasons_to_wait_for(name, key, commit, now, source)
        }
        message = "; ".join(f"{name}, {reason}" for name, reason in reasons.items())
        return Hold(HoldKind.ENVIRONMENT, message, tuple(reasons)) if reasons else None

    def find_counterparts(
        self, name: str, key: WorkloadKey, commit: str, now: datetime, source: Source | None
    ) -> Counterparts:
        """Find the workloads of the pipeline `name` that the workload `key` of `source` follows."""
        try:
            named = _named_counterparts(source, key, name)
        except ValueError as error:
            return Counterparts(obstacle=f"because {COUNTERPART_ANNOTATION} cannot be read: {error}")
        if named == ():
            return Counterparts()
        environment = self._list_workloads(name, commit, now)
        if isinstance(environment, str):
            return Counterparts(obstacle=environment, is_unreadable=True)
        missing = [workload_ref(other) for other in named or () if other not in environment.workloads]
        is_for_others = missing and (
            name not in self.names or self._has_earlier(name, named or (), commit, now)
        )
        if named is None or is_for_others:
            return self._infer_counterparts(name, environment, key, source)
        if missing:
            return Counterparts(obstacle=f"which has no {missing[0]}: correct {COUNTERPART_ANNOTATION}")
        return Counterparts(named)

    def _has_earlier(self, name: str, keys: Sequence[WorkloadKey], commit: str, now: datetime) -> bool:
        """Return whether a pipeline before `name` has these workloads. A shared base then means those."""
        earlier = (self._list_workloads(other, commit, now) for other in list_earlier(self._graph, name))
        return any(isinstance(found, Environment) and found.workloads.keys() >= {*keys} for found in earlier)

    def _infer_counterparts(
        self, name: str, environment: Environment, key: WorkloadKey, source: Source | None
    ) -> Counterparts:
        keys = infer_counterparts(key, _origin(source, key), environment.files, (name, self.pipeline))
        # The annotation of a spec that is refused or missing is unknown.
        if key not in keys and source is not None and key not in source.specs:
            return Counterparts(obstacle="whose counterpart is unknown until this spec is accepted again")
        if len(keys) == 1 and has_similar_name(key, keys[0]):
            return Counterparts(keys)
        if environment.may_hide(key.kind):
            return Counterparts(
                obstacle="whose source is partly unreadable and may hold the counterpart: repair it, or "
                f'annotate this workload with {COUNTERPART_ANNOTATION} (a workload, or "none")'
            )
        return Counterparts(
            keys, warning=_unknown_counterpart_warning(name, key, _defining_file(source, key), keys)
        )

    def _reasons_to_wait_for(
        self, name: str, key: WorkloadKey, commit: str, now: datetime, source: Source | None
    ) -> Iterator[str]:
        counterparts = self.find_counterparts(name, key, commit, now, source)
        if counterparts.obstacle:
            yield counterparts.obstacle
            return
        if not counterparts.keys and counterparts.warning is None:
            return  # the annotation says that there is none
        environment = self._read_environment(name, commit, now)
        if isinstance(environment, str) or not environment.contains_commit:
            yield f"whose source does not hold commit {commit[:10]} yet"
            return
        statuses = {other: _rollout_status(environment.workloads[other]) for other in counterparts.keys}
        unfinished = [
            f"{workload_ref(other)} is {why}" for other, why in statuses.items() if why != Reason.STABLE
        ]
        if unfinished:
            yield f"where {first_few(unfinished)}"

    def _list_workloads(self, name: str, commit: str, now: datetime) -> Environment | str:
        """Return a pipeline with the workloads of its source and its output, or why it cannot be read."""
        if self.read_record is None:
            return self._read_environment(name, commit, now)
        if name not in self._records:
            try:
                record = self.read_record(name)
                keys, _ = list_workloads(record.kinds, record.source, record.output)
            except RolloutError as error:
                self._records[name] = describe_unreadable(error)
            else:
                report = Report(name, record.head, record.output.head, tuple(map(WorkloadReport, keys)))
                self._records[name] = Environment(report, record.contains(commit), record.source)
        return self._records[name]

    def _read_environment(self, name: str, commit: str, now: datetime) -> Environment | str:
        if self.read_status is None:
            return "which has not been read yet"
        if (name, commit) not in self._statuses:
            try:
                self._statuses[name, commit] = self.read_status(name, commit, now)
            except RolloutError as error:
                self._statuses[name, commit] = describe_unreadable(error)
        return self._statuses[name, commit]


def _rollout_status(report: WorkloadReport) -> str:
    """Return a workload's status without its gate `replicas`, which follows a rollout and may stay open."""
    if report.gate is not None and report.gate.step == REPLICAS:
        report = replace(report, gate=None, unproven=(), follows=False)
    return status_of(report, Tense.IS).reason


def _named_counterparts(source: Source | None, key: WorkloadKey, name: str) -> Sequence[WorkloadKey] | None:
    """Return what the workload's annotation names for a pipeline, if anything. Raises ValueError."""
    annotation = source.annotations.get(key, {}).get(COUNTERPART_ANNOTATION) if source else None
    return (
        None if annotation is None else NamedCounterparts.parse(annotation, key.namespace).in_pipeline(name)
    )


def _origin(source: Source | None, key: WorkloadKey) -> str:
    """Return the path that environments share for a workload: its chart, or else its file."""
    return source.charts[key] if source is not None and key in source.charts else _defining_file(source, key)


def _defining_file(source: Source | None, key: WorkloadKey) -> str:
    if source is None:
        return ""
    if key in source.specs:
        return source.specs.file(key)
    return next((problem.file for problem in source.refused.get(key, ())), "")


def _unknown_counterpart_warning(
    name: str, key: WorkloadKey, file: str, candidates: Sequence[WorkloadKey]
) -> Problem:
    cause = (
        f"in {name} it may be {first_few([workload_ref(other) for other in candidates])}, so its rollouts "
        f"wait for {'all of them' if len(candidates) > 1 else 'that'}"
        if candidates
        else f"no counterpart is found in {name}, so its rollouts do not wait for `after: [{name}]`"
    )
    kind = workload_ref(key).partition("/")[0]
    remedy = f'Annotate it with {COUNTERPART_ANNOTATION}: "{kind}/NAME -n NAMESPACE", or "none"'
    return Problem(file, 0, "metadata.annotations", COUNTERPART_UNKNOWN, f"{cause}. {remedy}")
