"""The options and the help of `promote`."""

from dataclasses import dataclass
from typing import Annotated

import typer

from gitops_rollout.api.policy.steps import normalize_step_name
from gitops_rollout.cli.decorators import handled, with_options, with_workload
from gitops_rollout.cli.options import (
    ANSWER_TIMEOUT,
    AnswerTimeout,
    FormatOption,
    OutputFormat,
    SeenRevision,
    Verbose,
)
from gitops_rollout.cli.selected import SelectedWorkload


@dataclass(frozen=True, slots=True, kw_only=True)
class PromoteOptions:
    to: Annotated[
        str, typer.Option("--to", parser=normalize_step_name, help="A step, such as 50%, or complete")
    ]
    revision: SeenRevision = ""
    skip_soak: Annotated[bool, typer.Option("--skip-soak", help="Do not wait for the running soak")] = False
    override: Annotated[
        bool, typer.Option("--override", help="Promote despite a freeze, a window or another hold")
    ] = False
    reason: Annotated[
        str, typer.Option("--reason", help="The reason; required with --skip-soak and --override")
    ] = ""
    form: FormatOption = OutputFormat.TEXT
    timeout: AnswerTimeout = ANSWER_TIMEOUT
    verbose: Verbose = False


@with_workload
@with_options(PromoteOptions)
@handled
def promote(aim: SelectedWorkload, options: PromoteOptions) -> None:
    """Approve all steps up to the one you name, without their gates.

    `--to complete` goes to the end. Traffic still waits for ready pods, and old pods for their drain. Under
    `proof: Manual`, the gates that confirm this open at once and need their merge.

    Freezes and closed windows block it, unless it brings back a former stable revision. Where the forge
    requires reviews, it only merges the open gate, and only once that is reviewed.

    Examples:
      gitops-rollout promote chat --to 50%
    """
