"""The options and the help of `adopt`."""

from typing import TYPE_CHECKING, Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_pipeline
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.selected import SelectedPipeline

if TYPE_CHECKING:
    pass


@with_pipeline
@handled
def adopt(  # noqa: PLR0917
    where: SelectedPipeline,
    take: Annotated[
        bool, typer.Option("--take", help="Stop the old owners, and take over the objects without a restart")
    ] = False,
    form: FormatOption = OutputFormat.TEXT,
    former_owner: Annotated[
        str,
        typer.Option(
            "--from",
            metavar="ID",
            help="With --take: also take from this pipeline, or from these refused owners (KIND/NAME,...)",
        ),
    ] = "",
    accept: Annotated[
        str,
        typer.Option("--accept", metavar="ID", help="Go on despite these holds (KIND/NAME:FIELD,...)"),
    ] = "",
    push: Annotated[
        bool, typer.Option("--push", help="With --take: push the commit first, or open its pull request")
    ] = False,
) -> None:
    """Show what applying the output branch would change in the running workloads.

    Run it before you hand existing workloads over to gitops-rollout. Without --take, it is a server-side dry
    run that changes nothing. It names the Flux or Argo CD objects that own them, and says whether those are
    safe to remove. The pipeline's settings must name a cluster. In a checkout of the source, --take also
    commits the change that retires the old owners.

    Examples:
      gitops-rollout adopt
      gitops-rollout adopt --take --push

    Exit codes: 0 no running object would change, 1 error, 2 bad settings, 3 something would change, a
    workload is blocked, or the hand-over is held, was refused or is not recorded in Git.
    """
