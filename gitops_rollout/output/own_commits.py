"""Determine which workload folders are untouched since the service's last commit.

If a user restores an older version of a whole folder, its checksums are all valid, and only the branch's
first-parent history shows that it is outdated. Everything before the service's last commit was checked when
that commit was made, so only folders that changed after it need their history read. The exception is a commit
of an urgent pass that left changes by others unread. It has `PARTIAL_TRAILER`.

The service's commits are recognised by their committer, which can be forged. The name is only used to trigger
extra checks: a commit with a forged committer still has to pass the checksums.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import cached_property

from gitops_rollout.infra.ports import Repository

PARTIAL_TRAILER = "Other-Workloads: Unchecked"
_SHORT_SEARCH, _LONG_SEARCH = 20, 10_000
"""How many commits are searched for the service's last one: first a few, then many.

If it is not found, every folder is treated as changed.
"""


@dataclass(frozen=True)
class OwnCommits:
    """Finds the service's own commits on the output branch, up to `head` and below `root`."""

    repository: Repository
    root: str
    committer: str
    """The service's committer identity."""
    head: str | None

    def is_own_commit(self, commit: str) -> bool:
        """Return whether the service is the committer of `commit`."""
        return self.repository.info(commit).committer == self.committer

    def is_untouched(self, folder: str) -> bool:
        """Return whether a workload's folder is untouched since the service's last commit.

        A change that was later reverted counts as touching it.
        """
        return self._changed_folders is not None and folder not in self._changed_folders

    def are_others_untouched(self, folders: Collection[str]) -> bool:
        """Return whether nothing but these folders was touched since the service's last commit."""
        return self._changed_folders is not None and self._changed_folders.issubset(folders)

    @cached_property
    def _changed_folders(self) -> frozenset[str] | None:
        """Return the workload folders touched since the service's last commit; None if unknown."""
        if self._commits_since_own is None:
            return None
        # Workload folders are at ROOT/NAMESPACE/NAME. Find the namespaces that differ, then the folders in
        # them.
        namespaces = (
            (commit, path)
            for commit in self._commits_since_own
            for path in self._differing_entries(commit, self.root)
        )
        return frozenset(
            path for commit, namespace in namespaces for path in self._differing_entries(commit, namespace)
        )

    def _differing_entries(self, commit: str, folder: str) -> set[str]:
        """Return the entries of a folder that differ between `commit` and the head."""
        sides = (
            self.repository.folder(side_commit, folder)
            for side_commit in (commit, self.head)
            if side_commit is not None
        )
        then, now = ({(entry.path, entry.mode, entry.oid) for entry in side} for side in sides)
        return {path for path, _, _ in then ^ now}

    @cached_property
    def _commits_since_own(self) -> tuple[str, ...] | None:
        """Return the commits to compare with the head, back to the service's last one.

        Return None if that commit is not found. Other pipelines may write to the same branch under other
        roots, with the same committer, so only a commit that changes this root counts.
        """
        commits: list[str] = []
        for commit in self._commits_changing_root():
            info = self.repository.info(commit)
            parent = info.parents[0] if info.parents else None
            changes = self._root_tree(parent) != self._root_tree(commit)
            if (
                changes
                and info.committer == self.committer
                and PARTIAL_TRAILER not in info.message.splitlines()
            ):
                return tuple(commits)
            if changes and parent is not None:
                commits.append(parent)
        return None

    def _commits_changing_root(self) -> Iterator[str]:
        """Yield the head, then the commits that change the root, newest first.

        The head is nearly always the service's own commit, so it comes first. For the rest, one Git command
        is much faster than reading commit by commit.
        """
        if self.head is None:
            return
        yield self.head
        done: tuple[str, ...] = (self.head,)
        for limit in (_SHORT_SEARCH, _LONG_SEARCH):
            listed = self.repository.changed_on_first_parent(self.head, self.root, limit)
            yield from (commit for commit in listed if commit not in done)
            done = (self.head, *listed)

    def _root_tree(self, commit: str | None) -> str | None:
        return self.repository.tree(commit, self.root) if commit is not None else None
