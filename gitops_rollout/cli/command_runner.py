"""Run a command that changes a rollout (abort, approve, rollback...), print its result, and exit.

The result comes first, and other changes of the same pass after it. The exit code is 1 unless the command
took effect. If the credentials are refused, the error shows how to run the command in the service's pod.
"""

import shlex
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

import typer

from gitops_rollout.api.errors import (
    BranchProtected,
    CredentialsRefused,
    NotSigned,
    RolloutError,
    UnknownWorkload,
)
from gitops_rollout.cli.delivery import CommandOutcome, Delivery
from gitops_rollout.cli.exit_codes import ExitCode
from gitops_rollout.cli.options import ANSWER_TIMEOUT, OutputFormat
from gitops_rollout.cli.printing import console, rollouts
from gitops_rollout.cli.printing.details import Details
from gitops_rollout.cli.printing.layout import show_line
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.selection import timeout_seconds
from gitops_rollout.cli.user_token import USER_TOKEN
from gitops_rollout.cli.workload_lookup import find_workload, unknown_workload_error
from gitops_rollout.infra.git.user_identity import current_user_identity
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.reconcile.report import json_output
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.printed_commands import complete_commands, complete_text
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense

_KUBECTL_EXEC = "kubectl exec deploy/gitops-rollout -n gitops-rollout -- gitops-rollout"
_SETTINGS_IN_CLUSTER = "/etc/gitops-rollout/gitops-rollout.yaml"
_LOCAL_OPTIONS = ("--config", "-c", "--cache", "--token-file")
"""Options that name local files, and so make no sense inside the service's pod."""


def run_and_exit(
    delivery: Delivery, action: Callable[[], CommandOutcome], output_format: OutputFormat
) -> None:
    """Run `action` with a spinner, print its outcome, and exit with the matching code."""
    try:
        with console.spinner("Running the command"):
            outcome = action()
    except UnknownWorkload as error:
        # The report has the similar names, too.
        if (report := _read_status(delivery)).workloads:
            find_workload(report, delivery.target)
        raise unknown_workload_error(delivery.target, error.alike) from None
    except (BranchProtected, CredentialsRefused, NotSigned) as error:
        if isinstance(error, CredentialsRefused) and not delivery.target.selected_pipeline.uses_user_token:
            error.add_note(f"to use your own token, set {USER_TOKEN} or add --token-file FILE")
        error.add_note(f"run it with the service's credentials; in a cluster: {_command_in_cluster()}")
        error.add_note(
            "if the service is refused too, let it push the output branch and gitops-rollout/gate/*"
        )
        raise
    _print_outcome(delivery, outcome, output_format)
    for warning in dict.fromkeys(delivery.cache.warnings):
        console.show_warning(warning)
    if not outcome.done:
        raise typer.Exit(ExitCode.FAILED)
    raise typer.Exit(
        ExitCode.REFUSED if outcome.report is not None and outcome.report.refused else ExitCode.FINE
    )


def _print_outcome(delivery: Delivery, outcome: CommandOutcome, output_format: OutputFormat) -> None:
    options = delivery.target.selected_pipeline.cli_options
    lines = [(result.took_effect, complete_text(result.message, options)) for result in outcome.results]
    for done, message in sorted(lines):
        if not done:
            console.show_message("error:", message)
    if output_format is OutputFormat.JSON:
        report, tense = (outcome.report, Tense.DID) if outcome.report else (_read_status(delivery), Tense.IS)
        document = json_output.report_json(
            complete_commands(report, options), StatusFormatter(tense, options)
        )
        message = "\n".join(message for _, message in lines)
        link = outcome.pull_request or None
        console.show_json(
            {**document, "result": {"done": outcome.done, "message": message, "pullRequest": link}}
        )
    else:
        _print_results(delivery, outcome)


def _print_results(delivery: Delivery, outcome: CommandOutcome) -> None:
    """Print the command's own result and its workload's next step, and only then the rest of the pass."""
    selected = delivery.target.selected_pipeline
    for result in outcome.results:
        text = (outcome.report and result.headline) or result.message
        for line in complete_text(text, selected.cli_options).split("\n") if result.took_effect else ():
            show_line(line, "bold")
    if outcome.report is None:
        return
    report = complete_commands(outcome.report, selected.cli_options)
    formatter = selected.formatter(Tense.DID).for_report(report)
    if delivery.verbose:
        rollouts.show_pass(report, formatter, verbose=True)
        return
    keys = {delivery.target.key, *(result.key for result in outcome.results)}
    own = [workload for workload in report.workloads if workload.key in keys]
    if len(own) == 1:
        details = Details(own[0], formatter.view(own[0]), formatter)
        # An emergency stop's commands must not scroll away behind the checks.
        parts = [details.show_summary, details.show_checks]
        parts.insert(0 if own[0].due else len(parts), details.show_next)
        for show in parts:
            show()
    else:
        rollouts.show_changes(own, formatter)
    others = [
        workload for workload in report.workloads if workload.key not in keys and workload.change_summary
    ]
    if others:
        show_line("The same pass also changed:")
        rollouts.show_changes(others, formatter)
    rollouts.show_applied(report)
    # The notes of untouched workloads would bury the result. Their refusals and failures are still printed.
    quiet = [
        workload if workload.key in keys or workload.change_summary else replace(workload, notes=())
        for workload in report.workloads
    ]
    rollouts.show_all_problems(
        replace(report, workloads=tuple(quiet)),
        impacts=[workload for workload in (*own, *others) if workload.change_summary],
    )


def _read_status(delivery: Delivery) -> Report:
    """Read the current state. If that fails, return an empty report."""
    with suppress(RolloutError):
        return delivery.cache.run(lambda runner: runner.status(datetime.now(UTC)))
    return Report(delivery.pipeline.name, "", None, ())


def _command_in_cluster() -> str:
    """Rewrite this command line as a `kubectl exec` into the pod of the shipped Deployment."""
    words = sys.argv[1:]
    portable = [
        word
        for before, word in zip(["", *words], words, strict=False)
        if before not in _LOCAL_OPTIONS and word.partition("=")[0] not in _LOCAL_OPTIONS
    ]
    return f"{_KUBECTL_EXEC} {shlex.join([*portable, '--config', _SETTINGS_IN_CLUSTER])}"


def deliver_and_exit(
    target: SelectedWorkload,
    command: Command,
    output_format: OutputFormat,
    *,
    together: bool = False,
    timeout: str = ANSWER_TIMEOUT,
    verbose: bool = False,
) -> None:
    """Deliver a user's command to one workload, or with `together` to its gate group, and exit."""
    delivery = Delivery(target, together, timeout_seconds(timeout), verbose)
    run_and_exit(
        delivery, lambda: delivery.deliver(replace(command, by=current_user_identity())), output_format
    )
