"""The options and the help of `give-back`."""

from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_pipeline
from gitops_rollout.cli.selected import SelectedPipeline


@with_pipeline
@handled
def give_back(
    where: SelectedPipeline,
    restart: Annotated[
        bool, typer.Option("--restart", help="Go on although pods restart, or start a second time")
    ] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only say what it would cost")] = False,
    exported: Annotated[
        bool,
        typer.Option("--exported", help="After `export`: only stop syncing the output, and resume no owner"),
    ] = False,
    *,
    push: Annotated[bool, typer.Option("--push", help="Push each commit, or open its pull request")] = False,
) -> None:
    """Return the workloads to the Flux or Argo CD objects that deployed them before.

    It first says whether that restarts pods. Run it in a checkout of the source, and again after each step
    that it prints. It commits, and pushes only with --push. To leave without any restart, use `export`.

    Examples:
      gitops-rollout give-back --dry-run
      gitops-rollout give-back --restart
      gitops-rollout give-back --exported

    Exit codes: 0 done up to the printed step, 1 error, 2 bad settings, 3 refused, or --restart is needed.
    """
