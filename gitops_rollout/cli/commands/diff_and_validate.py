"""The options and the help of `diff` and `validate`."""

from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Annotated

import typer

from gitops_rollout.cli.decorators import handled, with_options
from gitops_rollout.cli.options import (
    PIPELINE_PANEL,
    Config,
    ConfigMapsOption,
    CrdPaths,
    DynamoOption,
    DynamoVersionOption,
    FormatOption,
    KnownFields,
    KthenaOption,
    OutputFormat,
    PipelineName,
    RelaxedRules,
    choice_option,
)


class DiffFormat(StrEnum):
    """The output formats of `diff`. `jsonpatch` is an RFC 6902 patch against the old spec as written."""

    TEXT = "text"
    JSON = "json"
    JSONPATCH = "jsonpatch"
    MARKDOWN = "markdown"


_NamespaceOption = Annotated[
    str | None,
    typer.Option(
        "--namespace",
        "-n",
        help="Namespace of objects that have none (default: the pipeline's defaultNamespace)",
        rich_help_panel=PIPELINE_PANEL,
    ),
]
_CHART_PANEL = "Helm chart folders"
_ValuesOption = Annotated[
    list[Path] | None,
    typer.Option(
        "--values",
        "-f",
        metavar="FILE",
        help="Values file; may be repeated, and the last wins",
        rich_help_panel=_CHART_PANEL,
    ),
]
_ReleaseOption = Annotated[
    str,
    typer.Option(
        "--release",
        metavar="NAME",
        help="Release name (default: the chart's name)",
        rich_help_panel=_CHART_PANEL,
    ),
]


@dataclass(frozen=True, slots=True, kw_only=True)
class DiffOptions:
    old: Annotated[
        str | None,
        typer.Argument(
            metavar="[A]", help="The old specs: a file, a folder, a Git revision, or - for standard input"
        ),
    ] = None
    new: Annotated[
        str | None, typer.Argument(metavar="[B]", help="The new specs, in any of the same forms")
    ] = None
    form: Annotated[DiffFormat, choice_option("-o", DiffFormat, "Output format")] = DiffFormat.TEXT
    exit_code: Annotated[
        bool,
        typer.Option("--exit-code", help="Exit with 4 if something would or might restart or be deleted"),
    ] = False
    path: Annotated[
        str,
        typer.Option(
            "--path",
            metavar="FOLDER",
            help="Folder to read in a Git revision (default: the pipeline's paths)",
        ),
    ] = ""
    kthena: KthenaOption = None
    dynamo: DynamoOption = None
    known_field: KnownFields = None
    config: Config = None
    pipeline: PipelineName = None
    namespace: _NamespaceOption = None
    config_maps: ConfigMapsOption = None
    values: _ValuesOption = None
    release: _ReleaseOption = ""
    build_all: Annotated[
        bool,
        typer.Option(
            "--all", help="Also report other applications, and build unchanged overlays and releases"
        ),
    ] = False
    crd: CrdPaths = None
    relax_rule: RelaxedRules = None
    dynamo_version: DynamoVersionOption = None
    fetch_charts: Annotated[
        bool, typer.Option("--fetch-charts", help="Fetch the remote charts of the releases that changed")
    ] = False


@dataclass(frozen=True, slots=True)
class ValidateOptions:
    paths: Annotated[
        list[str],
        typer.Argument(metavar="PATH…", help="Files, folders, Git revisions, or - for standard input"),
    ]
    form: FormatOption = OutputFormat.TEXT
    kthena: KthenaOption = None
    dynamo: DynamoOption = None
    known_field: KnownFields = None
    config: Config = None
    pipeline: PipelineName = None
    namespace: _NamespaceOption = None
    config_maps: ConfigMapsOption = None
    values: _ValuesOption = None
    release: _ReleaseOption = ""
    crd: CrdPaths = None
    relax_rule: RelaxedRules = None
    dynamo_version: DynamoVersionOption = None
    lists_all: Annotated[
        bool, typer.Option("--all", help="Also list each problem of the files that belong to no workload")
    ] = False


@with_options(DiffOptions)
@handled
def diff(args: DiffOptions) -> None:
    """Show what a change restarts, in pods and GPUs, and which fields cause it.

    Specs are compared by meaning, so a reformatted spec is no change. Other objects that are added, changed
    or removed are listed too. It needs no cluster or settings file. Without arguments, it compares HEAD
    with the working tree, including untracked files. Model servers without a policy are compared as Flux,
    Argo CD or kubectl would apply them.

    Examples:
      gitops-rollout diff
      gitops-rollout diff old.yaml new.yaml
      gitops-rollout diff origin/main HEAD --path specs -o markdown --exit-code

    Exit codes: 0 success, 2 bad usage, 3 some input was refused, 4 (with --exit-code) something restarts, is
    scaled to zero or is removed, or something changed that could not be compared. Without a policy, only
    model servers count, unless you pass --all.
    """


@with_options(ValidateOptions)
@handled
def validate(args: ValidateOptions) -> None:
    """Check specs and policies with the rules of a pass, and list every problem.

    Files and folders are judged together, as a pre-commit hook needs. It needs no cluster or settings file.

    Examples:
      gitops-rollout validate specs
      gitops-rollout validate charts/chat -f prod.yaml -n serving

    Exit codes: 0 everything is valid, 2 bad usage, 3 something is refused.
    """
