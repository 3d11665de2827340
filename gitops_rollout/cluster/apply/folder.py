"""Apply one folder of the output branch, and update its inventory record.

The record, stored in the cluster, has an item for each object of the folder. It is written twice. The first
write lists the objects about to be created and, being a compare-and-swap, claims the folder against other
processes. The second stores the results. Objects whose files are gone are only collected here; `prune_folder`
deletes them later.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.apply import messages
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord
from gitops_rollout.cluster.apply.inventory_reader import has_object, is_in_history
from gitops_rollout.cluster.apply.ordering import (
    apply_rank,
    fallback_of,
    is_withdrawing_candidate,
    restores_earlier_revision,
    sort_subfolders,
)
from gitops_rollout.cluster.apply.ownership import ANONYMOUS, Claim
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.restriction import UNRESTRICTED, restriction_violation
from gitops_rollout.cluster.apply.single_object import (
    ApplyContext,
    PreparedApply,
    apply_object,
    dry_run_object,
    pending_item,
)
from gitops_rollout.output.listing import Output
from gitops_rollout.output.manifests import PublishedManifest, read_manifests, read_rollout_document
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.planner.state.emergency_stop import EmergencyStop
from gitops_rollout.source.restriction import Restriction
from gitops_rollout.workloads.registry import workload_ref


@dataclass(frozen=True, slots=True)
class OutputFolder:
    """A folder of the output branch at the commit being applied."""

    output: Output
    path: str
    tree: str
    """Its Git tree id; empty if the folder was removed."""
    rollout: Json = None
    """Its parsed rollout file; None if it has none."""
    claim: Claim = ANONYMOUS
    """Our owner id and the other data that decide whether a live object is ours."""
    restriction: Restriction = UNRESTRICTED
    returning_services: frozenset[str] = frozenset()
    """Its pass-through Services that follow a workload which is withdrawing a candidate."""

    def describe(self, name: ObjectName, file: str) -> messages.MessageSubject:
        """Describe an object of this folder for use in messages."""
        kind = text(at(self.rollout, "state", "workload", "kind"))
        namespace, _, workload = self.path.partition("/")
        workload_argument = workload_ref(WorkloadKey(namespace, kind, workload)) if kind else ""
        return messages.MessageSubject(self.output.path(self.path, file), name, workload_argument)

    @property
    def is_rolling_back(self) -> bool:
        """Whether the folder's workload is withdrawing a published candidate."""
        return is_withdrawing_candidate(self.rollout)

    def descends_from(self, record: InventoryRecord) -> bool:
        """Return whether the head descends from the last applied commit.

        Pruning requires that: on a rewound or rewritten branch, a missing file does not prove a deletion.
        """
        return not record.head or is_in_history(self.output, record.head)

    def context(self, item: InventoryItem | None, fallback: str = "") -> ApplyContext:
        """Collect the facts for applying one object; `item` and `fallback` are from the folder's record."""
        previous: Object = {}
        if item is not None and has_object(self.output, item.oid):
            previous = mapping(load_single_or_none(self.output.repository.blob(item.oid)))
        context = ApplyContext(self.claim, item, previous, is_stop_pending=self._is_stop_pending)
        if item is not None and item.name.kind == "Service" and item.name.name in self.returning_services:
            return replace(context, restoring=True, at_rest=False)
        at_rest = at(self.rollout, "state", "candidate") is None
        return replace(context, restoring=restores_earlier_revision(self.rollout, fallback), at_rest=at_rest)

    def _is_stop_pending(self, stop: EmergencyStop) -> bool:
        folder = self.path.partition("/")[0], stop.workload
        if folder not in self.output.workload_trees:
            return False
        state = at(read_rollout_document(self.output, "/".join(folder)), "state")
        return stop.is_pending(
            **{name: at(state, name) for name in ("seq", "attempt", "candidate", "offered")}
        )


@dataclass(frozen=True, slots=True)
class FolderResult:
    """The outcome of applying one folder."""

    folder: OutputFolder
    record: InventoryRecord | None
    """The stored record.

    None if another process wrote it first and carries on, or if there is nothing to track.
    """
    to_prune: tuple[InventoryItem, ...] = ()
    """Items whose files were removed from the branch and that may still be in the cluster."""
    written: tuple[ObjectName, ...] = ()
    removed: tuple[ObjectName, ...] = ()
    problems: tuple[Problem, ...] = ()
    warnings: tuple[Problem, ...] = ()
    deferred: bool = False
    """Another process claimed the folder before anything of it was applied."""


