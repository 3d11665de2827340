"""Publish pass-through objects, and the kustomizations that tie the output together.

Pass-through objects are all manifests of the source other than workloads and policies, such as ConfigMaps and
Services. They are copied to the output unchanged and without a gate. `read_passthrough` compares the source
with the output before the workloads are planned; `passthrough_files` computes the file changes afterwards,
when it is known which objects and folders must stay.

A "folder" here is `NAMESPACE/_others` or `_cluster`, with one file per object. Its generated kustomization
lists the files that the service owns (`generated_names`); any other file is a user's. A "refused" object is
in the source but was not accepted, so its last published version stays. The "aggregates" are the
kustomizations that list all folders.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass, field
from functools import cache, lru_cache

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.dropped_folders import render_dropped_folders
from gitops_rollout.output.listing import AGGREGATES, Output
from gitops_rollout.output.render.flux import FLUX_FILES, remove_flux_files, render_flux
from gitops_rollout.output.render.root import (
    CLUSTER,
    OTHERS,
    PassThroughListing,
    PassThroughObject,
    RootChanges,
    is_data_kind,
    listed_resources,
    path_taken_problem,
    render_aggregates,
    render_passthrough_folder,
)
from gitops_rollout.output.render.services_folder import SERVICES
from gitops_rollout.planner.phases.source_spec.deletion_guard import NamespacedName
from gitops_rollout.reconcile.chart_record import ChartRecord
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.attachments.gaps import COPY_OF
from gitops_rollout.source.passthrough.edits.finder import WATCHED_KINDS, Edit
from gitops_rollout.source.passthrough.reference_index import DATA_KINDS, parse_object
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, restore_source_spec


@dataclass(frozen=True, slots=True)
class RemovedObject:
    """A published object that has left the source."""

    key: ObjectKey
    value: Object
    holds_data: bool
    """Whether its kind, such as PersistentVolumeClaim, is never deleted without confirmation."""


@dataclass(frozen=True, slots=True)
class PassThrough:
    """The published and the desired pass-through objects. Paths are relative to the output root."""

    listings: Mapping[str, PassThroughListing] = field(default_factory=dict)
    """The published contents of each folder."""
    desired: Mapping[str, tuple[PassThroughObject, ...]] = field(default_factory=dict)
    """The source's objects, by the folder that they belong in."""
    refused_files: frozenset[str] = frozenset()
    """The files, as folder/name, of objects that are in the source but were refused."""
    skipped_folders: frozenset[str] = frozenset()
    """Folders that this pass must not change."""
    warnings: tuple[Problem, ...] = ()
    published_keys: Mapping[str, ObjectKey] = field(default_factory=dict)
    """Every published object, by folder/name."""
    removed: Mapping[str, RemovedObject] = field(default_factory=dict)
    """The published objects that have left the source, by folder/name."""
    dropped_folders: frozenset[str] | None = None
    """The source folders to record as dropped; None leaves the record alone."""
    moving: Mapping[WorkloadKey, tuple[str, Object]] = field(default_factory=dict)
    """The file and the published content of each object whose kind has become a workload kind."""
    policy_copies: frozenset[str] = frozenset()
    """The files of the generated copies of policies, which are not in the source."""
    edits: Mapping[str, Mapping[ObjectKey, Edit]] = field(default_factory=dict)
    """By namespace, the objects whose source differs from the output in a way that could cut off its pods."""
    chart_record: ChartRecord | None = None
    """None leaves the record alone."""

    def stays_by_item(self) -> dict[NamespacedName, bool]:
        """Map every published object to whether it stays: it is still in the source, or it holds data.

        The guard against mass deletion counts the objects that do not stay.
        """
        removed = self.removed
        return {
            object_item(path): path not in removed or removed[path].holds_data for path in self.published_keys
        }


def object_path(key: ObjectKey) -> str:
    """Return the file of an object below the root, as folder/name."""
    located = _passthrough_object(key, b"")
    return f"{located.folder}/{located.filename}"


def object_item(path: str) -> NamespacedName:
    """Return the identifier of an object's file in the mass deletion guard."""
    return path.partition("/")[0], path


def read_published_forms(output: Output, item: SourceItem) -> list[Json]:
    """Read a source document's published file, and the folder of the workload that has its name."""
    if output.head is None:
        return []
    repository = output.repository
    key = ObjectKey(item.namespace, item.group, item.kind, item.name)
    files = [repository.read(output.head, output.path(object_path(key)))]
    if (item.namespace, item.name) in output.workload_trees:
        entries = repository.walk(output.head, output.path(item.namespace, item.name))
        files += [repository.blob(entry.oid) for entry in entries if entry.path.endswith(".yaml")]
    return [value for raw in files for value in load_published(raw)]


