"""Select the pipeline and the workload that a command acts on.

A pipeline is one pair of source and output repositories. It comes from a settings file, or from `--source`
and `--output`. The decorators `with_pipeline`, `for_each_pipeline` and `with_workload` add the selecting
options to a command's signature, where Typer finds them, and pass the command a `SelectedPipeline` or
`SelectedWorkload` as its first argument.
"""

import copy
import functools
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from inspect import Parameter, Signature, signature
from os.path import expanduser
from pathlib import Path

from gitops_rollout.api.controllers import Dynamo, Kthena, parse_dynamo_mode, parse_kthena_version
from gitops_rollout.api.duration import parse_duration
from gitops_rollout.api.errors import BadSettings, RolloutError
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.dynamo_version import parse_dynamo_version
from gitops_rollout.api.settings.field_types import check_field_path
from gitops_rollout.api.settings.parsing import settings_from_urls
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.cli.named_programs import keep_trusted_programs
from gitops_rollout.cli.options import (
    Cache,
    Config,
    ConfigMapsOption,
    DynamoOption,
    DynamoVersionOption,
    KthenaOption,
    Namespace,
    OutputBranch,
    OutputFormat,
    OutputUrl,
    Paths,
    PipelineName,
    Source,
    SourceBranch,
    TokenFile,
    Workload,
    parsing_option,
)
from gitops_rollout.cli.printing.each_pipeline import run_for_each_pipeline
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.cli.user_token import token_host, user_token, warn_of_missing_ca_files, with_user_token
from gitops_rollout.service.pipeline.settings_file import load_settings, select_pipeline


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


