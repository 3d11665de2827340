"""The options and the help of `export`."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_pipeline
from gitops_rollout.cli.options import FormatOption, OutputFormat
from gitops_rollout.cli.selected import SelectedPipeline


@with_pipeline
@handled
def export(
    where: SelectedPipeline,
    folder: Annotated[Path, typer.Argument(metavar="FOLDER", help="The folder to write the manifests to")],
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Write plain manifests that equal what runs, to stop using gitops-rollout.

    Applying them with kubectl, Flux or Argo CD restarts no pod and resets no replica count. They come from
    the output branch, and are compared with the cluster if the settings name one. Nothing is written during a
    rollout, and no file is overwritten.

    Examples:
      gitops-rollout export plain

    Exit codes: 0 written, 1 refused or failed, 2 bad settings.
    """
