"""The options and the help of `explain`."""

from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled
from gitops_rollout.cli.options import FormatOption, OutputFormat


@handled
def explain(
    words: Annotated[
        list[str],
        typer.Argument(metavar="CODE…", help="Codes, states and alerts, such as CHECK_FAILED or Soaking"),
    ],
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Explain a code, a state or an alert: its meaning, its effect on pods, and what to do."""
