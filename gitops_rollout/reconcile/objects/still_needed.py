"""Find the objects that left the source while a published workload still needs them.

A recreated stable pod, and every rollback, need the ConfigMaps and other objects that their revision
references, whatever the source says today. Traffic likewise needs its Services and routes. Such objects stay
published.

The opposite case produces the warning NAMES_ABSENT: a revision is being rolled out that references objects
which are not published.

Example: one commit switches the spec from ConfigMap `config-v1` to `config-v2` and deletes `config-v1`. The
old pods still mount it, so it stays until their revision can neither run nor be rolled back to at once.
Until then, a pass parses all pass-through files.

Terms:
- A workload's "needs" are the objects that its revisions and its route reference.
- An object is "confirmed" if `confirmDeletion` in the settings lists it. An object of a kind that holds data,
  such as a PersistentVolumeClaim, is only removed if it is confirmed.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.policy.policy import Deletion
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.root import OTHERS
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.retention import live_revisions
from gitops_rollout.planner.traffic import routing
from gitops_rollout.reconcile.snapshot import Snapshot, unknown_kind_problem
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.deletion_confirmations import entry_names
from gitops_rollout.source.passthrough.dependencies import Dependencies
from gitops_rollout.source.passthrough.references import called_services
from gitops_rollout.source.passthrough.sops_secrets import SOPS_KIND, list_products, mask
from gitops_rollout.source.passthrough.workload_needs import (
    WorkloadNeeds,
    summarize_needs,
)
from gitops_rollout.workloads.changes.references import PRODUCT_NAMES, produced_kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.config_maps import plain_uses_in
from gitops_rollout.workloads.revisions.history import History

_BUILT_IN_OBJECTS = ("kube-root-ca.crt",)
"""Objects that Kubernetes creates in every namespace."""
RENAMING_KINDS = frozenset({*PRODUCT_NAMES, SOPS_KIND})
"""The kinds whose Secrets can have other names than their own."""

NeedsAfterPass = Mapping[WorkloadKey, WorkloadNeeds | None]
"""The references of each workload that this pass changes; None if the pass removes the workload."""


@dataclass(frozen=True, slots=True)
class RemovalFindings:
    """The result of checking removed objects against the workloads. Files are given as folder/name."""

    needed: dict[str, str]
    """The files that a workload still needs, each with the reason and the remedy."""
    superseded: frozenset[str]
    """Services and routes whose traffic is taken over by another object in the source."""


def needs_of(state: State, history: History, key: WorkloadKey | None = None) -> WorkloadNeeds:
    """Summarise the references of the workload's revisions that are running, offered or may be restored."""
    recorded = [
        revision for name in sorted(live_revisions(state)) if (revision := history.get(name)) is not None
    ]
    revisions = {revision.id: (revision.text, revision.injection) for revision in recorded}
    key = key or WorkloadKey("", state.workload.kind, "")
    needs = summarize_needs(
        key, revisions, routing.published_route(state), (graph.name for graph in state.graphs)
    )
    # The revision that pods are moving to: the offered one, or stable while a candidate is rolled back.
    target_revision = state.offered or (state.stable if state.candidate is not None else None)
    keep_on_delete = state.accepted.parsed_policy.deletion is Deletion.KEEP
    withdrawing = state.withdraw is not None
    # The workload's own folder publishes the copies of ConfigMaps, but not the Services that these name.
    versions = [version for revision in recorded for version in revision.config_maps]
    copies = {("ConfigMap", version.copy_name) for version in versions}
    called = (called_services({**version.content.data}, key.namespace) for version in versions)
    return replace(
        needs,
        references_by_revision={name: names - copies for name, names in needs.references_by_revision.items()},
        uses=needs.uses.union(*called),
        plain_names=plain_uses_in(key, history.revisions),
        target_revision=target_revision if target_revision in revisions else None,
        keep_on_delete=keep_on_delete,
        is_being_deleted=withdrawing,
    )


def still_needed_files(
    snapshot: Snapshot, needs_after_pass: NeedsAfterPass, pipeline_name: str
) -> dict[str, str]:
    """Return the files (as folder/name) that must stay published, each with the reason and the remedy."""
    return examine_removals(snapshot, needs_after_pass, pipeline_name).needed


