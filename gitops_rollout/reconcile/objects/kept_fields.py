"""Publish the users' objects with the fields that their workloads' revisions keep."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.json_values import Object, at, sequence, with_at
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.documents.emit import emit
from gitops_rollout.kinds.autoscalers.targets import restore_source_spec, with_source_spec
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.passthrough.edits.finder import key_of_kept
from gitops_rollout.passthrough.edits.keys import with_published_keys
from gitops_rollout.passthrough.reference_index import parse_object
from gitops_rollout.reconcile.objects.passthrough import object_path
from gitops_rollout.reconcile.objects.stored_objects import read_intact_state, read_published
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.rollout.state.kept_fields import Keeping, KeptField
from gitops_rollout.rollout.state.model import State
from gitops_rollout.rollout.state.rollout_file import NAME
from gitops_rollout.rollout.traffic.selected_revisions import list_published_fields
from gitops_rollout.source.parsed_source import ObjectKey

_Fields = Mapping[ObjectKey, list[KeptField]]


@dataclass(frozen=True)
class KeptFields:
    """The kept fields of all workloads after one pass."""

    snapshot: Snapshot
    planned: Mapping[WorkloadKey, State | None]
    _stored: dict[str, _Fields] = field(default_factory=dict)
    """Those of the workloads that the pass did not plan, by namespace."""

    def find(self, key: ObjectKey, *, is_edited: bool = False) -> list[KeptField]:
        """Only an object that differs from its published version is worth reading the other workloads."""
        fields = self._planned.get(key, [])
        edits = self.snapshot.passthrough.edits
        if not is_edited and key not in edits.get(key.namespace, ()):
            return fields
        for namespace in sorted({key.namespace, *(name for name in edits if key in edits[name])}):
            if namespace not in self._stored:
                self._stored[namespace] = _index(self._read_states(namespace))
            fields = fields + self._stored[namespace].get(key, [])
        return fields

    def rewrite(self, written: PassThroughObject) -> PassThroughObject:
        key = ObjectKey(written.namespace, written.group, written.kind, written.name)
        if not (fields := self.find(key)):
            return written
        published = read_published(self.snapshot.passthrough, key)
        if any(kept.keeping is Keeping.ENCRYPTED for kept in fields):
            return replace(written, raw=published or written.raw)
        value = parse_object(written.raw)
        if keys := [name for kept in fields if kept.keeping is Keeping.KEYS for name in sequence(kept.value)]:
            value = with_published_keys(value, parse_object(published), keys)
        else:
            value = with_source_spec(with_kept_fields(value, fields), value)
        return replace(written, raw=emit(value).encode())

    def switch_retained(self) -> Iterable[tuple[str, bytes]]:
        """Yield the files, other than Services, that an abort switches back without reading the source."""
        keys = {
            key_of_kept(workload.namespace, kept)
            for workload, state in self.planned.items()
            for kept in (state.kept if state else ())
            if kept.keeping is Keeping.EXCLUSIVE and kept.kind != "Service"
        }
        for key in sorted(keys) if self.snapshot.source.repository_error else ():
            folder, _, name = object_path(key).rpartition("/")
            published = parse_object(self.snapshot.output.listing(folder).files.get(name, b""))
            written = restore_source_spec(published)
            value = with_kept_fields(written, self.find(key, is_edited=True))
            if published and value.get("spec") != published.get("spec"):
                yield object_path(key), emit(with_source_spec(value, written)).encode()

    @cached_property
    def _planned(self) -> _Fields:
        return _index(sorted(self.planned.items()))

    def _read_states(self, namespace: str) -> Iterable[tuple[WorkloadKey, State | None]]:
        snapshot = self.snapshot
        planned = {key.name for key in self.planned if key.namespace == namespace}
        for folder in snapshot.output.workload_trees:
            if folder[0] != namespace or folder[1] in planned:
                continue
            if b"\n  kept:" in dict(snapshot.output.files(*folder, (NAME,))).get(NAME, b""):
                keys = (WorkloadKey(namespace, kind, folder[1]) for kind in snapshot.source.kinds)
                yield from (
                    (key, read_intact_state(snapshot, key)) for key in keys if key in snapshot.workload_kinds
                )


def _index(states: Iterable[tuple[WorkloadKey, State | None]]) -> _Fields:
    fields: dict[ObjectKey, list[KeptField]] = {}
    for key, state in states:
        for kept in list_published_fields(state) if state else ():
            fields.setdefault(key_of_kept(key.namespace, kept), []).append(kept)
    return fields


def with_kept_fields(value: Object, fields: Iterable[KeptField]) -> Object:
    """If several revisions keep one field, a policy's rules add up. Otherwise the first wins."""
    written: set[str] = set()
    for kept in fields:
        path = ("spec", kept.field)
        if kept.field not in written:
            value = with_at(value, path, kept.value)
        elif kept.field in ("ingress", "egress", "rules") and at(value, "spec", "action") != "DENY":
            rules = sequence(at(value, *path))
            value = with_at(
                value, path, [*rules, *(rule for rule in sequence(kept.value) if rule not in rules)]
            )
        written.add(kept.field)
    return value
