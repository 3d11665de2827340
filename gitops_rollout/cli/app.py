"""The root Typer application, with `--version` and the top-level help. `COMMANDS` lists its commands."""

from typing import Annotated

import typer

from gitops_rollout import __version__
from gitops_rollout.cli.registry import LazyCommandGroup
from gitops_rollout.rollout.state.format_version import FORMAT

app = typer.Typer(
    name="gitops-rollout",
    cls=LazyCommandGroup,
    no_args_is_help=True,
    epilog="Run `gitops-rollout COMMAND --help` for a command's options and examples.\n\n"
    "Exit codes: 0 success, 1 error, 2 bad usage or settings, 3 some input was refused, "
    "4 something would restart, 5 to 7 a verdict of probe.",
    context_settings={"help_option_names": ["-h", "--help"]},
    pretty_exceptions_enable=False,
    rich_markup_mode="rich",
)


def _print_version(wanted: bool) -> None:
    if wanted:
        typer.echo(f"gitops-rollout {__version__}")
        # On stderr, because scripts take the version from the last word of stdout.
        typer.echo(f"output format {FORMAT}", err=True)
        raise typer.Exit


@app.callback()
def main(
    version: Annotated[
        bool,
        typer.Option(
            "--version", callback=_print_version, is_eager=True, help="Print the version and format"
        ),
    ] = False,
) -> None:
    """Roll out LLM servers from Git: Deployments, Kthena and Dynamo workloads.

    You commit specs to the source. Each pass publishes them to the output branch, which Argo CD or Flux
    applies. A change that restarts pods is published in steps, and you approve a step by merging its gate, a
    pull request.

    To compare two running servers, without any set-up:
      gitops-rollout probe NEW_URL --against OLD_URL

    To get started:
      gitops-rollout init
      gitops-rollout once
      gitops-rollout status
    """
