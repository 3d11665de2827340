"""Find the source commit that caused a rollout. A pass records only the head that it read."""

from collections.abc import Callable
from dataclasses import dataclass

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.revision.references import find_config_maps
from gitops_rollout.ports import Forge, Repository
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.parsed_source import Source

_MAX_COMMITS = 10


@dataclass(frozen=True, slots=True)
class ResultSource:
    """The source repository, and the way to its pull requests."""

    repository: Repository
    read: Callable[[str], Source]
    connect: Callable[[], Forge]
    versions_config_maps: bool
    expects_comments: bool
    """Whether the settings ask for comments there. Otherwise the token need not be allowed to write any."""

    def find_cause(self, key: WorkloadKey, commit: str) -> str:
        """Return the last commit up to `commit` that changed a workload's pods; empty if none is near."""
        if not commit or not self.repository.has(commit):
            return ""
        wanted = self._pod_inputs(key, commit)
        for _ in range(_MAX_COMMITS):
            parents = self.repository.info(commit).parents
            if not parents or self._pod_inputs(key, parents[0]) != wanted:
                return commit
            commit = parents[0]
        return ""

    def _pod_inputs(self, key: WorkloadKey, commit: str) -> object:
        source = self.read(commit)
        if key not in source.specs:
            return None
        text = source.specs[key].text
        names = sorted(find_config_maps(text, key.namespace)) if self.versions_config_maps else []
        return text, [find_config_map(source, key.namespace, name) for name in names]
