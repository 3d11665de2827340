"""The `Applier` implementation: server-side apply with the dynamic client of the `kubernetes` package.

Field validation is strict, and only `force` and `take` override other managers. Objects are sent as sorted,
compact JSON, because the API server compares the `data` of a ControllerRevision byte for byte (observed on
Kubernetes 1.36).
"""

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from kubernetes.dynamic.exceptions import (
    ConflictError,
    DynamicApiError,
    NotFoundError,
)

from gitops_rollout.api.errors import ClusterUnavailable, NotReadable
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.apply.inventory import (
    MANAGER,
    InventoryRecord,
    ObjectFingerprint,
    fingerprint_of,
    is_foreign_manager,
)
from gitops_rollout.cluster.apply.inventory_config_maps import (
    PIPELINE,
    OwnerRegistry,
    owner_config_map,
    read_record,
    read_registry,
    record_config_map,
)
from gitops_rollout.cluster.apply.ownership import OWNER, Owner
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.cluster.client.connection import APPLY_PATCH, Connection, api_errors, path_segment
from gitops_rollout.output.object_names import ObjectName, name_of

_METADATA_ONLY = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"
_MAX_PATCH_ATTEMPTS = 5
_STRICT = ("fieldValidation", "Strict")
_SERVER_STATUSES = frozenset({401, 429, 503, 504})
"""HTTP statuses that indicate a problem with the server or the credentials, not with the object."""


class KubernetesApplier:
    """The cluster that a pipeline applies to. Its inventory records are labelled with `pipeline`."""

    def __init__(self, settings: ClusterSettings, pipeline: str, folder: Path, timeout_seconds: int) -> None:
        """Load the connection settings without sending a request. `folder` holds the discovery cache."""
        self._server = Connection(settings, folder / "discovery.json", timeout_seconds)
        self._settings, self._pipeline = settings, pipeline

    @property
    def pipeline(self) -> str:
        return self._pipeline

    def live(self, version: str, name: ObjectName) -> Object | None:
        with api_errors(f"{name.kind} in {name.namespace}"):
            try:
                response = self._server.resource(version, name.kind).get(
                    name=path_segment(name.name), namespace=name.namespace, serialize=False
                )
            except NotFoundError:
                return None
            return _parse_body(response)

    def is_namespaced(self, version: str, kind: str) -> bool:
        with api_errors(kind):
            return bool(self._server.resource(version, kind).namespaced)

    def seen(self, version: str, kind: str) -> Mapping[ObjectName, ObjectFingerprint]:
        with api_errors(f"lists of {kind}"):
            response = self._server.resource(version, kind).get(
                serialize=False, resource_version="0", header_params={"Accept": _METADATA_ONLY}
            )
            fingerprints: dict[ObjectName, ObjectFingerprint] = {}
            for item in map(mapping, sequence(_parse_body(response).get("items"))):
                fingerprints[name_of({**item, "apiVersion": version, "kind": kind}, "")] = fingerprint_of(
                    item
                )
            return fingerprints

    def everything(self, version: str, kind: str, namespace: str) -> Sequence[Object]:
        with api_errors(f"{kind} in {namespace}"):
            response = self._server.resource(version, kind).get(namespace=namespace, serialize=False)
            items = sequence(_parse_body(response).get("items"))
            return [{"apiVersion": version, "kind": kind, **mapping(item)} for item in items]

    def tried(self, value: Object) -> Object | Refusal:
        return self._send_apply(value, dry_run="All")

    def tried_over(self, value: Object) -> Object | Refusal:
        return self._send_apply(value, dry_run="All", force_conflicts="true")

    def apply(self, value: Object) -> Object | Refusal:
        return self._send_apply(value)

    def force(self, value: Object) -> Object | Refusal:
        return self._send_apply(value, force_conflicts="true")

    def annotate(self, version: str, live: Object, annotations: Object) -> Object:
        return self._patch_metadata(version, live, lambda _: {"annotations": annotations})

    def take(self, value: Object) -> Object | Refusal:
        taken = self.force(value)
        if isinstance(taken, Refusal):
            return taken
        return self._patch_metadata(text(taken.get("apiVersion")), taken, _drop_foreign_managers)

    def delete(self, version: str, live: Object) -> bool | Refusal:
        metadata = mapping(live.get("metadata"))
        preconditions = {name: metadata[name] for name in ("uid", "resourceVersion") if name in metadata}
        with api_errors(f"{live.get('kind')} (to delete one)"):
            try:
                self._server.resource(version, text(live.get("kind"))).delete(
                    name=path_segment(text(metadata.get("name"))),
                    namespace=metadata.get("namespace"),
                    body={"propagationPolicy": "Background", "preconditions": preconditions},
                    serialize=False,
                )
            except ConflictError:
                return False
            except NotFoundError:
                return True
            except DynamicApiError as error:
                if error.status in _SERVER_STATUSES or not error.status:
                    raise
                return _parse_refusal(error)
            return True

    def registry(self) -> OwnerRegistry:
        return read_registry(self._list_inventory(f"{PIPELINE},!{OWNER}"))

    def register(self, owner: Owner) -> Owner | None:
        written = self._write_inventory(owner_config_map(owner, self._settings.namespace))
        return read_registry([written]).owners[0] if written is not None else None

    def records(self, owner: str = "") -> Sequence[InventoryRecord]:
        selector = f"{OWNER}={owner}" if owner else f"{PIPELINE}={self._pipeline},{OWNER}"
        return [read_record(value) for value in self._list_inventory(selector)]

    def keep(self, record: InventoryRecord) -> InventoryRecord | None:
        written = self._write_inventory(record_config_map(record, self._pipeline, self._settings.namespace))
        return read_record(written) if written is not None else None

    def forget(self, record: InventoryRecord) -> None:
        body = record_config_map(record, self._pipeline, self._settings.namespace)
        if isinstance(self.delete("v1", body), Refusal):
            raise NotReadable(f"it refuses to delete an inventory ConfigMap in {self._settings.namespace}")

    def close(self) -> None:
        self._server.close()

    @property
    def _config_maps(self) -> Any:
        return self._server.resource("v1", "ConfigMap")

    def _list_inventory(self, selector: str) -> list[Object]:
        with api_errors("the inventory ConfigMaps"):
            response = self._config_maps.get(
                namespace=self._settings.namespace, label_selector=selector, serialize=False
            )
            return [mapping(value) for value in sequence(_parse_body(response).get("items"))]

    def _write_inventory(self, body: Object) -> Object | None:
        exists = at(body, "metadata", "resourceVersion") is not None
        with api_errors("the inventory ConfigMaps (to write one)"):
            try:
                write = self._config_maps.replace if exists else self._config_maps.create
                return _parse_body(write(body=body, namespace=self._settings.namespace, serialize=False))
            except ConflictError:
                return None
            except NotFoundError:
                if exists:
                    return None  # another process has removed it
                raise NotReadable(
                    f"it has no namespace {self._settings.namespace} for the inventory of applied objects: "
                    "create it, or name another under cluster.namespace"
                ) from None

    def _patch_metadata(self, version: str, live: Object, change: Callable[[Object], Object]) -> Object:
        """Patch an object unless it was edited since it was read. A new status is no edit."""
        name = name_of(live, "")
        for _ in range(_MAX_PATCH_ATTEMPTS):
            metadata = {"resourceVersion": at(live, "metadata", "resourceVersion"), **change(live)}
            with api_errors(f"{name} (to change its metadata)"), suppress(ConflictError):
                response = self._server.resource(version, name.kind).patch(
                    name=path_segment(name.name),
                    namespace=name.namespace,
                    body={"metadata": metadata},
                    content_type="application/merge-patch+json",
                    field_manager=MANAGER,
                    serialize=False,
                )
                return _parse_body(response)
            current = self.live(version, name)
            if current is None or _without_status(current) != _without_status(live):
                break
            live = current
        raise ClusterUnavailable(f"{name} changed meanwhile: run the command again")

    def _send_apply(self, value: Object, **options: str) -> Object | Refusal:
        """Send a server-side apply. `options` selects a dry run or forces conflicts."""
        name = name_of(value, "")
        with api_errors(str(name)):
            try:
                resource = self._server.resource(text(value.get("apiVersion")), name.kind)
                response = resource.patch(
                    name=path_segment(name.name),
                    namespace=name.namespace,
                    body=canonical_bytes(value),
                    content_type=APPLY_PATCH,
                    field_manager=MANAGER,
                    query_params=[_STRICT],
                    serialize=False,
                    **options,
                )
            except NotReadable as error:
                return Refusal(str(error))
            except DynamicApiError as error:
                if error.status in _SERVER_STATUSES or not error.status:
                    raise
                return _parse_refusal(error)
            return _parse_body(response)


