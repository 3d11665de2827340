"""Look up the field managers of a live object's fields in its `managedFields` (FieldsV1 format)."""

import json
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN

Path = tuple[str | int, ...]


def managers_of(live: Object, path: Path) -> tuple[str, ...]:
    """Return the managers that own the field at `path`, most recent first."""
    owners = [
        (text(entry.get("time")), text(entry.get("manager")))
        for entry in map(mapping, sequence(at(live, "metadata", "managedFields")))
        if _owns(mapping(entry.get("fieldsV1")), live, path)
    ]
    return tuple(dict.fromkeys(name for _, name in sorted(owners, reverse=True)))


def appliers_of(live: Object) -> tuple[str, ...]:
    """Return the managers that applied the object from the output branch: those that own its `seq`
    annotation.
    """
    return managers_of(live, ("metadata", "annotations", f"{LABEL_DOMAIN}/seq"))


def format_path(path: Path) -> str:
    """Format a path like `spec.roles[0].image`."""
    steps = (f"[{step}]" if isinstance(step, int) else f".{step}" for step in path)
    return "".join(steps).removeprefix(".")


def value_at(value: Json, path: Path) -> Json:
    """Return the value at a path, or None."""
    for step in path:
        value = _child(value, step)
    return value


def _owns(fields: Object, value: Json, path: Path) -> bool:
    """Return whether a FieldsV1 set covers a path. A leaf of the set covers everything below it."""
    for depth, step in enumerate(path):
        # A node without children is a leaf ("." is the node itself). An empty root owns nothing.
        if not fields.keys() - {"."}:
            return depth > 0
        value = _child(value, step)
        child = next((fields[name] for name in _fields_v1_keys(fields, step, value) if name in fields), None)
        if child is None:
            return False
        fields = mapping(child)
    return True


def _child(value: Json, step: str | int) -> Json:
    if isinstance(step, str):
        return mapping(value).get(step)
    items = sequence(value)
    return items[step] if step < len(items) else None


def _fields_v1_keys(fields: Object, step: str | int, element: Json) -> Iterator[str]:
    """Yield the FieldsV1 keys that can denote a path step: by field name, index, value or list-map keys."""
    if isinstance(step, str):
        yield f"f:{step}"
        return
    yield f"i:{step}"
    yield f"v:{json.dumps(element, separators=(',', ':'))}"
    for name in fields:
        if name.startswith("k:") and _matches_keys(name.removeprefix("k:"), element):
            yield name


def _matches_keys(keys: str, element: Json) -> bool:
    try:
        wanted = mapping(json.loads(keys))
    except ValueError:
        return False
    return bool(wanted) and all(mapping(element).get(name) == value for name, value in wanted.items())
