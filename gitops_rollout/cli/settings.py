"""Which pipeline a command speaks of: a settings file, or two URLs on the command line."""

import functools
import inspect
import shlex
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeVar

from gitops_rollout.api.controllers import Dynamo, Kthena, which_dynamo, which_kthena
from gitops_rollout.api.settings import Pipeline, Settings, field_path
from gitops_rollout.api.settings_document import read_settings, settings_from_urls
from gitops_rollout.api.values import Object
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.options import (
    Cache,
    Config,
    Controller,
    Named,
    Namespace,
    Operator,
    OutputBranch,
    OutputUrl,
    Paths,
    Source,
    SourceBranch,
    Workload,
)
from gitops_rollout.documents.load import Limits, load
from gitops_rollout.documents.unreadable import Unreadable
from gitops_rollout.errors import BadSettings
from gitops_rollout.kinds.registry import key_of

DEFAULT = Path("gitops-rollout.yaml")
_Options = TypeVar("_Options")


def load_settings(config: Path | None) -> Settings:
    """Read the settings file; BadSettings names the file and each wrong path in it."""
    path = config or DEFAULT
    try:
        documents = load(path.read_bytes(), Limits())
    except OSError as error:
        where = f"{path}: {error.strerror}"
        raise BadSettings(
            f"{where}; name one with --config, or give --source and --output. `gitops-rollout init` makes one"
        ) from None
    except Unreadable as error:
        raise BadSettings(f"{path}: {error.problem.message}") from None
    if len(documents) != 1:
        raise BadSettings(f"{path}: one document with settings is expected, found {len(documents)}")
    try:
        return read_settings(documents[0].value)
    except BadSettings as error:
        raise BadSettings("\n".join(f"{path}: {line}" for line in str(error).splitlines())) from None


@dataclass(frozen=True, slots=True)
class Where:
    """The settings and the pipeline that a command speaks of.

    `options` are what names them again, for a command that is told to people: empty, or with a
    space before it.
    """

    settings: Settings
    pipeline: Pipeline
    options: str = ""


@dataclass(frozen=True, slots=True)
class PipelineOptions:
    """The options that name a pipeline, as they stand on the command line."""

    config: Config = None
    pipeline: Named = None
    source: Source = None
    source_branch: SourceBranch = "main"
    path: Paths = None
    output: OutputUrl = None
    output_branch: OutputBranch = "main"
    cache: Cache = None
    kthena: Controller = None
    dynamo: Operator = None


def somewhere(command: Callable[..., None]) -> Callable[..., None]:
    """Give a command the options that name a pipeline; it gets a `Where` as its first argument.

    The options stand at the command and not before it, as people type them:
    `gitops-rollout once --source … --output …`. One that the command has itself is the command's.
    """
    own = list(inspect.signature(command).parameters.values())[1:]
    shared = dict(inspect.signature(PipelineOptions).parameters)
    for one in own:
        shared.pop(one.name, None)

    @functools.wraps(command)
    def run(**arguments: object) -> None:
        mine = {name: arguments.pop(name) for name in shared}
        command(_meant(PipelineOptions(**mine)), **arguments)  # type: ignore[arg-type]

    parameters = [one.replace(kind=inspect.Parameter.KEYWORD_ONLY) for one in (*own, *shared.values())]
    vars(run)["__signature__"] = inspect.Signature(parameters)
    run.__annotations__ = {one.name: one.annotation for one in parameters}
    return run


@dataclass(frozen=True, slots=True)
class Aim:
    """The workload that a command speaks of, and where."""

    where: Where
    key: WorkloadKey


def aimed(command: Callable[..., None]) -> Callable[..., None]:
    """Give a command a workload (`ms/chat -n serving`) and the options that name a pipeline: one `Aim`."""

    def at(where: Where, workload: Workload, namespace: Namespace = None, **arguments: object) -> None:
        command(Aim(where, workload_key(workload, namespace, where.pipeline)), **arguments)

    front = list(inspect.signature(at).parameters.values())[:3]
    own = list(inspect.signature(command).parameters.values())[1:]
    functools.update_wrapper(at, command)
    vars(at)["__signature__"] = inspect.Signature(
        [one.replace(kind=inspect.Parameter.KEYWORD_ONLY) for one in (*front, *own)]
    )
    return somewhere(at)