def apply_folder(
    folder: OutputFolder, record: InventoryRecord, in_sync: Callable[[InventoryItem], bool], cluster: Applier
) -> FolderResult:
    """Apply the objects of a folder that changed in the branch, or drifted in the cluster, since `record`."""
    manifests = list(read_manifests(folder.output, folder.path)) if folder.tree else []
    if not manifests and not record.resource_version:
        return FolderResult(folder, None)  # a user's own folder, with nothing to apply
    known = {item.name: item for item in record.items}
    due = [
        manifest for manifest in manifests if not _is_up_to_date(known.get(manifest.name), manifest, in_sync)
    ]
    changed, forbidden = split_by_restriction(folder, record, due, cluster)
    names = {manifest.name for manifest in manifests}
    gone = tuple(item for item in record.items if item.name not in names)
    contexts = {
        manifest.name: folder.context(known.get(manifest.name), record.fallback_revision)
        for manifest in changed
    }
    items = {manifest.name: pending_item(manifest) for manifest in changed if manifest.value} | known
    # A re-created object gets a new UID. Drop the old one first, or after a crash the new object would look
    # like someone else's.
    for manifest in changed:
        if _needs_recreation(manifest, contexts[manifest.name], in_sync, cluster):
            items[manifest.name] = pending_item(manifest)
    if changed or gone:
        # If another process got ahead of this one, this write fails before any object is touched.
        # `keep` stores the record, and returns None in that case.
        claimed = cluster.keep(replace(record, tree="", items=tuple(items.values())))
        if claimed is None:
            return FolderResult(folder, None, deferred=True)
        record = claimed
    results = list(_apply_in_order(folder, changed, contexts, cluster))
    problems = (*forbidden, *(result for result in results if isinstance(result, Problem)))
    prepared_applies = [result for result in results if isinstance(result, PreparedApply)]
    items |= {prepared.manifest.name: prepared.item for prepared in prepared_applies}
    warnings = tuple(warning for prepared in prepared_applies for warning in prepared.warnings)
    updated = replace(
        record,
        # If files vanished in a rewritten history, keep the old head, so that pruning stays blocked.
        head=(folder.output.head or "") if not gone or folder.descends_from(record) else record.head,
        # An empty `tree` makes the next pass return to this folder, unless pruning completes it.
        tree=folder.tree if not problems and not gone else "",
        items=tuple(items.values()),
        # After a rollout ends, keep its fallback until the folder applies cleanly: it is how a retry
        # recognises a rollback.
        fallback_revision=fallback_of(folder.rollout)
        or (record.fallback_revision if problems or warnings else ""),
    )
    written = tuple(prepared.manifest.name for prepared in prepared_applies if prepared.has_changes)
    return FolderResult(folder, cluster.keep(updated), gone, written, (), problems, warnings)


def split_by_restriction(
    folder: OutputFolder, record: InventoryRecord, due: Sequence[PublishedManifest], cluster: Applier
) -> tuple[list[PublishedManifest], list[Problem]]:
    """Split objects into those that the restriction allows, and a problem for each change that it forbids.

    A forbidden object whose manifest is unchanged since it was applied is skipped without a problem.
    """
    applied_before = {(item.name, item.oid) for item in record.items}
    allowed, problems = [], []
    for manifest in due:
        item = pending_item(manifest)
        why = restriction_violation(folder.restriction, item, record, cluster) if manifest.value else ""
        if not why:
            allowed.append(manifest)
        elif (manifest.name, manifest.oid) not in applied_before:
            problems.append(messages.not_allowed(folder.describe(manifest.name, manifest.file), why))
    return allowed, problems


def _needs_recreation(
    manifest: PublishedManifest,
    context: ApplyContext,
    in_sync: Callable[[InventoryItem], bool],
    cluster: Applier,
) -> bool:
    """Return whether an object that was applied before is missing from the cluster and must be created again.

    A Job or similar object is not, if this definition of it has already been started.
    """
    item = context.item
    if item is None or item.fingerprint is None or not manifest.value or context.has_started(manifest):
        return False
    try:
        # `in_sync` saves the request, except for a Job or the like: that counts as in sync when missing.
        return (
            bool(item.started_digest or not in_sync(item))
            and cluster.live(item.api_version, item.name) is None
        )
    except NotReadable:
        return False


def _is_up_to_date(
    known: InventoryItem | None, published: PublishedManifest, in_sync: Callable[[InventoryItem], bool]
) -> bool:
    """Return whether an object was applied from this manifest and has not been written to since."""
    return (
        known is not None
        and known.owned
        and known.fingerprint is not None
        and known.oid == published.oid
        and in_sync(known)
    )


def _apply_in_order(
    folder: OutputFolder,
    changed: Sequence[PublishedManifest],
    contexts: Mapping[ObjectName, ApplyContext],
    cluster: Applier,
) -> Iterator[PreparedApply | Problem]:
    """Apply objects in dependency order, and the `capacity` and `traffic` sub-folders each as one group.

    While a candidate is being withdrawn, and for pass-through objects, each object is a group of its own, so
    that one refusal blocks nothing else.
    """
    ordered = sorted(changed, key=lambda manifest: (apply_rank(manifest.name.kind), manifest.name))
    for subfolder in sort_subfolders(
        {manifest.subfolder for manifest in changed}, rolling_back=folder.is_rolling_back
    ):
        manifests = [manifest for manifest in ordered if manifest.subfolder == subfolder]
        alone = not subfolder or folder.is_rolling_back
        for group in [[manifest] for manifest in manifests] if alone else [manifests]:
            yield from _apply_group(folder, group, contexts, cluster)


def _apply_group(
    folder: OutputFolder,
    group: Sequence[PublishedManifest],
    contexts: Mapping[ObjectName, ApplyContext],
    cluster: Applier,
) -> Iterator[PreparedApply | Problem]:
    """Dry-run every object of a group before writing any. Stop at the first write that still fails."""
    prepared_applies = [
        dry_run_object(
            cluster, manifest, folder.describe(manifest.name, manifest.file), contexts[manifest.name]
        )
        for manifest in group
    ]
    problems = [prepared for prepared in prepared_applies if isinstance(prepared, Problem)]
    if problems:
        yield from problems
        return
    for prepared in prepared_applies:
        if isinstance(prepared, PreparedApply):
            result = apply_object(
                cluster, prepared, folder.describe(prepared.manifest.name, prepared.manifest.file)
            )
            yield result
            if isinstance(result, Problem):
                return
