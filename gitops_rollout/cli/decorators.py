"""Add shared options to a command's signature, where Typer finds them.

`with_pipeline`, `for_each_pipeline` and `with_workload` pass the command a `SelectedPipeline` or
`SelectedWorkload` as its first argument. They import `selection` only when the command runs, so that `--help`
loads no settings.
"""

import functools
from collections.abc import Callable, Iterable, Sequence
from importlib import import_module
from inspect import Parameter, Signature, signature

from gitops_rollout.cli.options import (
    Namespace,
    OutputFormat,
    PipelineOptions,
    Workload,
)
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.cli.startup import end_startup


def handled(declaration: Callable[..., None]) -> Callable[..., None]:
    """Make `commands.MODULE.NAME` import and call `handlers.MODULE.NAME` when it runs."""

    @functools.wraps(declaration)
    def run(*arguments: object, **options: object) -> None:
        module = import_module(declaration.__module__.replace(".commands.", ".handlers."))
        end_startup()
        call = signature(declaration).bind(*arguments, **options)
        call.apply_defaults()
        getattr(module, declaration.__name__)(**call.arguments)

    return run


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
        from gitops_rollout.cli.selection import select_pipelines

        options = PipelineOptions(**{name: arguments.pop(name) for name in shared})  # type: ignore[arg-type]
        command(select_pipelines(options), **arguments)

    return _declare_keywords(run, (*own, *shared.values()))


def with_pipeline(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_all_pipelines`, but pass one `SelectedPipeline`, and fail if the options select several."""

    @functools.wraps(command)
    def run(selections: Sequence[SelectedPipeline], **arguments: object) -> None:
        from gitops_rollout.cli.selection import ambiguous_pipeline_error, completing_commands

        if len(selections) > 1:
            raise ambiguous_pipeline_error([selected.pipeline for selected in selections])
        with completing_commands(selections[0].cli_options):
            command(selections[0], **arguments)

    return with_all_pipelines(run)


def for_each_pipeline(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_pipeline`, but run the command once per pipeline if the options do not select one."""

    @functools.wraps(command)
    def run(selections: Sequence[SelectedPipeline], **arguments: object) -> None:
        from gitops_rollout.cli.selection import run_in_each

        as_json = arguments.get("form") is OutputFormat.JSON
        run_in_each(selections, lambda selected: command(selected, **arguments), as_json=as_json)

    return with_all_pipelines(run)


def with_workload(command: Callable[..., None]) -> Callable[..., None]:
    """Like `with_pipeline`, but also add a workload's name, and pass the `SelectedWorkload` that has it."""

    def run(
        selections: Sequence[SelectedPipeline],
        workload: Workload,
        namespace: Namespace = None,
        **arguments: object,
    ) -> None:
        from gitops_rollout.cli.pipeline_search import find_one
        from gitops_rollout.cli.selection import completing_commands

        target: SelectedWorkload = find_one(selections, workload, namespace)
        with completing_commands(target.selected_pipeline.cli_options):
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
