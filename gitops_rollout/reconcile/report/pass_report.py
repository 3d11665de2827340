"""The result of a pass, as plain data.

Terminal output, JSON, exit codes, logs and the dashboard are all derived from a `Report`, which contains a
`WorkloadReport` for each workload that the pass planned. Input that fails validation is called refused: it is
reported as a problem, and its last valid version stays published.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime

from gitops_rollout.api.failures import Failure
from gitops_rollout.api.hold import HoldKind
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply.results import ApplyResult
from gitops_rollout.cluster.observe.sync_status import SyncStatus
from gitops_rollout.output.gates.text.external_checks_section import describe_external_check
from gitops_rollout.planner.plan import Progress
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck, external_checks
from gitops_rollout.planner.state.facts import Answer, FactType, Finding
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.report.due_rollback import DueRollback
from gitops_rollout.reconcile.report.merge_reasons import MERGE_REASONS
from gitops_rollout.reconcile.report.outline import Outline
from gitops_rollout.reconcile.report.summaries import plain_summary

ROOT_UNOWNED = "ROOT_UNOWNED"
ROUTINE_NOTES = frozenset({"PROVEN", "ROLLED_BACK_NOW", "BASELINE", "DRAINS_FIRST", "RETURNING", "PROMOTED"})
"""Codes of the notes that report a success or an ordinary step. All other notes are warnings."""
_LASTING_NOTES = (
    "COUNT_DEFERRED",
    "EDIT_DEFERRED",
    "OBJECTIVE_ON_ONE_POOL",
    "ROUTE_BYPASSED",
    "SCRAPED_TWICE",
)
"""Codes of the warnings that can stay for good."""


@dataclass(frozen=True, slots=True)
class WorkloadReport(Progress):
    """One workload after a pass. The inherited fields describe its next gate and what delays it."""

    key: WorkloadKey
    state: State | None = None
    """The state in its rollout file; None if the workload is removed or could not be planned."""
    revision_names: Mapping[str, str] = field(default_factory=dict)
    """Display names of the revisions that the report mentions, by revision id."""
    change_summary: str = ""
    """A summary of the change that this pass committed; empty if there was none."""
    gate_branch: str = ""
    """The branch of its gate; empty if no gate can be merged now."""
    pull_request_url: str = ""
    """The URL of the gate's pull request; empty if there is none or it is unknown."""
    has_forge: bool = False
    """Whether gates are pull requests. The branch's protection may then refuse `gate approve`."""
    impact: Impact | None = None
    """The semantic diff from stable to the offered revision."""
    removed: bool = False
    previous_state: State | None = None
    """The state in effect before this pass; None if the workload is new or that state is unknown."""
    sync_status: SyncStatus | None = None
    """Whether the cluster runs the published output; None if the cluster was not checked."""

    depends_on_cluster: bool = False
    """Whether its progress depends on the cluster, so that the next pass must observe it again."""
    outline: Outline = field(default_factory=Outline)
    """The steps and revisions of its rollout, for `workload_view`."""
    change_wording: str = ""
    """The displayed wording of `change_summary`; empty if only the stored one is known."""
    due: DueRollback | None = None

    @property
    def shown_change(self) -> str:
        """Return the summary of this pass's change, in the manual's words."""
        return self.change_summary and (self.change_wording or plain_summary(self.change_summary))

    @property
    def can_abort(self) -> bool:
        return self.state is not None and self.state.withdraw is None and self.state.has_rollout_to_stop

    @property
    def awaits_counts(self) -> bool:
        """Return whether the next step cannot be sized, because the live replica counts are unknown."""
        return self.gate is None and any(note.code == "AUTOSCALER_UNREAD" for note in self.notes)

    @property
    def _is_opt_out_held(self) -> bool:
        return any(problem.code == "OPT_OUT_HELD" for problem in self.problems)

    @property
    def _is_merge_refused(self) -> bool:
        return any(note.code == "MERGE_REFUSED" for note in self.notes)

    @property
    def doubts(self) -> tuple[Problem, ...]:
        """Return the warnings that say why a rollout does not go on by itself, as its policy would let it."""
        codes: tuple[str, ...] = ()
        if self.hold is not None and self.hold.kind is HoldKind.SPEC_REFUSED:
            codes = ("DELETION_HELD", "KEPT")
        elif self.gate_branch:
            codes = (
                *MERGE_REASONS,
                "VECTORS_CHANGED",
                "ANSWERS_CHANGED",
                "CHECK_INCONCLUSIVE",
                "MERGE_REFUSED",
            )
        return tuple(note for note in self.notes if note.code in codes)

    @property
    def unattached_policies(self) -> tuple[Problem, ...]:
        """Return the warnings that a gateway's policy does not apply to a generated object."""
        return tuple(note for note in self.notes if note.code == "POLICY_NOT_ATTACHED")

    @property
    def checks(self) -> Mapping[str, Finding]:
        """Return the results of the current step's metric checks and of the external checks, by name."""
        results = dict(self.metric_checks)
        for check in self.external_checks:
            answer = (
                Answer.UNKNOWN if check.verdict is None else Answer.YES if check.verdict.passed else Answer.NO
            )
            results[check.name] = Finding(answer, describe_external_check(check))
        return results

    @property
    def failed_checks(self) -> list[str]:
        return [name for name, finding in self.checks.items() if finding.answer is Answer.NO]

    @property
    def metric_checks(self) -> Mapping[str, Finding]:
        return {
            fact.subject: finding
            for fact, finding in self.seen.findings.items()
            if fact.type is FactType.PASSED
        }

    @property
    def external_checks(self) -> tuple[ExternalCheck, ...]:
        return external_checks(self.state, self.gate, self.unproven) if self.state is not None else ()

    @property
    def awaited_checks(self) -> tuple[ExternalCheck, ...]:
        """Return the external checks that block the next gate and can be evaluated now."""
        blocking_names = {fact.subject for fact in self.unproven if fact.type is FactType.VERDICT}
        evaluable_states = (CheckState.READY, CheckState.UNKNOWN, CheckState.FAILED)
        return tuple(
            check
            for check in self.external_checks
            if check.name in blocking_names and check.state in evaluable_states
        )

    @property
    def is_skippable(self) -> bool:
        """Return whether later passes can skip this workload until its inputs change.

        That requires that no candidate is published, no timer is running, and there is nothing to report.
        """
        needs_attention = (
            self.depends_on_cluster
            or self.metric_checks
            or any(note.code not in _LASTING_NOTES for note in self.notes)
            or self.problems
            or self.blocked
            or self.change_summary
            or self.gate_from
            or self.look_again
            or self.polls_pipelines
            or self.closed
            or self.unproven
        )
        gate_not_open = self.gate is not None and not self.gate_branch
        if self.state is None or needs_attention or gate_not_open:
            return False
        # A workload that is being deleted is never skipped: an automatic deletion proceeds on any new source
        # commit, even one that does not change the workload's inputs.
        return self.state.candidate is None and self.state.withdraw is None


