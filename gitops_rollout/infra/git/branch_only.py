"""A repository wrapper for CLI commands that update the output branch but must not touch gate branches."""

from collections.abc import Sequence

from gitops_rollout.infra.git.delegating import DelegatingRepository
from gitops_rollout.infra.ports import RefUpdate, Repository


class BranchOnly(DelegatingRepository):
    """Pushes one branch and withholds the updates of all other refs.

    When a branch is deleted, forges close its pull request in the name of the user who deleted it, which
    would look like a decline. A gate that is left behind can no longer be merged, and the service's next pass
    replaces it.
    """

    def __init__(self, repository: Repository, branch: str) -> None:
        super().__init__(repository)
        self._ref = f"refs/heads/{branch}"
        self.withheld: Sequence[RefUpdate] = ()
        """The other updates of the last push that had any."""

    def push(self, updates: Sequence[RefUpdate]) -> None:
        self.withheld = [update for update in updates if update.ref != self._ref] or self.withheld
        if allowed := [update for update in updates if update.ref == self._ref]:
            self.behind.push(allowed)
