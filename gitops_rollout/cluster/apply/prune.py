"""Delete the objects whose files were removed from a folder of the output branch.

`decide_prune` holds the rule for each object. This module carries it out, updates the inventory (the list of
applied objects, one record per folder) and reports the objects that stay. It also enforces the pipeline's
restriction to certain namespaces and kinds. Nothing is pruned unless the head descends from the last applied
commit.

Deletion takes two commits: the first removes the object's prune protection, and the second its file. If the
cluster missed the first, this module applies it before deleting.
"""

from dataclasses import replace

from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.json_values import Object, mapping
from gitops_rollout.cluster.apply import messages
from gitops_rollout.cluster.apply.folder import FolderResult, OutputFolder
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord
from gitops_rollout.cluster.apply.ordering import apply_rank
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.prune_rules import PruneDecision, decide_prune
from gitops_rollout.cluster.apply.restriction import restriction_violation
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.cluster.apply.single_object import PreparedApply, apply_object, dry_run_object
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.listing import read_inventory
from gitops_rollout.output.manifests import PublishedManifest
from gitops_rollout.output.render.root import OTHERS, PassThroughObject
from gitops_rollout.workloads.rendering.prune_protection import is_protected

_REASONS_TO_STAY = {
    PruneDecision.PROTECTED: "it still has prune protection, so its removal looks like an accident",
    PruneDecision.KEPT: "its kind holds data that cannot be restored",
    PruneDecision.RESTRICTED: "allowedNamespaces or allowedClusterKinds forbids the pipeline to delete it",
    PruneDecision.UNPROVEN: "another tool or pipeline may have created it",
}
_FINAL_DECISIONS = (PruneDecision.GONE, PruneDecision.DELETE, PruneDecision.KEPT, PruneDecision.UNPROVEN)
"""Decisions after which an object is dropped from the inventory."""


def prune_folder(result: FolderResult, cluster: Applier) -> FolderResult:
    """Prune a folder's removed objects in reverse apply order, and update its inventory record."""
    folder, record = result.folder, result.record
    if record is None or not result.to_prune:
        return result
    if not folder.descends_from(record):
        why = f"the branch does not descend from {record.head[:10]}, the last applied commit"
        left_behind = (
            messages.left_behind(folder.describe(item.name, item.file), why) for item in result.to_prune
        )
        return replace(result, problems=(*result.problems, *left_behind))
    decisions = {
        item.name: _prune_object(folder, item, record, cluster)
        for item in sorted(result.to_prune, key=lambda item: (-apply_rank(item.name.kind), item.name))
    }
    notes = []
    for item in result.to_prune:
        subject, decision = folder.describe(item.name, item.file), decisions[item.name]
        if isinstance(decision, Refusal):
            notes.append(messages.deletion_refused(subject, decision))
        elif decision in _REASONS_TO_STAY:
            notes.append(messages.left_behind(subject, _REASONS_TO_STAY[decision]))
    items = tuple(item for item in record.items if decisions.get(item.name) not in _FINAL_DECISIONS)
    complete = not result.problems and all(decision in _FINAL_DECISIONS for decision in decisions.values())
    # An empty `tree` makes the next pass return to this folder.
    updated = replace(record, tree=folder.tree if complete else "", items=items)
    if items or folder.tree:
        cluster.keep(updated)
    else:
        # The folder and all of its objects are gone, so delete its record.
        cluster.forget(updated)
    removed = tuple(name for name, decision in decisions.items() if decision is PruneDecision.DELETE)
    return replace(result, removed=removed, problems=(*result.problems, *notes))


def _prune_object(
    folder: OutputFolder, item: InventoryItem, record: InventoryRecord, cluster: Applier
) -> PruneDecision | Refusal:
    """Try to prune one object. DELETE is returned only once the object is gone."""
    if _has_moved(folder, item):
        return PruneDecision.GONE
    try:
        live = cluster.live(item.api_version, item.name)
    except NotReadable:
        return PruneDecision.GOING  # its state is unknown, so it stays in the inventory
    decision = decide_prune(item, live, folder.claim)
    if decision in (PruneDecision.DELETE, PruneDecision.PROTECTED) and restriction_violation(
        folder.restriction, item, record, cluster
    ):
        return PruneDecision.RESTRICTED
    if decision is PruneDecision.PROTECTED and live is not None:
        # None here means that the protection stays, not that the object is gone.
        live = _lift_protection(folder, item, cluster)
        decision = decide_prune(item, live, folder.claim) if live is not None else decision
    if decision is PruneDecision.DELETE and live is not None:
        deleted = cluster.delete(item.api_version, live)
        if isinstance(deleted, Refusal):
            return deleted
        return (
            decision if deleted and cluster.live(item.api_version, item.name) is None else PruneDecision.GOING
        )
    return decision


def _has_moved(folder: OutputFolder, item: InventoryItem) -> bool:
    """Return whether a pass-through object has become a workload, or the reverse. Its new folder has it."""
    name, output = item.name, folder.output
    if folder.path.endswith(OTHERS):
        return f"{name.kind}/{name.name}" in read_inventory(output, name.namespace, name.name)
    file = PassThroughObject(name.namespace, name.group, name.kind, name.name, b"").filename
    is_removed_workload = folder.path == f"{name.namespace}/{name.name}" and not folder.tree
    return is_removed_workload and output.has_file(name.namespace, OTHERS, file)


def _lift_protection(folder: OutputFolder, item: InventoryItem, cluster: Applier) -> Object | None:
    """Apply the last version of a removed file, in case that version lifts the prune protection.

    The cluster may have missed the first of the two deletion commits. Return the updated object, or None if
    that version is protected too or cannot be applied.
    """
    output = folder.output
    path = output.path(folder.path, item.file)
    value = mapping(load_single_or_none(_read_before_removal(output.repository, output.head or "", path)))
    if not value or is_protected(value):
        return None
    subject = folder.describe(item.name, item.file)
    prepared = dry_run_object(
        cluster, PublishedManifest(item.file, "", value, item.name), subject, folder.context(item)
    )
    result = apply_object(cluster, prepared, subject) if isinstance(prepared, PreparedApply) else prepared
    return result.after if isinstance(result, PreparedApply) else None


def _read_before_removal(repository: Repository, head: str, path: str) -> bytes:
    """Read the last content of a removed file; empty if the history does not have it."""
    removed_by = next(iter(repository.changed_on_first_parent(head, path, 1)), None)
    parents = repository.info(removed_by).parents if removed_by is not None else ()
    return (repository.read(parents[0], path) if parents else None) or b""
