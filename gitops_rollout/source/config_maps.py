"""Read the ConfigMaps that workloads use from a `Source`.

A ConfigMap that is deleted while a spec names it keeps its last content. If every reference is `optional`,
adding it is gated, and deleting it rolls out an empty copy to pods that use a copy. An invalid or unreadable
one keeps the workload on its last accepted spec, so a new image never gets old settings. ConfigMaps from
kustomize's `configMapGenerator` are versioned too, so that a rollback works after the old name has left the
source.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from gitops_rollout.api.config_maps import (
    VERSIONED_ANNOTATION,
    ConfigMapContent,
    ConfigMapStatus,
    SourceConfigMap,
    build_version,
    read_content,
)
from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.flux_variables import (
    list_open_variables,
)
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.spelling.choices import parse_flag
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.workloads.changes.references import find_config_maps
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps


def config_map_key(namespace: str, name: str) -> ObjectKey:
    return ObjectKey(namespace, "", "ConfigMap", name)


def find_config_map(source: Source, namespace: str, name: str) -> SourceConfigMap:
    """Look up a ConfigMap as `configMaps: Versioned` sees it. This parses it."""
    key = config_map_key(namespace, name)
    if key in source.refused_objects:
        return SourceConfigMap(ConfigMapStatus.REFUSED)
    if key not in source.passthrough:
        return SourceConfigMap(
            ConfigMapStatus.UNKNOWN if source.partly_unreadable else ConfigMapStatus.ABSENT
        )
    config_map = source.passthrough[key]
    found = classify_config_map(config_map.value)
    if found.problem is None:
        return found
    return SourceConfigMap(found.status, problem=found.problem.within(config_map.file, config_map.document))


def classify_config_map(manifest: Object) -> SourceConfigMap:
    """Decide whether a ConfigMap is versioned, and read its content."""
    if is_encrypted(manifest) or list_open_variables(manifest):
        return SourceConfigMap(ConfigMapStatus.UNVERSIONED)
    content = read_content(manifest)
    if parse_flag(at(manifest, "metadata", "annotations", VERSIONED_ANNOTATION)) is False:
        return SourceConfigMap(ConfigMapStatus.UNVERSIONED, None if isinstance(content, Problem) else content)
    if isinstance(content, Problem):
        return SourceConfigMap(ConfigMapStatus.REFUSED, problem=content)
    return SourceConfigMap(ConfigMapStatus.VERSIONED, content)


def bind_spec(source: Source, key: WorkloadKey, earlier: Sequence[Spec] = ()) -> Spec:
    """Return a workload's spec with copies of its ConfigMaps, as if only `earlier` had been published."""
    return bind_config_maps(source.specs[key], partial(find_config_map, source, key.namespace), earlier)


def bind_spec_pair(before: Source, after: Source, key: WorkloadKey) -> tuple[Spec, Spec]:
    """Return a workload's spec in two sources, with references that differ where a pass would rename them."""
    old = bind_spec(before, key)
    # Pods use the plain name of a ConfigMap that had opted out, or that was absent and optional.
    plain_versions = []
    for name, optional in find_config_maps(before.specs[key].text, key.namespace).items():
        was = find_config_map(before, key.namespace, name)
        if was.status is ConfigMapStatus.UNVERSIONED and was.content is not None:
            plain_versions.append(build_version(key.name, name, was.content, uses_copy=False))
        elif was.status is ConfigMapStatus.ABSENT and optional:
            plain_versions.append(build_version(key.name, name, ConfigMapContent(), uses_copy=False))
    find = partial(find_config_map, after, key.namespace)
    changed = [
        version for version in plain_versions if find(version.name).status is ConfigMapStatus.VERSIONED
    ]
    old = replace(old, config_maps=(*old.config_maps, *changed))
    return old, bind_config_maps(after.specs[key], find, [old])
