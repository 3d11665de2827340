"""Compare changes by the fields that they touch, also between workloads that differ otherwise.

A field is a path without list indexes, such as the `image` of all containers. So a change of a shared base
has the same fields in every overlay, whatever sidecars and values the overlays add.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.kinds.protocol import Kind

Field = tuple[str, ...]
FieldValues = Mapping[Field, tuple[Json, ...]]


def read_fields(kind: Kind, text: Object) -> FieldValues:
    """Return the values of each field of a revision, in canonical form."""
    values: dict[Field, list[Json]] = defaultdict(list)
    for _, component in sorted(kind.components(text).items()):
        for field, value in _walk(component, ()):
            values[field].append(value)
    return {field: tuple(found) for field, found in values.items()}


def compare_fields(old: FieldValues, new: FieldValues) -> frozenset[Field]:
    return frozenset(field for field in old.keys() | new.keys() if old.get(field) != new.get(field))


def undoes(kind: Kind, stable: Object, changed: Object, newest: Object) -> bool:
    """Return whether `newest` has stable's values again in a field that `changed` has changed."""
    before = read_fields(kind, stable)
    still_changed = compare_fields(before, read_fields(kind, newest))
    return not compare_fields(before, read_fields(kind, changed)) <= still_changed


def _walk(value: Json, field: Field) -> Iterator[tuple[Field, Json]]:
    if isinstance(value, dict) and value:
        for name in sorted(value):
            yield from _walk(value[name], (*field, name))
    elif isinstance(value, list) and value:
        for member in value:
            yield from _walk(member, field)
    else:
        yield field, value
