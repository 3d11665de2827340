"""Connect a pass to versioned ConfigMaps: supply the planner's inputs, and hold plain names for running pods.

Copies belong to a workload's folder. A ConfigMap is also still published under its plain name, as a
pass-through object, for Deployments, Jobs and pods that started before it was versioned. While a workload's
revision still uses the plain name, that name is *held*: it keeps the content that the pods started with.
A change to keys that those pods cannot read is not held.
"""

import hashlib
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cache, cached_property, partial
from itertools import chain

from gitops_rollout.api.config_maps import ConfigMapContent, ConfigMapStatus, SourceConfigMap, look_alike
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.listing import Output
from gitops_rollout.output.published_state import Unpublished
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import ConfigMapInputs, PublishedState
from gitops_rollout.reconcile.objects.passthrough import PassThrough, object_path
from gitops_rollout.reconcile.objects.plain_name_cache import PlainNameCache
from gitops_rollout.reconcile.objects.ungated_config import warn_of_ungated_config
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.source.config_maps import classify_config_map, config_map_key, find_config_map
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.source.passthrough.workload_needs import WorkloadNeeds
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import workload_ref
from gitops_rollout.workloads.revisions.config_maps import PlainNames, PlainUse, plain_uses_in
from gitops_rollout.workloads.revisions.record import CONFIG_MAPS_ANNOTATION
from gitops_rollout.workloads.values import without

_NAME = re.compile(r"[-.a-z0-9]+")
"""Matches any word that could be the name of a ConfigMap."""


