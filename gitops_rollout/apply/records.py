"""How a record stands in the cluster: a ConfigMap that people can read, named after its folder."""

import json
import re

from gitops_rollout.api.values import Json, Object, at, mapping, sequence, text
from gitops_rollout.apply.inventory import Item, Record, Seen, name_of

PIPELINE = "gitops-rollout.io/pipeline"
"""The label that says whose record it is."""
OTHERS, CLUSTER = "_others", "_cluster"
_SEGMENT = re.compile(r"(?!\.{1,2}$)[^/%]+")


def record_name(pipeline: str, folder: str) -> str:
    """Name a record: `default.serving.chat`, `default.serving` for other objects there, `default`."""
    parts = [part for part in folder.split("/") if part not in (OTHERS, CLUSTER)]
    return ".".join([pipeline, *parts])


def folder_of(name: str) -> str:
    """Read the folder back from the name. Neither a pipeline nor a namespace has dots."""
    _, *parts = name.split(".", 2)
    return "/".join(parts) if len(parts) == 2 else "/".join([*parts, OTHERS]) if parts else CLUSTER


def config_map(record: Record, pipeline: str, namespace: str) -> Object:
    """Give a record as it is written, one line an object."""
    items = ",\n".join(json.dumps(_written(one), separators=(",", ":")) for one in record.items)
    metadata: Object = {
        "name": record_name(pipeline, record.folder),
        "namespace": namespace,
        "labels": {PIPELINE: pipeline},
    }
    if record.version:
        metadata["resourceVersion"] = record.version
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": metadata,
        "data": {"head": record.head, "tree": record.tree, "items": f"[{items}]"},
    }


def read_record(value: Object) -> Record:
    """Read a record. One that is damaged names no object: all is applied anew, and nothing goes."""
    metadata, data = mapping(value.get("metadata")), mapping(value.get("data"))
    folder, version = folder_of(text(metadata.get("name"))), text(metadata.get("resourceVersion"))
    try:
        listed: Json = json.loads(text(data.get("items")))
        items = tuple(_read(one) for one in sequence(listed))
    except (ValueError, RecursionError):
        return Record(folder, version=version)
    return Record(folder, text(data.get("head")), text(data.get("tree")), items, version)


def _written(item: Item) -> Object:
    name, seen = item.name, item.seen
    return {
        "apiVersion": item.version,
        "kind": name.kind,
        "namespace": name.namespace,
        "name": name.name,
        "file": item.file,
        "oid": item.oid,
        "uid": seen.uid if seen else "",
        "writes": seen.writes if seen else "",
    }


def _read(entry: Json) -> Item:
    """Read an object's line; ValueError where it names none, or more than one segment of an address."""
    name = name_of({**mapping(entry), "metadata": entry}, "")
    if not name.kind or not _SEGMENT.fullmatch(name.name):
        raise ValueError("this is no object")
    uid = text(at(entry, "uid"))
    seen = Seen(uid, text(at(entry, "writes"))) if uid else None
    return Item(name, text(at(entry, "apiVersion")), text(at(entry, "file")), text(at(entry, "oid")), seen)
