"""Open a pipeline's output branch for reading its history.

`OutputHistory` pins the branch to one commit, so that a workload's revisions, events and timeline are all
read from the same state while passes continue. Nothing here writes to the branch.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from gitops_rollout.api.errors import Refused
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.controller_version import ControllerVersions
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.listing import Output, read_workload_kind
from gitops_rollout.output.own_commits import OwnCommits
from gitops_rollout.output.published_state import read_published_state
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.rollout_file import NAME
from gitops_rollout.service.pipeline.connections import (
    commit_identity,
    open_output_for_reading,
    pipeline_cache_folder,
)
from gitops_rollout.service.pipeline.runner import PipelineRunner
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import kinds_of, workload_ref


@dataclass(frozen=True, slots=True)
class OutputHistory:
    """A read-only view of a pipeline's output branch up to the commit `head`."""

    output: Repository
    root: str
    head: str
    kinds: Mapping[str, Kind]
    committer: str
    """The service's committer identity."""

    def location_of(self, key: WorkloadKey) -> WorkloadLocation | None:
        """Return the location of a workload's folder, or None if its kind is unknown."""
        kind = self.kinds.get(key.kind)
        return WorkloadLocation(self.output, self.root, key, kind) if kind is not None else None


def fetch_output_history(runner: PipelineRunner) -> OutputHistory | None:
    """Fetch a pipeline's output branch and return a view of its head; None if it does not exist."""
    branch = f"refs/heads/{runner.pipeline.output.branch}"
    refs = runner.output.refs(branch)
    if branch not in refs:
        return None
    runner.output.fetch(refs)
    return OutputHistory(
        runner.output, runner.pipeline.output.root, refs[branch], runner.kinds, runner.committer
    )


@contextmanager
def open_output_history(settings: Settings, pipeline: Pipeline, head: str) -> Iterator[OutputHistory]:
    """Open a view of the output branch at `head` in a separate clone, which running passes do not use."""
    kinds = {kind.kind: kind for kind in kinds_of(with_detected_version(settings, pipeline)).values()}
    with open_output_for_reading(settings, pipeline, head) as output:
        yield OutputHistory(output, pipeline.output.root, head, kinds, str(commit_identity(settings)))


def with_detected_version(settings: Settings, pipeline: Pipeline) -> Pipeline:
    """Return the pipeline with the controller version that its passes found in the cluster."""
    versions = ControllerVersions.read(pipeline_cache_folder(settings, pipeline) / "controllers.json")
    return versions.with_detected_version(pipeline)


def read_recorded_workload(history: OutputHistory, key: WorkloadKey) -> PublishedState | None:
    """Read a workload's rollout file and revisions; None if the workload is not published.

    Raises Refused if it has a rollout file that cannot be trusted.
    """
    location = history.location_of(key)
    if location is None:
        return None
    published = read_published_state(
        location,
        history.head,
        None,
        OwnCommits(history.output, history.root, history.committer, history.head),
    )
    if isinstance(published, Problem):
        raise Refused(f"{workload_ref(key)}: {published}")
    return published if isinstance(published, PublishedState) else None


def list_deleted_workloads(output: Repository, root: str, head: str, name: str) -> dict[WorkloadKey, str]:
    """Return the workloads of this name that are no longer published, each with its last commit."""
    deleted = {}
    for path, commit in output.removed_on_first_parent(head, root, NAME).items():
        namespace, _, rest = path.removeprefix(f"{root}/" if root else "").partition("/")
        if rest == f"{name}/{NAME}" and output.tree(head, path) is None:
            last = output.info(commit).parents[0]
            if kind := read_workload_kind(Output(output, last, root), namespace, name):
                deleted[WorkloadKey(namespace, kind, name)] = last
    return deleted
