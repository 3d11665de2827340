"""Render `NAMESPACE/_services`, from which a sync tool applies the Services that follow a rollout.

A Service's file stays in `_others`, where everything else reads it, even an older release. A patch there
leaves it out of the build, and `_services` has a copy.
"""

import json
from collections.abc import Collection
from dataclasses import dataclass, field
from functools import lru_cache

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, sequence, text, with_at
from gitops_rollout.output.render.kustomization import render_kustomization
from gitops_rollout.output.render.root import listed_resources
from gitops_rollout.workloads.rendering.prune_protection import (
    IGNORED_ONCE_REMOVED,
    add_prune_protection,
    with_annotations,
)

SERVICES = "_services"
SYNC_CHECK_FILE = "sync-check.yaml"
MOVED = "gitops-rollout.io/moved"
"""Marks a Service that was applied from `_services` with prune protection."""
MOVING = "gitops-rollout.io/moving"
"""Marks a protected Service in `_others`. The value is a commit id, and so is never reused."""
_WAITING = "gitops-rollout.io/waiting"
_SINCE = "gitops-rollout.io/since"
_CORE_GROUP = "^$"
"""A target's fields are regular expressions, and an empty one would match Knative's Services too."""


@dataclass(frozen=True, slots=True)
class SyncCheck:
    """A headless test Service. If it is in the cluster, a sync tool applies the folder."""

    name: str
    since: str
    waiting: Collection[str] = ()
    """The Services that have yet to move. Later passes may skip their workloads."""

    @classmethod
    def parse(cls, raw: bytes) -> SyncCheck:
        metadata = read_object(raw).get("metadata")
        waiting = text(at(metadata, "annotations", _WAITING)).split()
        return cls(text(at(metadata, "name")), text(at(metadata, "annotations", _SINCE)), waiting)

    def render(self, namespace: str) -> bytes:
        # No pod has this label. Admission policies may refuse a Service without a selector or a port.
        spec: Object = {"clusterIP": "None", "selector": {MOVING: self.name}, "ports": [{"port": 80}]}
        service: Object = {**service_reference(namespace, self.name), "spec": spec}
        annotations = {_SINCE: self.since, _WAITING: " ".join(sorted(self.waiting))}
        return emit(with_annotations(service, annotations)).encode()


@dataclass(slots=True)
class MovePatches:
    """The patches by which `_others` protects a Service or leaves it out, by the Service's name."""

    by_name: dict[str, Object] = field(default_factory=dict)

    @classmethod
    def parse(cls, kustomization: bytes) -> MovePatches:
        entries = filter(_is_move_patch, sequence(read_object(kustomization).get("patches")))
        patches = (read_object(text(at(entry, "patch")).encode()) for entry in entries)
        return cls({text(at(patch, "metadata", "name")): patch for patch in patches})

    def is_left_out(self, name: str) -> bool:
        return "$patch" in self.by_name.get(name, {})

    def protected_at(self, name: str) -> str:
        return text(at(self.by_name.get(name), "metadata", "annotations", MOVING))

    def leave_out(self, name: str) -> None:
        self.by_name[name] = {**service_reference("", name), "$patch": "delete"}

    def protect(self, name: str, commit: str) -> None:
        annotations = {MOVING: commit, **IGNORED_ONCE_REMOVED}
        self.by_name[name] = add_prune_protection(with_annotations(service_reference("", name), annotations))

    def add_to(self, kustomization: bytes) -> bytes:
        """Return the kustomization of `_others` with these patches, in place of any earlier ones."""
        entries = sequence(read_object(kustomization).get("patches"))
        patches = [entry for entry in entries if not _is_move_patch(entry)]
        for name, patch in sorted(self.by_name.items()):
            target: Object = {"group": _CORE_GROUP, "kind": "Service", "name": name}
            patches.append({"target": target, "patch": json.dumps(patch, sort_keys=True)})
        return render_kustomization(listed_resources(kustomization), patches)


def has_move_patches(kustomization: bytes | None) -> bool:
    return _CORE_GROUP.encode() in (kustomization or b"")


def _is_move_patch(entry: Json) -> bool:
    return at(entry, "target", "group") == _CORE_GROUP


def service_reference(namespace: str, name: str) -> Object:
    metadata: Object = {"name": name, "namespace": namespace} if namespace else {"name": name}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata}


@lru_cache(2_000)
def render_copy(namespace: str, original: bytes, *, protect: bool) -> bytes:
    """Render a Service for `_services`. Its protection makes a revert of the move harmless."""
    service = with_at(read_object(original), ("metadata", "namespace"), namespace)
    if protect:
        service = add_prune_protection(with_annotations(service, {MOVED: SERVICES}))
    return emit(service).encode()
