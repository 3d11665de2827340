"""Find everything that refers to an object, in any namespace, before that object is replaced or removed."""

from collections.abc import Iterable, Mapping
from functools import lru_cache

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Json, Object, at, text
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.references import Ref, Reference, read_references

DATA_KINDS = ("ConfigMap", "Secret", "CustomResourceDefinition")
"""Kinds that can be large, and refer to nothing."""


class ReferenceIndex:
    """The references of a set of objects, by their target."""

    def __init__(self, objects: Mapping[ObjectKey, Object]) -> None:
        self.objects = objects
        self._by_name: dict[Ref, list[Reference]] = {}
        self._selectors_by_kind: dict[str, list[Reference]] = {}
        for key in sorted(objects):
            for reference in read_references(key, objects[key]):
                if reference.selector is None:
                    self._by_name.setdefault(reference.target, []).append(reference)
                else:
                    self._selectors_by_kind.setdefault(reference.target.kind, []).append(reference)

    @classmethod
    def of(cls, objects: Iterable[Object]) -> ReferenceIndex:
        """Index objects that name their own namespace, as those of a cluster do."""
        return cls({key_of(value): value for value in objects})

    def to(self, target: Ref, labels: Mapping[str, Json] | None = None) -> list[Reference]:
        """Return the references that name an object, or that select it by its `labels`."""
        selectors = self._selectors_by_kind.get(target.kind, ())
        selecting = (reference for reference in selectors if reference.selects(target, labels or {}))
        return [*self._by_name.get(target, ()), *selecting]


def read_source_objects(source: Source) -> dict[ObjectKey, Object]:
    """Parse the pass-through objects that can refer to others."""
    objects = source.passthrough
    return {key: parse_object(objects[key].raw) for key in objects if key.kind not in DATA_KINDS}


@lru_cache(4_000)
def parse_object(raw: bytes) -> Object:
    """Parse a manifest that every pass meets again. Callers share the result, and must not change it."""
    return read_object(raw)


def key_of(value: Object, default_namespace: str = "") -> ObjectKey:
    return ObjectKey(
        text(at(value, "metadata", "namespace")) or default_namespace,
        text(value.get("apiVersion")).rpartition("/")[0],
        text(value.get("kind")),
        text(at(value, "metadata", "name")),
    )
