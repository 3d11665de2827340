"""Select the pipelines that a command acts on, and parse the options that describe them.

A pipeline is one pair of source and output repositories. It comes from a settings file, or from `--source`
and `--output`.
"""

import copy
import functools
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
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
    PipelineOptions,
    parsing_option,
)
from gitops_rollout.cli.printing.each_pipeline import run_for_each_pipeline
from gitops_rollout.cli.selected import SelectedPipeline
from gitops_rollout.cli.user_token import token_host, user_token, warn_of_missing_ca_files, with_user_token
from gitops_rollout.service.pipeline.settings_file import load_settings, select_pipeline


def run_in_each(
    selections: Sequence[SelectedPipeline], command: Callable[[SelectedPipeline], None], *, as_json: bool
) -> None:
    def run_in(selected: SelectedPipeline) -> None:
        with completing_commands(selected.cli_options):
            command(selected)

    if len(selections) == 1:
        run_in(selections[0])
    else:
        runs = {selected.pipeline.name: functools.partial(run_in, selected) for selected in selections}
        run_for_each_pipeline(runs, as_json=as_json)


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
            raise ambiguous_pipeline_error(pipelines)  # a token is valid for one host only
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


def ambiguous_pipeline_error(pipelines: Sequence[Pipeline]) -> BadSettings:
    """Build the error that asks for `--pipeline`, with one ready-made command line per pipeline."""
    error = BadSettings(f"--pipeline: name one of {', '.join(pipeline.name for pipeline in pipelines)}")
    for pipeline in pipelines:
        error.add_note(shlex.join(["gitops-rollout", *sys.argv[1:], "--pipeline", pipeline.name]))
    return error


@contextmanager
def completing_commands(options: str) -> Iterator[None]:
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
