"""An in-memory output branch that exposes the files of every commit."""

from dataclasses import dataclass
from typing import cast

from gitops_rollout.preview.simulate.repository import (
    SERVICE_COMMITTER,
    USER_COMMITTER,
    Changes,
    Files,
    MemoryRepository,
    apply_changes,
)

__all__ = ["Changes", "Files", "MemoryBranch", "apply_changes"]


@dataclass
class MemoryBranch(MemoryRepository):
    """An in-memory branch. `commit` commits as a user, and `publish` as the service."""

    committer: str = USER_COMMITTER

    def publish(self, changes: Changes) -> str:
        """Commit as the service."""
        self.committer = SERVICE_COMMITTER
        commit = self.commit(changes)
        self.committer = USER_COMMITTER
        return commit

    @property
    def versions(self) -> list[dict[str, bytes]]:
        """The files of every commit, oldest first. Clear `trees` after modifying any of them."""
        return [cast("dict[str, bytes]", self.files_at(commit)) for commit in self.ancestry(self.head)][::-1]