def taking(options: type[_Options]) -> Callable[[Callable[[Aim, _Options], None]], Callable[..., None]]:
    """Give a command that speaks of a workload the fields of a dataclass as options: one value of it."""

    def given(command: Callable[[Aim, _Options], None]) -> Callable[..., None]:
        @functools.wraps(command)
        def run(aim: Aim, **arguments: object) -> None:
            command(aim, options(**arguments))

        aim = inspect.Parameter("aim", inspect.Parameter.POSITIONAL_OR_KEYWORD, annotation=Aim)
        fields = inspect.signature(options).parameters.values()
        vars(run)["__signature__"] = inspect.Signature([aim, *fields])
        return run

    return given


def _meant(options: PipelineOptions) -> Where:
    settings = _from_urls(options) or load_settings(options.config)
    if options.cache is not None:
        settings = replace(settings, cache=str(options.cache))
    pipeline = chosen(settings, options.pipeline)
    if options.kthena is not None:
        pipeline = replace(pipeline, kthena=kthena_named(options.kthena))
    if options.dynamo is not None:
        pipeline = replace(pipeline, dynamo=dynamo_named(options.dynamo))
    return Where(settings, pipeline, _again(options))


def chosen(settings: Settings, name: str | None) -> Pipeline:
    """Give the pipeline of this name, or the only one."""
    if name is None and len(settings.pipelines) == 1:
        return settings.pipelines[0]
    found = [one for one in settings.pipelines if one.name == name]
    if not found:
        names = ", ".join(one.name for one in settings.pipelines)
        raise BadSettings(f"--pipeline: name one of {names}")
    return found[0]


def kthena_named(word: str | None) -> Kthena | None:
    """Read the option that says which Kthena runs; BadSettings says which are known."""
    try:
        return None if word is None else which_kthena(word)
    except ValueError as error:
        raise BadSettings(f"--kthena: {error}") from None


def dynamo_named(word: str | None) -> Dynamo | None:
    """Read the option that says who makes the pods of graphs; BadSettings says which are known."""
    try:
        return None if word is None else which_dynamo(word)
    except ValueError as error:
        raise BadSettings(f"--dynamo: {error}") from None


def fields_named(words: Iterable[str] | None) -> tuple[str, ...]:
    """Read the fields that people say their CRDs have; BadSettings says how one is written."""
    try:
        return tuple(map(field_path, words or ()))
    except ValueError as error:
        raise BadSettings(f"--known-field: {error}") from None


def _again(options: PipelineOptions) -> str:
    """Give the options with which the same pipeline is named again."""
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
    ]
    return "".join(f" {name} {shlex.quote(value)}" for name, value in given if value is not None)


def _from_urls(options: PipelineOptions) -> Settings | None:
    """Give the settings that URLs on the command line mean, None when there are none."""
    if options.source is None and options.output is None:
        return None
    if options.source is None or options.output is None:
        raise BadSettings("--source and --output belong together: give both, or a settings file")
    pipeline: Object = {
        "name": "default",
        "source": {"branch": options.source_branch, **({"paths": [*options.path]} if options.path else {})},
        "output": {"branch": options.output_branch},
    }
    return settings_from_urls(absolute(options.source), absolute(options.output), pipeline)


def absolute(url: str) -> str:
    """Make a local path absolute, so that one place has one spelling."""
    local = "://" not in url and ":" not in url.partition("/")[0] and not url.startswith("-")
    return str(Path(url).absolute()) if local else url


def workload_key(words: str, namespace: str | None, pipeline: Pipeline) -> WorkloadKey:
    """Read which workload is meant; BadSettings says how to write it."""
    key = key_of(words, namespace or pipeline.default_namespace)
    if key is None:
        raise BadSettings(f"{words!r} names no workload; write it as ms/chat -n serving")
    return key
