"""Repositories that publish nothing: `plan`, `status` and what is said of a merge are passes over them."""

from collections.abc import Mapping, Sequence

from gitops_rollout.adapters.delegating import Delegating
from gitops_rollout.adapters.signed import Signed
from gitops_rollout.ports import RefUpdate, Repository


class Preview(Delegating):
    """Reads like the repository behind it; a push moves nothing, and what nobody gets needs no signature."""

    def __init__(self, repository: Repository) -> None:
        super().__init__(repository.behind if isinstance(repository, Signed) else repository)

    def push(self, updates: Sequence[RefUpdate]) -> None:
        """Publish nothing."""


class Merged(Preview):
    """Reads like the repository behind it, with its one branch at a commit that nobody has pushed."""

    def __init__(self, repository: Repository, ref: str, commit: str) -> None:
        super().__init__(repository)
        self._ref, self._commit = ref, commit

    def refs(self, *patterns: str) -> Mapping[str, str]:
        return {self._ref: self._commit} if self._ref in patterns else {}

    def fetch(self, refs: Mapping[str, str]) -> None:
        """It is here."""
