"""The options and the help of `schemas`."""

from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled


@handled
def schemas(folder: Annotated[Path, typer.Argument(help="The root of the checkout")] = Path()) -> None:
    """Write JSON Schemas for your editor.

    They describe the settings and the policies, and replace those that `init` wrote into FOLDER/.schemas.

    Examples:
      gitops-rollout schemas
    """
