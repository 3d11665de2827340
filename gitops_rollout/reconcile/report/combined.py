"""Combine the reports of passes that follow each other, such as an urgent and a full one. No I/O."""

from collections.abc import Iterable
from dataclasses import replace

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.workloads.registry import workload_ref


def combine_reports(first: Report, second: Report) -> Report:
    """Report the state after both passes, and the latest change of each workload."""
    workloads = {workload.key: workload for workload in (*first.workloads, *second.workloads)}
    for earlier in first.workloads:
        if earlier.change_summary and not workloads[earlier.key].change_summary:
            workloads[earlier.key] = replace(
                workloads[earlier.key],
                change_summary=earlier.change_summary,
                change_wording=earlier.change_wording,
                previous_state=earlier.previous_state,
            )
    in_order = tuple(workloads[key] for key in sorted(workloads))
    return add_earlier_writes(first, replace(second, workloads=in_order))


def add_earlier_writes(earlier: Report, report: Report) -> Report:
    """Add the writes of a pass to the report of the next one, which has its workloads already."""
    first, result = earlier.apply_result, report.apply_result
    if first is not None and result is not None:
        result = replace(
            result,
            written=(*first.written, *result.written),
            removed=(*first.removed, *result.removed),
            warnings=(*first.warnings, *result.warnings),
        )
    return replace(
        report,
        commits=(*earlier.commits, *report.commits),
        gate_branch_updates=earlier.gate_branch_updates + report.gate_branch_updates,
        warnings=tuple(dict.fromkeys((*earlier.warnings, *report.warnings))),
        failures=tuple(dict.fromkeys((*earlier.failures, *report.failures))),
        apply_result=result,
    )


def note_earlier_changes(error: RolloutError, reports: Iterable[Report]) -> None:
    """Add the changes that were pushed before an error to it, because no report will show them."""
    for workload in (workload for report in reports for workload in report.workloads):
        if workload.change_summary:
            name, change = workload_ref(workload.key), workload.shown_change
            error.add_note(f"check {name}, for which the pass had already pushed: {change}")
