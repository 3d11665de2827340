"""Decide which removals from the source are held, and report each hold with its remedy.

A bad merge or a wrong path can make many manifests vanish at once, and publishing that would delete them from
the cluster. `guard_removals` runs before the workloads are planned and holds mass deletions until
`confirmDeletion` in the settings lists them. `hold_objects` runs afterwards and decides on each removed
pass-through object. The warnings are:

- DELETION_HELD: too much vanished at once, a source file is unreadable, the object is outside the
  namespaces and kinds that the pipeline may write, or its folder is still in the source but unlisted.
- STILL_NEEDED: a workload needs the object.
- KEPT: the object's kind holds data.

Terms:
- A removal is "held" if the manifest has left the source but stays published on the output branch.
- An "item" is a workload or a pass-through object, as (namespace, name or file).
- The guard (`why_deletions_held`) triggers if the removals cover everything, a whole namespace, or more than
  one item and more than a fifth of all.
- A "move" is a workload that a new spec replaces with the `moved-from` annotation.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from posixpath import commonpath

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.policy.policy import Deletion
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.render.root import REMOVALS_HELD_TEXT
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.phases.source_spec.deletion_guard import NamespacedName, why_deletions_held
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.desired_state import workload_item
from gitops_rollout.reconcile.objects.passthrough import RemovedObject, object_item, object_path
from gitops_rollout.reconcile.objects.still_needed import (
    NeedsAfterPass,
    examine_removals,
    read_needs,
    still_needed_files,
)
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.deletion_confirmations import entry_names, match_confirmations
from gitops_rollout.source.passthrough.display_names import object_name
from gitops_rollout.source.passthrough.workload_needs import WorkloadNeeds
from gitops_rollout.workloads.rendering.prune_protection import is_protected

_MAX_COMMITS = 20
"""How far back the source is searched for the commit of a removal. Older removals count as one commit."""
_MAX_ENTRIES = 50
"""The maximum number of `confirmDeletion` entries that one message lists."""


@dataclass(frozen=True, slots=True)
class _Hold:
    """Removals that are held together."""

    reason: str
    items: frozenset[NamespacedName]


@dataclass(frozen=True, slots=True)
class ObjectHolds:
    """The files, as folder/name, of removed objects that stay published or whose deletion is confirmed."""

    kept: frozenset[str]
    confirmed: frozenset[str]
    warnings: tuple[Problem, ...]


def guard_removals(
    snapshot: Snapshot, repository: Repository, read_source: Callable[[str], Source]
) -> Snapshot:
    """Apply `confirmDeletion`, and narrow a hold on all removals to those that triggered it.

    `read_source` reads a commit of the source's `repository`; earlier commits are read only during a hold.
    """
    desired, source = snapshot.desired_state, snapshot.source
    if source.partly_unreadable:
        return snapshot  # nothing is deleted: a missing object may be in the unreadable file
    has_removals = desired.removed_items or desired.moved or snapshot.passthrough.removed
    if not has_removals and not desired.pipeline.confirm_deletion:
        return snapshot
    # Removals are counted by item, but `confirmDeletion` is matched against object keys. Map one to the
    # other.
    keys = _published_keys(snapshot)
    # Add the removals that the mass deletion guard does not count: moves, and objects that hold data.
    removed = desired.removed_items | {
        *map(workload_item, desired.moved),
        *map(object_item, snapshot.passthrough.removed),
    }
    gone_keys = {keys[item] for item in removed if item in keys}
    paths = {key: path for (_, path), key in keys.items()}
    confirmations = match_confirmations(desired.pipeline.confirm_deletion, paths, gone_keys)
    unconfirmed = {item for item in removed if item in keys and keys[item] not in confirmations.keys}
    holds = list(_outside_restriction(source, {item: keys[item] for item in unconfirmed}))
    countable = (desired.removed_items & unconfirmed).difference(*(hold.items for hold in holds))
    holds += _from_unlisted_folders(snapshot, {item: keys[item] for item in countable})
    snapshot = replace(snapshot, desired_state=replace(desired, confirmed_objects=confirmations.keys))
    # `build_desired_state` found too many removals in total. Count again, commit by commit, without those
    # that are confirmed or already held.
    if desired.removal_hold_reason:
        gone = countable.difference(*(hold.items for hold in holds))
        earlier_contents = _earlier_items(
            repository, read_source, source.commit, desired.pipeline.source.paths
        )
        holds += _mass_deletion_holds(snapshot, gone, earlier_contents)
    held = frozenset(item for hold in holds for item in hold.items)
    names = entry_names(set(keys.values())) if holds else {}
    warnings = [
        _hold_warning(hold.reason, sorted(names[keys[item]] for item in hold.items)) for hold in holds
    ]
    # Only the items in `holds` stay held. A held move is dropped from `moved`, which would bypass the hold.
    narrowed = replace(
        snapshot.desired_state,
        removal_hold_reason=holds[0].reason if holds else "",
        exempt_from_hold=frozenset(
            key for key in desired.published_workloads if workload_item(key) not in held
        ),
        moved={old: new for old, new in desired.moved.items() if workload_item(old) not in held},
        held_items=held,
        warnings=(*warnings, *confirmations.warnings),
    )
    return replace(snapshot, desired_state=narrowed)


def hold_objects(
    snapshot: Snapshot, needs_after_pass: NeedsAfterPass, replaced: Collection[str]
) -> ObjectHolds:
    """Decide for each pass-through object that left the source whether it stays published.

    Files in `replaced` are skipped, because a generated route has replaced them.
    """
    desired, unreadable = snapshot.desired_state, snapshot.source.partly_unreadable
    removed = {
        path: removal for path, removal in snapshot.passthrough.removed.items() if path not in replaced
    }
    reasons = {} if unreadable else still_needed_files(snapshot, needs_after_pass, desired.pipeline.name)
    names = entry_names(set(_published_keys(snapshot).values())) if removed else {}
    retained, confirmed, warnings = set(), set(), []
    for path, removal in removed.items():
        if object_item(path) in desired.held_items:
            retained.add(path)  # reported with the rest of its hold
        elif removal.key in desired.confirmed_objects and path not in reasons:
            confirmed.add(path)
        elif removal.holds_data or unreadable or path in reasons:
            retained.add(path)
            code, why = _explain(removal, names[removal.key], reasons.get(path, ""))
            message = f"{object_name(removal.key)} left the source and stays published: {why}"
            warnings.append(Problem(file=path, code=code, message=message))
    return ObjectHolds(frozenset(retained), frozenset(confirmed), tuple(warnings))


def _explain(removed: RemovedObject, entry: str, reason: str) -> tuple[str, str]:
    """Return the warning code and the reason why a removed object stays published."""
    if reason:
        return "STILL_NEEDED", reason
    if not removed.holds_data:
        return "DELETION_HELD", "a file of the source cannot be read. Fix that file"
    effect = (
        "the object stays in the cluster until you delete it there"
        if is_protected(removed.value)
        else "it has no prune protection, so Argo CD or Flux then deletes it"
    )
    remedy = f"To stop publishing it, add {entry!r} to confirmDeletion in the settings"
    return "KEPT", f"its kind holds data. {remedy}; {effect}"


def _published_keys(snapshot: Snapshot) -> dict[NamespacedName, ObjectKey]:
    """Identify every published workload and pass-through object."""
    keys = {object_item(path): key for path, key in snapshot.passthrough.published_keys.items()}
    for key in snapshot.desired_state.published_workloads:
        group = snapshot.workload_kinds[key].api_versions[0].partition("/")[0]
        keys[workload_item(key)] = ObjectKey(key.namespace, group, key.kind, key.name)
    return keys


def _outside_restriction(source: Source, removed: Mapping[NamespacedName, ObjectKey]) -> Iterator[_Hold]:
    """Hold removals of objects that the pipeline may not write, since deleting is a write, too."""
    by_reason: dict[str, set[NamespacedName]] = {}
    for item, key in removed.items():
        if violation := source.restriction.violation(key.group, key.kind, key.namespace, key.name):
            by_reason.setdefault(violation, set()).add(item)
    return (_Hold(reason, frozenset(items)) for reason, items in sorted(by_reason.items()))


def _from_unlisted_folders(
    snapshot: Snapshot, removed: Mapping[NamespacedName, ObjectKey]
) -> Iterator[_Hold]:
    """Hold the removals without a gate of objects that an unlisted folder still builds.

    Earlier releases published such folders, so an upgrade alone would delete their objects.
    """
    unlisted = snapshot.source.find_unlisted_objects() if removed else frozenset()
    items = {item for item, key in removed.items() if unlisted is None or key in unlisted}
    items -= {
        workload_item(key)
        for key in snapshot.desired_state.published_workloads
        if workload_item(key) in items and not _is_deleted_automatically(snapshot, key)
    }
    if items:
        reason = (
            "a folder that no kustomization lists cannot be built and may have published them"
            if unlisted is None
            else "no kustomization lists their folder, and they would be deleted without a gate"
        )
        yield _Hold(reason, frozenset(items))


def _is_deleted_automatically(snapshot: Snapshot, key: WorkloadKey) -> bool:
    output = snapshot.output
    location = WorkloadLocation(output.repository, output.root, key, snapshot.workload_kinds[key])
    published = snapshot.read_published_state(location, snapshot.desired_state.pipeline.name)
    return (
        isinstance(published, PublishedState)
        and published.file.state.accepted.parsed_policy.deletion is Deletion.AUTOMATIC
    )


def _mass_deletion_holds(
    snapshot: Snapshot,
    gone: frozenset[NamespacedName],
    earlier_contents: Iterable[Collection[NamespacedName]],
) -> Iterator[_Hold]:
    """Yield the groups of removals that trigger the mass deletion guard.

    Removals are counted in the order of their source commits. Whenever the count triggers the guard, those
    removals are held and the count starts again, so a later removal is judged without them.

    Example: of 20 published items, one commit removes 10 and the next commit 1 more. The 10 are held, and the
    last one is deleted unless that helps to empty a namespace.

    `gone` are the unconfirmed removals. `earlier_contents` are the items of earlier source commits, newest
    first.
    """
    desired, pipeline_name = snapshot.desired_state, snapshot.desired_state.pipeline.name
    workloads = {
        workload_item(key): needs
        for key in desired.published_workloads
        if workload_item(key) in gone
        and isinstance(needs := read_needs(snapshot, key, pipeline_name), WorkloadNeeds)
    }
    # Do not count workloads that their policy keeps, or objects that are still needed: neither is deleted
    # now. Such an object is later deleted without being counted, once no workload needs it.
    findings = examine_removals(snapshot, {}, pipeline_name)
    staying = {item for item, needs in workloads.items() if needs.keep_on_delete} | {
        *map(object_item, findings.needed)
    }
    # Nor count a superseded Service or route, whose traffic another object in the source takes over.
    gone = gone - staying - {*map(object_item, findings.superseded)}
    published = desired.published_items - staying
    if not why_deletions_held(gone, published):
        return
    being_deleted = {item for item, needs in workloads.items() if needs.is_being_deleted}
    # An earlier pass let these through, and people decide on them. They count, but keep their gates.
    awaiting_merge = {
        workload_item(key)
        for key in desired.published_workloads
        if workload_item(key) in being_deleted and not _is_deleted_automatically(snapshot, key)
    }
    # The removals so far, from the oldest commit on, that are not held yet.
    pending: frozenset[NamespacedName] = frozenset()
    for batch in reversed(list(_by_commit(gone, earlier_contents))):
        pending |= batch
        # A workload whose deletion gates have begun counts against removing more workloads, but does not hold
        # the removal of pass-through objects.
        counted = pending if batch & workloads.keys() else pending - being_deleted
        if reason := why_deletions_held(counted, published):
            if held := counted - awaiting_merge:
                yield _Hold(reason, held)
            pending -= counted
    # Also hold removals that would empty a namespace over several commits.
    remaining_namespaces = {namespace for namespace, _ in published - gone}
    for namespace in sorted({namespace for namespace, _ in pending} - remaining_namespaces):
        reason = f"everything in namespace {namespace} would be deleted"
        yield _Hold(reason, frozenset(item for item in pending if item[0] == namespace))


def _by_commit(
    gone: frozenset[NamespacedName], earlier_contents: Iterable[Collection[NamespacedName]]
) -> Iterator[frozenset[NamespacedName]]:
    """Group removals by the commit that made them, the newest first."""
    for present in earlier_contents:
        # An item was removed by the commit that follows the newest version that still contains it.
        batch = gone.intersection(present)
        yield batch
        gone -= batch
        if not gone:
            return
    yield gone


def _earlier_items(
    repository: Repository, read_source: Callable[[str], Source], head: str, paths: Sequence[str]
) -> Iterator[set[NamespacedName]]:
    """Yield the contents of the source before each of its latest changes, the newest first."""
    for commit in repository.changed_on_first_parent(head, commonpath(paths), _MAX_COMMITS + 1)[1:]:
        try:
            source = read_source(commit)
        except BadSettings:  # a configured folder did not exist yet
            return
        workloads = map(workload_item, (*source.specs, *source.refused))
        yield {
            *workloads,
            *(object_item(object_path(key)) for key in (*source.passthrough, *source.refused_objects)),
        }


def _hold_warning(reason: str, entries: Sequence[str]) -> Problem:
    more = f" and {len(entries) - _MAX_ENTRIES} more" if len(entries) > _MAX_ENTRIES else ""
    message = (
        f"{reason}, so these {REMOVALS_HELD_TEXT}. Restore the files, or confirm them in the pipeline's "
        f"settings with confirmDeletion: {list(entries[:_MAX_ENTRIES])}{more}"
    )
    return Problem(code="DELETION_HELD", message=message)
