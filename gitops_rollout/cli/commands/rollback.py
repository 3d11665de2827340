"""The options and the help of `abort`, `rollback` and `resume`."""

from dataclasses import dataclass
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_options, with_workload
from gitops_rollout.cli.options import (
    ANSWER_TIMEOUT,
    AnswerTimeout,
    FormatOption,
    OutputFormat,
    Reason,
    Verbose,
)
from gitops_rollout.cli.selected import SelectedWorkload


@dataclass(frozen=True, slots=True, kw_only=True)
class RollbackOptions:
    to: Annotated[
        str,
        typer.Option(
            "--to", help="A number, revision or unique prefix from `history` (default: the previous stable)"
        ),
    ] = ""
    now: Annotated[bool, typer.Option("--now", help="Fail if the rollback would need a gate")] = False
    reason: Reason = ""
    form: FormatOption = OutputFormat.TEXT
    timeout: AnswerTimeout = ANSWER_TIMEOUT
    verbose: Verbose = False


@with_workload
@with_options(RollbackOptions)
@handled
def rollback(aim: SelectedWorkload, options: RollbackOptions) -> None:
    """Return to an earlier revision, until you commit a fix or run `resume`.

    A former stable revision within the policy's rollbackWindow is published at once. An older one needs two
    gates. Both skip freezes, windows, soaks and the policy's steps. To stop a running rollout, use `abort`.

    Examples:
      gitops-rollout rollback chat
      gitops-rollout rollback chat --to 3
    """


@with_workload
@handled
def resume(
    aim: SelectedWorkload,
    reason: Reason = "",
    form: FormatOption = OutputFormat.TEXT,
    timeout: AnswerTimeout = ANSWER_TIMEOUT,
    verbose: Verbose = False,
) -> None:
    """End a held rollback and follow the source again, even if it has the change that was rolled back.

    It also ends a stuck rollback once the source holds a corrected revision.
    """


@with_workload
@handled
def abort(  # noqa: PLR0917  # one argument for each option
    aim: SelectedWorkload,
    reason: Reason = "",
    form: FormatOption = OutputFormat.TEXT,
    timeout: AnswerTimeout = ANSWER_TIMEOUT,
    verbose: Verbose = False,
    force: Annotated[
        bool, typer.Option("--force", help="Move all traffic once stable has one ready replica")
    ] = False,
) -> None:
    """Stop a running rollout and return to stable.

    Revisions with the same change are held until you run `gate retry`, also in the pipelines beside and after
    this one. One that is committed later needs a merge.

    If stable has shrunk, traffic returns as its pods become ready. Add --force, also later, if an overloaded
    stable is better than the candidate.

    It needs no approval, works without the source and changes no other workload.

    Without cluster access, it leaves the traffic to the service, unless that does not answer in time.

    If you may not push to the output branch, the command is sent to the service as a comment on the gate's
    pull request.

    If Git is unavailable, it moves the traffic in the cluster, or prints the kubectl commands for that.

    Exit codes: 0 aborted, 1 not aborted or not confirmed, 2 bad usage, 3 aborted, but an object is refused.

    Examples:
      gitops-rollout abort chat --reason "p99 is 9s"
    """
