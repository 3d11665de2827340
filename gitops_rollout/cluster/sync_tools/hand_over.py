"""Hand the objects of the output over from their old owners, for `adopt --take`.

First every owner is stopped, then the objects are released. Each patch is safe by itself, and the next one is
derived from the cluster, so an interrupted hand-over continues when it is run again.
"""

import gzip
import json
import time
import zlib
from base64 import b64decode
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from typing import Protocol

import yaml

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable, NotServed, Refused
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.settings.settings import OutputSettings
from gitops_rollout.cluster.sync_tools import edits
from gitops_rollout.cluster.sync_tools.holds import OwnerReviewer
from gitops_rollout.cluster.sync_tools.lacking_fields import hold_for_lacking_fields
from gitops_rollout.cluster.sync_tools.owners import (
    MANAGER,
    OldOwner,
    OwnerState,
    find_old_owners,
    find_parent,
    is_skipped,
)
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    APPLICATION_SET,
    HELM_RELEASE,
    PROJECT,
    SyncTools,
    conditions_of,
    parse_resource,
    read_sync_tools,
)
from gitops_rollout.infra.ports import Cluster
from gitops_rollout.output.object_names import ObjectName, name_of

_MAX_ROUNDS = 30
_PATIENT_ROUNDS = 8
"""For how many rounds in a row to wait for a controller, which may not be running at all."""
_ROUND_SECONDS = 1.0
_MAX_ATTEMPTS = 5


class EditableCluster(Cluster, Protocol):
    def patch(self, live: Object, change: Object, manager: str) -> bool:
        """Send a merge patch; return False instead if the object has changed since it was read."""
        ...


@dataclass(frozen=True, slots=True)
class Survey:
    """The old owners at one moment."""

    tools: SyncTools
    lives: Mapping[ObjectName, Object]
    owners: tuple[OldOwner, ...]
    others: Mapping[ObjectName, tuple[Object, ...]] = field(default_factory=dict)
    """For each stopped Application, its live objects outside the output."""

    @property
    def is_output_applied(self) -> bool:
        return _has_revisions(self.lives)

    @property
    def is_blocked(self) -> bool:
        return any(owner.obstacle for owner in self.owners)

    def is_safe_to_remove(self, owner: OldOwner) -> bool:
        """Return whether deleting an owner would delete nothing, and break no other sync object."""
        if owner.holds:
            return False
        if owner.state is not OwnerState.STOPPED or owner.name.kind != APPLICATION:
            return owner.state in (OwnerState.STOPPED, OwnerState.GONE)
        return not owner.marked and not any(
            edits.keep_on_deletion(owner.name, live) for live in self.others[owner.name]
        )


