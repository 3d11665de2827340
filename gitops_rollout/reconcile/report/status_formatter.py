"""Present a report from the viewpoint of one CLI command.

`once` reports a pass that ran, `plan` a dry run, and `status` the current state. All three start from the
same kind of report. The helpers here keep a dry run's unwritten commits and gates from being shown as if they
existed.
"""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from gitops_rollout.api.failures import Failure
from gitops_rollout.planner.state.external_checks import CheckState, ExternalCheck
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.workload_status import Tense, WorkloadStatus, status_of
from gitops_rollout.reconcile.report.workload_view import WorkloadView, view_of


@dataclass(frozen=True, slots=True)
class StatusFormatter:
    """Computes workload statuses with a fixed tense and fixed pipeline options."""

    tense: Tense
    pipeline_options: str = ""
    """The command-line options that select the pipeline, added to every suggested command."""
    has_cluster: bool | None = None
    """Whether the pipeline's settings name a cluster; None if that is not known."""
    failures: tuple[Failure, ...] = ()
    """The pipeline's failures, which affect the health of its workloads."""
    now: datetime = field(default_factory=lambda: datetime.now(UTC), compare=False)

    def for_report(self, report: Report) -> StatusFormatter:
        """Return a formatter that knows the failures in a report."""
        return replace(self, failures=failures_of(report))

    def view(self, report: WorkloadReport) -> WorkloadView:
        """Return a workload's health, position, change and revisions."""
        return view_of(report, self.now, self.tense, self.pipeline_options, self.failures)

    def __call__(self, report: WorkloadReport) -> WorkloadStatus:
        return status_of(report, self.tense, self.pipeline_options)

    def external_checks(self, report: WorkloadReport) -> list[ExternalCheck]:
        """Return a workload's external checks.

        In a dry run with an unwritten commit, a ready check is shown as starting: it needs that commit first.
        """
        unwritten = self.tense is not Tense.DID and bool(report.change_summary)
        return [
            replace(check, state=CheckState.STARTING)
            if unwritten and check.state is CheckState.READY
            else check
            for check in report.external_checks
        ]

    def is_pass_due(self, report: Report) -> bool:
        """Return whether this is a dry run that found something to push."""
        return self.tense is not Tense.DID and not report.had_nothing_to_push


def with_open_gates_only(report: Report, open_branches: frozenset[str]) -> Report:
    """Clear the gate branch of every workload whose gate is not among `open_branches`.

    The report of a dry run also names gates that only the next real pass will open.
    """
    workloads = [
        workload if workload.gate_branch in open_branches else replace(workload, gate_branch="")
        for workload in report.workloads
    ]
    return replace(report, workloads=tuple(workloads))
