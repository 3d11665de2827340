"""Convert inventory records and owners to and from ConfigMaps.

Each record is a human-readable ConfigMap named after its owner and its folder. Each owner has one more
ConfigMap, which ties its id to a repository, branch and root. RevisionRollouts carry the same location in
annotations.
"""

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.cluster.apply.inventory import InventoryItem, InventoryRecord, ObjectFingerprint
from gitops_rollout.cluster.apply.ownership import OWNER, Owner
from gitops_rollout.output.object_names import name_of

PIPELINE = "gitops-rollout.io/pipeline"
"""The label with the name of the pipeline that wrote a record."""
OTHERS, CLUSTER = "_others", "_cluster"
_SEGMENT = re.compile(r"(?!\.{1,2}$)[^/%]+")
"""One segment of a URL path: not `.` or `..`, and without `/` or `%`."""
_OWNER_SUFFIX = "-owner"
_OUTPUT_ANNOTATION_PREFIX = "gitops-rollout.io/output-"


@dataclass(frozen=True, slots=True)
class OwnerRegistry:
    """The owners in an inventory namespace, and the records that are not migrated yet, by pipeline name."""

    owners: tuple[Owner, ...] = ()
    legacy: tuple[tuple[str, InventoryRecord], ...] = ()


def record_name(pipeline: str, folder: str) -> str:
    """Build the name of a record's ConfigMap. `pipeline` is the owner's id, if the record has one.

    The name is `ID.serving.chat` for a workload, `ID.serving` for the pass-through objects of that namespace,
    and `ID` for cluster-scoped objects.
    """
    parts = [part for part in folder.split("/") if part not in (OTHERS, CLUSTER)]
    return ".".join([pipeline, *parts])


def folder_of(name: str) -> str:
    """Recover the folder from a record's name. Neither pipeline names nor namespaces contain dots."""
    _, *parts = name.split(".", 2)
    if len(parts) == 2:  # namespace and workload
        return "/".join(parts)
    return "/".join([*parts, OTHERS]) if parts else CLUSTER


def record_config_map(record: InventoryRecord, pipeline: str, namespace: str) -> Object:
    """Serialize a record as a ConfigMap, with one line of JSON per object."""
    items = ",\n".join(json.dumps(_serialize_item(item), separators=(",", ":")) for item in record.items)
    metadata: Object = {
        "name": record_name(record.owner or pipeline, record.folder),
        "namespace": namespace,
        "labels": {PIPELINE: pipeline, **({OWNER: record.owner} if record.owner else {})},
    }
    if record.resource_version:
        metadata["resourceVersion"] = record.resource_version
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {
            "head": record.head,
            "tree": record.tree,
            "fallback": record.fallback_revision,
            "items": f"[{items}]",
        },
    }


def read_record(config_map: Object) -> InventoryRecord:
    """Parse a record's ConfigMap.

    A damaged one lists no objects, so all are re-applied and none is pruned.
    """
    metadata, data = mapping(config_map.get("metadata")), mapping(config_map.get("data"))
    folder, version = folder_of(text(metadata.get("name"))), text(metadata.get("resourceVersion"))
    owner = text(at(metadata, "labels", OWNER))
    try:
        entries: Json = json.loads(text(data.get("items")))
        items = tuple(_parse_item(entry) for entry in sequence(entries))
    except ValueError, RecursionError:
        return InventoryRecord(folder, resource_version=version, owner=owner)
    return InventoryRecord(
        folder,
        text(data.get("head")),
        text(data.get("tree")),
        items,
        version,
        owner,
        text(data.get("fallback")),
    )


def owner_config_map(owner: Owner, namespace: str) -> Object:
    """Return the ConfigMap that ties an owner's id to an output."""
    metadata: Object = {
        "name": f"{owner.id}{_OWNER_SUFFIX}",
        "namespace": namespace,
        "labels": {PIPELINE: owner.pipeline},
    }
    if owner.resource_version:
        metadata["resourceVersion"] = owner.resource_version
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": location_of(owner)}


def location_of(owner: Owner) -> Object:
    """Return the fields by which an owner is recognised."""
    return {"repository": owner.repository, "branch": owner.branch, "root": owner.root, "head": owner.head}


def read_owner(value: Object, location: Object) -> Owner:
    """Parse an owner from an object's pipeline label and the fields that `location_of` returned."""
    repository, branch, root, head = (
        text(location.get(key)) for key in ("repository", "branch", "root", "head")
    )
    return Owner(text(at(value, "metadata", "labels", PIPELINE)), repository, branch, root, head)


def status_annotations(owner: Owner) -> Object:
    """Return the annotations that tie a RevisionRollout in the cluster to its output."""
    return {f"{_OUTPUT_ANNOTATION_PREFIX}{key}": value for key, value in location_of(owner).items()}


def status_owner(live: Object) -> Owner | None:
    """Read the owner of a RevisionRollout; None for one of an earlier release."""
    annotations = mapping(at(live, "metadata", "annotations"))
    location = {
        key.removeprefix(_OUTPUT_ANNOTATION_PREFIX): value
        for key, value in annotations.items()
        if key.startswith(_OUTPUT_ANNOTATION_PREFIX)
    }
    return read_owner(live, location) if location else None


def read_registry(config_maps: Iterable[Object]) -> OwnerRegistry:
    """Sort the ConfigMaps that have no owner label into owners and the records of earlier releases."""
    owners: list[Owner] = []
    legacy: list[tuple[str, InventoryRecord]] = []
    for value in config_maps:
        metadata, data = mapping(value.get("metadata")), mapping(value.get("data"))
        if "branch" in data:
            name, version = text(metadata.get("name")), text(metadata.get("resourceVersion"))
            owners.append(
                replace(
                    read_owner(value, data), id=name.removesuffix(_OWNER_SUFFIX), resource_version=version
                )
            )
        else:
            legacy.append((text(at(metadata, "labels", PIPELINE)), read_record(value)))
    return OwnerRegistry(tuple(owners), tuple(legacy))


def _serialize_item(item: InventoryItem) -> Object:
    name, fingerprint = item.name, item.fingerprint
    return {
        "apiVersion": item.api_version,
        "kind": name.kind,
        "namespace": name.namespace,
        "name": name.name,
        "file": item.file,
        "oid": item.oid,
        "uid": fingerprint.uid if fingerprint else "",
        "writes": fingerprint.managed_fields_hash if fingerprint else "",
        **({} if item.owned else {"owned": False}),
        **({"definition": item.started_digest} if item.started_digest else {}),
    }


def _parse_item(entry: Json) -> InventoryItem:
    """Parse an inventory item.

    Raises ValueError if it has no kind, or if its name is not a single URL path segment.
    """
    name = name_of({**mapping(entry), "metadata": entry}, "")
    if not name.kind or not _SEGMENT.fullmatch(name.name):
        raise ValueError("this entry does not name an object")
    uid = text(at(entry, "uid"))
    fingerprint = ObjectFingerprint(uid, text(at(entry, "writes"))) if uid else None
    version, file, oid = (text(at(entry, key)) for key in ("apiVersion", "file", "oid"))
    return InventoryItem(
        name, version, file, oid, fingerprint, at(entry, "owned") is not False, text(at(entry, "definition"))
    )