@dataclass(frozen=True, slots=True)
class HandOver:
    cluster: EditableCluster
    output: OutputSettings
    objects: Mapping[ObjectName, str]
    """The objects of the output, with their API versions."""
    accepted: frozenset[str] = frozenset()
    """The owners that `--from` names."""
    reviewer: OwnerReviewer | None = None
    sync_cluster: EditableCluster | None = None
    """The cluster of Flux or Argo CD, if that is not `cluster`."""
    lacking: Mapping[ObjectName, Sequence[str]] = field(default_factory=dict)
    """For each object, the fields that its owner has set and that the output lacks."""

    def survey(self, destinations: frozenset[str] = frozenset()) -> Survey:
        """Read the objects and their owners, and change nothing."""
        lives = {name: self._read(name, version) for name, version in self.objects.items()}
        tools = self._read_tools()
        # An owner lists a workload under its first name, also after a rollout has renamed it.
        replaced = self.reviewer.list_source_objects() if self.reviewer and _has_revisions(lives) else ()
        held: dict[ObjectName, Object] = {name: {} for name in replaced} | lives
        tools = replace(tools, destinations=destinations or self._recall_destination(tools, held))
        for owner in find_old_owners(tools, self.output, lives):
            if owner.name.kind == HELM_RELEASE and owner.syncer is not None and owner.syncer.objects is None:
                objects = _read_release_objects(self.cluster, owner.syncer.live, lives.keys())
                tools.syncers[owner.name] = replace(owner.syncer, objects=objects)
        rendered = self.reviewer.list_rendered(tools) if self.reviewer else set()
        # The workloads' cluster may have a sync tool of its own too.
        local = (
            find_old_owners(read_sync_tools(self.cluster), self.output, lives) if self.sync_cluster else []
        )
        elsewhere = [owner.name for owner in local if owner.state is OwnerState.ACTIVE]
        owners = tuple(
            find_old_owners(tools, self.output, held, self.accepted, rendered, elsewhere=elsewhere)
        )
        if self.reviewer is not None:
            owners = self.reviewer.add_holds(self.sync_cluster or self.cluster, tools, owners)
            accepted = self.reviewer.accepted_holds
            owners = tuple(hold_for_lacking_fields(owner, self.lacking, accepted) for owner in owners)
        others = {
            owner.name: tuple(self._read_others(owner.syncer.live))
            for owner in owners
            if owner.name.kind == APPLICATION
            and owner.state is OwnerState.STOPPED
            and owner.syncer is not None
        }
        return Survey(tools, lives, owners, others)

    def _recall_destination(self, tools: SyncTools, lives: Mapping[ObjectName, Object]) -> frozenset[str]:
        """Find the workloads' cluster while no mark and no sync object of the output leads to it."""
        if not (tools.central_for and self.reviewer):
            return frozenset()

        def list_states(destinations: frozenset[str]) -> set[OwnerState]:
            owners = find_old_owners(replace(tools, destinations=destinations), self.output, lives)
            return {owner.state for owner in owners if owner.syncer}

        if list_states(frozenset()):
            return frozenset()
        found = frozenset(self.reviewer.find_destinations(tools))
        # An active owner without a mark here deploys the same folder to another cluster.
        return found if len(found) == 1 and list_states(found) == {OwnerState.STOPPED} else frozenset()

    def skip_retired(self, survey: Survey, retired: Collection[ObjectName]) -> None:
        """Make Argo CD ignore the retired Applications. A parent would not: it skips their manifests."""
        for owner in survey.owners:
            if owner.name.kind != APPLICATION or owner.name not in retired or owner.syncer is None:
                continue
            if owner.parent is None or owner.parent.kind != APPLICATION_SET:
                self._edit(owner.syncer.live, edits.skip_reconcile, survey.tools)
            elif owner.parent in survey.tools.objects and not is_skipped(owner.syncer.live):
                # A member gets the annotation from its set's template, once that is synced.
                root = find_parent(owner.parent, survey.tools)
                if root is not None and root.kind == APPLICATION:
                    self._edit(survey.tools.objects[root], edits.request_refresh, survey.tools)

    def run(self, survey: Survey) -> Survey:
        """Hand over, and return the result. It ends at once if an owner has an obstacle."""
        has_changed, waited = False, 0
        # Once their marks are gone, only the destination tells a central tool's owners from other clusters'.
        destinations = frozenset(
            owner.syncer.destination for owner in survey.owners if owner.syncer and owner.marked
        )
        for _ in range(_MAX_ROUNDS):
            if survey.is_blocked:
                return survey
            is_waiting = waited < _PATIENT_ROUNDS and any(map(_is_catching_up, survey.owners))
            pending = list(_stop_owners(survey)) or ([] if is_waiting else list(_release_objects(survey)))
            if not pending and not is_waiting:
                self._finish(survey, has_changed=has_changed)
                return survey
            for live, edit in pending:
                self._edit(live, edit, survey.tools)
            has_changed, waited = has_changed or bool(pending), 0 if pending else waited + 1
            time.sleep(_ROUND_SECONDS)  # lets a controller see the change, or undo it
            survey = self.survey(destinations)
        names = ", ".join(str(owner.name) for owner in survey.owners) or "Helm"
        raise Refused(
            f"something keeps undoing the hand-over from {names}. Do not remove it yet: stop it in Git first"
        )

    def _untrack_moved(self, objects: Mapping[ObjectName, str]) -> list[ObjectName]:
        """Remove the marks of the output's Applications from objects that have left their folders.

        Argo CD refuses an object with another Application's mark. Pass no object that is to be pruned.
        """
        untracked = []
        for owner, syncer in self._read_tools().syncers.items():
            is_ours = syncer.reads_output(self.output.root, self.output.branch, self.objects)
            if owner.kind != APPLICATION or not is_ours:
                continue
            for name, _ in map(parse_resource, sequence(at(syncer.live, "status", "resources"))):
                has_left = name in objects and name not in (syncer.objects or ())
                if has_left and edits.remove_tracking(owner, live := self._read(name, objects[name])):
                    self._edit(live, partial(edits.remove_tracking, owner))
                    untracked.append(name)
        return untracked

    def _finish(self, survey: Survey, *, has_changed: bool) -> None:
        now = datetime.now(UTC).isoformat()
        for name, syncer in survey.tools.syncers.items():
            if syncer.reads_output(self.output.root, self.output.branch, self.objects) and (
                has_changed or name.kind == APPLICATION
            ):
                self._edit(syncer.live, partial(edits.request_sync, now), survey.tools)
        for name, live in survey.tools.objects.items():
            if name.kind == PROJECT and APPLICATION not in survey.tools.unreadable:
                self._edit(live, partial(edits.drop_unused_windows, survey.tools), survey.tools)

    def _read_tools(self) -> SyncTools:
        if self.sync_cluster is None:
            return read_sync_tools(self.cluster)
        tools = read_sync_tools(self.sync_cluster, self.output)
        if tools.outage:
            raise ClusterUnavailable(f"syncCluster: {tools.outage}")
        return tools

    def _read(self, name: ObjectName, version: str, cluster: Cluster | None = None) -> Object:
        try:
            return (cluster or self.cluster).live(version, name.kind, name.namespace, name.name) or {}
        except NotServed:
            return {}

    def _read_others(self, application: Object) -> Iterator[Object]:
        for name, version in map(parse_resource, sequence(at(application, "status", "resources"))):
            if name not in self.objects:
                yield self._read(name, version)

    def _edit(self, live: Object, edit: edits.Edit, tools: SyncTools | None = None) -> None:
        """Patch an object in the cluster that it was read from."""
        name, version = name_of(live, ""), str(live["apiVersion"])
        is_tool_object = tools is not None and tools.objects.get(name) is live
        cluster = self.sync_cluster if self.sync_cluster and is_tool_object else self.cluster
        for _ in range(_MAX_ATTEMPTS):
            if not live or not (change := edit(live)) or cluster.patch(live, change, MANAGER):
                return
            live = self._read(name, version, cluster)
        raise Refused(f"{name} keeps changing, so the hand-over is not complete: run the command again")


