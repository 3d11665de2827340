"""Repository wrappers that never push, for the dry-run passes of `plan`, `status` and merge previews."""

from collections.abc import Mapping, Sequence

from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.infra.git.signing import SigningRepository
from gitops_rollout.infra.ports import RefUpdate, Repository


class DryRunRepository(DelegatingRepository):
    """Reads from the wrapped repository and discards pushes. Commits are not signed, as they stay local."""

    def __init__(self, repository: Repository) -> None:
        super().__init__(repository.behind if isinstance(repository, SigningRepository) else repository)

    def push(self, updates: Sequence[RefUpdate]) -> None:
        """Discard the updates."""


class PinnedRepository(DryRunRepository):
    """A dry-run repository whose only ref points to a local commit, such as a pull request's test merge."""

    def __init__(self, repository: Repository, ref: str, commit: str) -> None:
        super().__init__(repository)
        self._ref, self._commit = ref, commit

    def refs(self, *patterns: str) -> Mapping[str, str]:
        return {self._ref: self._commit} if self._ref in patterns else {}

    def fetch(self, refs: Mapping[str, str]) -> None:
        """Do nothing: the commit is already in the clone."""
