"""A repository wrapper for CLI commands that update the output branch but must not touch gate branches."""

from collections.abc import Sequence

from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.infra.ports import RefUpdate, Repository


class BranchOnly(DelegatingRepository):
    """Pushes one branch and drops updates of all other refs.

    When a branch is deleted, forges close its pull request in the name of the user who deleted it, which
    would look like a decline. A gate that is left behind can no longer be merged, and the service's next pass
    replaces it.
    """

    def __init__(self, repository: Repository, branch: str) -> None:
        super().__init__(repository)
        self._ref = f"refs/heads/{branch}"

    def push(self, updates: Sequence[RefUpdate]) -> None:
        if allowed := [update for update in updates if update.ref == self._ref]:
            self.behind.push(allowed)
