"""The options and the help of `once` and `plan`."""

from collections.abc import Sequence
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import for_each_pipeline, handled, with_all_pipelines
from gitops_rollout.cli.options import FormatOption, OutputFormat, Verbose
from gitops_rollout.cli.selected import SelectedPipeline


@with_all_pipelines
@handled
def once(
    selections: Sequence[SelectedPipeline], form: FormatOption = OutputFormat.TEXT, verbose: Verbose = False
) -> None:
    """Run one pass: read both repositories, commit the changes, open the gates that are due.

    It lists the workloads that changed or need attention. Without --pipeline, it runs all pipelines in order.

    Exit codes: 0 success, 1 an error, a failing system or a blocked workload, 2 bad settings, 3 some input
    was refused and the rest was processed.
    """


@for_each_pipeline
@handled
def plan(
    where: SelectedPipeline,
    form: FormatOption = OutputFormat.TEXT,
    explain_policy: Annotated[
        bool, typer.Option("--explain-policy", help="Print every value of each policy and where it came from")
    ] = False,
    verbose: Verbose = False,
) -> None:
    """Show the commits and gates of the next pass, without writing anything.

    Exit codes: 0 success, 1 an error, 2 bad settings, 3 some input is refused.
    """
