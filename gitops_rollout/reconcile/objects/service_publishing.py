"""Publish the users' objects that follow a rollout: Services' selectors, and the fields that revisions keep.

A rewritten Service names its workload in an annotation. A pass that skips that workload keeps the published
selector, and so need not read its state.
"""

import json
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.root import OTHERS, PassThroughObject
from gitops_rollout.output.render.traffic import address_path
from gitops_rollout.planner.state.kept_fields import Keeping, KeptField
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.planner.traffic.selected_revisions import list_published_fields, published_selectors
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path, without_followed_selector
from gitops_rollout.reconcile.objects.stored_objects import read_intact_state, read_published
from gitops_rollout.reconcile.snapshot import Snapshot
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.edits.finder import key_of_kept
from gitops_rollout.source.passthrough.edits.keys import with_published_keys
from gitops_rollout.source.passthrough.reference_index import parse_object
from gitops_rollout.workloads.autoscalers.targets import FOLLOWS, restore_source_spec, with_source_spec
from gitops_rollout.workloads.rendering.prune_protection import with_annotations

_Followed = tuple[WorkloadKey, Object]
"""The workload that a Service follows, and the selector that it gets."""
_Fields = Mapping[ObjectKey, list[KeptField]]


@dataclass(frozen=True)
class ServiceRewriter:
    """Rewrites Services for the state that their workloads have after one pass."""

    snapshot: Snapshot
    planned: Mapping[WorkloadKey, State | None]
    """The state of each workload that this pass planned; None if it is removed."""
    blocked: Collection[WorkloadKey] = ()
    """The workloads that could not be planned. A merged gate may have changed them all the same."""

    def rewrite_desired(self, passthrough: PassThrough) -> PassThrough:
        """Return the pass-through objects with the followed selectors and the kept fields."""
        desired = {
            folder: tuple(self._rewrite_object(passthrough, each) for each in objects)
            for folder, objects in passthrough.desired.items()
        }
        return replace(passthrough, desired=desired)

    def rewrite_retained(self, passthrough: PassThrough) -> dict[str, bytes]:
        """Rewrite the published objects whose source is refused, unreadable or gone, by their path."""
        files = dict(self._kept.switch_retained())
        namespaces = {
            key.namespace
            for key, state in self._states.items()
            if state is None or state.graphs or state.routed or state.kept
        }
        for namespace in sorted(namespaces):
            folder = f"{namespace}/{OTHERS}"
            listing = passthrough.listings.get(folder) or self.snapshot.output.listing(folder)
            desired = {each.filename for each in passthrough.desired.get(folder, ())}
            for name in sorted((listing.generated_names & listing.files.keys()) - desired):
                published = parse_object(listing.files[name]) if name.startswith("service-") else {}
                if published.get("kind") == "Service":
                    rewritten = self._rewrite(namespace, restore_source_spec(published), published)
                    if rewritten != published:
                        files[f"{folder}/{name}"] = emit(rewritten).encode()
        return files

    def find_duplicates(self) -> Iterator[tuple[str, Problem]]:
        """Yield the file of each Service that a workload's folder publishes too, with a warning."""
        source = self.snapshot.source
        services = (*source.passthrough, *self.snapshot.passthrough.published_keys.values())
        for service in sorted({key for key in services if (key.group, key.kind) == ("", "Service")}):
            if owner := self._find_address_owner(service):
                message = (
                    f"Service {service.name} is not published, because that is the address of {owner.name}, "
                    "which follows its serving revision. Remove yours, or give it another name"
                )
                file = source.passthrough.file(service) if service in source.passthrough else ""
                yield object_path(service), Problem(file=file, code="ROUTE_NOT_OWNED", message=message)

    def _find_address_owner(self, service: ObjectKey) -> WorkloadKey | None:
        parts = service.name.split("-")
        for length in range(1, len(parts)):
            for key in self._graphs_by_prefix.get((service.namespace, "-".join(parts[:length])), ()):
                if key not in self.planned:
                    path = address_path(service.name)
                    is_owner = self.snapshot.output.has_file(key.namespace, key.name, path)
                else:
                    followed = state.followed_services if (state := self.planned[key]) else ()
                    is_owner = any(each.is_generated and each.name == service.name for each in followed)
                if is_owner:
                    return key
        return None

    @cached_property
    def _graphs_by_prefix(self) -> Mapping[tuple[str, str], list[WorkloadKey]]:
        """The workloads, by the namespace and the start of the names of their controller's Services."""
        workloads: dict[tuple[str, str], list[WorkloadKey]] = {}
        for key in self.snapshot.workload_kinds:
            workloads.setdefault((key.namespace, key.name.replace(".", "-")), []).append(key)
        return workloads

    @cached_property
    def _states(self) -> Mapping[WorkloadKey, State | None]:
        """The states that decide. After a manual edit of a folder, its published selectors prove nothing."""
        snapshot = self.snapshot
        edited = {
            folder.partition("/")[0]
            for folder in snapshot.passthrough.listings
            if not snapshot.own_commits.is_untouched(snapshot.output.path(folder))
        }
        doubtful = [key for key in snapshot.workload_kinds if key.namespace in edited] if edited else []
        unplanned = {*self.blocked, *doubtful} - self.planned.keys()
        routed = snapshot.output.routed_workloads() if unplanned else frozenset()
        stored = {
            key: state
            for key in unplanned
            if (key.namespace, key.name) in routed and (state := read_intact_state(snapshot, key))
        }
        return {**stored, **self.planned}

    @cached_property
    def _selectors(self) -> Mapping[tuple[str, str], _Followed]:
        """The workload and the selector of each followed Service, by its namespace and name."""
        return {
            (key.namespace, name): (key, {**selector})
            for key, state in sorted(self._states.items())
            if state is not None
            for name, selector in published_selectors(state).items()
        }

    @cached_property
    def _kept(self) -> _KeptFields:
        return _KeptFields(self.snapshot, self.planned)

    def _rewrite_object(self, passthrough: PassThrough, written: PassThroughObject) -> PassThroughObject:
        if (written.group, written.kind) != ("", "Service"):
            return self._kept.rewrite(written)
        published = read_published(passthrough, ObjectKey(written.namespace, "", "Service", written.name))
        if (written.namespace, written.name) not in self._selectors and FOLLOWS.encode() not in published:
            return self._kept.rewrite(written)
        service = parse_object(written.raw)
        fields, followed = self._find_changes(written.namespace, service, parse_object(published))
        if followed is not None and not fields:
            key, selector = followed
            return _follow_selector(written, key, json.dumps(selector))
        return _with_changes(written, fields, followed)

    def _rewrite(self, namespace: str, written: Object, published: Object) -> Object:
        return _apply_changes(written, *self._find_changes(namespace, written, published))

    def _find_changes(
        self, namespace: str, written: Object, published: Object
    ) -> tuple[list[KeptField], _Followed | None]:
        name = text(at(written, "metadata", "name"))
        before = without_followed_selector(published).get("spec")
        is_edited = bool(published) and before != written.get("spec")
        fields = self._kept.find(ObjectKey(namespace, "", "Service", name), is_edited=is_edited)
        return fields, self._selectors.get((namespace, name)) or self._read_unchanged(namespace, published)

    def _read_unchanged(self, namespace: str, published: Object) -> _Followed | None:
        """Return the published selector, if its workload still exists and this pass lacks its state."""
        kind, _, name = text(at(published, "metadata", "annotations", FOLLOWS)).partition("/")
        key = WorkloadKey(namespace, kind, name)
        exists = self.snapshot.output.tree(key) is not None or key in self.blocked
        if not exists or key in self._states:
            return None
        return key, mapping(at(published, "spec", "selector"))


