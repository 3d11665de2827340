"""The options and the help of `status`."""

from collections.abc import Sequence
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_all_pipelines
from gitops_rollout.cli.options import FormatOption, Namespace, OutputFormat, Verbose
from gitops_rollout.cli.selected import SelectedPipeline

OptionalWorkload = Annotated[
    str | None,
    typer.Argument(help="Show this workload in detail: chat, ms/chat or a generated object's name"),
]
Watch = Annotated[bool, typer.Option("--watch", "-w", help="Refresh whenever the state changes")]


@with_all_pipelines
@handled
def status(
    where: Sequence[SelectedPipeline],
    workload: OptionalWorkload = None,
    namespace: Namespace = None,
    watch: Watch = False,
    form: FormatOption = OutputFormat.TEXT,
    *,
    verbose: Verbose = False,
) -> None:
    """Show the health and position of every workload, or one workload in detail.

    Without a name, it prints one line per workload of all pipelines, failures first, and the next action for
    the first. With a name, it shows the health and the commands to approve or abort, then the step, the
    change, ready pods, GPUs, traffic and checks.

    Exit codes: 0 in any state, 1 an error, 2 bad settings.

    Examples:
      gitops-rollout status
      gitops-rollout status chat --watch
    """
