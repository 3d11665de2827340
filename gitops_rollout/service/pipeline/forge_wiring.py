"""Construct the objects that work on a pipeline's pull requests.

The runner imports this module only for a pipeline with a forge.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from functools import lru_cache, partial
from typing import TYPE_CHECKING

from gitops_rollout.api.config_maps import ConfigMapMode
from gitops_rollout.api.settings.integrations import ForgeSettings
from gitops_rollout.api.settings.source_forge import source_forge
from gitops_rollout.forge.commands.executor import CommandExecutor
from gitops_rollout.forge.pull_requests.change_authors import ChangeAuthors
from gitops_rollout.forge.pull_requests.gate_status import GateStatuses
from gitops_rollout.forge.pull_requests.independent_approval import IndependentApproval
from gitops_rollout.forge.results.publisher import ResultComments
from gitops_rollout.forge.results.source_commit import ResultSource
from gitops_rollout.forge.sync import PullRequestSync
from gitops_rollout.infra.ports import Forge
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.service.pipeline.connections import connect_forge
from gitops_rollout.service.pipeline.wiring import Commands, PipelineParts

if TYPE_CHECKING:
    from gitops_rollout.forge.previews.publisher import PreviewPublisher


@contextmanager
def open_pull_requests(
    parts: PipelineParts, settings: ForgeSettings, report: Report, execute: Callable[[Commands], Report]
) -> Iterator[PullRequestSync]:
    """Connect to the forge to sync the gates' pull requests. `execute` runs commands from comments."""
    output, name = parts.output, parts.pipeline.name
    root, options = parts.pipeline.output.root, parts.settings.pipeline_option(name)
    with ExitStack() as stack:
        forge = stack.enter_context(closing(parts.connect_output_forge(settings)))
        approval = _build_approval(parts, forge, stack) if settings.independent_approval else None
        statuses = GateStatuses(forge, settings.kind, approval)
        result_source = _build_result_source(parts, stack)
        yield PullRequestSync(
            forge,
            settings,
            output,
            parts.gate_owner,
            CommandExecutor(forge, output, root, execute, report, options, statuses),
            parts.forge_cache,
            commands_lock=parts.commands_lock,
            results=ResultComments(forge, output, root, parts.kinds, name, result_source),
        )


@contextmanager
def open_previews(
    parts: PipelineParts,
    settings: ForgeSettings,
    preview_commit: Callable[[str], Report],
    output_commit: str | None,
) -> Iterator[PreviewPublisher]:
    from gitops_rollout.forge.previews.publisher import PreviewPublisher  # noqa: PLC0415

    with _connect_source_forge(parts, settings) as forge:
        yield PreviewPublisher(
            forge,
            parts.source,
            parts.output,
            parts.pipeline,
            parts.kinds,
            partial(parts.read_source_after, output_commit),
            preview_commit,
            parts.pass_cache_file.with_name("previews.json"),
            list_builds=parts.reader.list_builds,
        )


def _connect_source_forge(parts: PipelineParts, settings: ForgeSettings) -> closing[Forge]:
    return closing(connect_forge(settings, parts.pipeline.source.branch, parts.settings.timeout, forks=True))


def _build_result_source(parts: PipelineParts, stack: ExitStack) -> ResultSource | None:
    settings = parts.pipeline.previews or source_forge(parts.pipeline)
    if settings is None:
        return None
    return ResultSource(
        parts.source,
        read=lru_cache(4)(parts.reader.read),
        connect=lru_cache(1)(lambda: stack.enter_context(_connect_source_forge(parts, settings))),
        versions_config_maps=parts.pipeline.config_maps is ConfigMapMode.VERSIONED,
        expects_comments=parts.pipeline.previews is not None,
    )


def _build_approval(parts: PipelineParts, forge: Forge, stack: ExitStack) -> IndependentApproval:
    forge_of_source = None
    if (settings := source_forge(parts.pipeline)) is not None:
        forge_of_source = stack.enter_context(_connect_source_forge(parts, settings))
    authors = ChangeAuthors(parts.source, parts.pipeline.source.branch, parts.reader.read, forge_of_source)
    # The authors.json of earlier releases lacks the editors of ConfigMaps.
    cache = parts.pass_cache_file.with_name("gate-authors.json")
    return IndependentApproval(forge, parts.output, parts.pipeline, parts.kinds, authors, cache)