def _apply_changes(written: Object, fields: Iterable[KeptField], followed: _Followed | None) -> Object:
    if is_encrypted(written):
        return written
    rewritten = _with_kept_fields(written, fields)
    if followed is not None:
        key, selector = followed
        rewritten = with_at(rewritten, ("spec", "selector"), selector)
        if selector != at(written, "spec", "selector"):
            rewritten = with_annotations(rewritten, {FOLLOWS: f"{key.kind}/{key.name}"})
    return written if rewritten == written else with_source_spec(rewritten, written)


def _with_changes(
    written: PassThroughObject, fields: Iterable[KeptField], followed: _Followed | None
) -> PassThroughObject:
    service = parse_object(written.raw)
    rewritten = _apply_changes(service, fields, followed)
    return written if rewritten == service else replace(written, raw=_emit_service(json.dumps(rewritten)))


@lru_cache(2_000)
def _emit_service(as_json: str) -> bytes:
    return emit(json.loads(as_json)).encode()


@lru_cache(2_000)
def _follow_selector(written: PassThroughObject, key: WorkloadKey, selector_json: str) -> PassThroughObject:
    """Rewrite only a Service's selector. While its rollout waits, every pass writes the same one."""
    return _with_changes(written, (), (key, json.loads(selector_json)))


@dataclass(frozen=True)
class _KeptFields:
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
            value = with_source_spec(_with_kept_fields(value, fields), value)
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
            value = _with_kept_fields(written, self.find(key, is_edited=True))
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


def _with_kept_fields(value: Object, fields: Iterable[KeptField]) -> Object:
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
