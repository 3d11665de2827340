"""Make the content of ConfigMaps part of a revision, by pointing a spec's references at copies.

A copy is named by its content, so a changed ConfigMap becomes a changed pod template. Everything else, from
the revision's identity to the pods that restart, then follows as it does for a new image.

Renaming a reference restarts pods. A revision that began under the plain name therefore keeps it until the
content changes. Within one revision, all references to a ConfigMap have the same name.

Content is compared only in the keys that pods can read. A copy still holds every key, and is named by all of
them, so its other keys may be out of date.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.config_maps import (
    ConfigMapContent,
    ConfigMapStatus,
    ConfigMapVersion,
    ReadableKeys,
    SourceConfigMap,
    build_version,
    look_alike,
)
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.workloads.changes.references import (
    find_config_maps,
    find_readable_keys,
    rename_config_maps,
)
from gitops_rollout.workloads.revisions.record import Revision, copy_names

FindConfigMap = Callable[[str], SourceConfigMap]
"""Looks up a ConfigMap of the workload's namespace in the source, by name."""


@dataclass(frozen=True, slots=True)
class PlainUse:
    """How a workload's pods use a ConfigMap under its plain name."""

    pinned: ConfigMapContent | None = None
    """Its content, if a revision has recorded it."""
    keys: ReadableKeys = None


PlainNames = Mapping[str, PlainUse]


def bind_config_maps(spec: Spec, find: FindConfigMap, earlier: Sequence[Revision | Spec] = ()) -> Spec:
    """Return a spec of the source, *bound*: with its ConfigMap versions chosen and its references renamed.

    A ConfigMap keeps the name that it has in the first of `earlier` that uses it, unless its content differs.
    """
    versions = tuple(_choose_versions(spec, find, earlier))
    text = rename_config_maps(spec.text, spec.key.namespace, copy_names(versions))
    return replace(spec, text=text, config_maps=versions)


def _choose_versions(
    spec: Spec, find: FindConfigMap, earlier: Sequence[Revision | Spec]
) -> Iterator[ConfigMapVersion]:
    # None stands for a plain name whose content is the source's.
    known: dict[str, ConfigMapVersion | None] = {}
    for revision in reversed(earlier):
        known |= dict.fromkeys(find_config_maps(revision.text, spec.key.namespace))
        known |= {version.name: version for version in revision.config_maps}
    for name, optional in find_config_maps(spec.text, spec.key.namespace).items():
        found, version = find(name), known.get(name)
        keys = find_readable_keys(spec.text, spec.key.namespace, name) if version is not None else None
        if found.status is ConfigMapStatus.VERSIONED and found.content is not None:
            if version is not None and look_alike(version.content, found.content, keys):
                yield version
            elif version is not None or name not in known:
                yield build_version(spec.key.name, name, found.content)
        elif version is not None and found.status is not ConfigMapStatus.UNVERSIONED:
            # Pods keep the last content, unless they can do without it: an empty copy is the same to them.
            can_go = found.status is ConfigMapStatus.ABSENT and optional and version.uses_copy
            empty = build_version(spec.key.name, name, ConfigMapContent())
            yield empty if can_go and not look_alike(version.content, empty.content, keys) else version


def plain_config_maps(key: WorkloadKey, revision: Revision | Spec) -> Mapping[str, ConfigMapContent | None]:
    """Return the ConfigMaps that a revision uses under their plain names, with any recorded content."""
    copies = set(copy_names(revision.config_maps).values())
    recorded = {version.name: version.content for version in revision.config_maps}
    return {
        name: recorded.get(name)
        for name in find_config_maps(revision.text, key.namespace)
        if name not in copies
    }


def plain_names_in(key: WorkloadKey, revisions: Iterable[Revision]) -> Mapping[str, ConfigMapContent | None]:
    """Return the ConfigMaps that any of these revisions uses under their plain names."""
    names: dict[str, ConfigMapContent | None] = {}
    for revision in revisions:
        for name, content in plain_config_maps(key, revision).items():
            names[name] = content or names.get(name)
    return names


def plain_uses_in(key: WorkloadKey, revisions: Sequence[Revision]) -> PlainNames:
    """Return `plain_names_in` with the keys that any of these revisions can read."""
    texts: Json = [revision.text for revision in revisions]
    return {
        name: PlainUse(pinned, find_readable_keys(texts, key.namespace, name))
        for name, pinned in plain_names_in(key, revisions).items()
    }
