"""Build the commands that pause the sync of one folder for an emergency stop, and resume it. No I/O.

The service has no right to run them. A paused object names its workload in an annotation.
"""

import json
import shlex
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.sync_tools.owners import (
    FLUX_RECONCILE,
    find_parent,
    is_shielded,
    marks_of,
    resolve_mark,
)
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    APPLICATION_SET,
    KUSTOMIZATION,
    OutputSyncers,
    Syncer,
    SyncTools,
)
from gitops_rollout.output.object_names import ObjectName, name_of

PAUSED_FOR = "gitops-rollout.io/paused-for"
SKIP_RECONCILE = "argocd.argoproj.io/skip-reconcile"
FIELD_MANAGER = "--field-manager=on-call"
"""Flux undoes the changes of a manager whose name starts with `kubectl`."""
_SHIELD = "gitops-rollout.io/paused-shield"
"""Says that the pause has also set `FLUX_RECONCILE`."""


def kubectl(context: str | None, verb: str, name: ObjectName, *options: str) -> str:
    resource = f"{name.kind.lower()}.{name.group}".rstrip(".")
    place = ["--context", context] if context else []
    return shlex.join(["kubectl", *place, "-n", name.namespace, verb, resource, name.name, *options])


def kubectl_patch(context: str | None, name: ObjectName, patch: Json, *options: str) -> str:
    form = "--type=json" if isinstance(patch, list) else "--type=merge"
    return kubectl(context, "patch", name, *options, form, "-p", json.dumps(patch, separators=(",", ":")))


def find_owner(tools: SyncTools, syncers: OutputSyncers, live: Object, folder: str) -> ObjectName | None:
    """Return the Kustomization or Application that applies a live object."""
    name = name_of(live, "")
    own = [syncer for syncer in syncers.of_folder(folder) if syncer.name.kind != APPLICATION_SET]
    listing = (syncer.name for syncer in own if name in (syncer.objects or ()))
    marks = (
        resolve_mark(mark, tools) for mark in marks_of(live) if mark.kind in (KUSTOMIZATION, APPLICATION)
    )
    owner = next(listing, None) or next(marks, None) or next((syncer.name for syncer in own), None)
    if owner is not None and not owner.namespace:  # the Applications may not be listed
        return ObjectName(owner.group, owner.kind, "argocd", owner.name)
    return owner


def list_pause_commands(
    tools: SyncTools, name: ObjectName, key: WorkloadKey, context: str | None
) -> Iterator[str]:
    """Yield the commands that pause a sync object, so that its parent does not resume it."""
    live = tools.objects.get(name, {})
    if is_paused(live):
        return
    parent = find_parent(name, tools) if live else None
    annotations: dict[str, Json] = {PAUSED_FOR: _label(key)}
    if name.kind == APPLICATION:
        if parent is not None and parent.kind == APPLICATION_SET:
            yield from _preserve_annotations(tools, parent, key, context)
        patch: Object = {"metadata": {"annotations": annotations | {SKIP_RECONCILE: "true"}}}
    else:
        # Otherwise a parent resets only a field that it declares.
        if not live or at(live, "spec", "suspend") is False:
            if parent is not None and parent.kind == APPLICATION:
                yield from list_pause_commands(tools, parent, key, context)
            elif not is_shielded(live):
                annotations |= {FLUX_RECONCILE: "disabled", _SHIELD: "true"}
        patch = {"metadata": {"annotations": annotations}, "spec": {"suspend": True}}
    yield kubectl_patch(context, name, patch, FIELD_MANAGER)


def _preserve_annotations(
    tools: SyncTools, name: ObjectName, key: WorkloadKey, context: str | None
) -> Iterator[str]:
    """An ApplicationSet removes every other annotation from its Applications."""
    preserved = list(sequence(at(tools.objects.get(name), "spec", "preservedFields", "annotations")))
    missing = [annotation for annotation in (SKIP_RECONCILE, PAUSED_FOR) if annotation not in preserved]
    if not missing:
        return
    if preserved and (parent := find_parent(name, tools)) is not None:  # it declares the list
        yield from list_pause_commands(tools, parent, key, context)
    patch: Object = {"spec": {"preservedFields": {"annotations": [*preserved, *missing]}}}
    yield kubectl_patch(context, name, patch, FIELD_MANAGER)


def is_paused(live: Object) -> bool:
    skips = at(live, "metadata", "annotations", SKIP_RECONCILE) == "true"
    return skips or at(live, "spec", "suspend") is True


def list_paused(tools: SyncTools, key: WorkloadKey | None = None) -> list[Syncer]:
    """Return the sync objects that are paused for the emergency stop of this workload, or of any."""
    found = []
    for _, syncer in sorted(tools.syncers.items()):
        label = text(at(syncer.live, "metadata", "annotations", PAUSED_FOR))
        if label and is_paused(syncer.live) and (key is None or label == _label(key)):
            found.append(syncer)
    return found


def resume_command(syncer: Syncer, context: str | None) -> str:
    annotations: dict[str, Json] = {PAUSED_FOR: None}
    if syncer.name.kind == APPLICATION:
        # Without a refresh, Argo CD may sync the commit that it has cached.
        annotations |= {SKIP_RECONCILE: None, "argocd.argoproj.io/refresh": "normal"}
        return kubectl_patch(context, syncer.name, {"metadata": {"annotations": annotations}})
    if at(syncer.live, "metadata", "annotations", _SHIELD):
        annotations |= {FLUX_RECONCILE: None, _SHIELD: None}
    patch: Object = {"metadata": {"annotations": annotations}, "spec": {"suspend": None}}
    return kubectl_patch(context, syncer.name, patch)


def read_fetched_commit(tools: SyncTools, syncer: Syncer) -> str | None:
    """Return the commit that a Kustomization would apply at once; None if the tool fetches it then."""
    if syncer.repository is None:
        return None
    return text(at(tools.objects[syncer.repository], "status", "artifact", "revision")).rpartition(":")[2]


def _label(key: WorkloadKey) -> str:
    return f"{key.namespace}/{key.name}"
