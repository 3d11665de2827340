"""Decide which kustomizations are roots, that is, built on their own.

A kustomization is not a root if another one includes it, if it is a Component, or if it is unlisted. It is
unlisted if no root includes it although it is not meant to stand alone:

- another kustomization has an entry for it that is commented out, or
- it has lost its last reference (see `dropped`), or
- it is below another kustomization, or
- it is inside a folder `base` or `bases`, from which an overlay includes other folders.

Building such a folder would start a second copy of a workload that was just switched off. The last three
rules do not apply to a folder that `source.paths` names, since it is meant to stand alone.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.source.file_discovery import is_within, parent_folder
from gitops_rollout.source.kustomize.kustomization_file import Kustomization

_BASE_FOLDERS = ("base", "bases")
_LIST = "List it in a kustomization, or remove it"
_STAND_ALONE = "List it in a kustomization, add it to source.paths to build it on its own, or remove it"
_UNCOMMENT = (
    "Restore that entry, or remove the folder. To build it on its own, delete the comment and add it to "
    "source.paths"
)


@dataclass(frozen=True, slots=True)
class Roots:
    """The kustomization folders below the configured paths, by role."""

    roots: tuple[str, ...]
    included: frozenset[str]
    """The roots and all that they include."""
    unlisted: Mapping[str, str]
    """The folders that no root includes, each with the reason and the remedy."""
    cyclic: tuple[str, ...]
    """The folders in or behind a cycle of includes that no root leads to."""


def select_roots(
    folders: Mapping[str, object],
    parsed: Mapping[str, Kustomization],
    includes: Mapping[str, Collection[str]],
    named: Collection[str] = (),
    dropped: Collection[str] = (),
) -> Roots:
    """Select the roots among `folders`. `includes` also covers the folders outside that these lead to."""
    # kustomize refuses to include a folder above, so such an entry does not turn that folder into a base.
    edges = [
        (folder, base)
        for folder, bases in includes.items()
        for base in bases
        if base != folder and not is_within(folder, {base: None})
    ]
    bases = {base for _, base in edges}
    dependent = dict.fromkeys(dropped, f"no kustomization lists it any more. {_STAND_ALONE}")
    dependent.update(_find_dependent(folders, parsed, edges, named))
    roots = tuple(sorted(folders.keys() - bases - dependent.keys()))
    included = find_reachable(includes, roots)
    unlisted = {
        folder: dependent.get(folder, f"only unlisted folders include it. {_LIST}")
        for folder in sorted((find_reachable(includes, dependent) - included) & folders.keys())
    }
    return Roots(roots, included, unlisted, tuple(sorted(folders.keys() - included - unlisted.keys())))


def _find_dependent(
    folders: Mapping[str, object],
    parsed: Mapping[str, Kustomization],
    edges: Iterable[tuple[str, str]],
    named: Collection[str],
) -> Iterator[tuple[str, str]]:
    """Yield (folder, reason) for each folder that is built only if another includes it. The last one wins."""
    base_folders = {
        base_folder: None
        for overlay, base in edges
        for base_folder in _base_folders_above(base)
        if not is_within(overlay, {base_folder: None})
    }
    for folder in folders:
        if folder not in named and is_within(folder, base_folders):
            yield folder, f"it is among the bases, and no overlay lists it. {_STAND_ALONE}"
        if folder not in named and is_within(folder, folders):
            yield folder, f"it is below another kustomization, and none lists it. {_STAND_ALONE}"
        if folder in parsed and parsed[folder].is_component:
            yield folder, f"no kustomization lists this component. {_LIST}"
    for folder, kustomization in parsed.items():
        for path in kustomization.commented_paths:
            if path in folders and path != folder and not is_within(folder, {path: None}):
                yield path, f"the kustomization in {folder or '.'} has it commented out. {_UNCOMMENT}"


def _base_folders_above(path: str) -> Iterator[str]:
    while path := parent_folder(path):
        if path.rpartition("/")[2] in _BASE_FOLDERS:
            yield path


def find_reachable(includes: Mapping[str, Collection[str]], starts: Iterable[str]) -> frozenset[str]:
    """Return the folders that are reachable from `starts`, including those."""
    reached: set[str] = set()
    waiting = [*starts]
    while waiting:
        folder = waiting.pop()
        if folder not in reached:
            reached.add(folder)
            waiting += includes.get(folder, ())
    return frozenset(reached)
