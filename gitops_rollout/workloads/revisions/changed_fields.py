"""Compare changes by the fields that they touch, also between workloads that differ otherwise.

A field is what people edit as one: a container's image, one flag, one variable, or one key of a ConfigMap. It
has no list indexes. So a change of a shared base has the same fields in every overlay, whatever sidecars and
values the overlays add.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from gitops_rollout.api.config_maps import ConfigMapVersion
from gitops_rollout.api.json_values import Json, Object, mapping
from gitops_rollout.api.text.markdown import code_span
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.workloads.changes.references import (
    find_config_maps,
    find_readable_keys,
    rename_config_maps,
)
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.record import Revision

_FLAG = re.compile(r"(--?[A-Za-z][\w.-]*)(?:=(.*))?")
_PLAIN_NAME = re.compile(r"-{0,2}[A-Za-z][\w-]{0,59}", re.ASCII)


class Field(NamedTuple):
    component: str = ""
    container: str = ""
    path: tuple[str, ...] = ()

    def below(self, name: str) -> Field:
        return self._replace(path=(*self.path, name))

    @property
    def is_image(self) -> bool:
        return self.path[-1:] == ("image",)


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


def read_revision(
    kind: Kind, key: WorkloadKey, revision: Revision | Spec, assumed: Iterable[ConfigMapVersion] = ()
) -> FieldValues:
    """Read a revision as the source spells it, with the keys of its ConfigMaps that pods can read.

    A revision records a ConfigMap only once that has changed. Until then, its content comes from `assumed`.
    """
    plain_names = {version.copy_name: version.name for version in revision.config_maps}
    text = rename_config_maps(revision.text, key.namespace, plain_names)
    versions = {version.name: version for version in (*assumed, *revision.config_maps)}
    readable = []
    for name in sorted(versions.keys() & find_config_maps(text, key.namespace).keys()):
        keys = find_readable_keys(text, key.namespace, name)
        readable.append(replace(versions[name], content=versions[name].content.only(keys)))
    return read_fields(kind, text, readable)


def describe_fields(fields: Iterable[Field]) -> str:
    """Name fields by the last part of their path, in a form that is safe in Markdown."""
    names = sorted({field.path[-1] if field.path else field.component for field in fields})
    return first_few([name if _PLAIN_NAME.fullmatch(name) else code_span(name, 60) for name in names])


def compare_fields(old: FieldValues, new: FieldValues) -> frozenset[Field]:
    return frozenset(field for field in old.keys() | new.keys() if old.get(field) != new.get(field))


def undoes(kind: Kind, stable: Revision, changed: Revision, newest: Revision) -> bool:
    """Return whether `newest` has stable's values again in a field that `changed` has changed."""
    before, then, now = (read_fields(kind, each.text, each.config_maps) for each in (stable, changed, newest))
    return not compare_fields(before, then) <= compare_fields(before, now)


def align_names(values: FieldValues, like: FieldValues) -> FieldValues:
    """Rename components and containers to those of another workload, as a chart may name them by release."""
    return {name: values[field] for field, name in pair_fields(values, like).items()}


def pair_fields(fields: Collection[Field], like: Collection[Field]) -> dict[Field, Field]:
    """Map each field to its name in another workload, which has the fields `like`."""
    components = _pair_names((field.component for field in fields), (field.component for field in like))
    containers = {
        component: _pair_names(
            (field.container for field in fields if field.component == component),
            (field.container for field in like if field.component == paired),
        )
        for component, paired in components.items()
    }
    return {
        field: Field(components[field.component], containers[field.component][field.container], field.path)
        for field in fields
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