@dataclass(frozen=True)
class PassConfigMaps:
    """The ConfigMaps of one pass. Specs and revisions are read only for a ConfigMap that changes."""

    pipeline: Pipeline
    source: Source
    output: Output
    passthrough: PassThrough
    workload_kinds: Mapping[WorkloadKey, Kind]
    read_published_state: Callable[[WorkloadLocation, str], PublishedState | Unpublished | Problem]
    plain_name_cache: PlainNameCache | None = None

    def inputs_for(self, key: WorkloadKey) -> ConfigMapInputs | None:
        """Return a workload's view of the ConfigMaps in its namespace; None if the source is unreachable."""
        if self.source.repository_error:
            return None
        find_published = cache(partial(self._find_published, key.namespace))
        return ConfigMapInputs(
            self.pipeline.versions_config_maps,
            cache(partial(find_config_map, self.source, key.namespace)),
            find_published if self.pipeline.publishes_passthrough else None,
        )

    def digests_for(self, key: WorkloadKey) -> tuple[list[str], list[str]]:
        """Return the digests of the ConfigMaps in a workload's spec, and of its changing plain names."""
        names = self.source.specs.config_maps(key) if key in self.source.specs else ()
        return (
            [self._digest(key.namespace, name) for name in names],
            [self._digest(key.namespace, name) for name in self._plain_users.get(key, ())],
        )

    def versions_of(self, namespace: str, names: Iterable[str]) -> list[tuple[str, str, str]]:
        """Return each ConfigMap's digest, source file and published digest. A plan depends on no more."""
        objects = self.source.passthrough
        return [
            (
                self._digest(namespace, name),
                objects.file(key) if (key := config_map_key(namespace, name)) in objects else "",
                hashlib.sha256(self._published_file(namespace, name) or b"").hexdigest(),
            )
            for name in names
        ]

    def _digest(self, namespace: str, name: str) -> str:
        key = config_map_key(namespace, name)
        if key in self.source.passthrough:
            return self.source.passthrough.digest(key)
        return f"{name} refused" if key in self.source.refused_objects else f"{name} absent"

    def _published_file(self, namespace: str, name: str) -> bytes | None:
        folder, _, filename = object_path(config_map_key(namespace, name)).rpartition("/")
        listing = self.passthrough.listings.get(folder)
        return listing.files.get(filename) if listing is not None else None

    def _find_published(self, namespace: str, name: str) -> SourceConfigMap:
        raw = self._published_file(namespace, name)
        if raw is None:
            return SourceConfigMap(ConfigMapStatus.ABSENT)
        manifest = read_object(raw)
        return classify_config_map(manifest) if manifest else SourceConfigMap(ConfigMapStatus.UNKNOWN)

    @cached_property
    def _changing(self) -> Mapping[str, frozenset[str]]:
        """The ConfigMaps whose plain name the source would add, change or remove, by namespace."""
        names: dict[str, set[str]] = {}
        for wanted in chain.from_iterable(self.passthrough.desired.values()):
            if _is_config_map(wanted) and wanted.raw != self._published_file(wanted.namespace, wanted.name):
                names.setdefault(wanted.namespace, set()).add(wanted.name)
        for removal in self.passthrough.removed.values():
            if _is_config_map(removal.key):
                names.setdefault(removal.key.namespace, set()).add(removal.key.name)
        return {namespace: frozenset(changing) for namespace, changing in names.items()}

    @cached_property
    def _plain_users(self) -> Mapping[WorkloadKey, PlainNames]:
        """The changing ConfigMaps that each workload's published revisions use under their plain names."""
        if not self._changing:
            return {}
        keys = (
            key for key in self.workload_kinds if key.namespace in self._changing and self.output.tree(key)
        )
        return {key: names for key in keys if (names := self._find_plain_names(key))}

    @cached_property
    def _changing_digests(self) -> Mapping[str, str]:
        return {namespace: fingerprint(sorted(names)) for namespace, names in self._changing.items()}

    def _find_plain_names(self, key: WorkloadKey) -> PlainNames:
        changing, source = self._changing[key.namespace], self.source
        versioned = self.pipeline.versions_config_maps
        # Without the setting, only a rollout that began with it can hold a name, and its spec has that name.
        if not versioned and key in source.specs and changing.isdisjoint(source.specs.config_maps(key)):
            return {}
        if self.plain_name_cache is None:
            return self._read_plain_names(key)
        inputs = (self.output.tree(key), self._changing_digests[key.namespace], versioned)
        return self.plain_name_cache.recall(key, inputs, partial(self._read_plain_names, key))

    def _read_plain_names(self, key: WorkloadKey) -> PlainNames:
        changing, versioned = self._changing[key.namespace], self.pipeline.versions_config_maps
        location = WorkloadLocation(self.output.repository, self.output.root, key, self.workload_kinds[key])
        # Searching the bytes first spares most workloads the parsing.
        recorded = location.revision_files(self.output.head or "")
        mentioned = sorted(changing.intersection(_NAME.findall(recorded.decode(errors="replace"))))
        if not mentioned or not (versioned or CONFIG_MAPS_ANNOTATION.encode() in recorded):
            return {}
        published = self.read_published_state(location, self.pipeline.name)
        if not isinstance(published, PublishedState):
            return dict.fromkeys(mentioned, PlainUse()) if isinstance(published, Problem) else {}
        names = plain_uses_in(key, published.history.revisions)
        return {name: names.get(name, PlainUse()) for name in mentioned if name in names or published.damage}

    def hold_plain_names(self, needs_after_pass: Mapping[WorkloadKey, WorkloadNeeds | None]) -> PassThrough:
        """Return the pass-through objects to publish, with warnings about held and about ungated changes."""
        held = self._hold_all(needs_after_pass)
        ungated = warn_of_ungated_config(held, self.source, versioned=self.pipeline.versions_config_maps)
        return replace(held, warnings=(*ungated, *held.warnings))

    def _hold_all(self, needs_after_pass: Mapping[WorkloadKey, WorkloadNeeds | None]) -> PassThrough:
        """Keep the old content under each plain name that pods depend on."""
        users = dict(self._plain_users)
        users |= {key: needs.plain_names if needs else {} for key, needs in needs_after_pass.items()}
        holders: dict[tuple[str, str], dict[WorkloadKey, PlainUse]] = {}
        for key, names in sorted(users.items()):
            for name, use in names.items():
                if use.pinned is not None or self.pipeline.versions_config_maps:
                    holders.setdefault((key.namespace, name), {})[key] = use
        if not holders and not self.pipeline.versions_config_maps:
            return self.passthrough
        desired, warnings = {}, list(self.passthrough.warnings)
        for folder, objects in self.passthrough.desired.items():
            kept = []
            for wanted in objects:
                raw, warning = self._hold(wanted, holders.get((wanted.namespace, wanted.name), {}))
                kept += [replace(wanted, raw=raw)] if raw is not None else []
                warnings += [warning] if warning is not None else []
            desired[folder] = tuple(kept)
        return replace(self.passthrough, desired=desired, warnings=tuple(warnings))

    def _hold(
        self, wanted: PassThroughObject, users: Mapping[WorkloadKey, PlainUse]
    ) -> tuple[bytes | None, Problem | None]:
        """Return the file to publish for an object, if any, and a warning if it is not the source's."""
        if not _is_config_map(wanted):
            return wanted.raw, None
        before = self._published_file(wanted.namespace, wanted.name)
        if before in (None, wanted.raw) and not any(use.pinned for use in users.values()):
            return wanted.raw, None
        manifest, published = read_object(wanted.raw), self._find_published(wanted.namespace, wanted.name)
        found = classify_config_map(manifest)
        holders = {
            key: use
            for key, use in users.items()
            if not look_alike(use.pinned or published.content, found.content, use.keys)
        }
        # A pin is out of date in the keys that its pods cannot read, so the published content is preferred.
        pin = next((use for use in holders.values() if use.pinned), PlainUse())
        is_published = pin.pinned is None or look_alike(pin.pinned, published.content, pin.keys)
        content = published.content if is_published else pin.pinned
        if found.status is ConfigMapStatus.UNVERSIONED or content in (None, found.content):
            return wanted.raw, None
        if not holders:
            is_immutable = read_object(before or b"").get("immutable") is True and self._is_used(wanted)
            return (before, _immutable_warning(wanted)) if is_immutable else (wanted.raw, None)
        warning = _held_warning(
            wanted, list(holders), self._other_readers.get((wanted.namespace, wanted.name), [])
        )
        # An optional ConfigMap that pods started without stays absent.
        if content == published.content or (before is None and content == ConfigMapContent()):
            return before, warning
        restored = {**without(manifest, ("data", "binaryData")), **(content.to_json() if content else {})}
        return emit(restored).encode(), warning

    def _is_used(self, config_map: PassThroughObject) -> bool:
        specs = self.source.specs
        return self.pipeline.versions_config_maps and any(
            key.namespace == config_map.namespace and config_map.name in specs.config_maps(key)
            for key in specs
        )

    @cached_property
    def _other_readers(self) -> Mapping[tuple[str, str], list[str]]:
        """The pass-through objects, such as Deployments, that name each ConfigMap, by (namespace, name)."""
        readers: dict[tuple[str, str], list[str]] = {}
        for other in chain.from_iterable(self.passthrough.desired.values()):
            if b"configMap" in other.raw:
                for name in find_config_maps(read_object(other.raw), other.namespace):
                    readers.setdefault((other.namespace, name), []).append(f"{other.kind}/{other.name}")
        return readers


def _is_config_map(found: PassThroughObject | ObjectKey) -> bool:
    return (found.group, found.kind) == ("", "ConfigMap")


def _held_warning(config_map: PassThroughObject, holders: list[WorkloadKey], readers: list[str]) -> Problem:
    message = (
        f"ConfigMap {config_map.name} keeps its previous content under its plain name, which pods of "
        f"{first_few([workload_ref(key) for key in holders])} use. The change reaches "
        f"{first_few(readers) if readers else 'other readers of that name'} when it is rolled out there"
    )
    return Problem(file=f"{config_map.folder}/{config_map.filename}", code="CONFIG_HELD", message=message)


def _immutable_warning(config_map: PassThroughObject) -> Problem:
    message = (
        f"ConfigMap {config_map.name} is immutable, so its plain name keeps the previous content. "
        "Workloads get the change as a copy. For other readers to get it, rename the ConfigMap"
    )
    return Problem(file=f"{config_map.folder}/{config_map.filename}", code="CONFIG_HELD", message=message)
