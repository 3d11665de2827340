"""Read another pipeline's source and output. Its cluster is never contacted, and nothing is planned."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial

from gitops_rollout.api.config_maps import ConfigMapVersion, look_alike
from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.semantics.canonical import forms_equal
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.attempts import AttemptRecord, read_attempts
from gitops_rollout.output.lineage import Lineage
from gitops_rollout.output.listing import Output
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.state.model import State
from gitops_rollout.source.config_maps import find_config_map
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.workloads.changes.references import find_readable_keys
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.changed_fields import FieldValues, read_revision
from gitops_rollout.workloads.revisions.config_maps import bind_config_maps, plain_config_maps
from gitops_rollout.workloads.revisions.record import Revision


@dataclass
class PipelineRecord:
    """One pipeline's repositories at their heads. Each source commit is read once."""

    name: str
    repository: Repository
    reader: SourceReader
    head: str
    output: Output
    versions_config_maps: bool = False
    _sources: dict[str, Source | None] = field(default_factory=dict, init=False)
    _ancestry: dict[tuple[str, str], bool] = field(default_factory=dict, init=False)
    _workloads: dict[WorkloadKey, WorkloadRecord] = field(default_factory=dict, init=False)

    @cached_property
    def source(self) -> Source:
        return self.reader.read(self.head)

    def is_ancestor(self, old: str, new: str) -> bool:
        """Return whether both source commits are known, and `new` contains `old`."""
        if (old, new) not in self._ancestry:
            are_known = all(commit and self.repository.has(commit) for commit in (old, new))
            self._ancestry[old, new] = are_known and (old == new or self.repository.is_ancestor(old, new))
        return self._ancestry[old, new]

    def contains(self, commit: str) -> bool:
        return self.is_ancestor(commit, self.head)

    def source_at(self, commit: str) -> Source | None:
        """Return None if the commit is not on the branch, or has none of the pipeline's folders."""
        if commit == self.head:
            return self.source
        if commit not in self._sources:
            try:
                self._sources[commit] = self.reader.read(commit) if self.contains(commit) else None
            except BadSettings:
                self._sources[commit] = None
        return self._sources[commit]

    def list_inputs(self, commit: str) -> set[str]:
        """Return the files and folders from which the pipeline's source is built."""
        builds = self.reader.list_builds(commit) if self.source_at(commit) is not None else ()
        return {*self.reader.paths, *(path for build in builds for path in build.inputs)}

    def workload(self, key: WorkloadKey) -> WorkloadRecord:
        if key not in self._workloads:
            self._workloads[key] = WorkloadRecord(self, key, self.kinds[key.kind])
        return self._workloads[key]

    @cached_property
    def kinds(self) -> Mapping[str, Kind]:
        return {kind.kind: kind for kind in self.reader.parser.options.kinds.values()}


@dataclass
class WorkloadRecord:
    """The specs and the rollouts of one workload."""

    pipeline: PipelineRecord
    key: WorkloadKey
    kind: Kind
    _revisions: dict[str, Revision | None] = field(default_factory=dict, init=False)

    @cached_property
    def _lineage(self) -> Lineage:
        """Cache the folder's commits: outside the reader's own root, Git has to search the whole branch."""
        output, cache = self.pipeline.output, self.pipeline.reader.parser.cache
        location = WorkloadLocation(output.repository, output.root, self.key, self.kind)
        name, tree = f"lineage/{self.pipeline.name}/{self.key}", output.tree(self.key) or ""
        stored_tree, *commits = (cache.get(name) or b"").decode().split(" ")
        if stored_tree == tree and commits and output.repository.has(commits[0]):
            return Lineage(location, output.head, tuple(commits))
        lineage = Lineage(location, output.head)
        cache.put(name, " ".join((tree, *lineage.commits)).encode())
        return lineage

    @cached_property
    def state(self) -> State | None:
        """The last readable state; None if the workload is not published."""
        if self.pipeline.output.tree(self.key) is None:
            return None
        return next((state for _, state in self._lineage.states()), None)

    def attempts_since(self, commit: str, earlier: int) -> Iterator[AttemptRecord]:
        """Yield the attempts, newest first, with up to `earlier` that had ended before a source commit."""
        for attempt in read_attempts(self._lineage):
            yield attempt
            ended_at = (attempt.after or attempt.last).accepted.commit
            if attempt.after is not None and not self.pipeline.is_ancestor(commit, ended_at):
                earlier -= 1
            if not earlier:
                return

    def find_commit_before(self, attempt: int) -> str:
        """Return the source commit that the workload had accepted before an attempt; empty if unknown."""
        states = (state for _, state in self._lineage.states() if state.attempt < attempt)
        return next((state.accepted.commit for state in states), "")

    def revision(self, name: str) -> Revision | None:
        """Read a revision, also if it has been pruned since."""
        if name not in self._revisions:
            lineage = self._lineage
            used = (commit for commit, state in lineage.states() if name in (state.offered, state.stable))
            self._revisions[name] = lineage.revision(name) or Lineage(
                lineage.location, next(used, None)
            ).revision(name)
        return self._revisions[name]

    def spec_at(self, commit: str) -> Spec | None:
        source = self.pipeline.source_at(commit)
        return source.specs.get(self.key) if source is not None else None

    def read_values(self, revision: Revision | Spec) -> FieldValues:
        """Read a revision. A ConfigMap that it does not record has the content of the last pass."""
        assumed: tuple[ConfigMapVersion, ...] = ()
        if None in plain_config_maps(self.key, revision).values():
            pipeline = self.pipeline
            state = self.state if pipeline.versions_config_maps else None
            seen = pipeline.source_at(state.accepted.commit) if state is not None else None
            assumed = self._bind(Spec(self.key, revision.text, {}), seen or pipeline.source).config_maps
        return read_revision(self.kind, self.key, revision, assumed)

    def values_at(self, commit: str) -> FieldValues | None:
        source, spec = self.pipeline.source_at(commit), self.spec_at(commit)
        if source is None or spec is None:
            return None
        return read_revision(self.kind, self.key, self._bind(spec, source))

    def _bind(self, spec: Spec, source: Source) -> Spec:
        return bind_config_maps(spec, partial(find_config_map, source, self.key.namespace))

    def asks_for(self, commit: str, revision: Revision) -> bool:
        """Return whether the workload has this revision in a source commit."""
        source, spec = self.pipeline.source_at(commit), self.spec_at(commit)
        if source is None or spec is None:
            return False
        if self.pipeline.versions_config_maps or revision.config_maps:
            spec = bind_config_maps(spec, partial(find_config_map, source, self.key.namespace), [revision])
        is_equal = forms_equal(self.kind.canonical(spec.text), self.kind.canonical(revision.text))
        return is_equal and not self._has_unseen_content(source, revision)

    def _has_unseen_content(self, source: Source, revision: Revision) -> bool:
        """Return whether a ConfigMap that it reads by its plain name has changed since the last pass.

        The revision records that content only when a pass sees the first change.
        """
        plain = plain_config_maps(self.key, revision)
        unrecorded = [name for name, content in plain.items() if content is None]
        if not (self.pipeline.versions_config_maps and unrecorded and self.state):
            return False
        seen = self.pipeline.source_at(self.state.accepted.commit) or source
        namespace = self.key.namespace
        for name in unrecorded:
            old, new = (find_config_map(each, namespace, name).content for each in (seen, source))
            keys = find_readable_keys(revision.text, namespace, name)
            if old is not None and new is not None and not look_alike(old, new, keys):
                return True
        return False
