"""Find the workload that a command names, in every selected pipeline.

A name is never guessed. A pipeline that cannot be read might have the workload too, so a command that acts on
one workload then needs `--pipeline`: otherwise an abort meant for production could land in staging. The error
lists the complete commands, and a command with `--pipeline` does not contact the other pipelines.
"""

import copy
import shlex
import sys
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import BadSettings, Refused, RolloutError
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cli.fallback_cache import FallbackCache
from gitops_rollout.cli.printing import console
from gitops_rollout.cli.selected import SelectedPipeline, SelectedWorkload
from gitops_rollout.cli.workload_names import WorkloadName, similar_names
from gitops_rollout.output.listing import Output, read_inventory, read_output, read_workload_kind
from gitops_rollout.service.history.output_history import fetch_output_history, list_deleted_workloads
from gitops_rollout.service.pipeline.outage_log import OUTPUT_ERRORS, has_outage
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.validation.names import may_be_revision_object

_PROBE_SECONDS = 10
"""How long one of several pipelines may take to answer at all, so that it cannot delay an abort for long."""
_MAX_THREADS = 8


@dataclass(frozen=True, slots=True)
class _Listing:
    """The result of searching one pipeline."""

    selected: SelectedPipeline
    named: tuple[WorkloadKey, ...] = ()
    """The published workloads with this name."""
    others: tuple[WorkloadKey, ...] = ()
    """Without those: the workloads that own an object of this name, or that are not published now."""
    similar: tuple[WorkloadKey, ...] = ()
    error: RolloutError | None = None


@dataclass(frozen=True, slots=True)
class SearchResult:
    """The workloads that a name matches, and the pipelines that could not be searched."""

    matches: Sequence[SelectedWorkload]
    unread: Sequence[tuple[SelectedPipeline, RolloutError]] = ()


def find_one(
    selections: Sequence[SelectedPipeline], reference: str, namespace: str | None, *, or_deleted: bool = False
) -> SelectedWorkload:
    """Return the only workload with this name. Raises BadSettings if there may be several.

    Within one pipeline, a name with a kind is in the default namespace, as in kubectl. Scripts rely on that:
    `abort ms/chat` must not reach a workload of another namespace once their own is gone.
    """
    if len(selections) == 1 and WorkloadName.parse(reference, namespace).kind:
        namespace = namespace or selections[0].pipeline.default_namespace
    result = find_in_each(selections, reference, namespace, or_deleted=or_deleted)
    if len(result.matches) == 1 and not result.unread:
        return result.matches[0]
    raise _ambiguity_error(selections, reference, result)


def find_in_each(
    selections: Sequence[SelectedPipeline], reference: str, namespace: str | None, *, or_deleted: bool = False
) -> SearchResult:
    """Return the workload with this name in each pipeline that has one.

    Raises BadSettings if a pipeline has several, and the error of `_unknown_error` if none has any.
    """
    name, first = WorkloadName.parse(reference, namespace), selections[0]
    if len(selections) == 1 and name.is_complete:
        return SearchResult([SelectedWorkload(first, WorkloadKey(name.namespace, name.kind, name.name))])
    with console.spinner(f"Looking for {name.name}"), ThreadPoolExecutor(_MAX_THREADS) as pool:
        listings = list(
            pool.map(lambda selected: _search(selected, name, probe=len(selections) > 1), selections)
        )
        if or_deleted and not any(listing.named or listing.others for listing in listings):
            listings = list(
                pool.map(lambda found: found if found.error else _with_deleted(found, name), listings)
            )
        # The sources are only read if no published workload matches.
        if not any(listing.named or listing.others for listing in listings):
            listings = list(
                pool.map(lambda found: found if found.error else _with_unpublished(found, name), listings)
            )
    unread = [(listing.selected, listing.error) for listing in listings if listing.error is not None]
    if unread and len(selections) == 1:
        return SearchResult([_without_lookup(first, name, unread[0][1])])
    matches = [SelectedWorkload(listing.selected, key) for listing in listings for key in listing.named] or [
        SelectedWorkload(listing.selected, key) for listing in listings for key in listing.others
    ]
    if not matches and not unread:
        raise _unknown_error(reference, name, listings)
    if len({match.selected_pipeline.pipeline.name for match in matches}) < len(matches):
        raise _ambiguity_error(selections, reference, SearchResult(matches, unread))
    return SearchResult(matches, unread)


