"""Options and arguments that several commands share, as annotated types for Typer."""

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import StrEnum
from os.path import expanduser
from pathlib import Path
from typing import Annotated, Any

import typer

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.controllers import LATEST_KTHENA, Dynamo, Kthena
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.spelling.choices import parse_choice

PIPELINE_PANEL = "Pipeline"
"""The `--help` heading of the options that select a pipeline."""
_REPOSITORIES_PANEL = "Pipeline without a settings file"
SPECS_PANEL = "Controllers and validation"


def expand_home(value: Any) -> Any:
    """Expand `~` in the value of a path option, as shells do not in `--config=~/file`."""
    if isinstance(value, list):
        return list(map(expand_home, value))
    return value and Path(expanduser(value))


def file_option(flag: str, description: str) -> object:
    return typer.Option(flag, metavar="FILE", help=description, callback=expand_home)


@contextmanager
def parsing_option(flag: str) -> Iterator[None]:
    """Turn a ValueError into BadSettings that names the option."""
    try:
        yield
    except ValueError as error:
        raise BadSettings(f"{flag}: {error}") from None


Config = Annotated[
    Path | None,
    typer.Option(
        "--config",
        "-c",
        metavar="FILE",
        help="Settings file (default: gitops-rollout.yaml, if it exists)",
        rich_help_panel=PIPELINE_PANEL,
        callback=expand_home,
    ),
]
PipelineName = Annotated[
    str | None,
    typer.Option(
        "--pipeline",
        "-p",
        metavar="NAME",
        help="Pipeline to use, if the settings define several",
        rich_help_panel=PIPELINE_PANEL,
    ),
]
Source = Annotated[
    str | None,
    typer.Option(
        "--source",
        metavar="URL",
        help="URL or path of the source repository",
        rich_help_panel=_REPOSITORIES_PANEL,
    ),
]
SourceBranch = Annotated[
    str,
    typer.Option(
        "--source-branch", help="Branch of the source repository", rich_help_panel=_REPOSITORIES_PANEL
    ),
]
Paths = Annotated[
    list[str] | None,
    typer.Option(
        "--path",
        metavar="FOLDER",
        help="Folder with specs in the source; may be repeated (default: specs)",
        rich_help_panel=_REPOSITORIES_PANEL,
    ),
]
OutputUrl = Annotated[
    str | None,
    typer.Option(
        "--output",
        metavar="URL",
        help="URL or path of the output repository",
        rich_help_panel=_REPOSITORIES_PANEL,
    ),
]
OutputBranch = Annotated[
    str,
    typer.Option(
        "--output-branch", help="Branch that Argo CD or Flux applies", rich_help_panel=_REPOSITORIES_PANEL
    ),
]
Cache = Annotated[
    Path | None,
    typer.Option(
        "--cache",
        metavar="FOLDER",
        help="Folder for clones and caches; safe to delete",
        rich_help_panel=PIPELINE_PANEL,
        callback=expand_home,
    ),
]
_USER_LOGIN_HELP = (
    "File with your own forge token, used instead of the service's (or set GITOPS_ROLLOUT_USER_TOKEN)"
)
TokenFile = Annotated[
    Path | None,
    typer.Option("--token-file", help=_USER_LOGIN_HELP, rich_help_panel=PIPELINE_PANEL, callback=expand_home),
]
_KTHENA_HELP = f"Kthena version in the cluster: {', '.join(Kthena)} (default: {LATEST_KTHENA})"
KthenaOption = Annotated[
    str | None,
    typer.Option("--kthena", metavar="VERSION", help=_KTHENA_HELP, rich_help_panel=SPECS_PANEL),
]
_DYNAMO_HELP = f"How the Dynamo operator runs graphs: {', '.join(Dynamo)} (default: inferred from each graph)"
DynamoOption = Annotated[
    str | None,
    typer.Option("--dynamo", metavar="MODE", help=_DYNAMO_HELP, rich_help_panel=SPECS_PANEL),
]
_KNOWN_FIELD_HELP = "Accept a CRD field that this program does not know, such as spec.a.b; may be repeated"
KnownFields = Annotated[
    list[str] | None,
    typer.Option("--known-field", metavar="PATH", help=_KNOWN_FIELD_HELP, rich_help_panel=SPECS_PANEL),
]
_CRD_HELP = "File or folder with the CRDs to validate against; may be repeated (default: the bundled schemas)"
CrdPaths = Annotated[
    list[Path] | None,
    typer.Option("--crd", metavar="PATH", help=_CRD_HELP, rich_help_panel=SPECS_PANEL, callback=expand_home),
]
_RELAX_HELP = "Turn a Kthena or Dynamo validation rule into a warning, such as RANGE:spec.a; may be repeated"
RelaxedRules = Annotated[
    list[str] | None,
    typer.Option("--relax-rule", metavar="CODE[:PATH]", help=_RELAX_HELP, rich_help_panel=SPECS_PANEL),
]
_DYNAMO_VERSION_HELP = (
    "Release of the Dynamo operator, such as v1.6 (default: accept what any release accepts)"
)
DynamoVersionOption = Annotated[
    str | None,
    typer.Option(
        "--dynamo-version", metavar="VERSION", help=_DYNAMO_VERSION_HELP, rich_help_panel=SPECS_PANEL
    ),
]


