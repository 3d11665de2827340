"""The context that the renderers of a workload's folder share."""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.model import State
from gitops_rollout.workloads.protocol import Kind


@dataclass(frozen=True, slots=True)
class RenderContext:
    """The workload being rendered, and its currently published files."""

    key: WorkloadKey
    kind: Kind
    published_files: Mapping[str, bytes]
    """The published files, by path relative to the workload's folder."""
    stale_paths: frozenset[str] = frozenset()
    """Object files that must get a new sequence number even if their content is unchanged."""
    revisions_verified: bool = False
    """Whether the published revision files are known to be correct, so that they need not be parsed."""

    def reusable_file(self, path: str) -> bytes | None:
        """Return the published file of an object, or None if its sequence number may not be reused."""
        return None if path in self.stale_paths else self.published_files.get(path)

    def for_strategy_of(self, state: State) -> RenderContext:
        """Return a copy whose `kind` is specialised for the rollout strategy of `state`."""
        return replace(self, kind=self.kind.under(state.strategy))