def examine_removals(
    snapshot: Snapshot, needs_after_pass: NeedsAfterPass, pipeline_name: str
) -> RemovalFindings:
    """Check the removed objects against every workload. Nothing is read if no object could be deleted."""
    source, confirmed = snapshot.source, snapshot.desired_state.confirmed_objects
    removed = snapshot.passthrough.removed
    deletable = {
        removal.key: path
        for path, removal in removed.items()
        if not removal.holds_data or removal.key in confirmed
    }
    if not deletable:
        return RemovalFindings({}, frozenset())
    # All objects that have left the source, including those that stay published because they hold data.
    leaving = {
        removal.key: removal.value for removal in removed.values() if removal.key not in source.passthrough
    }
    dependencies = Dependencies({**_source_objects(snapshot), **leaving}, leaving)
    entries = entry_names(set(snapshot.passthrough.published_keys.values()))
    reasons: dict[ObjectKey, str] = {}
    # The Services and routes that lead to some workload. A removed one that no workload needs is superseded.
    serving: set[ObjectKey] = set()
    for key in snapshot.unknown_workloads:
        unknown = unknown_kind_problem(snapshot.output, key.namespace, key.name)
        reasons |= _needed_by(dependencies, key, unknown, confirmed)
    for key in sorted(snapshot.workload_kinds):
        needs = needs_after_pass[key] if key in needs_after_pass else read_needs(snapshot, key, pipeline_name)
        if isinstance(needs, WorkloadNeeds):
            serving.update(dependencies.request_path(key, needs, confirmed))
        absent_spec = key not in source.specs and key not in source.refused
        if isinstance(needs, WorkloadNeeds) and absent_spec and not needs.keep_on_delete:
            # `confirmDeletion` does not override this: the workload's deletion gates are the approval.
            for object_key, why in dependencies.needed_by(key, needs, departing=True).items():
                reasons[object_key] = f"{why}. It is removed with that workload, after its deletion gates"
        # The workload stays, or its references are unreadable. `setdefault` lets the reason above win,
        # because the remedy offered here would not work for such an object.
        elif needs is not None:
            for object_key, why in _needed_by(dependencies, key, needs, confirmed).items():
                remedy = (
                    f"To remove it anyway, add {entries[object_key]!r} to confirmDeletion in the settings"
                )
                reasons.setdefault(object_key, f"{why}. {remedy}")
    return RemovalFindings(
        {path: reasons[key] for key, path in deletable.items() if key in reasons},
        frozenset(path for key, path in deletable.items() if key in serving and key not in reasons),
    )


def _needed_by(
    dependencies: Dependencies,
    key: WorkloadKey,
    needs: WorkloadNeeds | Problem,
    confirmed: frozenset[ObjectKey],
) -> dict[ObjectKey, str]:
    """Return the removed objects that a remaining workload needs, each with the reason.

    If its references cannot be read, assume that it needs every unconfirmed removed object that is in its
    namespace or cluster-scoped.
    """
    if isinstance(needs, WorkloadNeeds):
        return dependencies.needed_by(key, needs, departing=False, ignored=confirmed)
    nearby = (
        object_key
        for object_key in dependencies.leaving - confirmed
        if object_key.namespace in (key.namespace, "")
    )
    return dict.fromkeys(nearby, f"the references of {workload_ref(key)} are unknown ({needs.code})")


def _source_objects(snapshot: Snapshot) -> dict[ObjectKey, Object]:
    """Read the objects of the source; a refused one counts as it was last published."""
    objects = {key: other.value for key, other in snapshot.source.passthrough.items()}
    for path in snapshot.passthrough.refused_files & snapshot.passthrough.published_keys.keys():
        folder, _, name = path.rpartition("/")
        objects[snapshot.passthrough.published_keys[path]] = read_object(
            snapshot.passthrough.listings[folder].files[name]
        )
    return objects


def warn_of_missing_objects(snapshot: Snapshot, needs_after_pass: NeedsAfterPass) -> Iterator[Problem]:
    """Warn if a revision being rolled out, or rolled back to, references an unpublished object.

    Only kinds that are published in this namespace at all are checked. Other kinds are probably applied by
    another tool.
    """
    published_in = cache(lambda namespace: set(_published_names(snapshot, f"{namespace}/{OTHERS}")))
    kinds_in = cache(lambda namespace: {kind for kind, _ in published_in(namespace)})
    for key in sorted(needs_after_pass):
        needs = needs_after_pass[key]
        if needs is None or needs.target_revision is None:
            continue
        missing = sorted(
            (kind, name)
            for kind, name in needs.references_by_revision[needs.target_revision]
            if kind in kinds_in(key.namespace)
            and published_in(key.namespace).isdisjoint({(kind, name), (kind, mask(name))})
        )
        names = [f"{kind} {name}" for kind, name in missing if name not in _BUILT_IN_OBJECTS]
        if names:
            message = (
                f"{workload_ref(key)}: {needs.target_revision} names {', '.join(names)}, "
                "which is not published here. Its "
                "pods cannot start without it. Add it to the source, unless another tool applies it"
            )
            yield Problem(code="NAMES_ABSENT", message=message)


def _published_names(snapshot: Snapshot, folder: str) -> Iterator[tuple[str, str]]:
    """Yield the (kind, name) by which pods refer to each object that is or will be published in a folder."""
    listing, desired = snapshot.passthrough.listings.get(folder), snapshot.passthrough.desired.get(folder, ())
    for wanted in desired:
        if wanted.kind in RENAMING_KINDS:  # parsing is slow
            yield from list_products(read_object(wanted.raw))
        else:
            yield produced_kind(wanted.kind), wanted.name
    if listing is not None:
        published = {listing.files[name] for name in listing.generated_names & listing.files.keys()}
        for raw in published.difference(wanted.raw for wanted in desired):
            yield from list_products(read_object(raw))


def read_needs(snapshot: Snapshot, key: WorkloadKey, pipeline_name: str) -> WorkloadNeeds | Problem | None:
    """Read a published workload's references: None if it is not published, a Problem if they are unknown."""
    published = snapshot.read_published_state(
        WorkloadLocation(snapshot.output.repository, snapshot.output.root, key, snapshot.workload_kinds[key]),
        pipeline_name,
    )
    if isinstance(published, PublishedState):
        return needs_of(published.file.state, published.history, key)
    return published if isinstance(published, Problem) else None