def _has_revisions(lives: Mapping[ObjectName, Object]) -> bool:
    """Only the output has ControllerRevisions."""
    return any(live for name, live in lives.items() if name.kind == "ControllerRevision")


def _stop_owners(survey: Survey) -> Iterator[tuple[Object, edits.Edit]]:
    for owner in survey.owners:
        if owner.state is OwnerState.ACTIVE and owner.project is not None:
            yield owner.project, partial(edits.deny_syncs, owner.name.name)
        elif owner.state is OwnerState.ACTIVE and owner.syncer is not None:
            yield owner.syncer.live, partial(edits.suspend, owner.parent)


def _is_catching_up(owner: OldOwner) -> bool:
    """Return whether a stopped owner is finishing a sync, or has not yet noticed the release."""
    if owner.state is not OwnerState.STOPPED or owner.syncer is None:
        return False
    live = owner.syncer.live
    if owner.name.kind != APPLICATION:
        statuses = {condition.get("type"): condition.get("status") for condition in conditions_of(live)}
        return statuses.get("Ready") == "Unknown" and statuses.get("Healthy") != "Unknown"
    # Argo CD deletes what its cache shows as tracked. Without its tracking id, an object is out of sync.
    synced = {
        parse_resource(entry)[0]
        for entry in sequence(at(live, "status", "resources"))
        if at(entry, "status") == "Synced"
    }
    return "operation" in live or not (owner.marked or synced.isdisjoint(owner.objects))


def _release_objects(survey: Survey) -> Iterator[tuple[Object, edits.Edit]]:
    # Only its labels lead to a HelmRelease, so they stay while there is one to remove.
    owners = [
        owner.name
        for owner in survey.owners
        if (owner.name.kind, owner.state) != (HELM_RELEASE, OwnerState.STOPPED)
    ]
    wanted: list[tuple[Object, edits.Edit]] = []
    for application, others in survey.others.items():
        wanted.append((survey.tools.objects[application], edits.cancel_operation))
        wanted += [(live, partial(edits.keep_on_deletion, application)) for live in others]
    wanted += [(live, partial(edits.release, owners)) for live in survey.lives.values()]
    return ((live, edit) for live, edit in wanted if edit(live))


def _read_release_objects(
    cluster: Cluster, helm_release: Object, known: Collection[ObjectName]
) -> Mapping[ObjectName, str] | None:
    """Return the objects of the latest release, with their API versions; None if they cannot be read.

    An object that names no namespace is in the release's, unless it is `known` as cluster-scoped.
    """
    latest = mapping(next(iter(sequence(at(helm_release, "status", "history"))), None))
    namespace = text(at(helm_release, "status", "storageNamespace"))
    if not latest or not namespace:
        return None
    try:
        secret = cluster.live(
            "v1", "Secret", namespace, f"sh.helm.release.v1.{latest.get('name')}.v{latest.get('version')}"
        )
        # Helm encodes the release once more than a Secret does.
        release = json.loads(gzip.decompress(b64decode(b64decode(text(at(secret, "data", "release"))))))
        values = [mapping(value) for value in yaml.load_all(text(at(release, "manifest")), yaml.BaseLoader)]
    except NotReadable, ValueError, OSError, EOFError, zlib.error, yaml.YAMLError:
        return None
    objects = {}
    for value in filter(None, values):
        name = name_of(value, text(latest.get("namespace")))
        unscoped = replace(name, namespace="")
        objects[unscoped if unscoped in known else name] = text(value.get("apiVersion"))
    return objects
