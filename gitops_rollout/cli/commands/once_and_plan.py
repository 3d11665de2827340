"""The `once` and `plan` commands: run a single pass, or preview it without writing anything.

A pass reads the source and the output branch, commits the changes that are due, and opens the next gates.
"""

from dataclasses import replace
from datetime import UTC, datetime
from functools import partial
from typing import Annotated

import typer

from gitops_rollout.api.settings.lint import lint_single_pass
from gitops_rollout.cli.delivery import run_user_pass
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.printing import console, rollouts
from gitops_rollout.cli.printing.layout import Verbose
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.selection import for_each_pipeline
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.new_defaults import describe_new_defaults, list_underived
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.printed_commands import complete_commands
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from gitops_rollout.workloads.registry import workload_ref


@for_each_pipeline
def once(where: SelectedPipeline, form: FormatOption = OutputFormat.TEXT, verbose: Verbose = False) -> None:
    """Run one pass: read both repositories, commit the changes, open the gates that are due.

    It lists the workloads that changed or need attention. Without --pipeline, it runs all pipelines in order.

    Exit codes: 0 success, 1 an error, a failing system or a blocked workload, 2 bad settings, 3 some input
    was refused and the rest was processed.
    """

    def run(runner: PipelineRunner) -> Report:
        runner.clock = partial(datetime.now, UTC)
        try:
            return run_user_pass(runner, {}) if where.uses_user_token else runner.run_pass(datetime.now(UTC))
        except OUTPUT_ERRORS as error:
            for workload in runner.watch_report.workloads if runner.watch_report else ():
                if (due := workload.due) is not None:
                    for step in due.steps:
                        error.add_note(step.command)
                    error.add_note(f"{workload_ref(workload.key)}: {due.problem}")
            raise

    with console.spinner("Running a pass"):
        report = run_single_pass(where.settings, where.pipeline, run)
    report = replace(report, warnings=(*report.warnings, *lint_single_pass(where.settings, where.pipeline)))
    report = complete_commands(replace(report, failures=failures_of(report)), where.cli_options)
    formatter = where.formatter(Tense.DID)
    if form is OutputFormat.JSON:
        console.show_json(json_output.report_json(report, formatter))
    else:
        rollouts.show_pass(report, formatter, verbose=verbose)
    if report.failed:
        raise typer.Exit(ExitCode.FAILED)
    raise typer.Exit(ExitCode.REFUSED if report.refused else ExitCode.FINE)


@for_each_pipeline
def plan(
    where: SelectedPipeline,
    form: FormatOption = OutputFormat.TEXT,
    explain_policy: Annotated[
        bool, typer.Option("--explain-policy", help="Print every value of each policy and where it came from")
    ] = False,
    verbose: Verbose = False,
) -> None:
    """Show the commits and gates of the next pass, without writing anything.

    Exit codes: 0 success, 1 an error, 2 bad settings, 3 some input is refused.
    """
    with open_for_reading(where) as runner, console.spinner("Planning the next pass"):
        report = complete_commands(runner.preview(datetime.now(UTC)), where.cli_options)
        underived = list_underived(report.workloads)
        policies = runner.derive_policies(None if explain_policy else underived)
    report = replace(report, warnings=(*report.warnings, *describe_new_defaults(underived, policies)))
    explained = policies if explain_policy else {}
    origins = {key: () if merged.problems else merged.origins for key, merged in explained.items()}
    formatter = where.formatter(Tense.WOULD)
    if form is OutputFormat.JSON:
        document = json_output.report_json(report, formatter)
        console.show_json(
            {**document, "policies": json_output.policies_json(origins)} if explain_policy else document
        )
    else:
        rollouts.show_pass(report, formatter, verbose=verbose)
        rollouts.show_policies(origins)
    if report.source_error:
        raise typer.Exit(ExitCode.FAILED)
    raise typer.Exit(ExitCode.REFUSED if report.refused else ExitCode.FINE)
