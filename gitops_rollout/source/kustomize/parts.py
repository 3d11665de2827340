"""Split a root that lists many folders into parts, so that a change to one folder rebuilds only its part.

A part is the root with a share of its `resources`. Together the parts give the same objects as the root, if
the root treats each object on its own and no part refers to an object that another part renames. The first
is decided here; `independence` checks the second on the results.
"""

from collections.abc import Mapping
from dataclasses import replace
from zlib import crc32

from gitops_rollout.api.json_values import Json, sequence
from gitops_rollout.source.kustomize.kustomization_file import Kustomization

type Part = Mapping[str, Kustomization]
"""The kustomizations, by folder, that a part replaces with shortened ones."""

_MIN_FOLDERS = 8
_PART_SIZE = 4
_PER_OBJECT_FIELDS = frozenset(
    {"apiversion", "kind", "metadata", "resources", "buildmetadata", "sortoptions"}
    | {"commonannotations", "commonlabels", "images", "labels", "nameprefix", "namespace", "namesuffix"}
)
_BUILD_WIDE_FIELDS = frozenset({"configurations", "crds", "openapi", "vars"})
"""Fields that affect the whole build, in whichever of its kustomizations they are written."""


def split_root(root: Kustomization, included: Mapping[str, Kustomization]) -> list[Part]:
    """Split a root, given all kustomizations of its build by folder. Return no parts if it stays whole."""
    if len(included) <= _MIN_FOLDERS or any(
        kustomization.fields & _BUILD_WIDE_FIELDS for kustomization in included.values()
    ):
        return []
    return _split(root, included, {root.folder}, depth=4)


def _split(
    kustomization: Kustomization, included: Mapping[str, Kustomization], visited: set[str], depth: int
) -> list[Part]:
    names = sequence(kustomization.value.get("resources"))
    is_plain_list = kustomization.fields <= _PER_OBJECT_FIELDS and not kustomization.is_component
    if not depth or not is_plain_list or len(names) != len(kustomization.resource_paths):
        return []
    parts: list[Part] = []
    unsplit = []
    for name, path in zip(names, kustomization.resource_paths, strict=True):
        inner_parts = []
        if path in included and path not in visited:
            visited.add(path)
            inner_parts = _split(included[path], included, visited, depth - 1)
        parts += [{**inner, **_shorten(kustomization, [(name, path)])} for inner in inner_parts]
        unsplit += [] if inner_parts else [(name, path)]
    # Entries are grouped by a hash into a power of two of parts, so that adding one rarely moves the others.
    folders = sum(path in included for _, path in unsplit)
    mask = (1 << (folders // _PART_SIZE).bit_length()) - 1 if folders >= _MIN_FOLDERS else 0
    groups: dict[int, list[tuple[Json, str]]] = {}
    for name, path in unsplit:
        groups.setdefault(crc32(path.encode()) & mask, []).append((name, path))
    parts += [_shorten(kustomization, group) for _, group in sorted(groups.items())]
    return parts if len(parts) > 1 else []


def _shorten(kustomization: Kustomization, entries: list[tuple[Json, str]]) -> Part:
    value = {**kustomization.value, "resources": [name for name, _ in entries]}
    paths = tuple(path for _, path in entries)
    return {kustomization.folder: replace(kustomization, value=value, resource_paths=paths)}
