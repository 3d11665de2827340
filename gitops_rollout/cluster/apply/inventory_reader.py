"""Read an output's inventory from the cluster, and migrate the inventory of an earlier release.

Earlier releases named records after the pipeline, so two teams may have shared one. An item moves to an owner
only if that owner's branch has published exactly that manifest. The other items stay in the old record for
the other team.

The inventory lists the objects that were applied from each folder. An owner is one output: a root directory
on a branch of a repository.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial

from gitops_rollout.api.settings.locations import repository_id
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord
from gitops_rollout.cluster.apply.ownership import Claim, Owner, identify_owner
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.output.listing import Output

_MAX_VERSIONS = 50
"""How many versions of a file are searched for the one that an earlier release applied."""


@dataclass(frozen=True, slots=True)
class Inventory:
    """An owner's records by folder, with migrated items already merged in."""

    owner: Owner
    claim: Claim
    records: Mapping[str, InventoryRecord]
    remainders: tuple[InventoryRecord, ...] = ()
    """The old records that items were migrated from, holding only the items that stay."""
    registered: bool = False

    def record(self, folder: str) -> InventoryRecord:
        """Return the record of a folder, or an empty one."""
        return self.records.get(folder, InventoryRecord(folder, owner=self.owner.id))

    def save(self, cluster: Applier) -> Inventory | None:
        """Register the owner and store the migration; None if another process wrote first.

        The new record is written before the old one shrinks, so a crash loses no item.
        """
        if not self.registered:
            cluster.register(self.owner)  # a process that wins this race registers the same owner
        records = dict(self.records)
        for remainder in self.remainders:
            stored = cluster.keep(records[remainder.folder])
            if stored is None:
                return None
            records[remainder.folder] = stored
            if remainder.items:
                cluster.keep(remainder)
            else:
                cluster.forget(remainder)
        return replace(self, records=records, remainders=(), registered=True)


def owner_of_output(output: Output, pipeline: str, output_settings: OutputSettings) -> Owner:
    """Describe an output as an owner, without its id."""
    return Owner(
        pipeline, repository_id(output_settings.url), output_settings.branch, output.root, output.head or ""
    )


def is_same_owner(output: Output, owner: Owner, earlier: Owner) -> bool:
    """Return whether `owner`, at the head of `output`, is the same owner as `earlier`."""
    return owner.continues(earlier, partial(is_in_history, output))


def read_inventory(output: Output, output_settings: OutputSettings, cluster: Applier) -> Inventory:
    """Read the inventory of an output; nothing is written."""
    registry = cluster.registry()
    location = owner_of_output(output, cluster.pipeline, output_settings)
    owner = identify_owner(location, registry.owners, partial(is_in_history, output))
    records = {record.folder: record for record in cluster.records(owner.id)}
    remainders: list[InventoryRecord] = []
    contested: list[InventoryItem] = []
    # Split each record of an earlier release. Our items move to our record, and the rest are contested:
    # another pipeline may own them.
    for pipeline, old in registry.legacy:
        ours = _items_applied_from(output, old) if pipeline == owner.pipeline else []
        theirs = tuple(item for item in old.items if item not in ours)
        contested += theirs
        if ours:
            head = old.head if is_in_history(output, old.head) else ""
            record = records.get(old.folder, InventoryRecord(old.folder, head, owner=owner.id))
            # An old record does not prove ownership. An item that is already in our record takes precedence.
            items = {item.name: replace(item, owned=False) for item in ours}
            items |= {item.name: item for item in record.items}
            records[old.folder] = replace(record, tree="", items=tuple(items.values()))
            remainders.append(replace(old, tree="", items=theirs))
    others = {other.id: other for other in registry.owners}
    claim = Claim(owner.id, frozenset(item.name for item in contested), others)
    return Inventory(owner, claim, records, tuple(remainders), owner in registry.owners)


def is_in_history(output: Output, commit: str) -> bool:
    """Return whether the output's head descends from a commit that the cluster names."""
    head = output.head or ""
    return (
        has_object(output, commit)
        and has_object(output, head)
        and output.repository.is_ancestor(commit, head)
    )


def has_object(output: Output, oid: str) -> bool:
    """Return whether the clone has an object; the id comes from the cluster and may be damaged."""
    try:
        return output.repository.has(oid)
    except ValueError:
        return False


def _items_applied_from(output: Output, old: InventoryRecord) -> list[InventoryItem]:
    """Select the items of an old record that were applied from this output."""
    repository, head = output.repository, output.head or ""
    commits = [head, *([old.head] if is_in_history(output, old.head) else [])]
    if not head or not any(repository.tree(commit, output.path(old.folder)) for commit in commits):
        # This output has no such folder, neither now nor at the commit that the record names.
        return []
    paths = {item: output.path(old.folder, item.file) for item in old.items}
    ours = [item for item, path in paths.items() if item.oid in _blob_ids(output, path)]
    # An item whose file is gone will be pruned, so migrate it only from a record that is not shared.
    unshared = len(ours) == len(old.items) and old.head in commits
    return [item for item in ours if unshared or repository.tree(head, paths[item])]


def _blob_ids(output: Output, path: str) -> Iterator[str]:
    """Yield a file's blob ids, newest first. The empty id matches an item that is not applied yet."""
    repository, head = output.repository, output.head or ""
    if current := repository.tree(head, path):
        yield from (current, "")
    for commit in repository.changed_on_first_parent(head, path, _MAX_VERSIONS):
        yield repository.tree(commit, path) or ""
