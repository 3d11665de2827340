"""The prune rule: decide whether to delete an object whose file was removed from the output branch.

Deletion takes two commits. The first removes the object's prune protection, and the second removes its file.
An object whose file was removed while still protected stays, so one bad commit cannot delete a workload.
Objects that are not provably ours, and kinds that hold data, stay too.

`decide_prune` judges the live object as it is. `_prune_object`, which does the deleting for `prune_folder`,
makes two more decisions:

- It turns DELETE or PROTECTED into RESTRICTED if `restriction_violation` forbids the deletion.
- On PROTECTED, the cluster may only have missed the first commit. If the file's last version has no
  protection, it applies that version, which lifts the protection, and decides again.
"""

from enum import Enum

from gitops_rollout.api.json_values import Object, at, sequence
from gitops_rollout.cluster.apply.inventory import InventoryItem, has_our_field_manager
from gitops_rollout.cluster.apply.ownership import ANONYMOUS, Claim, owner_of
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS, is_protected


class PruneDecision(Enum):
    """The decision about an object whose file was removed from the output branch."""

    GONE = "gone"
    """Nothing to delete: the object is gone, is not the one we applied, or is left to its controller."""
    GOING = "going"
    """Deletion is unfinished, for example because of a finalizer. The next pass checks again."""
    DELETE = "delete"
    PROTECTED = "protected"
    """The live object still has prune protection. It stays, unless `_prune_object` can lift that."""
    KEPT = "kept"
    """Its kind holds data that cannot be restored, so it is never pruned."""
    RESTRICTED = "restricted"
    """The pipeline may no longer write to its namespace or cluster-scoped kind.

    Only `_prune_object` returns this, never `decide_prune`.
    """
    UNPROVEN = "unproven"
    """An earlier release applied it, and another tool or pipeline may have created it."""


def decide_prune(item: InventoryItem, live: Object | None, claim: Claim = ANONYMOUS) -> PruneDecision:
    """Decide whether to prune an inventory item. `live` is its object in the cluster, or None."""
    # The fingerprint holds the UID that was recorded at the apply; it is None if no apply was recorded.
    if live is None or (item.fingerprint is not None and at(live, "metadata", "uid") != item.fingerprint.uid):
        return PruneDecision.GONE
    if at(live, "metadata", "deletionTimestamp") is not None:
        return PruneDecision.GOING
    if not claim.may_delete(item, live):
        # Applying an object that has only a name, such as a plain ServiceAccount, records no field manager.
        maybe_ours = has_our_field_manager(live) or not at(live, "metadata", "managedFields")
        # Both results leave the object alone. UNPROVEN also reports it, because it may be ours.
        return (
            PruneDecision.UNPROVEN
            if maybe_ours and not owner_of(live) and item.fingerprint is not None
            else PruneDecision.GONE
        )
    if item.name.kind in NEVER_PRUNED_KINDS:
        return PruneDecision.KEPT
    if not is_protected(live):
        return PruneDecision.DELETE
    owners = sequence(at(live, "metadata", "ownerReferences"))
    is_handed_back = item.name.kind == "Service" and any(at(owner, "controller") for owner in owners)
    return PruneDecision.GONE if is_handed_back else PruneDecision.PROTECTED
