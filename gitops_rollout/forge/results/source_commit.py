"""Find the source commit that caused a rollout."""

from collections.abc import Callable
from dataclasses import dataclass, field

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.infra.ports import Forge, Repository
from gitops_rollout.source.change_search import ChangeSearch
from gitops_rollout.source.parsed_source import Source


@dataclass(frozen=True, slots=True)
class ResultSource:
    """The source repository, and the way to its pull requests."""

    repository: Repository
    read: Callable[[str], Source]
    connect: Callable[[], Forge]
    versions_config_maps: bool
    expects_comments: bool
    """Whether the settings ask for comments there. Otherwise the token need not be allowed to write any."""
    _searches: dict[str, ChangeSearch] = field(default_factory=dict, init=False)
    """The latest search, by its head. The workloads of a group share it."""

    def find_cause(self, key: WorkloadKey, commit: str) -> str:
        """Return the commit that landed the revision which a workload has at `commit`; empty if unknown."""
        if not commit or not self.repository.has(commit):
            return ""
        if commit not in self._searches:
            self._searches.clear()
            self._searches[commit] = ChangeSearch(
                self.repository, self.read, self.read(commit), self.versions_config_maps
            )
        return self._searches[commit].find_landing(key)