def read_passthrough(source: Source, output: Output) -> PassThrough:
    """Compare the source's pass-through objects with the published ones.

    An object is skipped with a warning if a user's file occupies its path, and so is a whole folder whose
    kustomization belongs to a user.
    """
    desired: dict[str, list[PassThroughObject]] = {}
    conflicts: set[str] = set()
    names: set[str] = set()
    read_listing = cache(output.listing)
    for key, source_object in sorted(source.passthrough.items()):
        desired_object = _passthrough_object(key, source_object.raw)
        name = f"{desired_object.folder}/{desired_object.filename}"
        # Two objects can map to one file name. The first in sorted order gets it, so the result does not
        # depend on the order in the source.
        path = output.path(name) if name in names else None
        if path is None and desired_object.filename not in read_listing(desired_object.folder).files:
            path = output.path_conflict(name)
        names.add(name)
        conflicts |= {path} if path else set()
        desired.setdefault(desired_object.folder, []).extend([] if path else [desired_object])
    listings = {folder: read_listing(folder) for folder in sorted({*desired, *output.passthrough_folders()})}
    blocked_folders = {
        folder: path
        for folder, listing in listings.items()
        if (path := _kustomization_conflict(output, folder, listing))
    }
    conflicts |= {path for folder, path in blocked_folders.items() if folder in desired}
    listings = {folder: listing for folder, listing in listings.items() if folder not in blocked_folders}
    published = {
        f"{folder}/{name}": listing.files[name]
        for folder, listing in listings.items()
        for name in sorted(listing.generated_names & listing.files.keys())
    }
    # A Secret that was committed decrypted by mistake keeps its encrypted version.
    refused_keys = source.refused_objects | {
        key
        for key in source.withheld_secrets
        if is_encrypted(read_object(published.get(object_path(key), b"")))
    }
    # The source's objects by file. The reverse order again lets the first object win a shared file name.
    present = {object_path(key): key for key in sorted({*source.passthrough, *refused_keys}, reverse=True)}
    copies = frozenset(path for path, raw in published.items() if path not in present and is_policy_copy(raw))
    published = {path: raw for path, raw in published.items() if path not in copies}
    removed = {path: _read_removed(path, raw) for path, raw in published.items() if path not in present}
    return PassThrough(
        listings,
        {folder: tuple(objects) for folder, objects in desired.items()},
        frozenset(map(object_path, refused_keys)),
        frozenset(blocked_folders),
        tuple(path_taken_problem(path) for path in sorted(conflicts)),
        {path: present.get(path) or removed[path].key for path in published},
        removed,
        policy_copies=copies,
        edits=_find_edits(source, published, {namespace for namespace, _ in output.workload_trees}),
    )


def _find_edits(
    source: Source, published: Mapping[str, bytes], namespaces: Collection[str]
) -> dict[str, dict[ObjectKey, Edit]]:
    edits: dict[str, dict[ObjectKey, Edit]] = {}
    for key in source.passthrough:
        if key.kind not in WATCHED_KINDS:
            continue
        before = published.get(object_path(key), b"")
        after = source.passthrough.raw(key)
        if before != after and (before or key.kind in ("NetworkPolicy", "AuthorizationPolicy")):
            if key.kind in DATA_KINDS:  # too large and too secret for a cache
                edit = _compare(read_object(before), read_object(after))
            else:
                edit = _read_edit(before, after)
            if edit is not None:
                for namespace in edit.list_namespaces(key, namespaces):
                    edits.setdefault(namespace, {})[key] = edit
    return edits


@lru_cache(2_000)
def _read_edit(before: bytes, after: bytes) -> Edit | None:
    """A Service that follows a rollout differs from its source in every pass."""
    return _compare(parse_object(before), parse_object(after))


def _compare(before: Object, after: Object) -> Edit | None:
    """Return the edit if it may cut off pods."""
    edit = Edit(without_followed_selector(before), after)
    as_written = edit._replace(before=restore_source_spec(edit.before))
    return edit if edit.may_cut_off or as_written.may_cut_off else None


def without_followed_selector(published: Object) -> Object:
    """Return a Service that follows a rollout with the selector that its user wrote."""
    if at(published, "metadata", "annotations", FOLLOWS) is None:
        return published
    return with_at(published, ("spec", "selector"), at(restore_source_spec(published), "spec", "selector"))


def is_policy_copy(raw: bytes) -> bool:
    return COPY_OF.encode() in raw and bool(at(read_object(raw), "metadata", "annotations", COPY_OF))


def _read_removed(path: str, raw: bytes) -> RemovedObject:
    value = read_object(raw)
    if value.get("kind") == "Service":
        value = restore_source_spec(value)
    folder = path.partition("/")[0]
    key = ObjectKey(
        "" if folder == CLUSTER else folder,
        text(value.get("apiVersion")).rpartition("/")[0],
        text(value.get("kind")) or "File",
        text(at(value, "metadata", "name")) or path.rpartition("/")[2],
    )
    return RemovedObject(key, value, is_data_kind(raw))


def unchanged_passthrough(output: Output) -> PassThrough:
    """Return a `PassThrough` that leaves all published pass-through objects unchanged."""
    return PassThrough(skipped_folders=frozenset(output.passthrough_folders()))