def _without_lookup(selected: SelectedPipeline, name: WorkloadName, error: RolloutError) -> SelectedWorkload:
    """Take a name with a kind as it is: the command may still reach the service through the forge."""
    if name.kind:
        namespace = name.namespace or selected.pipeline.default_namespace
        return SelectedWorkload(selected, WorkloadKey(namespace, name.kind, name.name))
    if selected.pipeline.forge is not None:
        error.add_note(
            f"{name.name} cannot be looked up. With its full name, such as ms/{name.name} -n NAMESPACE, "
            "an abort or a rollback goes to the service through the forge"
        )
    raise error


def _search(selected: SelectedPipeline, name: WorkloadName, *, probe: bool) -> _Listing:
    settings, pipeline = selected.settings, selected.pipeline
    branch = f"refs/heads/{pipeline.output.branch}"

    def search(runner: PipelineRunner) -> _Listing:
        refs = runner.output.refs(branch)
        runner.output.fetch(refs)
        return search_commit(runner, refs.get(branch))

    def search_commit(runner: PipelineRunner, commit: str | None) -> _Listing:
        output = read_output(runner.output, commit, pipeline.output.root)
        named = [key for key in _published(output, name, {name.name}) if name.allows(key)]
        # With a kind, the default namespace wins, as it does in kubectl.
        in_default = [key for key in named if name.kind and key.namespace == pipeline.default_namespace]
        if named:
            return _Listing(selected, tuple(in_default or named))
        if owners := tuple(_owners(output, name)):
            return _Listing(selected, others=owners)
        similar = set(similar_names(name.name, (folder for _, folder in output.workload_trees)))
        return _Listing(selected, similar=tuple(_published(output, name, similar)))

    cache = FallbackCache(settings, pipeline, is_urgent=True, plans=False)
    try:
        if probe or has_outage(settings, pipeline):
            impatient = copy.replace(settings, timeout=min(settings.timeout, _PROBE_SECONDS))
            FallbackCache(impatient, pipeline, is_urgent=True, plans=False).run(
                lambda runner: runner.output.refs(branch)
            )
        return cache.run(search)
    except RolloutError as error:
        # A known commit can show that the pipeline has the workload, but not that it lacks it.
        with suppress(RolloutError):
            known = cache.run(lambda runner: search_commit(runner, runner.known_head or None))
            if known.named and isinstance(error, OUTPUT_ERRORS):
                return known
        return _Listing(selected, error=error)


def _published(output: Output, name: WorkloadName, wanted: set[str]) -> Iterator[WorkloadKey]:
    """Yield the published workloads whose names are in `wanted`."""
    for namespace, folder in sorted(place for place in output.workload_trees if place[1] in wanted):
        kind = read_workload_kind(output, namespace, folder)
        # A damaged rollout file names no kind. Then the user's word for it counts, or else the source's.
        if kind is not None and (kind or name.kind):
            yield WorkloadKey(namespace, kind or name.kind, folder)


def _owners(output: Output, name: WorkloadName) -> Iterator[WorkloadKey]:
    """Yield the workloads that have published an object with this name."""
    # A generated name contains the name of its workload, or its beginning, so few rollout files are read.
    folders = {
        folder
        for _, folder in output.workload_trees
        if folder in name.name or may_be_revision_object(name.name, folder)
    }
    for key in _published(output, name, folders):
        objects = read_inventory(output, key.namespace, key.name)
        if name.allows(key) and any(item.partition("/")[2] == name.name for item in objects):
            yield key


