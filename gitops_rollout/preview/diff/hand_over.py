"""Review a hand-over from the sync objects that a repository declares, for `init`, `validate` and `diff`."""

from collections.abc import Iterator

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.preview.diff.locations import Location
from gitops_rollout.preview.diff.read_side import SideReader
from gitops_rollout.preview.diff.workloads import Side
from gitops_rollout.source.file_discovery import is_within, parent_folder
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncReview, Transfer, key_of_workload
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.sync_overlays import (
    REPLACES,
    find_overlays,
    list_reproduced,
    list_sources,
    title_of,
    translate_edits,
)


def review_repository(folders: SyncFolders, pipeline: Pipeline, source: Source) -> SyncReview:
    """Return the review of the objects that apply the pipeline's folders today."""
    paths = dict.fromkeys(pipeline.source.paths)
    appliers = [syncer for path in paths for syncer in folders.find_appliers(path)]
    owners = [
        (start, syncer)
        for start, syncer in folders.entry_points
        if syncer in appliers or is_within(start, paths) or find_overlays(syncer, source.overlays)
    ]
    owners = [(start, owner) for start, owner in owners if not _has_better_namesake(owner, folders, source)]
    transfers = [
        Transfer(syncer, origin.objects)
        for syncer in folders.objects
        if syncer["kind"] in ("Application", "HelmRelease")
        and (origin := source.find_rendered_origin(key_of(syncer)))
    ]
    if not owners and not transfers:
        return SyncReview(pipeline, source, (), ())
    files = {key_of_workload(spec): spec.file for spec in source.specs.values()}
    if source.publishes_passthrough:
        files |= {key: source.passthrough.file(key) for key in source.passthrough}
    for start, owner in owners:
        overlays = find_overlays(owner, source.overlays)
        # An overlay's releases lie beside it.
        inputs = dict.fromkeys((*folders.list_inputs(start), *map(parent_folder, overlays)))
        objects = frozenset(key for key, file in files.items() if file in inputs or is_within(file, inputs))
        is_taken_whole = is_within(f"{start}/", paths) or all(
            is_within(f"{entry}/", paths) for entry in folders.list_entries(start) or [start]
        )
        is_taken_whole |= any(start in folders.list_entries(overlay) for overlay in overlays)
        if objects:
            transfers.append(Transfer(owner, objects, is_shared=not is_taken_whole))
    return SyncReview(pipeline, source, folders.objects, transfers)


def _has_better_namesake(owner: Object, folders: SyncFolders, source: Source) -> bool:
    """Several clusters may have a sync object of one name, and an overlay stands for one of them."""

    def measure_fit(syncer: Object) -> tuple[bool, int]:
        included = {
            path
            for overlay in find_overlays(syncer, source.overlays)
            for path in folders.list_entries(overlay)
        }
        has_folder = any(start in included and other is syncer for start, other in folders.entry_points)
        return has_folder, len(set(list_reproduced(syncer, source.overlays)))

    namesakes = (other for other in folders.objects if title_of(other) == title_of(owner))
    return any(measure_fit(other) > measure_fit(owner) for other in namesakes)


def warn_of_holds(reader: SideReader, location: Location, side: Side) -> list[Problem]:
    """Return the reasons why `adopt --take` would refuse, if a side is the whole source of a pipeline."""
    pipeline = reader.pipeline
    if not reader.has_settings or location.is_single_file or {*location.paths} != {*pipeline.source.paths}:
        return []
    try:
        folders = SyncFolders(location.tree, location.commit, pipeline.source.url)
        review = review_repository(folders, pipeline, side.source)
    except BadSettings as error:  # an unreadable file outside the source
        return [Problem(code="HAND_OVER_REFUSED", message=f"the sync objects were not checked: {error}")]
    return [
        Problem(code="HAND_OVER_REFUSED", message=f"before `adopt --take`: {hold}".removesuffix("."))
        for transfer in review.transfers
        for hold in review.find_holds(transfer)
    ]


def warn_of_ignored_edits(old: Location, new: Location, before: Source, after: Source) -> Iterator[Problem]:
    """Warn of a change to a sync object if the overlay that replaces it stays the same."""
    overlays = {
        folder: overlay
        for folder, overlay in after.overlays.items()
        if at(overlay, "metadata", "annotations", REPLACES) and before.overlays.get(folder) == overlay
    }
    if not overlays:
        return
    try:
        earlier = {
            (file, title_of(syncer)): syncer for file, syncer in SyncFolders(old.tree, old.commit).declared
        }
        declared = SyncFolders(new.tree, new.commit).declared
    except BadSettings:  # `validate` reports the unreadable file
        return
    for file, syncer in declared:
        title = title_of(syncer)
        for folder in find_overlays(syncer, overlays):
            was = _collect_edits(earlier.get((file, title), syncer), folder)
            now = _collect_edits(syncer, folder)
            if fields := sorted(name for name in was | now if was.get(name) != now.get(name)):
                message = (
                    f"the pipeline ignores this change to {', '.join(fields)} of {title}. "
                    f"Make it in the kustomization of {folder}, which replaces that object"
                )
                yield Problem(file=file, code="OVERRIDE_IGNORED", message=message)


def _collect_edits(syncer: Object, folder: str) -> Object:
    edits: Object = {"postBuild": at(syncer, "spec", "postBuild")}
    for source in list_sources(syncer):
        edits.update(translate_edits(source, folder))
    return edits
