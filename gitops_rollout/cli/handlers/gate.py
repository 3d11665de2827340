"""The `gate list`, `gate approve`, `gate decline` and `gate retry` commands.

A gate is the branch, usually with a pull request, that proposes the next step of a rollout. Merging it
approves the step.
"""

from collections.abc import Sequence
from datetime import UTC, datetime

from gitops_rollout.api.policy.steps import normalize_step_name
from gitops_rollout.cli.approval import SeenGate, approve_gate
from gitops_rollout.cli.command_runner import deliver_and_exit, run_and_exit
from gitops_rollout.cli.delivery import Delivery
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import (
    OutputFormat,
)
from gitops_rollout.cli.printing import console, rollouts
from gitops_rollout.cli.printing.details import Details
from gitops_rollout.cli.printing.layout import show_command, show_line
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.output.gates.metadata import GateBranch
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.planner.state.suggested_commands import suggest_approval
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.reconcile.report.pass_report import Report, WorkloadReport
from gitops_rollout.reconcile.report.printed_commands import complete_commands
from gitops_rollout.reconcile.report.workload_status import Tense


def list_gates(where: SelectedPipeline, form: OutputFormat, *, verbose: bool) -> None:
    with open_for_reading(where) as runner, console.spinner("Reading both repositories"):
        report = complete_commands(runner.workload_status(datetime.now(UTC)), where.cli_options)
        groups = runner.gate_groups.mergeable_groups() if where.pipeline.gate_group else ()
    gated = [workload for workload in report.workloads if workload.gate is not None and workload.gate_branch]
    formatter = where.formatter(Tense.IS).for_report(report)
    if form is OutputFormat.JSON:
        console.show_json([json_output.workload_json(workload, formatter) for workload in gated])
        return
    if len(where.settings.pipelines) > 1:
        show_line(f"Pipeline {where.pipeline.name}", "bold underline")
    for index, workload in enumerate(gated):
        if index:
            show_line("")
        if verbose:
            rollouts.show_workload(workload, formatter)
        else:
            details = Details(workload, formatter.view(workload), formatter)
            details.show_heading("")
            details.show_summary()
            details.show_changed_values()
            details.show_next()
    rollouts.show_all_problems(
        Report(report.pipeline, "", None, tuple(gated)), impacts=() if verbose else gated
    )
    for group in groups:
        _show_group(group, gated, where)
    if not gated:
        console.out.print("No gate is open.")
    if not report.had_nothing_to_push:
        show_command("A pass is due and may open other gates", f"gitops-rollout once{where.cli_options}")


def _show_group(group: GateBranch, gated: Sequence[WorkloadReport], where: SelectedPipeline) -> None:
    first_key, _ = group.metadata.members[0]
    lead = f"To approve {len(group.metadata.members)} of them at once, merge"
    first = next((workload.gate for workload in gated if workload.key == first_key), None)
    if where.pipeline.forge is not None:  # its rules may refuse the command
        show_line(f"{lead} the pull request of {group.branch}")
    elif first is not None:
        approval = suggest_approval(first_key, first.approved_revision, first.step)
        command = f"{approval} --together{where.cli_options}"
        show_command(f"{lead} {group.branch} or run", command)


def approve(
    aim: SelectedWorkload,
    *,
    revision: str,
    step: str | None,
    together: bool,
    form: OutputFormat,
    verbose: bool,
) -> None:
    delivery = Delivery(aim, together, verbose=verbose)
    seen = SeenGate(revision, None if step is None else normalize_step_name(step))
    run_and_exit(delivery, lambda: approve_gate(delivery, seen), form)


def decline(
    aim: SelectedWorkload, *, reason: str, together: bool, form: OutputFormat, timeout: str, verbose: bool
) -> None:
    command = Command(CommandKind.DECLINE, reason=reason)
    deliver_and_exit(aim, command, form, together=together, timeout=timeout, verbose=verbose)


def retry(
    aim: SelectedWorkload, *, revision: str, reason: str, form: OutputFormat, timeout: str, verbose: bool
) -> None:
    command = Command(CommandKind.RETRY, revision, reason=reason)
    deliver_and_exit(aim, command, form, timeout=timeout, verbose=verbose)
