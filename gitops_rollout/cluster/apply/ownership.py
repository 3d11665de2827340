"""Decide which live objects an installation may change or delete.

An owner is one output: a root directory on a branch of a repository. Its id is part of the name of each
inventory record, and is an annotation on each object that it applies. The record also stores the object's
UID, so that a copy of the object, annotation included, is not mistaken for the original.

An owner survives a lost inventory if its URL is still the first one. RevisionRollouts that show status are
owned in the same way. An existing Namespace with the labels of the source is used as it is.

Earlier releases set no owner id. All installations share one field manager name, so that name alone does not
tell whose an object is.
"""

import hashlib
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum
from itertools import count

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.cluster.apply.inventory import (
    MANAGER,
    InventoryItem,
    fingerprint_of,
    has_our_field_manager,
    is_foreign_manager,
)
from gitops_rollout.output.object_names import ObjectName, change_number_of
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN

OWNER = f"{LABEL_DOMAIN}/owner"
"""The key for the owner's id: an annotation on applied objects, and a label on inventory records."""


@dataclass(frozen=True, slots=True)
class Owner:
    """An output that is applied to a cluster; `head` is a commit that was applied from it."""

    pipeline: str
    repository: str
    branch: str
    root: str
    head: str = ""
    id: str = ""
    resource_version: str = ""
    """The resourceVersion of its ConfigMap; empty until it is registered."""

    def continues(self, earlier: Owner, in_history: Callable[[str], bool]) -> bool:
        """Return whether this is the same output as `earlier`.

        The URL recognises a renamed pipeline or a rewritten branch. The history recognises another URL.
        """
        if (self.branch, self.root) != (earlier.branch, earlier.root):
            return False
        if self.repository == earlier.repository:
            return True
        return self.pipeline == earlier.pipeline and in_history(earlier.head)


def identify_owner(output: Owner, registered: Collection[Owner], in_history: Callable[[str], bool]) -> Owner:
    """Return `output` with the id that it is registered under, or with a new one.

    A new id is derived from the location, so an installation that lost its inventory gets its id back.
    """
    # Try the owners with the same repository first.
    for owner in sorted(registered, key=lambda owner: owner.repository != output.repository):
        if output.continues(owner, in_history):
            return replace(output, id=owner.id, resource_version=owner.resource_version)
    taken = {owner.id for owner in registered}
    locations = (f"{output.repository}\n{output.branch}\n{output.root}\n{attempt}" for attempt in count())
    ids = (hashlib.sha256(location.encode()).hexdigest()[:12] for location in locations)
    return replace(output, id=next(candidate for candidate in ids if candidate not in taken))


class Ownership(Enum):
    """The owner of a live object, from this installation's point of view."""

    OURS = "ours"
    LIKELY = "likely"
    """Applied by our field manager without an owner's id: it is ours if it matches our manifest."""
    PIPELINE = "pipeline"
    """Another pipeline's."""
    FOREIGN = "foreign"
    """Created by another tool or by hand."""


@dataclass(frozen=True, slots=True)
class Claim:
    """One owner's view of a cluster, used to decide who owns each live object."""

    owner: str = ""
    """Our owner id."""
    contested: Collection[ObjectName] = ()
    """Objects that the unmigrated inventories of other pipelines list."""
    owners_by_id: Mapping[str, Owner] = field(default_factory=dict)
    """All registered owners by id, for naming them in messages."""

    def ownership(self, name: ObjectName, item: InventoryItem | None, live: Object) -> Ownership:
        """Determine who owns a live object. `item` is its entry in our inventory, if any."""
        live_owner, fingerprint = owner_of(live), item.fingerprint if item is not None else None
        # `recorded`: our inventory has the UID of this very object, and not just its name.
        recorded = fingerprint is not None and fingerprint.uid == at(live, "metadata", "uid")
        if live_owner and live_owner != self.owner:
            return Ownership.PIPELINE
        if recorded and item is not None and item.owned:
            return Ownership.OURS
        if live_owner:
            # It has our id. With another UID on record, it is a copy. With none, the record was lost or the
            # process crashed before storing it.
            return (
                Ownership.OURS
                if has_our_field_manager(live) and (recorded or fingerprint is None)
                else Ownership.FOREIGN
            )
        # From here on, the object has no owner's id.
        if not has_our_field_manager(live) or _existed_before_our_apply(live):
            return Ownership.FOREIGN
        # An earlier release applied it. Of several pipelines that list it, the last writer keeps it.
        contested = name in self.contested
        if (recorded and not contested) or fingerprint == fingerprint_of(live):
            return Ownership.OURS
        # A recorded UID alone, or no other pipeline listing it, makes it only likely to be ours.
        return Ownership.LIKELY if recorded or not contested else Ownership.FOREIGN

    def may_delete(self, item: InventoryItem, live: Object) -> bool:
        """Return whether an object is provably ours. A forged inventory alone deletes nothing."""
        applied_here = has_our_field_manager(live) or (bool(self.owner) and owner_of(live) == self.owner)
        undisputed = bool(owner_of(live)) or item.name not in self.contested
        return applied_here and undisputed and self.ownership(item.name, item, live) is Ownership.OURS


ANONYMOUS = Claim()


def owner_of(live: Object) -> str:
    """Read the owner's id from an object; empty if it has none."""
    return text(at(live, "metadata", "annotations", OWNER))


def _existed_before_our_apply(live: Object) -> bool:
    """Return whether a pass-through object existed before we applied it.

    Earlier releases applied over an identical object of another tool, which left both managers on its fields.
    """
    if change_number_of(live) is not None:
        # Only a workload's objects have a change number (the `seq` annotation).
        return False
    entries = [mapping(entry) for entry in sequence(at(live, "metadata", "managedFields"))]
    ours = [entry for entry in entries if entry.get("manager") == MANAGER]
    fields = {path for entry in ours for path in _field_paths(mapping(entry.get("fieldsV1")))}
    created = at(live, "metadata", "creationTimestamp")
    only_metadata = all(path[0] == "f:metadata" for path in fields)
    came_later = all(entry.get("time") != created for entry in ours)
    # Another manager co-owns one of our fields. Or we set only metadata, as on a Namespace, and the
    # timestamps show that another manager created the object.
    return any(
        not fields.isdisjoint(_field_paths(mapping(entry.get("fieldsV1"))))
        or (came_later and entry.get("time") == created and only_metadata)
        for entry in filter(is_foreign_manager, entries)
    )


def _field_paths(fields: Object, path: tuple[str, ...] = ()) -> Iterator[tuple[str, ...]]:
    for name, below in fields.items():
        if below:
            yield from _field_paths(mapping(below), (*path, name))
        elif name != ".":
            yield (*path, name)
