"""The options and the help of `import-history`."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_workload
from gitops_rollout.cli.options import FormatOption, OutputFormat, expand_home
from gitops_rollout.cli.selected import SelectedWorkload


@with_workload
@handled
def import_history(
    aim: SelectedWorkload,
    files: Annotated[
        list[Path] | None,
        typer.Argument(
            metavar="FILE…",
            help="Output of `kubectl get controllerrevisions,modelservings -o yaml`",
            callback=expand_home,
        ),
    ] = None,
    undo: Annotated[
        bool, typer.Option("--undo", help="Unpin the imported revisions, so that they can be pruned")
    ] = False,
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Import a ModelServing's ControllerRevisions, so that you can roll back to them.

    No pod restarts. Without files, they are read from the pipeline's cluster.

    An imported revision (a baseline) combines the old roles with the scheduler and plugins of the current
    spec, and is never pruned or rebuilt. Other objects in the files are skipped. If the files contain the
    ModelServing itself, its UID must match the owner of the ControllerRevisions.

    Example:
      gitops-rollout import-history chat revisions.yaml
    """
