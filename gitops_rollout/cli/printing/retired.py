"""Terminal output that was released, and that the commands themselves no longer use."""

from gitops_rollout.cli.printing.layout import show_line
from gitops_rollout.cli.printing.overview import show_lines, sort_lines
from gitops_rollout.cli.printing.status import PipelineStatus
from gitops_rollout.kinds.registry import workload_ref
from gitops_rollout.report.pass_report import Report
from gitops_rollout.report.status_formatter import StatusFormatter

STATE_COLOURS = {
    "Stable": "green",
    **dict.fromkeys(("WaitingForGate", "WaitingForCheck", "ReplicasKept", "Soaking"), "yellow"),
    **dict.fromkeys(("RollingBack", "Withdrawing", "Declined", "Aborted"), "magenta"),
    **dict.fromkeys(("Blocked", "Refused"), "red"),
}


def show_status_table(report: Report, formatter: StatusFormatter) -> None:
    """Print one line per workload."""
    show_lines(sort_lines(PipelineStatus(report, formatter).lines), as_table=True)


def show_waiting_summary(report: Report, formatter: StatusFormatter) -> None:
    """Print each waiting workload with the cause of its wait."""
    for workload in report.workloads:
        if (waiting := formatter(workload).waiting) is not None:
            show_line(f"{workload_ref(workload.key)} {waiting.with_abort_hint}")
