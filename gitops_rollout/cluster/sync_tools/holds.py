"""Review the old owners of a cluster, and attach the holds to them."""

from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from gitops_rollout.api.errors import ClusterUnavailable, NotServed
from gitops_rollout.api.json_values import Object
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.sync_tools.owners import Obstacle, OldOwner, OwnerState, unrelated_objects
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION_SET, HELM_RELEASE, KUSTOMIZATION, SyncTools
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.lint.manifests.sync_objects import syncs_output
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.passthrough.sync_review import SyncHold, SyncReview, Transfer, key_of_workload
from gitops_rollout.source.sync_folders import list_synced_folders
from gitops_rollout.source.sync_overlays import find_overlays
from gitops_rollout.workloads.registry import KINDS

EVENT_VERSIONS = {
    "Alert": ("notification.toolkit.fluxcd.io/v1", "notification.toolkit.fluxcd.io/v1beta3"),
    "Receiver": ("notification.toolkit.fluxcd.io/v1",),
}
_RENAMED = (
    "it applies the pipeline's workloads under other names or namespaces, so the output would start a second "
    "copy. Set those in the files' kustomization.yaml, or set `defaultNamespace`"
)


@dataclass(frozen=True, slots=True)
class OwnerReviewer:
    pipeline: Pipeline
    source: Source
    accepted_holds: Collection[str] = ()
    """The ids that `--accept` names."""
    forced_owners: Collection[str] = ()
    """The owners that `--from` stops although they have other objects."""

    def list_rendered(self, tools: SyncTools) -> set[ObjectName]:
        """Return the live HelmReleases and Applications that the pipeline renders."""
        origins = {
            name: self.source.find_rendered_origin(key_of(syncer.live))
            for name, syncer in tools.syncers.items()
        }
        return {name for name, origin in origins.items() if origin and origin.objects}

    def list_source_objects(self) -> set[ObjectName]:
        keys = (*self.source.passthrough, *map(key_of_workload, self.source.specs.values()))
        return {ObjectName(key.group, key.kind, key.namespace, key.name) for key in keys}

    def find_destinations(self, tools: SyncTools) -> set[str]:
        """Return the other clusters to which a central tool deploys the pipeline's source."""
        source = self.pipeline.source
        objects = list(tools.objects.values())
        rendered = self.list_rendered(tools)
        destinations = set()
        for name, syncer in tools.syncers.items():
            folders = list_synced_folders(syncer.live, objects, source.url)
            is_read = any(is_within(f"{path}/", dict.fromkeys(source.paths)) for path in folders)
            if is_read or name in rendered or find_overlays(syncer.live, self.source.overlays):
                destinations.add(syncer.destination)
        return destinations - {""}

    def add_holds(
        self, cluster: Cluster, tools: SyncTools, owners: Sequence[OldOwner]
    ) -> tuple[OldOwner, ...]:
        transfers = {
            owner.name: Transfer(
                owner.syncer.live,
                frozenset(
                    ObjectKey(name.namespace, name.group, name.kind, name.name) for name in owner.objects
                ),
                self._keeps_running(owner),
            )
            for owner in owners
            if owner.syncer is not None
        }
        has_flux = any(name.kind in (KUSTOMIZATION, HELM_RELEASE) for name in transfers)
        listeners, unreadable = _read_listeners(cluster) if has_flux else ([], [])
        output = self.pipeline.output
        successors = [
            syncer.live
            for name, syncer in tools.syncers.items()
            if name.kind != APPLICATION_SET and syncer.reads_output(output.root, output.branch, ())
        ]
        objects = [*tools.objects.values(), *listeners]
        review = SyncReview(self.pipeline, self.source, objects, [*transfers.values()], successors)
        reviewed = tuple(
            self._review(owner, transfers[owner.name], review, unreadable)
            if owner.name in transfers
            else owner
            for owner in owners
        )
        return (*reviewed, *self._find_renaming(tools, {owner.name for owner in owners}))

    def _find_renaming(self, tools: SyncTools, known: Collection[ObjectName]) -> Iterator[OldOwner]:
        """Yield the syncers of the source that own nothing of the output, because they rename its objects."""
        source = self.pipeline.source
        objects = list(tools.objects.values())
        ours = {(key.kind, key.namespace, key.name) for key in (*self.source.specs, *self.source.refused)}
        for name, syncer in tools.syncers.items():
            workloads = tuple(
                found
                for found in syncer.objects or ()
                if (found.group, found.kind) in KINDS
                and (found.kind, found.namespace, found.name) not in ours
            )
            hold = SyncHold(key_of(syncer.live), "path", _RENAMED)
            if not workloads or name in known or hold.id in self.accepted_holds or syncs_output(syncer.live):
                continue
            folders = list_synced_folders(syncer.live, objects, source.url)
            if syncer.is_local and any(
                is_within(f"{path}/", dict.fromkeys(source.paths)) for path in folders
            ):
                yield OldOwner(name, OwnerState.ACTIVE, workloads, obstacle=Obstacle.HELD, holds=(hold,))

    def _keeps_running(self, owner: OldOwner) -> bool:
        if owner.state is OwnerState.ACTIVE:
            return bool(unrelated_objects(owner)) and owner.id not in self.forced_owners
        return owner.state is OwnerState.MOVED_ON

    def _review(
        self, owner: OldOwner, transfer: Transfer, review: SyncReview, unreadable: Sequence[str]
    ) -> OldOwner:
        # A HelmRelease keeps its marks until it is removed.
        is_finished = owner.state is OwnerState.STOPPED and (
            not owner.marked or owner.name.kind == HELM_RELEASE
        )
        found = list(review.find_dependants(transfer.owner)) if is_finished else review.find_holds(transfer)
        for kind in () if is_finished or transfer.is_shared else unreadable:
            remedy = f"the {kind}s that may name it cannot be listed. Check them, and accept this"
            found.append(SyncHold(key_of(transfer.owner), kind, remedy))
        holds = self._drop_accepted(found)
        if Obstacle.SHARED in owner.obstacles:
            forced = self._drop_accepted(review.find_holds(replace(transfer, is_shared=False)))
            owner = replace(owner, holds_if_forced=tuple(hold for hold in forced if hold not in holds))
        obstacle = Obstacle.HELD if holds and not is_finished else None
        return replace(owner, holds=holds, obstacle=owner.obstacle or obstacle)

    def _drop_accepted(self, holds: Sequence[SyncHold]) -> tuple[SyncHold, ...]:
        return tuple(hold for hold in holds if not hold.can_accept or hold.id not in self.accepted_holds)


def _read_listeners(cluster: Cluster) -> tuple[list[Object], list[str]]:
    """Return Flux's Alerts and Receivers, and the kinds that could not be listed."""
    objects: list[Object] = []
    unreadable = []
    for kind, versions in EVENT_VERSIONS.items():
        try:
            objects += list_served(cluster, kind, *versions) or ()
        except ClusterUnavailable:
            unreadable.append(kind)
    return objects, unreadable


def list_served(cluster: Cluster, kind: str, *versions: str) -> tuple[Object, ...] | None:
    """Return None if the cluster does not have the kind."""
    for version in versions:
        with suppress(NotServed):
            return cluster.listed(version, kind, "", {})
    return None
