"""An in-memory Git repository for the simulator.

History is linear (first parents only), every commit stores all of its files, and refs move by
compare-and-swap. Commits are never changed or removed, so anything read from one may be cached.
"""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from fnmatch import fnmatchcase

from gitops_rollout.api.errors import PushRejected
from gitops_rollout.infra.ports import FOLDER, CommitInfo, Content, Entry, NewCommit, RefUpdate, Repository

MAIN = "refs/heads/main"
SERVICE_COMMITTER = "gitops-rollout <gitops-rollout@localhost>"
USER_COMMITTER = "people <people@localhost>"
Files = Mapping[str, bytes]
Changes = Mapping[str, bytes | None]


def apply_changes(files: Files, changes: Mapping[str, Content | None]) -> dict[str, bytes]:
    """Return the files with the changes applied. A value of None deletes the file."""
    after = {**files, **changes}
    return {path: content for path, content in after.items() if isinstance(content, bytes)}


@dataclass(frozen=True, slots=True)
class Commit:
    """A commit with all of its files. `depth` is the number of its ancestors."""

    parent: str | None
    files: Files
    committer: str
    message: str
    date: int
    depth: int

    @property
    def subject(self) -> str:
        """Return the first line of the message."""
        return self.message.partition("\n")[0]


@dataclass
class MemoryRepository(Repository):
    """Implements the `Repository` port in memory."""

    committer: str = SERVICE_COMMITTER
    """The committer of new commits."""
    commits: dict[str, Commit] = field(default_factory=dict)
    ref_targets: dict[str, str] = field(default_factory=dict)
    """The commit that each ref points to."""
    _oids: dict[bytes, str] = field(default_factory=dict)
    _blobs: dict[str, bytes] = field(default_factory=dict)
    trees: dict[tuple[str, str], str | None] = field(default_factory=dict)
    """A cache of object IDs by commit and path."""

    @property
    def head(self) -> str | None:
        """Return the head of the main branch."""
        return self.ref_targets.get(MAIN)

    @property
    def files(self) -> Files:
        """Return the files at the head of the main branch."""
        return self.files_at(self.head)

    def files_at(self, commit: str | None) -> Files:
        """Return the files of a commit, or no files for None."""
        return self.commits[commit].files if commit is not None else {}

    def commit(self, changes: Changes, message: str = "change files\n", ref: str = MAIN) -> str:
        """Add a commit on top of a ref, move the ref, and return the commit's ID."""
        parent = self.ref_targets.get(ref)
        commit = self.write(NewCommit((parent,) if parent else (), changes, message, 0))
        self.ref_targets[ref] = commit
        return commit

    def ancestry(self, commit: str | None) -> Iterator[str]:
        """Yield a commit and its ancestors, newest first."""
        while commit is not None:
            yield commit
            commit = self.commits[commit].parent

    def commits_between(self, old: str | None, new: str | None) -> list[str]:
        """Return the commits after `old`, up to and including `new`, oldest first."""
        commits = []
        for commit in self.ancestry(new):
            if commit == old:
                break
            commits.append(commit)
        return commits[::-1]

    def tree(self, commit: str, path: str = "") -> str | None:
        if (commit, path) not in self.trees:
            files = self.commits[commit].files
            if path in files:
                oid = self._oid(files[path])
            else:
                start = len(path) + 1 if path else 0
                inside = ((name, raw) for name, raw in files.items() if _is_in(name, path))
                below = sorted((name[start:], self._oid(raw)) for name, raw in inside)
                oid = hashlib.sha1(repr(below).encode()).hexdigest() if below else ""  # noqa: S324
            self.trees[commit, path] = oid or None
        return self.trees[commit, path]

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        start = f"{path}/" if path else ""
        below = list(self.walk(commit, path))
        inner = sorted({start + entry.path[len(start) :].partition("/")[0] for entry in below})
        files = {entry.path: entry for entry in below}
        return tuple(
            files.get(name) or Entry(name, FOLDER, self._existing_tree(commit, name)) for name in inner
        )

    def _existing_tree(self, commit: str, path: str) -> str:
        tree = self.tree(commit, path)
        assert tree is not None  # noqa: S101  # a listed folder is never empty
        return tree

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        for name, raw in sorted(self.commits[commit].files.items()):
            if _is_in(name, path):
                yield Entry(name, "100644", self._oid(raw), len(raw))

    def blob(self, oid: str) -> bytes:
        return self._blobs[oid]

    def read(self, commit: str, path: str) -> bytes | None:
        return self.commits[commit].files.get(path)

    def refs(self, *patterns: str) -> Mapping[str, str]:
        return {
            ref: commit
            for ref, commit in self.ref_targets.items()
            if any(fnmatchcase(ref, pattern) for pattern in patterns)
        }

    def fetch(self, refs: Mapping[str, str]) -> None:
        """Do nothing: all commits are local."""

    def info(self, commit: str) -> CommitInfo:
        stored = self.commits[commit]
        parents = (stored.parent,) if stored.parent else ()
        tree = self.tree(commit) or ""
        return CommitInfo(
            commit, parents, tree, stored.committer, stored.committer, stored.date, stored.message
        )

    def changed_on_first_parent(self, head: str, path: str, most: int) -> tuple[str, ...]:
        commits: list[str] = []
        for commit in self.ancestry(head):
            parent = self.commits[commit].parent
            if self.tree(commit, path) != (self.tree(parent, path) if parent else None):
                commits.append(commit)
            if len(commits) == most:
                break
        return tuple(commits)

    def removed_on_first_parent(self, head: str, path: str, name: str) -> Mapping[str, str]:
        removed_in: dict[str, str] = {}
        for commit in self.ancestry(head):
            removed = self.files_at(self.commits[commit].parent).keys() - self.files_at(commit).keys()
            for file in removed:
                if file.endswith(f"/{name}") and _is_in(file, path):
                    removed_in.setdefault(file, commit)
        return removed_in

    def has(self, commit: str) -> bool:
        return commit in self.commits

    def is_ancestor(self, old: str, new: str) -> bool:
        return old in self.ancestry(new)

    def write(self, commit: NewCommit) -> str:
        parent = commit.parents[0] if commit.parents else None
        files = apply_changes(self.files_at(parent), commit.changes)
        depth = self.commits[parent].depth + 1 if parent else 0
        name = f"{len(self.commits):07x}"
        self.commits[name] = Commit(parent, files, self.committer, commit.message, commit.date, depth)
        return name

    def store(self, content: bytes) -> Content:
        return content

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        return tuple(self.write(commit) for commit in commits)

    def push(self, updates: Sequence[RefUpdate]) -> None:
        if any(self.ref_targets.get(update.ref) != update.old for update in updates):
            raise PushRejected("a ref has moved")
        for update in updates:
            if update.new is None:
                self.ref_targets.pop(update.ref, None)
            else:
                self.ref_targets[update.ref] = update.new

    def close(self) -> None:
        """Do nothing: there is no resource to release."""

    def _oid(self, raw: bytes) -> str:
        if raw not in self._oids:
            oid = hashlib.sha1(raw).hexdigest()  # noqa: S324  # an object ID, as in Git
            self._oids[raw], self._blobs[oid] = oid, raw
        return self._oids[raw]


def _is_in(name: str, folder: str) -> bool:
    return not folder or name.startswith(f"{folder}/")


@dataclass
class DeferredPushRepository(MemoryRepository):
    """A view of a repository that queues pushes in `waiting` instead of applying them.

    This lets the simulator run each push of a pass as a separate step.
    """

    waiting: list[RefUpdate] = field(default_factory=list)

    @classmethod
    def view_of(cls, branch: MemoryRepository) -> DeferredPushRepository:
        """Return a view that shares the commits and refs of `branch`."""
        return cls(
            SERVICE_COMMITTER, branch.commits, branch.ref_targets, branch._oids, branch._blobs, branch.trees
        )

    def push(self, updates: Sequence[RefUpdate]) -> None:
        self.waiting += updates
