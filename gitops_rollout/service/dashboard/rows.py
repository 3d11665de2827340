"""The summary of one workload: a row on the dashboard, an item of the API, and the data of a notification.

A `Row` is built from a workload's pass report and the view that the terminal also shows, without I/O. The
names, fields and docstrings of `Row` and of the types in it appear in the OpenAPI description.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cache
from typing import Annotated, ClassVar

from pydantic import ConfigDict, Field, TypeAdapter
from pydantic.alias_generators import to_camel
from pydantic.json_schema import SkipJsonSchema

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck
from gitops_rollout.planner.state.facts import ContainerOutput, FactType, ObservedPod
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.reconcile.report.check_rows import CheckRow
from gitops_rollout.reconcile.report.conditions import describe_awaited
from gitops_rollout.reconcile.report.due_rollback import DueRollback
from gitops_rollout.reconcile.report.health import Evidence, diagnose
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.pipeline_groups import Place
from gitops_rollout.reconcile.report.reasons import DISPLAYS, Health, Reason, Trait
from gitops_rollout.reconcile.report.revision_rows import RevisionRow
from gitops_rollout.reconcile.report.room_wait import RoomWait
from gitops_rollout.reconcile.report.workload_status import Tense, Waiting, WorkloadStatus
from gitops_rollout.reconcile.report.workload_view import Change, Position, view_of
from gitops_rollout.workloads.registry import kind_named, workload_ref

BLOCKED, NEEDS_USER, MOVING, AT_REST = "blocked", "asked", "moving", "rests"
NOT_OBSERVED = "not-observed"
_PageOnlyProblems = Annotated[SkipJsonSchema[tuple[Problem, ...]], Field(exclude=True)]
"""Problems as data, for the pages. The API returns their texts."""
PASS_DUE = Reason.PASS_DUE.value
"""The state of a workload for which a dry run found a change that is not pushed yet."""


@dataclass(frozen=True, slots=True)
class Proof:
    """A condition that a step depends on: its answer (yes, no or unknown), the evidence, and since when.

    `since` is an RFC 3339 time.
    """

    fact: str
    answer: str
    what: str
    since: str
    awaited: str = ""
    """Completes "waiting for …" if the next step lacks this condition; otherwise empty."""


@dataclass(frozen=True, slots=True)
class ExternalVerdict:
    """The state of an external check, with the reason, the report's URL and the time of its verdict."""

    name: str
    state: CheckState
    reason: str = ""
    link: str = ""
    at: str = ""
    is_probe: bool = False
    samples: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Decision:
    """The `abort` or `rollback` in effect. `revision` is the aborted one, or the rollback's target."""

    command: str
    revision: str
    by: str
    reason: str