def with_all_pipelines(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that select pipelines to a command, and pass it the list of `SelectedPipeline` first.

    The options belong to the command, not to the root group, so they follow its name: `gitops-rollout once
    --source … --output …`. If the command declares an option of the same name, its own wins. Typer does not
    see the command's first parameter.
    """
    own = list(signature(command).parameters.values())[1:]
    shared = dict(signature(PipelineOptions).parameters)
    for parameter in own:
        shared.pop(parameter.name, None)

    @functools.wraps(command)
    def run(**arguments: object) -> None:
        options = PipelineOptions(**{name: arguments.pop(name) for name in shared})  # type: ignore[arg-type]
        command(select_pipelines(options), **arguments)

    return _declare_keywords(run, (*own, *shared.values()))


def with_pipeline(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_all_pipelines`, but pass one `SelectedPipeline`, and fail if the options select several."""

    @functools.wraps(command)
    def run(selections: Sequence[SelectedPipeline], **arguments: object) -> None:
        if len(selections) > 1:
            raise _ambiguous_pipeline_error([selected.pipeline for selected in selections])
        with _completing_commands(selections[0].cli_options):
            command(selections[0], **arguments)

    return with_all_pipelines(run)


def for_each_pipeline(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_pipeline`, but run the command once per pipeline if the options do not select one."""

    @functools.wraps(command)
    def run(selections: Sequence[SelectedPipeline], **arguments: object) -> None:
        as_json = arguments.get("form") is OutputFormat.JSON
        run_in_each(selections, lambda selected: command(selected, **arguments), as_json=as_json)

    return with_all_pipelines(run)


def run_in_each(
    selections: Sequence[SelectedPipeline], command: Callable[[SelectedPipeline], None], *, as_json: bool
) -> None:
    def run_in(selected: SelectedPipeline) -> None:
        with _completing_commands(selected.cli_options):
            command(selected)

    if len(selections) == 1:
        run_in(selections[0])
    else:
        runs = {selected.pipeline.name: functools.partial(run_in, selected) for selected in selections}
        run_for_each_pipeline(runs, as_json=as_json)


def with_workload(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_pipeline`, but also add a workload's name, and pass the `SelectedWorkload` that has it."""

    def run(
        selections: Sequence[SelectedPipeline],
        workload: Workload,
        namespace: Namespace = None,
        **arguments: object,
    ) -> None:
        # Imported lazily: commands that only read files do not load the planner.
        from gitops_rollout.cli.pipeline_search import find_one  # noqa: PLC0415

        target: SelectedWorkload = find_one(selections, workload, namespace)
        with _completing_commands(target.selected_pipeline.cli_options):
            command(target, **arguments)

    # The first three parameters of `run` (pipelines, workload, namespace) replace the command's first.
    selectors = list(signature(run).parameters.values())[:3]
    own = list(signature(command).parameters.values())[1:]
    functools.update_wrapper(run, command)
    return with_all_pipelines(_declare_keywords(run, (*selectors, *own)))


def with_options(options: type) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Expose the fields of a dataclass as options, and pass an instance as the command's last argument."""

    def decorate(command: Callable[..., None]) -> Callable[..., None]:
        *leading, _ = signature(command).parameters.values()

        @functools.wraps(command)
        def run(*arguments: object, **fields: object) -> None:
            command(*arguments[: len(leading)], options(*arguments[len(leading) :], **fields))

        return _declare(run, [*leading, *signature(options).parameters.values()])

    return decorate


def _declare(run: Callable[..., None], parameters: Sequence[Parameter]) -> Callable[..., None]:
    """Set the signature from which Typer reads a command's parameters."""
    vars(run)["__signature__"] = Signature(parameters)
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return run


def _declare_keywords(run: Callable[..., None], parameters: Iterable[Parameter]) -> Callable[..., None]:
    return _declare(run, [parameter.replace(kind=parameter.KEYWORD_ONLY) for parameter in parameters])


def select_pipelines(options: PipelineOptions) -> list[SelectedPipeline]:
    """Return the pipeline that the options select, or all pipelines of the settings if they select none."""
    settings = _settings_from_options(options) or load_settings(options.config)
    settings = keep_trusted_programs(settings, options.config)
    pipelines = (
        settings.pipelines if options.pipeline is None else (select_pipeline(settings, options.pipeline),)
    )
    token = user_token(options.token_file)
    if token is not None:
        if len(set(map(token_host, pipelines))) > 1:
            raise _ambiguous_pipeline_error(pipelines)  # a token is valid for one host only
        warn_of_missing_ca_files(pipelines)
        settings = with_user_token(settings, pipelines[0], token)
    if options.cache is not None:
        settings = copy.replace(settings, cache=str(options.cache))
    selections = []
    for name in (pipeline.name for pipeline in pipelines):
        pipeline = copy.replace(select_pipeline(settings, name), is_selected=options.pipeline is not None)
        if options.kthena is not None:
            pipeline = copy.replace(pipeline, kthena=parse_kthena_option(options.kthena))
        if options.dynamo is not None:
            pipeline = copy.replace(pipeline, dynamo=parse_dynamo_option(options.dynamo))
        if options.dynamo_version is not None:
            pipeline = copy.replace(
                pipeline, dynamo_version=parse_dynamo_version_option(options.dynamo_version)
            )
        if options.config_maps is not None:
            pipeline = copy.replace(pipeline, config_maps=options.config_maps)
        elif options.output is not None:
            pipeline = copy.replace(pipeline, config_maps_from_output=True)
        # With several pipelines, a suggested command has to name this one.
        selecting_options = _format_options(
            replace(options, pipeline=name) if len(pipelines) > 1 else options
        )
        selections.append(
            SelectedPipeline(settings, pipeline, selecting_options, uses_user_token=token is not None)
        )
    return selections


def _ambiguous_pipeline_error(pipelines: Sequence[Pipeline]) -> BadSettings:
    """Build the error that asks for `--pipeline`, with one ready-made command line per pipeline."""
    error = BadSettings(f"--pipeline: name one of {', '.join(pipeline.name for pipeline in pipelines)}")
    for pipeline in pipelines:
        error.add_note(shlex.join(["gitops-rollout", *sys.argv[1:], "--pipeline", pipeline.name]))
    return error


@contextmanager
def _completing_commands(options: str) -> Iterator[None]:
    """Add the pipeline's options to the commands that an error suggests."""
    try:
        yield
    except RolloutError as error:
        # Imported lazily: commands that only read files do not load the planner.
        from gitops_rollout.reconcile.report.printed_commands import complete_text  # noqa: PLC0415

        error.args = (complete_text(str(error), options),)
        raise


def timeout_seconds(timeout: str) -> int:
    """Parse `--timeout`. Raises BadSettings if it is not a duration."""
    with parsing_option("--timeout"):
        return parse_duration(timeout)


def parse_kthena_option(version: str | None) -> Kthena | None:
    """Parse a Kthena version. Raises BadSettings, which lists the known ones."""
    with parsing_option("--kthena"):
        return None if version is None else parse_kthena_version(version)


def parse_dynamo_option(mode: str | None) -> Dynamo | None:
    """Parse `--dynamo`, how the operator runs graphs. Raises BadSettings, which lists the known values."""
    with parsing_option("--dynamo"):
        return None if mode is None else parse_dynamo_mode(mode)


def parse_dynamo_version_option(version: str | None) -> str | None:
    """Parse `--dynamo-version`. Raises BadSettings if it is not a release."""
    with parsing_option("--dynamo-version"):
        return None if version is None else parse_dynamo_version(version)


def parse_known_fields(paths: Iterable[str] | None) -> tuple[str, ...]:
    """Parse the field paths of `--known-field`. Raises BadSettings if one is malformed."""
    with parsing_option("--known-field"):
        return tuple(map(check_field_path, paths or ()))


def _format_options(options: PipelineOptions) -> str:
    """Format the options that select the same pipeline again, each with a space before it."""
    branch, output_branch = options.source_branch, options.output_branch
    given = [
        ("--config", str(options.config) if options.config else None),
        ("--pipeline", options.pipeline),
        ("--source", options.source),
        ("--source-branch", branch if branch != "main" else None),
        *(("--path", path) for path in options.path or ()),
        ("--output", options.output),
        ("--output-branch", output_branch if output_branch != "main" else None),
        ("--kthena", options.kthena),
        ("--dynamo", options.dynamo),
        ("--dynamo-version", options.dynamo_version),
        ("--config-maps", options.config_maps),
        ("--token-file", str(options.token_file) if options.token_file else None),
    ]
    return "".join(f" {name} {shlex.quote(value)}" for name, value in given if value is not None)


def _settings_from_options(options: PipelineOptions) -> Settings | None:
    """Build settings from `--source` and `--output`. Return None if neither is given."""
    if options.source is None and options.output is None:
        return None
    if options.source is None or options.output is None:
        raise BadSettings("--source and --output belong together: give both, or a settings file")
    pipeline: Object = {
        "name": options.pipeline or "default",
        "source": {"branch": options.source_branch, **({"paths": [*options.path]} if options.path else {})},
        "output": {"branch": options.output_branch},
    }
    return settings_from_urls(
        absolute_repository_url(options.source), absolute_repository_url(options.output), pipeline
    )


def absolute_repository_url(url: str) -> str:
    """Make a local repository path absolute, so that it has only one spelling.

    URLs are returned unchanged.
    """
    # As in Git, a colon before the first slash means SSH: `git@host:team/repo`.
    local = "://" not in url and ":" not in url.partition("/")[0] and not url.startswith("-")
    return str(Path(expanduser(url)).absolute()) if local else url
