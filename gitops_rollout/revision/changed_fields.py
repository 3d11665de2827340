"""Compare changes by the fields that they touch, also between workloads that differ otherwise.

A field is what people edit as one: a container's image, one flag, one variable, or one key of a ConfigMap. It
has no list indexes. So a change of a shared base has the same fields in every overlay, whatever sidecars and
values the overlays add.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.revision.record import Revision

_FLAG = re.compile(r"(--?[A-Za-z][\w.-]*)(?:=(.*))?")


class Field(NamedTuple):
    component: str = ""
    container: str = ""
    path: tuple[str, ...] = ()

    def below(self, name: str) -> "Field":
        return self._replace(path=(*self.path, name))


FieldValues = Mapping[Field, tuple[Json, ...]]


def read_fields(kind: Kind, text: Object, config_maps: Iterable[ConfigMapVersion]) -> FieldValues:
    """Return the values of each field of a revision, in canonical form."""
    parts: list[tuple[Field, Json]] = [
        *((Field(name), component) for name, component in sorted(kind.components(text).items())),
        *((Field(), version.content.to_json()) for version in config_maps),
    ]
    values: dict[Field, list[Json]] = defaultdict(list)
    for root, part in parts:
        for field, value in _walk(part, root):
            values[field].append(value)
    return {field: tuple(found) for field, found in values.items()}


def compare_fields(old: FieldValues, new: FieldValues) -> frozenset[Field]:
    return frozenset(field for field in old.keys() | new.keys() if old.get(field) != new.get(field))


def undoes(kind: Kind, stable: Revision, changed: Revision, newest: Revision) -> bool:
    """Return whether `newest` has stable's values again in a field that `changed` has changed."""
    before, then, now = (read_fields(kind, each.text, each.config_maps) for each in (stable, changed, newest))
    return not compare_fields(before, then) <= compare_fields(before, now)


def align_names(values: FieldValues, like: FieldValues) -> FieldValues:
    """Rename components and containers to those of another workload, as a chart may name them by release."""
    components = _pair_names((field.component for field in values), (field.component for field in like))
    values = {field._replace(component=components[field.component]): found for field, found in values.items()}
    containers = {
        component: _pair_names(
            *((field.container for field in side if field.component == component) for side in (values, like))
        )
        for component in components.values()
    }
    return {
        field._replace(container=containers[field.component][field.container]): found
        for field, found in values.items()
    }


def _pair_names(old: Iterable[str], new: Iterable[str]) -> dict[str, str]:
    """Map each old name to itself, or else to the next new name that is left over."""
    names, wanted = {name: name for name in old}, dict.fromkeys(new)
    unmatched = [name for name in names if name and name not in wanted]
    return names | dict(zip(unmatched, (name for name in wanted if name and name not in names), strict=False))


def _walk(value: Json, field: Field) -> Iterator[tuple[Field, Json]]:
    parent = field.path[-1] if field.path else ""
    if isinstance(value, dict) and value:
        for name in sorted(value):
            yield from _walk(value[name], field if name == "value" else field.below(name))
    elif isinstance(value, list) and parent in ("command", "args"):
        yield from _walk_words(" ".join(map(str, value)).split(), field)
    elif isinstance(value, list) and value:
        for member in value:
            if isinstance(key := mapping(member).get("name"), str):
                is_container = parent in ("containers", "initContainers")
                rest = {name: part for name, part in mapping(member).items() if name != "name"}
                yield from _walk(rest, field._replace(container=key) if is_container else field.below(key))
            else:
                yield from _walk(member, field)
    else:
        yield field, value


def _walk_words(words: Iterable[str], command: Field) -> Iterator[tuple[Field, Json]]:
    """Make each flag a field, with the words that follow it."""
    field = command
    for word in words:
        if flag := _FLAG.fullmatch(word):
            field = command.below(flag[1])
            yield field, flag[2] or ""
        elif word != "\\":
            yield field, word
