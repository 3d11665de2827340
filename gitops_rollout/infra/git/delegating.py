"""Base class for repository wrappers, which override only the methods that they change."""

from collections.abc import Iterator, Mapping, Sequence

from gitops_rollout.infra.ports import CommitInfo, Content, Entry, NewCommit, RefUpdate, Repository


class DelegatingRepository:
    """Forwards every Repository method to the wrapped repository, `behind`."""

    def __init__(self, repository: Repository) -> None:
        self.behind = repository

    def refs(self, *patterns: str) -> Mapping[str, str]:
        return self.behind.refs(*patterns)

    def fetch(self, refs: Mapping[str, str]) -> None:
        self.behind.fetch(refs)

    def info(self, commit: str) -> CommitInfo:
        return self.behind.info(commit)

    def tree(self, commit: str, path: str = "") -> str | None:
        return self.behind.tree(commit, path)

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        return self.behind.folder(commit, path)

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        return self.behind.walk(commit, path)

    def blob(self, oid: str) -> bytes:
        return self.behind.blob(oid)

    def read(self, commit: str, path: str) -> bytes | None:
        return self.behind.read(commit, path)

    def changed_on_first_parent(self, head: str, path: str, most: int) -> tuple[str, ...]:
        return self.behind.changed_on_first_parent(head, path, most)

    def removed_on_first_parent(self, head: str, path: str, name: str) -> Mapping[str, str]:
        return self.behind.removed_on_first_parent(head, path, name)

    def has(self, commit: str) -> bool:
        return self.behind.has(commit)

    def is_ancestor(self, old: str, new: str) -> bool:
        return self.behind.is_ancestor(old, new)

    def store(self, content: bytes) -> Content:
        return self.behind.store(content)

    def write(self, commit: NewCommit) -> str:
        return self.behind.write(commit)

    def write_each(self, commits: Sequence[NewCommit]) -> tuple[str, ...]:
        return self.behind.write_each(commits)

    def push(self, updates: Sequence[RefUpdate]) -> None:
        self.behind.push(updates)

    def close(self) -> None:
        self.behind.close()