def _kustomization_conflict(output: Output, folder: str, listing: PassThroughListing) -> str:
    """Return the user's path that blocks this folder's generated kustomization, or an empty string."""
    path = f"{folder}/kustomization.yaml"
    return output.path_conflict(path) or (output.path(path) if listing.is_user_owned else "")


def _passthrough_object(key: ObjectKey, raw: bytes) -> PassThroughObject:
    return PassThroughObject(key.namespace, key.group, key.kind, key.name, raw)


@dataclass(frozen=True, slots=True)
class PassOutcome:
    """The results of planning that determine the files outside the workload folders."""

    workload_folders: Mapping[str, Collection[str]]
    """The workload folders that have a `capacity` or a `traffic` subfolder, by that subfolder's name."""
    files_to_remove: Collection[str]
    """Files, as folder/name, to remove in any case: replaced routes and confirmed deletions."""
    removals_held: bool
    """Whether all other removals are held."""
    generates_flux: bool
    """Whether to generate a Flux Kustomization for each folder."""
    workloads_changed: bool
    """Whether any workload's folder changes in this pass."""
    files_to_keep: Collection[str] = ()
    """Files that stay published although their objects have left the source."""
    applies: bool = False
    """Whether the service applies the output itself."""


def passthrough_files(
    passthrough: PassThrough,
    output: Output,
    outcome: PassOutcome,
    complete: Callable[[dict[str, bytes | None]], dict[str, bytes | None]] = dict,
) -> tuple[dict[str, bytes | None], tuple[Problem, ...]]:
    """Return the file changes outside the workload folders, relative to the root, and any warnings.

    `complete` can amend the changes to the objects before their folders are listed.
    """
    files: dict[str, bytes | None] = {}
    warnings: list[Problem] = []
    folders: list[str] = []
    cluster_objects = passthrough.desired.get(CLUSTER, ())
    crds = {crd.name: crd.raw for crd in cluster_objects if crd.kind == "CustomResourceDefinition"}
    # The service applies an object to the namespace of its folder. Flux refuses one without a namespace, or
    # sets its `targetNamespace` whatever the patch says.
    may_move = not (outcome.applies or outcome.generates_flux)
    # A sync tool orphans the objects of a folder that disappears, such as the route that ours replaces.
    routed = () if outcome.applies else outcome.workload_folders.get("traffic", ())
    lasting = {f"{workload.partition('/')[0]}/{OTHERS}" for workload in routed}
    for folder, listing in passthrough.listings.items():
        staying = (*outcome.files_to_keep, *passthrough.refused_files)
        retained_names = {name.rpartition("/")[2] for name in staying if name.startswith(f"{folder}/")}
        removed_names = {
            name.rpartition("/")[2] for name in outcome.files_to_remove if name.startswith(f"{folder}/")
        }
        wanted = passthrough.desired.get(folder, ())
        held = None if outcome.removals_held else retained_names  # None holds every file
        rendered = render_passthrough_folder(
            folder,
            wanted,
            listing,
            held,
            removed_names,
            crds=crds,
            patches_may_move=may_move,
            stays_when_empty=folder in lasting,
        )
        files.update(rendered.files)
        warnings += rendered.warnings
        if rendered.listed or (folder in lasting and listing.kustomization is not None):
            folders.append(folder)
    files = complete(files)
    if passthrough.dropped_folders is not None:
        files |= render_dropped_folders(output, passthrough.dropped_folders)
    if passthrough.chart_record is not None:
        files |= passthrough.chart_record.render(output)
    before = output.aggregates()
    # A folder that this pass must not change stays in the root kustomization if it is listed there now.
    folders += passthrough.skipped_folders & set(listed_resources(before.get("kustomization.yaml")))
    for namespace in [folder.partition("/")[0] for folder in folders if folder != CLUSTER]:
        existed = output.has_file(namespace, SERVICES, "kustomization.yaml")
        if files.get(f"{namespace}/{SERVICES}/kustomization.yaml", existed):
            folders.append(f"{namespace}/{SERVICES}")
    flux = _render_flux_files(output, outcome, folders)
    has_other_changes = outcome.workloads_changed or bool(files) or bool(flux.files)
    aggregates = render_aggregates(
        outcome.workload_folders, folders, before, has_other_changes=has_other_changes
    )
    conflicts = {path for name in AGGREGATES if (path := output.path_conflict(name)) is not None}
    warnings += [*aggregates.warnings, *map(path_taken_problem, sorted(conflicts))]
    warnings += flux.warnings
    return {**files, **aggregates.files, **flux.files}, (*passthrough.warnings, *warnings)


def _render_flux_files(output: Output, outcome: PassOutcome, folders: Collection[str]) -> RootChanges:
    """Render the Flux Kustomizations, or remove them if they are disabled."""
    before = output.aggregates(FLUX_FILES)
    return (
        render_flux(output.root, outcome.workload_folders, folders, before)
        if outcome.generates_flux
        else remove_flux_files(before)
    )
