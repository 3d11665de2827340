"""The output branch at one commit, read and never written."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from gitops_rollout.adapters.configured import identity, opened_output
from gitops_rollout.api.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.registry import kinds_of
from gitops_rollout.output.versions import Place
from gitops_rollout.ports import Repository
from gitops_rollout.wiring import Opened


@dataclass(frozen=True, slots=True)
class Past:
    """What a pipeline has published up to `head`. `us` is the committer that we write as."""

    output: Repository
    root: str
    head: str
    kinds: Mapping[str, Kind]
    us: str

    def place(self, key: WorkloadKey) -> Place | None:
        """Give where a workload stands, None for a kind that nobody knows."""
        kind = self.kinds.get(key.kind)
        return Place(self.output, self.root, key, kind) if kind is not None else None


def past(pipeline: Opened) -> Past | None:
    """Give what a pipeline has published until now, None where there is no output branch yet."""
    branch = f"refs/heads/{pipeline.pipeline.output.branch}"
    refs = pipeline.output.refs(branch)
    if branch not in refs:
        return None
    pipeline.output.fetch(refs)
    return Past(pipeline.output, pipeline.pipeline.output.root, refs[branch], pipeline.kinds, pipeline.us)


@contextmanager
def published(settings: Settings, pipeline: Pipeline, head: str) -> Iterator[Past]:
    """Read what a pipeline has published up to a commit, whatever its passes do meanwhile."""
    kinds = {kind.kind: kind for kind in kinds_of(pipeline).values()}
    with opened_output(settings, pipeline, head) as output:
        yield Past(output, pipeline.output.root, head, kinds, str(identity(settings)))
