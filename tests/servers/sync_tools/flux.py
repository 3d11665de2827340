"""A stand-in for Flux's source-controller and kustomize-controller, as observed on v1.9.

It evaluates no health check and decrypts nothing. Of other field managers, it only undoes `kubectl rollout`.
"""

import time
from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from typing import Any

from tests.servers.sync_tools.objects import (
    Objects,
    SyncError,
    annotations_of,
    identity,
    reference,
    schemaless_crd,
    secret_data,
    with_metadata,
)
from tests.servers.sync_tools.repositories import Repositories

GROUP = "kustomize.toolkit.fluxcd.io"
KUSTOMIZATION = (f"{GROUP}/v1", "Kustomization")
REPOSITORY = ("source.toolkit.fluxcd.io/v1", "GitRepository")
REQUESTED = "reconcile.fluxcd.io/requestedAt"
CRDS = (schemaless_crd(*KUSTOMIZATION), schemaless_crd(*REPOSITORY))
INSTALLED = ()
_MANAGER, _FINALIZER = "kustomize-controller", "finalizers.fluxcd.io"
_RETRY_SECONDS = 1


def is_handled(value: Any) -> bool:
    """Check that the last request to reconcile was served. Stalled and suspended objects serve none."""
    status = value.get("status", {})
    requested = annotations_of(value).get(REQUESTED)
    return bool(value["spec"].get("suspend")) or requested in (None, status.get("lastHandledReconcileAt"))


