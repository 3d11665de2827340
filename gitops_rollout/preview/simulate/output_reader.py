"""Read the simulated output branch with the production code, and cache the results."""

from dataclasses import dataclass, field, replace

from gitops_rollout.api.problems import Problem
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import Unpublished, read_published_state, recover_after_rewind
from gitops_rollout.output.workload_folder import FolderAtCommit, WorkloadLocation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.preview.simulate.repository import SERVICE_COMMITTER


@dataclass(frozen=True, slots=True)
class CachedLocation(WorkloadLocation):
    """A `WorkloadLocation` that caches what it reads, which is safe because commits are immutable."""

    folder_cache: dict[str, FolderAtCommit] = field(default_factory=dict)
    """The parsed folder by tree ID."""
    state_cache: dict[str, PublishedState | Unpublished | Problem] = field(default_factory=dict)

    def version(self, commit: str) -> FolderAtCommit:
        """Read the folder at a commit. Identical folders in different commits are parsed once."""
        tree = self.repository.tree(commit, self.folder) or ""
        if tree not in self.folder_cache:
            self.folder_cache[tree] = WorkloadLocation.version(self, commit)
        cached = self.folder_cache[tree]
        return cached if cached.commit == commit else replace(cached, commit=commit)

    def published_state(
        self, commit: str | None, head_before_rewind: str | None = None
    ) -> PublishedState | Unpublished | Problem:
        """Read the state on the output branch that a plan starts from."""
        if commit is None:
            return Unpublished()
        if commit not in self.state_cache:
            removed = self.repository.removed_on_first_parent(commit, self.root, NAME)
            own_commits = OwnCommits(self.repository, self.root, SERVICE_COMMITTER, commit)
            self.state_cache[commit] = read_published_state(
                self, commit, removed.get(f"{self.folder}/{NAME}"), own_commits
            )
        published = self.state_cache[commit]
        return (
            published
            if head_before_rewind is None or isinstance(published, Problem)
            else recover_after_rewind(self, published, head_before_rewind, commit)
        )
