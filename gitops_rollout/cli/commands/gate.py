"""The options and the help of `gate list`, `gate approve`, `gate decline` and `gate retry`."""

from typing import Annotated

import typer

from gitops_rollout.cli.decorators import for_each_pipeline, handled, with_workload
from gitops_rollout.cli.options import (
    ANSWER_TIMEOUT,
    AnswerTimeout,
    FormatOption,
    OutputFormat,
    Reason,
    SeenRevision,
    Together,
    Verbose,
)
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload

gate = typer.Typer(help="List, approve, decline or retry gates.", no_args_is_help=True)


@gate.command("list")
@for_each_pipeline
@handled
def list_gates(
    where: SelectedPipeline, form: FormatOption = OutputFormat.TEXT, verbose: Verbose = False
) -> None:
    """List the open gates and the step that each one proposes."""


@gate.command("approve")
@with_workload
@handled
def approve(
    aim: SelectedWorkload,
    *,
    revision: SeenRevision = "",
    step: Annotated[
        str | None, typer.Option("--step", help="Refuse unless the open gate is for this step")
    ] = None,
    together: Together = False,
    form: FormatOption = OutputFormat.TEXT,
    verbose: Verbose = False,
) -> None:
    """Approve the open step: merge its gate, through the forge if there is one."""


@gate.command("decline")
@with_workload
@handled
def decline(
    aim: SelectedWorkload,
    *,
    reason: Reason = "",
    together: Together = False,
    form: FormatOption = OutputFormat.TEXT,
    timeout: AnswerTimeout = ANSWER_TIMEOUT,
    verbose: Verbose = False,
) -> None:
    """Decline the open step and keep the rollout where it is. The revision gets no new gate until `retry`."""


@gate.command("retry")
@with_workload
@handled
def retry(
    aim: SelectedWorkload,
    *,
    revision: SeenRevision = "",
    reason: Reason = "",
    form: FormatOption = OutputFormat.TEXT,
    timeout: AnswerTimeout = ANSWER_TIMEOUT,
    verbose: Verbose = False,
) -> None:
    """Start the rollout of a declined, aborted or failed revision again.

    After an abort, this also lifts the hold on other revisions with the same change, in all pipelines.
    """