class StandIn:
    def __init__(self, objects: Objects, repositories: Repositories) -> None:
        self._objects, self._repositories = objects, repositories
        self._done: dict[str, tuple[Any, float]] = {}
        """By uid: the inputs of the last reconciliation, and when to retry it."""

    def tick(self) -> None:
        for repository in self._objects.list(*REPOSITORY):
            self._reconcile(repository, None, self._fetch)
        revisions = {
            identity(repository)[:2]: repository.get("status", {}).get("artifact", {}).get("revision", "")
            for repository in self._objects.list(*REPOSITORY)
        }
        for kustomization in self._objects.list(*KUSTOMIZATION):
            metadata, source = kustomization["metadata"], kustomization["spec"]["sourceRef"]
            if "deletionTimestamp" in metadata:
                self._finalize(kustomization)
            elif _FINALIZER not in metadata.get("finalizers", ()):
                self._objects.patch(kustomization, {"metadata": {"finalizers": [_FINALIZER]}}, _MANAGER)
            else:
                revision = revisions.get((source.get("namespace", metadata["namespace"]), source["name"]))
                self._reconcile(kustomization, revision, self._sync)

    def _reconcile(self, value: Any, revision: str | None, action: Callable[[Any, Any], Any]) -> None:
        """Run `action` if an input has changed or a retry is due, and write the status that it returns."""
        metadata, requested = value["metadata"], annotations_of(value).get(REQUESTED)
        inputs = (metadata["generation"], requested, revision)
        last_inputs, retry_at = self._done.get(metadata["uid"], (None, 0))
        if value["spec"].get("suspend") or (inputs == last_inputs and time.monotonic() < retry_at):
            return
        try:
            status, retry_at = action(value, revision), float("inf")
            ready = {"status": "True", "reason": "ReconciliationSucceeded", "message": "Applied"}
        except SyncError as error:
            status, retry_at = {}, time.monotonic() + _RETRY_SECONDS
            ready = {"status": "False", "reason": "ReconciliationFailed", "message": str(error)}
        self._done[metadata["uid"]] = inputs, retry_at
        now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        status |= {
            "conditions": [{"type": "Ready", "lastTransitionTime": now, **ready}],
            "observedGeneration": metadata["generation"],
            "lastHandledReconcileAt": requested,
        }
        self._objects.patch(value, {"status": status}, "gotk", "/status")

    def _fetch(self, repository: Any, _: None) -> Any:
        spec, namespace, secret = repository["spec"], repository["metadata"]["namespace"], {}
        if name := spec.get("secretRef", {}).get("name"):
            secret = self._objects.get(reference("v1", "Secret", namespace, name))
            if secret is None:
                raise SyncError(f"failed to get secret '{namespace}/{name}': secrets \"{name}\" not found")
        branch = spec.get("ref", {}).get("branch", "master")
        try:
            commit = self._repositories.fetch(spec["url"], branch, secret_data(secret))
        except SyncError as error:
            raise SyncError(f"failed to checkout and determine revision: {error}") from None
        return {"artifact": {"revision": f"{branch}@sha1:{commit}"}}

    def _sync(self, kustomization: Any, revision: str | None) -> Any:
        spec = kustomization["spec"]
        _check_health_checks(spec.get("healthCheckExprs", ()))
        if revision is None:
            raise SyncError(f'GitRepository.source.toolkit.fluxcd.io "{spec["sourceRef"]["name"]}" not found')
        if not revision:
            raise SyncError("Source artifact not found, retrying in 30s")
        self._check_dependencies(kustomization, revision)
        folder = self._repositories.checkout(revision.rpartition(":")[2]) / spec.get("path", "").lstrip("/")
        if not folder.is_dir():
            raise SyncError(f"kustomization path not found: stat {folder}: no such file or directory")
        overlay = {key: spec.get(key) for key in ("namePrefix", "patches")}
        overlay["namespace"] = spec.get("targetNamespace")
        built = self._repositories.build(
            folder, {key: part for key, part in overlay.items() if part}, recurse=True
        )
        values = [with_metadata(value, "labels", _owner_labels(kustomization)) for value in built]
        self._apply([value for value in values if value["kind"] == "Namespace"])
        self._apply([value for value in values if value["kind"] != "Namespace"])
        entries = [
            {"id": "_".join(identity(value)), "v": value["apiVersion"].split("/")[-1]} for value in values
        ]
        if spec["prune"]:
            kept = {entry["id"] for entry in entries}
            self._prune(
                kustomization, (entry for entry in _inventory(kustomization) if entry["id"] not in kept)
            )
        return {"inventory": {"entries": entries}, "lastAppliedRevision": revision}

    def _check_dependencies(self, kustomization: Any, revision: str) -> None:
        spec = kustomization["spec"]
        for entry in spec.get("dependsOn", ()):
            namespace = entry.get("namespace", kustomization["metadata"]["namespace"])
            other = self._objects.get(reference(*KUSTOMIZATION, namespace, entry["name"]))
            if other is None:
                raise SyncError(f"dependency '{namespace}/{entry['name']}' not found")
            applied = other.get("status", {}).get("lastAppliedRevision")
            if not applied or (other["spec"]["sourceRef"] == spec["sourceRef"] and applied != revision):
                raise SyncError(f"dependency '{namespace}/{entry['name']}' is not ready")

    def _apply(self, values: list[Any]) -> None:
        """Apply all objects or, if the dry run of one fails, none."""
        wanted = [
            value for value in values if not _is_ignored(value) and not _is_ignored(self._objects.get(value))
        ]
        for dry in (True, False):
            for value in wanted:
                if not dry and value["kind"] == "Deployment":
                    self._undo_restart(value)
                answer = self._objects.apply(value, _MANAGER, dry=dry)
                if answer.status not in (200, 201):
                    namespace, name, _, kind = identity(value)
                    raise SyncError(f"{kind}/{namespace}/{name} dry-run failed: {answer.message}")

    def _undo_restart(self, deployment: Any) -> None:
        """Flux takes the fields of the managers named `kubectl…`, and so removes those that only they own."""
        annotation = "kubectl.kubernetes.io/restartedAt"
        entries = (self._objects.get(deployment) or deployment)["metadata"].get("managedFields", ())
        owners = [entry["manager"] for entry in entries if annotation in str(entry["fieldsV1"])]
        if owners and all(name.startswith("kubectl") for name in owners):
            change = {"spec": {"template": {"metadata": {"annotations": {annotation: None}}}}}
            self._objects.patch(deployment, change, _MANAGER)

    def _prune(self, kustomization: Any, entries: Iterable[Any]) -> None:
        """Delete the objects that still have this Kustomization's labels and no protection."""
        for entry in entries:
            namespace, name, group, kind = entry["id"].split("_")
            live = self._objects.get(reference(f"{group}/{entry['v']}".lstrip("/"), kind, namespace, name))
            if live is None or _is_ignored(live) or annotations_of(live).get(f"{GROUP}/prune") == "disabled":
                continue
            if _owner_labels(kustomization).items() <= live["metadata"].get("labels", {}).items():
                self._objects.delete(live)

    def _finalize(self, kustomization: Any) -> None:
        spec = kustomization["spec"]
        policy = spec.get("deletionPolicy", "MirrorPrune")
        if not spec.get("suspend") and (spec["prune"] if policy == "MirrorPrune" else policy != "Orphan"):
            self._prune(kustomization, _inventory(kustomization))
        self._objects.patch(kustomization, {"metadata": {"finalizers": None}}, _MANAGER)


def _check_health_checks(checks: Iterable[Any]) -> None:
    kinds = [f"{check['kind']}.{check['apiVersion'].rpartition('/')[0]}" for check in checks]
    for index, kind in enumerate(kinds):
        if kind in kinds[:index]:
            raise SyncError(f"duplicate custom health check for GroupKind {kind} at healthchecks[{index}]")


def _owner_labels(kustomization: Any) -> dict[str, str]:
    return {f"{GROUP}/{key}": kustomization["metadata"][key] for key in ("name", "namespace")}


def _inventory(kustomization: Any) -> Any:
    return kustomization.get("status", {}).get("inventory", {}).get("entries", [])


def _is_ignored(value: Any) -> bool:
    annotations = annotations_of(value) if value else {}
    return annotations.get(f"{GROUP}/reconcile") == "disabled" or annotations.get(f"{GROUP}/ssa") == "Ignore"
