"""The merge patches of a hand-over. Each is built from a live object, and is empty if that needs no change.

None of them touches the spec of a workload or of another object in the output, so nothing restarts.
"""

from collections.abc import Callable, Collection

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.cluster.sync_tools.owners import (
    FLUX_RECONCILE,
    MANAGER,
    TRACKING_ID,
    WINDOW_DESCRIPTION,
    applications_in,
    deny_window,
    is_marked_by,
    is_skipped,
    mark_labels,
    needs_shield,
    windows_of,
)
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION, KUSTOMIZATION, SyncTools, is_automated
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from gitops_rollout.workloads.deployment.restarts import RESTARTED_AT, is_in_manifest

Edit = Callable[[Object], Object]
_SYNC_OPTIONS = "argocd.argoproj.io/sync-options"
SYNC_MANAGERS = {KUSTOMIZATION: "kustomize-controller", APPLICATION: "argocd-controller"}
HELM_MANAGERS = ("helm", "helm-controller")
_RESTART = ("f:spec", "f:template", "f:metadata", "f:annotations", f"f:{RESTARTED_AT}")
_PLACEHOLDER: Object = {"f:metadata": {"f:annotations": {"f:gitops-rollout.io/handed-over": {}}}}
"""A field that no object has. With no manager left, the next apply would give all fields to a made-up one."""


def suspend(parent: ObjectName | None, live: Object) -> Object:
    """Suspend a Kustomization or HelmRelease. Flux then applies nothing, and deletes nothing with it."""
    shield: Object = {"metadata": {"annotations": {FLUX_RECONCILE: "disabled"}}}
    return {"spec": {"suspend": True}, **(shield if needs_shield(live, parent) else {})}


def deny_syncs(application: str, project: Object) -> Object:
    """Block an Application in its AppProject. A parent would revert a change to the Application itself."""
    window = {**deny_window(application), "description": WINDOW_DESCRIPTION}
    return {} if window in windows_of(project) else {"spec": {"syncWindows": [*windows_of(project), window]}}


def skip_reconcile(application: Object) -> Object:
    """Make Argo CD ignore a retired Application. A commit to its AppProject may remove the sync window."""
    return {} if is_skipped(application) else {"metadata": {"annotations": {SKIP_RECONCILE: "true"}}}


def request_refresh(_: Object) -> Object:
    return {"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}}


def drop_unused_windows(tools: SyncTools, project: Object) -> Object:
    """Remove our windows for Applications that no longer exist."""
    kept = [
        window
        for window in windows_of(project)
        if at(window, "description") != WINDOW_DESCRIPTION
        or any(applications_in(project, text(name), tools) for name in sequence(at(window, "applications")))
    ]
    return {} if kept == windows_of(project) else {"spec": {"syncWindows": kept or None}}


def cancel_operation(application: Object) -> Object:
    """End a blocked sync. It would wait for ever, and keep the Application from being deleted."""
    if "operation" not in application:
        return {}
    state: Object = {"phase": "Failed", "message": WINDOW_DESCRIPTION}
    has_started = at(application, "status", "operationState", "phase") in ("Running", "Terminating")
    return {"operation": None, **({"status": {"operationState": state}} if has_started else {})}


def keep_on_deletion(application: ObjectName, live: Object) -> Object:
    """Keep an object that is not in the output when its Application is deleted."""
    options = [
        option.strip() for option in text(at(live, "metadata", "annotations", _SYNC_OPTIONS)).split(",")
    ]
    if "Delete=false" in options or not is_marked_by(live, application):
        return {}
    others = [option for option in options if option and not option.startswith("Delete=")]
    return {"metadata": {"annotations": {_SYNC_OPTIONS: ",".join([*others, "Delete=false"])}}}


def remove_tracking(application: ObjectName, live: Object) -> Object:
    """Remove only the mark. The next Application has the same field manager, and must inherit its fields."""
    return {"metadata": {"annotations": {TRACKING_ID: None}}} if is_marked_by(live, application) else {}


def release(owners: Collection[ObjectName], live: Object) -> Object:
    """Remove the marks of these owners from an object, and the field managers of their tools and of Helm.

    A field that an old manager still owned could never be removed by a later revision. If old and new tool
    share the manager, the first sync would instead remove every field that only the old one set.
    """
    kinds = {owner.kind for owner in owners if is_marked_by(live, owner)}
    metadata: dict[str, Json] = {}
    if APPLICATION in kinds:
        metadata["annotations"] = {TRACKING_ID: None}
    if labels := [label for kind in sorted(kinds - {APPLICATION}) for label in mark_labels(kind)]:
        metadata["labels"] = dict.fromkeys(labels)
    stale = {*HELM_MANAGERS, *(SYNC_MANAGERS[kind] for kind in kinds & SYNC_MANAGERS.keys())}
    entries = list(sequence(at(live, "metadata", "managedFields")))
    kept = [entry for entry in entries if at(entry, "manager") not in stale]
    # Flux removes the fields that only kubectl owns. For this one, that would be another restart.
    restarters = [
        text(at(entry, "manager")) for entry in kept if at(entry, "fieldsV1", *_RESTART) is not None
    ]
    is_restarted = bool(restarters) and not is_in_manifest(live, RESTARTED_AT)
    if kept != entries or (is_restarted and MANAGER not in restarters):
        placeholder: Object = {
            "manager": MANAGER,
            "operation": "Update",
            "apiVersion": live.get("apiVersion"),
            "fieldsType": "FieldsV1",
            "fieldsV1": with_at(_PLACEHOLDER, _RESTART, {}) if is_restarted else _PLACEHOLDER,
        }
        metadata["managedFields"] = [
            *(entry for entry in kept if at(entry, "manager") != MANAGER),
            placeholder,
        ]
    return {"metadata": metadata} if metadata else {}


def request_sync(now: str, live: Object) -> Object:
    """Make a syncer of the output try again. Argo CD never returns to a commit whose retries are used up."""
    if live.get("kind") == KUSTOMIZATION:
        return {"metadata": {"annotations": {"reconcile.fluxcd.io/requestedAt": now}}}
    has_given_up = at(live, "status", "operationState", "phase") in ("Failed", "Error")
    if not has_given_up or "operation" in live or not is_automated(live):
        return {}
    policy = mapping(at(live, "spec", "syncPolicy"))
    sync: Object = {"prune": at(policy, "automated", "prune"), "syncOptions": policy.get("syncOptions")}
    return {"operation": {"initiatedBy": {"username": MANAGER}, "sync": sync, "retry": policy.get("retry")}}