def _drop_foreign_managers(live: Object) -> Object:
    """Keep only our managers. One that set the same value would make the next change conflict."""
    entries = sequence(at(live, "metadata", "managedFields"))
    return {"managedFields": [entry for entry in entries if not is_foreign_manager(entry)]}


def _without_status(live: Object) -> Object:
    metadata = {**mapping(live.get("metadata")), "resourceVersion": None, "managedFields": None}
    return {**live, "metadata": metadata, "status": None}


def _parse_body(response: Any) -> Object:
    return mapping(json.loads(response.data))


def _parse_refusal(error: DynamicApiError) -> Refusal:
    """Parse an error response, which may be malformed, into a refusal."""
    try:
        status = mapping(json.loads(error.body or ""))
    except ValueError, TypeError:
        return Refusal(f"it answers with {error.status}")
    causes = [mapping(cause) for cause in sequence(at(status, "details", "causes"))]
    conflicts = tuple(
        (text(cause.get("field")).removeprefix("."), _conflicting_manager(text(cause.get("message"))))
        for cause in causes
        if cause.get("reason") == "FieldManagerConflict"
    )
    return Refusal(text(status.get("message")), conflicts, stale=error.status == 409 and not conflicts)


def _conflicting_manager(message: str) -> str:
    """Extract the manager's name from `conflict with "kubectl-edit" using apps/v1 at …`."""
    parts = message.split('"')
    return parts[1] if len(parts) > 2 else message