@dataclass(frozen=True, slots=True)
class Row:
    """The current state of one workload.

    `replicas` and `requests` are the candidate's shares in percent. They are null without a candidate, and
    `requests` also without a route.
    """

    __pydantic_config__: ClassVar[ConfigDict] = ConfigDict(alias_generator=to_camel)

    pipeline: str
    kind: str
    namespace: str
    name: str
    typed: str
    """The workload as it is written on the command line."""
    urgency: str
    """`blocked`, `asked` (waits for a user), `moving` or `rests` (nothing is in progress)."""
    state: str
    message: str
    stable: str
    candidate: str
    replicas: int | None
    requests: int | None
    extent: str
    """How much of the workload is published as the candidate, such as `2 of 4 groups`."""
    waiting: Waiting | None
    branch: str
    """The branch of the open gate; empty if there is none."""
    problems: tuple[str, ...] = ()
    link: str = ""
    """The web URL of the gate's pull request; empty if there is none."""
    proofs: tuple[Proof, ...] = ()
    health: Health = Health.HEALTHY
    cause: str = ""
    """The reason for `health`, in one line."""
    since: str = ""
    until: str = ""
    """When the cause will end, such as a soak. Like `since`, it is in RFC 3339, or empty if unknown."""
    position: Position | None = None
    change: Change | None = None
    published: tuple[RevisionRow, ...] = ()
    checks: tuple[CheckRow, ...] = ()
    external_checks: tuple[ExternalVerdict, ...] = ()
    warnings: tuple[str, ...] = ()
    pods: tuple[ObservedPod, ...] | None = None
    """None if the cluster was not read. The API lists them only for a single rollout."""
    problem_details: _PageOnlyProblems = ()
    warning_details: _PageOnlyProblems = ()
    room: RoomWait | None = None
    outage: bool = False
    """Whether nothing serves, other than during a first load or that of an accepted downtime."""
    output: ContainerOutput | None = None
    """The last text of a failed container. The API lists it only for a single rollout."""
    queued: tuple[str, ...] = ()
    """The source's other revisions that wait for an earlier pipeline or for this rollout."""
    counterparts: Annotated[SkipJsonSchema[tuple[Place, ...]], Field(exclude=True)] = ()
    due_rollback: DueRollback | None = None
    decision: Decision | None = None
    open_gate: str = ""
    """The name of the gate that can be merged now; empty if there is none."""

    @property
    def place(self) -> str:
        """Return the workload's path below /rollouts and /api/v1/rollouts, which also serves as its key."""
        return f"{self.pipeline}/{self.namespace}/{self.kind}/{self.name}"

    @property
    def key(self) -> WorkloadKey:
        kind = kind_named(self.kind)
        return WorkloadKey(self.namespace, kind.kind if kind is not None else self.kind, self.name)

    @property
    def shown_health(self) -> str:
        """Return the health for the pages, which call a workload healthy only if its pods were read."""
        return NOT_OBSERVED if self.health is Health.HEALTHY and self.pods is None else self.health.value

    @property
    def began(self) -> str:
        """Return when `cause` began, if known. A fault has nothing to do with the start of the wait."""
        is_fault = self.health in (Health.FAILED, Health.WARNING)
        return self.since or ("" if is_fault or self.waiting is None else self.waiting.since)

    @property
    def sort_key(self) -> tuple[int, str, str, str]:
        """Return the sort key: by urgency, blocked first, then the longest wait first."""
        since = self.waiting.since if self.waiting is not None else ""
        return (
            (BLOCKED, NEEDS_USER, MOVING, AT_REST).index(self.urgency),
            since or "~",  # "~" sorts after every timestamp
            self.namespace,
            self.name,
        )

    def to_json(self) -> Object:
        """Return the row in the form that the OpenAPI description specifies."""
        members = row_adapter().dump_python(self, mode="json", by_alias=True, exclude={"pods", "output"})
        return {**members, "href": f"/api/v1/rollouts/{self.place}"}


@cache
def row_adapter() -> TypeAdapter[Row]:
    """Return the serializer of rows, which also generates their JSON schema."""
    return TypeAdapter(Row)


def build_row(
    pipeline: str,
    report: WorkloadReport,
    options: str = "",
    now: datetime | None = None,
    tense: Tense = Tense.DID,
) -> Row:
    """Build the row of a workload. `options` is appended to the commands that the row suggests."""
    view = view_of(report, now or datetime.now(UTC), tense, options)
    key, status, state = view.key, view.status, view.state
    kind = kind_named(key.kind)
    return Row(
        pipeline=pipeline,
        kind=kind.short if kind is not None else key.kind,
        namespace=key.namespace,
        name=key.name,
        typed=workload_ref(key),
        urgency=_urgency(report, status),
        state=status.reason,
        message=status.message,
        stable=_revision_label(report, state.stable if state is not None else None),
        candidate=_revision_label(report, (state.candidate or state.offered) if state is not None else None),
        replicas=view.replica_percent,
        requests=view.weight,
        extent=view.extent,
        waiting=status.waiting,
        branch=report.gate_branch,
        problems=tuple(map(str, view.problems)),
        link=_web_url(view.pull_request),
        proofs=_proofs(report),
        health=view.health,
        cause=view.cause,
        since=view.since,
        until=view.until,
        position=view.position,
        change=view.change,
        published=view.revisions,
        checks=view.checks,
        external_checks=tuple(map(_external_verdict, report.external_checks)),
        warnings=tuple(map(str, report.notes)),
        pods=report.seen.observed_pods,
        problem_details=view.problems,
        warning_details=report.notes,
        room=view.room,
        outage=view.outage,
        output=report.seen.container_output,
        queued=view.queued,
        counterparts=report.counterparts,
        due_rollback=report.due,
        decision=_find_decision(report, state) if state is not None else None,
        open_gate=view.open_gate,
    )


