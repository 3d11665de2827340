"""The `wait` command: poll until a rollout reaches a given state, for scripts and CI."""

import time

import typer

from gitops_rollout.cli.commands.wait import WaitGoal
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.handlers.status import poll_reports
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.printing.overview import Line, describe_briefly, show_lines
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.selection import timeout_seconds
from gitops_rollout.cli.workload_lookup import find_workload
from gitops_rollout.planner.state.external_checks import CheckState
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.reasons import Reason, Trait, reasons_with
from gitops_rollout.reconcile.report.workload_status import Tense

_FINAL_REASONS = {
    WaitGoal.STABLE: (Reason.STABLE, Reason.HELD),
    WaitGoal.ROLLED_BACK: (Reason.ABORTED, Reason.FAILED, Reason.STABLE, Reason.HELD),
}
"""The status reasons that satisfy each goal. Gates and checks are detected separately."""
_STUCK_REASONS = reasons_with(Trait.ENDS_WAIT)


def wait(aim: SelectedWorkload, goal: WaitGoal, timeout: str) -> None:
    waiting, shown = "", None
    for report in poll_reports(aim, time.monotonic() + timeout_seconds(timeout)):
        workload = find_workload(report, aim)
        formatter = aim.selected_pipeline.formatter(Tense.IS).for_report(report)
        view = formatter.view(workload)
        if (view.cause, view.position) != shown:
            show_lines([Line(report.pipeline, view, view.cause_at(formatter.now), describe_briefly(view))])
        status, shown = view.status, (view.cause, view.position)
        waiting = f"it {status.waiting}" if status.waiting else view.cause
        if _is_reached(goal, workload, status.reason):
            raise typer.Exit(ExitCode.FINE)
        # Stop if only a person can move the rollout on. An abort counts as success for `--for rolled-back`,
        # which is why the goal is tested before this.
        if status.reason in _STUCK_REASONS or (goal is WaitGoal.CHECK and _needs_no_verdict(workload)):
            break
    console.show_message(f"not {goal}:", waiting or "the pipeline could not be read")
    raise typer.Exit(ExitCode.FAILED)


def _is_reached(goal: WaitGoal, workload: WorkloadReport, reason: str) -> bool:
    if goal is WaitGoal.CHECK:
        ready = [check for check in workload.external_checks if check.state is CheckState.READY]
        # No evaluation is needed for a probe.
        is_due = any(not check.is_probe for check in (*ready, *workload.awaited_checks))
        # The report comes from a preview. With "PassDue", its changes are not published yet.
        return reason != Reason.PASS_DUE and is_due
    return reason in _FINAL_REASONS.get(goal, ()) or (goal is WaitGoal.GATE and bool(workload.gate_branch))


def _needs_no_verdict(workload: WorkloadReport) -> bool:
    """Return whether the next pass changes nothing and every external check has already passed."""
    return not workload.change_summary and all(
        check.verdict.passed if check.verdict else check.is_probe for check in workload.external_checks
    )
