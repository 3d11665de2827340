"""Find the *dropped* folders: those that would be roots only because they have lost their last reference.

Built without its overlay, such a folder would start a second copy of a workload that was just switched off.
One commit cannot tell it from a folder that stands alone, so it is compared with an earlier commit.
"""

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass

from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.kustomize.folders import Kustomizations
from gitops_rollout.source.parsed_source import ObjectKey


@dataclass(frozen=True, slots=True)
class Layout:
    """The kustomizations of one commit, with the parser that builds them."""

    parser: CachedParser
    kustomizations: Kustomizations

    @property
    def unnamed_roots(self) -> set[str]:
        """The roots that `source.paths` does not name. Only these can be dropped."""
        return set(self.kustomizations.selection.roots).difference(self.kustomizations.named)

    def tree(self, folder: str) -> str | None:
        return self.kustomizations.repository.tree(self.kustomizations.commit, folder)

    def build_keys(self, roots: Iterable[str]) -> set[ObjectKey]:
        """Build some roots, and return the keys of their objects."""
        keys: set[ObjectKey] = set()
        for root in self.kustomizations.collect_all(roots)[0]:
            for build in self.parser.parse_root(self.kustomizations, root):
                items = build.parsed_file.items
                keys.update(ObjectKey(item.namespace, item.group, item.kind, item.name) for item in items)
        return keys


def find_dropped(
    before: Layout,
    after: Layout,
    published: Collection[tuple[str, str]] = (),
    former_path: Callable[[str], str] = str,
) -> frozenset[str]:
    """Return the roots of `after` that are dropped.

    `published` has the namespace and name of each published workload. `former_path` translates a path of
    `after` if the two layouts are in different folders.
    """
    old = before.kustomizations
    bases = old.entries.keys() - set(old.selection.roots)
    remaining = set(map(former_path, after.kustomizations.entries))
    moved_bases = {before.tree(base): base for base in bases - remaining}
    dropped = set()
    for root in after.unnamed_roots:
        former = former_path(root)
        if former not in old.entries:
            former = moved_bases.get(after.tree(root), former)
        if former not in bases:
            continue
        overlays = {overlay for overlay in old.selection.roots if former in old.included_by(overlay)}
        keys = after.build_keys([root])
        workloads = {key for key in keys if key.kind in after.parser.options.kind_names}
        added = (workloads or keys) - before.build_keys(overlays)
        if added:
            # Workloads that are still published return to their folder, as when a mistake is reverted.
            stands_alone = all((key.namespace, key.name) in published for key in added)
        else:
            # Deleting a kustomization that only listed folders switches none of them off.
            stands_alone = bool(keys) and overlays.isdisjoint(remaining)
        if not stands_alone:
            dropped.add(root)
    return frozenset(dropped)