ANSWER_TIMEOUT = "2m"


class OutputFormat(StrEnum):
    """The output format that `-o` selects."""

    TEXT = "text"
    JSON = "json"


def enum_parser[Choice: StrEnum](choices: Collection[Choice]) -> Callable[[str], Choice]:
    """Return a Typer parser for an enum. Its error message lists all valid values."""

    def read(word: str) -> Choice:
        try:
            return parse_choice(word, choices)
        except ValueError as error:
            raise typer.BadParameter(str(error)) from None

    return read


def choice_option(flag: str, choices: type[StrEnum], description: str) -> object:
    return typer.Option(flag, metavar="|".join(choices), parser=enum_parser(choices), help=description)


FormatOption = Annotated[OutputFormat, choice_option("-o", OutputFormat, "Output format")]
LogFormat = Annotated[OutputFormat, choice_option("--log-format", OutputFormat, "Log format")]
ConfigMapsOption = Annotated[
    ConfigMapMode | None,
    typer.Option(
        "--config-maps",
        metavar="MODE",
        parser=enum_parser(sorted(ConfigMapMode)),
        help="Versioned: a change to a ConfigMap is a new revision. Unversioned: it is not (default: the "
        "pipeline's configMaps setting, or else Versioned)",
        rich_help_panel=SPECS_PANEL,
    ),
]
Verbose = Annotated[
    bool, typer.Option("--verbose", "-v", help="Show each workload in full, with its changed fields")
]
Reason = Annotated[
    str, typer.Option("--reason", metavar="TEXT", help="Reason to record in the commit message")
]
_TIMEOUT_HELP = "How long to wait for the service, if the command needs its answer"
AnswerTimeout = Annotated[str, typer.Option("--timeout", metavar="DURATION", help=_TIMEOUT_HELP)]
Together = Annotated[
    bool,
    typer.Option("--together", help="Act on all workloads that share its gate (see the gateGroup setting)"),
]
Workload = Annotated[
    str, typer.Argument(help="The workload's name, such as chat, or kind and name, such as ms/chat")
]
Namespace = Annotated[
    str | None, typer.Option("-n", "--namespace", help="Namespace of the workload, if its name is not unique")
]


SeenRevision = Annotated[
    str,
    typer.Option(
        "--revision", parser=str.lower, metavar="REVISION", help="Refuse if another revision is next by now"
    ),
]


@dataclass(frozen=True, slots=True)
class PipelineOptions:
    """The command-line options that select a pipeline."""

    config: Config = None
    pipeline: PipelineName = None
    source: Source = None
    source_branch: SourceBranch = "main"
    path: Paths = None
    output: OutputUrl = None
    output_branch: OutputBranch = "main"
    cache: Cache = None
    kthena: KthenaOption = None
    dynamo: DynamoOption = None
    token_file: TokenFile = None
    config_maps: ConfigMapsOption = None
    dynamo_version: DynamoVersionOption = None