def _with_deleted(listing: _Listing, name: WorkloadName) -> _Listing:
    def search(runner: PipelineRunner) -> _Listing:
        history = fetch_output_history(runner)
        keys = (
            list_deleted_workloads(history.output, history.root, history.head, name.name) if history else {}
        )
        return replace(listing, others=tuple(sorted(filter(name.allows, keys))))

    selected = listing.selected
    try:
        return FallbackCache(selected.settings, selected.pipeline, is_urgent=True, plans=False).run(search)
    except RolloutError as error:
        return replace(listing, error=error)


def _with_unpublished(listing: _Listing, name: WorkloadName) -> _Listing:
    """Add the workloads that only the source has: new ones, and those whose spec was never accepted."""
    selected = listing.selected
    with suppress(RolloutError):
        keys = FallbackCache(selected.settings, selected.pipeline).run(_source_workloads)
        similar = similar_names(name.name, (key.name for key in keys))
        return replace(
            listing,
            others=tuple(key for key in keys if key.name == name.name and name.allows(key)),
            similar=tuple(sorted({*listing.similar, *(key for key in keys if key.name in similar)})),
        )
    return listing


def _source_workloads(runner: PipelineRunner) -> list[WorkloadKey]:
    refs = runner.source.refs(f"refs/heads/{runner.pipeline.source.branch}")
    runner.source.fetch(refs)
    sources = map(runner.reader.read, refs.values())
    return sorted({key for source in sources for key in (*source.specs, *source.refused)})


def _unknown_error(reference: str, name: WorkloadName, listings: Sequence[_Listing]) -> RolloutError:
    """Build the error for a name that matches nothing: bad usage, unless kind and pipeline were given."""
    several = len(listings) > 1
    similar = [
        workload_ref(key) + f" --pipeline {listing.selected.pipeline.name}" * several
        for listing in listings
        for key in listing.similar
    ]
    options = listings[0].selected.cli_options
    if several:
        options = options.replace(f" --pipeline {shlex.quote(listings[0].selected.pipeline.name)}", "", 1)
    hint = f"is it {' or '.join(similar[:4])}?" if similar else f"see gitops-rollout status{options}"
    where = f" in namespace {name.namespace}" if name.namespace else ""
    error_type = BadSettings if several or not name.kind else Refused
    return error_type(f"there is no workload {reference.split(maxsplit=1)[0]}{where}; {hint}")


def _ambiguity_error(
    selections: Sequence[SelectedPipeline], reference: str, result: SearchResult
) -> BadSettings:
    """Build the error that lists one complete command line for each workload that may be meant."""
    several = len(selections) > 1
    if result.unread:
        causes = "; ".join(
            f"pipeline {selected.pipeline.name} cannot be read ({why})" for selected, why in result.unread
        )
        error = BadSettings(f"{reference} may also be in another pipeline, so add --pipeline: {causes}")
    else:
        error = BadSettings(f"{reference} is ambiguous: {len(result.matches)} workloads have this name")
    for match in result.matches:
        typed, _, namespace = workload_ref(match.key).split()
        pipeline = ["--pipeline", match.selected_pipeline.pipeline.name] if several else []
        error.add_note(_command_line(reference, typed, namespace, pipeline))
    for selected, _ in result.unread:
        error.add_note(shlex.join(["gitops-rollout", *sys.argv[1:], "--pipeline", selected.pipeline.name]))
    return error


def _command_line(reference: str, typed: str, namespace: str, pipeline: list[str]) -> str:
    """Return this process's command line with the workload's full name."""
    words = sys.argv[1:]
    positions = [index for index, word in enumerate(words) if word == reference]
    # The same word may also be the value of an option, as in `abort -n chat chat`.
    arguments = [index for index in positions if not words[index - 1].startswith("-")] or positions
    has_namespace = any(word.startswith(("-n", "--namespace")) for word in words)
    for index in arguments[-1:]:
        words[index : index + 1] = [typed] if has_namespace else [typed, "-n", namespace]
    return shlex.join(["gitops-rollout", *words, *pipeline])