@dataclass(frozen=True, slots=True)
class Report:
    """The result of one pass over one pipeline."""

    pipeline: str
    source_commit: str
    """The source commit that was read; empty if the source could not be read."""
    output_commit: str | None
    """The head of the output branch after the pass; None if the branch does not exist."""
    workloads: tuple[WorkloadReport, ...]
    problems: tuple[Problem, ...] = ()
    warnings: tuple[Problem, ...] = ()
    commits: tuple[str, ...] = ()
    gate_branch_updates: int = 0
    """How many gate branches were created, rebuilt or deleted."""
    skippable_workloads: Mapping[str, str] = field(default_factory=dict)
    """The input fingerprints of the workloads that later passes can skip. Stored with the `PassCache`."""
    idle: bool = False
    """Whether the pass was skipped because nothing had changed since a pass with nothing to do."""
    still_refused: bool = False
    """For an idle pass: whether the last full pass refused some input."""
    refs_fingerprint: str = ""
    """The fingerprint of the refs that the pass read."""
    source_error: str = ""
    """Why the source could not be read. The pass then continued from the output branch alone."""
    apply_result: ApplyResult | None = None
    """The result of applying the output to the cluster; None if this pipeline does not apply it."""
    failures: tuple[Failure, ...] = ()
    """Failures of the systems that the pass depends on. Use `failures_of` for the complete list."""
    token_expiries: Mapping[str, datetime] = field(default_factory=dict)
    """When the tokens of the `forge`, the `output` and the `source` expire, as far as that is known."""
    watched_commit_at: datetime | None = None
    """Set if the output branch is unavailable: the date of `output_commit`, which is the last known one."""

    @property
    def refused(self) -> bool:
        """Return whether some input was refused (exit code 3). All other input was still processed."""
        has_problems = bool(self.problems) or any(workload.problems for workload in self.workloads)
        apply_refused = self.apply_result is not None and bool(self.apply_result.problems)
        return has_problems or apply_refused or self.still_refused

    @property
    def has_blocked_workload(self) -> bool:
        return any(workload.blocked for workload in self.workloads)

    @property
    def failed(self) -> bool:
        """Return whether a part of a finished pass did not happen (exit code 1), apart from refused input."""
        refused = self.apply_result.problems if self.apply_result is not None else ()
        has_failure = any(failure.problem not in refused for failure in self.failures)
        return has_failure or self.has_blocked_workload or self.source_or_cluster_unreachable

    @property
    def source_or_cluster_unreachable(self) -> bool:
        """Return whether the source could not be read, or the cluster could not be reached for applying."""
        return bool(
            self.source_error or (self.apply_result is not None and self.apply_result.unreachable_error)
        )

    @property
    def had_nothing_to_push(self) -> bool:
        """Return whether the pass had nothing to push, because every ref was already as planned."""
        return not self.commits and not self.gate_branch_updates

    @property
    def is_cacheable(self) -> bool:
        """Return whether another pass at the same refs would give the same result, and so can be skipped.

        That is not the case if the result depends on the cluster, on metrics or on another pipeline, or if
        kustomize or helm failed, which may be a temporary fault of this machine. A skipped pass would also
        hide a blocked workload.
        """
        return (
            self.had_nothing_to_push
            and not self.source_error
            and not self.has_blocked_workload
            and not any(
                workload.depends_on_cluster or workload.metric_checks or workload.polls_pipelines
                for workload in self.workloads
            )
            and all(
                problem.code not in ("KUSTOMIZE_FAILED", "HELM_FAILED", "HELM_DIGEST")
                for problem in self.problems
            )
        )

    @property
    def wake_at(self) -> datetime | None:
        """Return the earliest time at which a workload's timer expires, or None if none is running."""
        times = (time for workload in self.workloads for time in (workload.gate_from, workload.look_again))
        return min((time for time in times if time is not None), default=None)


def shared_notes(reports: Iterable[WorkloadReport]) -> dict[Problem, list[WorkloadKey]]:
    """Map each distinct note to the workloads that have it, so that it can be shown once."""
    keys_by_note: dict[Problem, list[WorkloadKey]] = {}
    for workload in reports:
        for note in workload.notes:
            keys_by_note.setdefault(note, []).append(workload.key)
    return keys_by_note
