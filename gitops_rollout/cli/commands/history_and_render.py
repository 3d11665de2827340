"""The options and the help of `history` and `render`."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_all_pipelines, with_options, with_workload
from gitops_rollout.cli.options import FormatOption, Namespace, OutputFormat
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.service.history.since import DEFAULT_LIMIT


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryOptions:
    workload: Annotated[
        str | None, typer.Argument(help="A workload, also a deleted one: chat or ms/chat (default: all)")
    ] = None
    namespace: Namespace = None
    since: Annotated[
        str | None,
        typer.Option(
            "--since", metavar="TIME", help="List all events since 7d, yesterday or 2027-01-05 14:00"
        ),
    ] = None
    limit: Annotated[
        int | None,
        typer.Option(
            "--limit",
            min=0,
            help=f"The most events; 0 for all (default: {DEFAULT_LIMIT}, or all with --since)",
        ),
    ] = None
    show: Annotated[str | None, typer.Option("--show", help="Print the spec of this revision")] = None
    diff: Annotated[
        tuple[str, str] | None, typer.Option("--diff", help="Show the changes from one revision to another")
    ] = None
    form: FormatOption = OutputFormat.TEXT
    verbose: Annotated[bool, typer.Option("--verbose", "-v", help="Add the service's routine commits")] = (
        False
    )


@with_all_pipelines
@with_options(HistoryOptions)
@handled
def history(where: Sequence[SelectedPipeline], options: HistoryOptions) -> None:
    """List who decided what and why, newest first: for all workloads, or for one with its revisions.

    The events are changes in the source, approvals, commands, manual edits, and the service's own steps and
    rollbacks. A time without a zone is local.

    `--show`, `--diff`, `render --revision` and `rollback --to` take a revision's number, its name, or a
    unique prefix of its name.

    Examples:
      gitops-rollout history --since 7d
      gitops-rollout history chat --diff 1 2
    """


@with_workload
@handled
def render(
    aim: SelectedWorkload,
    revision: Annotated[
        str | None, typer.Option("--revision", help="A number, revision or unique prefix from `history`")
    ] = None,
    ordinal: Annotated[
        int | None, typer.Option("--ordinal", min=0, help="Print the spec that would re-create this ordinal")
    ] = None,
    component: Annotated[
        str | None, typer.Option("--role", help="Role of the ordinal, under RoleRollingUpdate")
    ] = None,
    form: FormatOption = OutputFormat.TEXT,
) -> None:
    """Print a workload as it is published now, or with the pods of a recorded revision.

    Without a revision, it prints the workload with its routes and pools from the output branch, ready for
    kubectl. With one, it uses that revision's whole template: scheduler, plugins, entry and worker layout. A
    role that exists only in that revision gets one replica; a role that exists only in today's spec is left
    out.
    """
