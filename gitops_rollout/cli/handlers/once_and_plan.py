"""The `once` and `plan` commands: run a single pass, or preview it without writing anything.

A pass reads the source and the output branch, commits the changes that are due, and opens the next gates.
"""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime
from functools import partial

import typer

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.api.settings.lint import lint_single_pass
from gitops_rollout.cli.delivery import run_user_pass, stop_as_user
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import OutputFormat
from gitops_rollout.cli.printing import console, rollouts
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.selection import run_in_each
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.reconcile.report.combined import combine_reports, note_earlier_changes
from gitops_rollout.reconcile.report.failures import failures_of
from gitops_rollout.reconcile.report.new_defaults import describe_new_defaults, list_underived
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.printed_commands import complete_commands
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.service.pipeline.connections import import_clients
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from gitops_rollout.service.pipeline.single_pass import run_single_pass
from gitops_rollout.workloads.registry import workload_ref


def once(selections: Sequence[SelectedPipeline], form: OutputFormat, *, verbose: bool) -> None:
    stops = _stop_in_all(selections) if len(selections) > 1 else {}
    run_in_each(
        selections,
        lambda where: _run_once(where, stops.get(where.pipeline.name), form, verbose=verbose),
        as_json=form is OutputFormat.JSON,
    )


def _stop_in_all(selections: Sequence[SelectedPipeline]) -> dict[str, Report | None]:
    """Publish the due stops of all pipelines side by side, so that none waits for another's pass."""

    def stop(where: SelectedPipeline) -> Report | None:
        # The pipeline's pass meets and reports any lasting error.
        with suppress(RolloutError), open_pipeline(where.settings, where.pipeline) as runner:
            return (
                stop_as_user(runner)
                if where.uses_user_token
                else runner.stop_failing_rollouts(datetime.now(UTC))
            )
        return None

    judged = [where for where in selections if where.pipeline.observes or where.pipeline.metrics]
    if judged:
        import_clients(selections[0].settings)
    with console.spinner("Looking for failing rollouts"), ThreadPoolExecutor(len(selections)) as pool:
        return {
            where.pipeline.name: report for where, report in zip(judged, pool.map(stop, judged), strict=True)
        }


def _run_once(where: SelectedPipeline, stops: Report | None, form: OutputFormat, *, verbose: bool) -> None:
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

    try:
        with console.spinner("Running a pass"):
            report = run_single_pass(
                where.settings, where.pipeline, run, answers_comments=not where.uses_user_token
            )
    except RolloutError as error:
        note_earlier_changes(error, [stops] if stops else [])
        raise
    report = combine_reports(stops, report) if stops else report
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


def plan(where: SelectedPipeline, form: OutputFormat, *, explain_policy: bool, verbose: bool) -> None:
    with open_for_reading(where) as runner, console.spinner("Planning the next pass"):
        report = complete_commands(runner.preview(datetime.now(UTC)), where.cli_options)
        underived = list_underived(report.workloads)
        explained = dict(runner.derive_policies()) if explain_policy else {}
        notices = [*describe_new_defaults(underived, explained.items() or runner.derive_policies(underived))]
    report = replace(report, warnings=(*report.warnings, *notices))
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
