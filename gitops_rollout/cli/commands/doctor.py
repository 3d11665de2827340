"""The options and the help of `doctor check` and `doctor upgrade`."""

from typing import Annotated, Any

import typer
from typer.core import TyperGroup

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.cli.decorators import for_each_pipeline, handled, with_pipeline
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.selected import SelectedPipeline


class _DoctorGroup(TyperGroup):
    """A command group that runs `check` when no subcommand is named."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        named = bool(args) and (not args[0].startswith("-") or args[0] in ctx.help_option_names)
        return super().parse_args(ctx, args if named else ["check", *args])


doctor = typer.Typer(
    cls=_DoctorGroup,
    help="Check a pipeline's setup, or what a controller upgrade would restart.\n\n"
    "Without a command, it runs `check`; see `doctor check --help` for the options.",
)


@doctor.command()
@for_each_pipeline
@handled
def check(where: SelectedPipeline, form: FormatOption = OutputFormat.TEXT) -> None:
    """Check each pipeline's repositories, forge, cluster permissions and metrics.

    This is the default subcommand of `doctor`. To test pushing, it creates one branch below
    gitops-rollout/gate and deletes it again; nothing else changes.

    Exit codes: 0 no check failed, 1 error, 2 bad settings, 3 a check failed.
    """


@doctor.command()
@with_pipeline
@handled
def upgrade(
    where: SelectedPipeline,
    kthena: Annotated[
        str | None, typer.Option(metavar="VERSION", help=f"Kthena version to upgrade to: {', '.join(Kthena)}")
    ] = None,
    dynamo: Annotated[
        str | None, typer.Option(metavar="VERSION", help="Dynamo operator version to upgrade to")
    ] = None,
    runs: Annotated[
        str | None,
        typer.Option("--from", metavar="VERSION", help="Current Kthena version (default: from the settings)"),
    ] = None,
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Show which workloads a controller upgrade would restart.

    It also shows where parking, which keeps the partition at 100% between rollouts, avoids the restart. It
    changes nothing.

    Example:
      gitops-rollout doctor upgrade --kthena v1.1

    Exit codes: 0 nothing restarts, 1 error, 2 bad settings, 4 something would or might restart or break.
    """
