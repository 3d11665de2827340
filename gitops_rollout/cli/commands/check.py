"""The `check list`, `check pass` and `check fail` commands.

An external check makes a rollout step wait for an evaluation that the team runs itself, such as a model
quality test. These commands list the checks and record their verdicts.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Annotated

import typer
from rich.markup import escape

from gitops_rollout.cli.command_runner import deliver_and_exit
from gitops_rollout.cli.fallback_cache import open_for_reading
from gitops_rollout.cli.options import FormatOption, OutputFormat, Reason, parsing_option
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedWorkload
from gitops_rollout.cli.selection import with_options, with_workload
from gitops_rollout.cli.workload_lookup import find_workload
from gitops_rollout.output.gates.text.external_checks_section import describe_external_check
from gitops_rollout.planner.state.check_verdict import CheckVerdict, parse_link, single_line
from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.json_output import external_check_json
from gitops_rollout.reconcile.report.status_formatter import StatusFormatter
from gitops_rollout.reconcile.report.workload_status import Tense
from gitops_rollout.workloads.registry import workload_ref

check = typer.Typer(
    help="List external checks, or report the result of your own evaluation.", no_args_is_help=True
)


@dataclass(frozen=True, slots=True)
class VerdictOptions:
    """The options of `check pass` and `check fail`.

    Revision and attempt have no default, because the rollout may have moved on while the evaluation ran.
    """

    name: Annotated[str, typer.Option("--name", help="The check's name in the policy")]
    revision: Annotated[
        str, typer.Option("--revision", help="The revision that was evaluated; `check list` shows it")
    ]
    attempt: Annotated[
        int, typer.Option("--attempt", help="The rollout attempt that was evaluated; `check list` shows it")
    ]
    link: Annotated[str, typer.Option("--link", metavar="URL", help="URL of the evaluation's report")] = ""
    reason: Reason = ""
    form: FormatOption = OutputFormat.TEXT


@check.command("list")
@with_workload
def list_checks(aim: SelectedWorkload, form: FormatOption = OutputFormat.TEXT) -> None:
    """List a rollout's external checks, with the revision, attempt and canary header."""
    where = aim.selected_pipeline
    with open_for_reading(where) as runner, console.spinner("Reading both repositories"):
        checks = StatusFormatter(Tense.IS).external_checks(
            find_workload(runner.workload_status(datetime.now(UTC), aim.key), aim)
        )
    if form is OutputFormat.JSON:
        console.show_json([external_check_json(external_check) for external_check in checks])
        return
    for external_check in checks:
        console.out.print(escape(f"{external_check.name}: {describe_external_check(external_check)}"))
        for sample in external_check.samples:
            console.out.print(f"  {sample}", markup=False, emoji=False)
    if not checks:
        console.out.print(f"{workload_ref(aim.key)} has no rollout with an external check.")


@check.command("pass")
@with_workload
@with_options(VerdictOptions)
def report_pass(aim: SelectedWorkload, options: VerdictOptions) -> None:
    r"""Report that the evaluation passed.

    Example:
      gitops-rollout check pass chat --name eval --revision r4f0c2a9b1d \
        --attempt 1 --link https://ci.example.com/runs/42

    Exit codes: 0 recorded, 1 refused or error, 2 bad usage, 3 recorded, but some spec is refused.
    """
    _record_verdict(aim, options, passed=True)


@check.command("fail")
@with_workload
@with_options(VerdictOptions)
def report_failure(aim: SelectedWorkload, options: VerdictOptions) -> None:
    """Report that the evaluation failed.

    The rollout is held or rolled back, depending on the check's `onFailure`.

    Exit codes: 0 recorded, 1 refused or error, 2 bad usage, 3 recorded, but some spec is refused.
    """
    _record_verdict(aim, options, passed=False)


def _record_verdict(target: SelectedWorkload, options: VerdictOptions, *, passed: bool) -> None:
    with parsing_option("--link"):
        link = parse_link(options.link)
    name, revision, reason = map(single_line, (options.name, options.revision, options.reason))
    verdict = CheckVerdict(name, revision, options.attempt, passed, link, reason)
    deliver_and_exit(target, Command(CommandKind.CHECK, verdict=verdict), options.form)
