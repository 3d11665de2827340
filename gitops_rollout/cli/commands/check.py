"""The options and the help of `check list`, `check pass` and `check fail`."""

from dataclasses import dataclass
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_options, with_workload
from gitops_rollout.cli.options import FormatOption, OutputFormat, Reason
from gitops_rollout.cli.selected import SelectedWorkload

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
@handled
def list_checks(aim: SelectedWorkload, form: FormatOption = OutputFormat.TEXT) -> None:
    """List a rollout's external checks, with the revision, attempt and canary header."""


@check.command("pass")
@with_workload
@with_options(VerdictOptions)
@handled
def report_pass(aim: SelectedWorkload, options: VerdictOptions) -> None:
    r"""Report that the evaluation passed.

    Example:
      gitops-rollout check pass chat --name eval --revision r4f0c2a9b1d \
        --attempt 1 --link https://ci.example.com/runs/42

    Exit codes: 0 recorded, 1 refused or error, 2 bad usage, 3 recorded, but some spec is refused.
    """


@check.command("fail")
@with_workload
@with_options(VerdictOptions)
@handled
def report_failure(aim: SelectedWorkload, options: VerdictOptions) -> None:
    """Report that the evaluation failed.

    The rollout is held or rolled back, depending on the check's `onFailure`.

    Exit codes: 0 recorded, 1 refused or error, 2 bad usage, 3 recorded, but some spec is refused.
    """