def with_failures(row: Row, failures: Sequence[Failure]) -> Row:
    """Add the failures that affect a workload to its row. Idle passes change them but rebuild no row."""
    if own := [failure.problem for failure in failures if failure.workload]:
        texts, details = (*row.problems, *map(str, own)), (*row.problem_details, *own)
        row = replace(row, urgency=BLOCKED, problems=texts, problem_details=details)
    # An otherwise healthy workload shows what the failures alone mean for the health.
    healthy = WorkloadReport(row.key)
    diagnosis = diagnose(Evidence(healthy, Reason.STABLE, (), (), failures, datetime.now(UTC)))
    return replace(row, **diagnosis._asdict()) if diagnosis.health.rank < row.health.rank else row


def _find_decision(report: WorkloadReport, state: State) -> Decision | None:
    rejected = state.rejected
    if rejected is not None and rejected.why == "aborted":
        veto = state.veto_of(rejected.revision)
    elif state.held is not None or (state.candidate is not None and state.veto_of(state.stable)):
        veto = next((veto for veto in reversed(state.vetoes) if veto.command == "rollback"), None)
    else:
        veto = state.veto_of(state.candidate) if state.phase is RolloutPhase.ROLLING_BACK else None
    target = state.held.revision if state.held is not None else state.offered or state.stable
    if veto is None:
        is_held = state.held is not None and rejected is None
        return Decision("rollback", _revision_label(report, target), "", "") if is_held else None
    revision = target if veto.command == "rollback" else veto.revision
    return Decision(veto.command, _revision_label(report, revision), veto.by, veto.reason)


def _web_url(url: str) -> str:
    return url if url.startswith(("https://", "http://")) else ""


def _proofs(report: WorkloadReport) -> tuple[Proof, ...]:
    # Checks have their own fields.
    awaited = {fact for fact in report.unproven if fact.type not in (FactType.PASSED, FactType.VERDICT)}
    return tuple(
        Proof(
            str(fact),
            report.seen.answer_to(fact),
            finding.description,
            finding.since,
            describe_awaited(fact.type, report.state) if fact in awaited else "",
        )
        for fact, finding in sorted(report.seen.findings.items(), key=lambda item: item[0])
    )


def _external_verdict(check: ExternalCheck) -> ExternalVerdict:
    verdict = check.verdict
    return ExternalVerdict(
        name=check.name,
        state=check.state,
        reason=mask_text(check.reason),
        link=_web_url(verdict.link) if verdict else "",
        at=verdict.at if verdict else "",
        is_probe=check.is_probe,
        samples=check.samples,
    )


def _urgency(report: WorkloadReport, status: WorkloadStatus) -> str:
    traits = DISPLAYS[status.reason].traits
    if any(condition.type == "Stalled" and condition.status == "True" for condition in status.conditions):
        return BLOCKED
    if report.gate_branch or Trait.NEEDS_USER in traits:
        return NEEDS_USER
    return AT_REST if Trait.AT_REST in traits else MOVING


def _revision_label(report: WorkloadReport, revision: str | None) -> str:
    """Return a revision's id with its description, if the report has one."""
    return report.revision_names.get(revision or "", revision or "")
