"""Hold a rollout until it has completed in earlier environments (`after` in the settings).

Revision ids differ between environments, but source commits do not. So a rollout may advance once each
earlier pipeline has read a source commit that contains ours, and reports the workload's counterpart as
Stable. `source.counterparts` finds the counterpart. Rollbacks and aborts never wait for another environment.

A workload without a counterpart is not held, because it may exist in this environment only. It gets a
warning instead, until its annotation says so. It is held wherever a counterpart may merely be out of sight,
as in a file that cannot be read.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property

from gitops_rollout.api.hold import Hold, HoldKind
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.errors import RolloutError
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.report.pass_report import Report, WorkloadReport
from gitops_rollout.report.reasons import Reason
from gitops_rollout.report.workload_status import Tense, status_of
from gitops_rollout.rollout.plan import Plan, plan
from gitops_rollout.rollout.state.gate import REPLICAS, targets_former_stable
from gitops_rollout.rollout.state.inputs import PlanInput, PublishedState
from gitops_rollout.source.counterparts import (
    COUNTERPART_ANNOTATION,
    NamedCounterparts,
    has_similar_name,
    infer_counterparts,
)
from gitops_rollout.source.parsed_source import Source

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


@dataclass
class EarlierEnvironments:
    """The pipelines that must roll out first. Each is read at most once per pass and commit."""

    names: Sequence[str] = ()
    read_status: ReadEnvironment | None = None
    _statuses: dict[tuple[str, str], Environment | str] = field(default_factory=dict)
    """The status by pipeline name and commit, or a message saying why it could not be read."""
    pipeline: str = ""
    """The name of the pipeline that waits."""

    def plan_workload(
        self,
        inputs: PlanInput,
        published: PublishedState,
        precomputed: Plan | None = None,
        source: Source | None = None,
    ) -> Plan:
        """Plan a workload, holding its new revision back if an earlier pipeline is not finished.

        `precomputed` is the plan for `inputs`, if the caller already has it.
        """
        planned = precomputed or plan(inputs, published)
        if not self.names or planned.state.offered is None or planned.blocked:
            return planned
        subject = (inputs.key, inputs.source_commit, inputs.now, source)
        if hold := self.find_hold(*subject):
            planned = plan(inputs.with_holds(hold), published)
        if targets_former_stable(planned.state):
            return planned
        found = [self.find_counterparts(name, *subject) for name in self.names]
        warnings = (counterparts.warning for counterparts in found if counterparts.warning)
        planned = replace(planned, notes=(*planned.notes, *warnings))
        # Keep polling while a gate is open: a rollback of the counterpart closes it, but moves none of our
        # refs.
        relies_on_counterpart = planned.gate_to_open and any(counterparts.keys for counterparts in found)
        return replace(planned, look_again=inputs.now) if relies_on_counterpart else planned

    def hold_reasons(self, key: WorkloadKey, commit: str, now: datetime, source: Source | None = None) -> str:
        """Describe the earlier pipelines that a workload is waiting for; empty if there are none."""
        return str(self.find_hold(key, commit, now, source) or "")

    def find_hold(self, key: WorkloadKey, commit: str, now: datetime, source: Source | None) -> Hold | None:
        """Return a hold that names the earlier pipelines which a workload is waiting for, if any."""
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
        environment = self._read_environment(name, commit, now)
        if isinstance(environment, str):
            return Counterparts(obstacle=environment)
        if named is None:
            return self._infer_counterparts(name, environment, key, source)
        if missing := [workload_ref(other) for other in named if other not in environment.workloads]:
            return Counterparts(obstacle=f"which has no {missing[0]}: correct {COUNTERPART_ANNOTATION}")
        return Counterparts(named)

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

    def _read_environment(self, name: str, commit: str, now: datetime) -> Environment | str:
        if self.read_status is None:
            return "which has not been read yet"
        if (name, commit) not in self._statuses:
            try:
                self._statuses[name, commit] = self.read_status(name, commit, now)
            except RolloutError as error:
                self._statuses[name, commit] = f"which cannot be read now: {error}"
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
