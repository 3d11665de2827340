"""Read the source and the output of the other pipelines in the settings, for the rules of `after`.

Their caches are never locked: pipelines beside each other read each other, and would deadlock. A branch that
the reading pipeline has too is read from its own clone, and any other from a further clone in its cache.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.errors import RemoteUnavailable, RolloutError
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.observe.controller_version import ControllerVersions
from gitops_rollout.infra.ports import Repository
from gitops_rollout.output.config_map_mode import with_recorded_mode
from gitops_rollout.output.listing import read_output
from gitops_rollout.reconcile.chart_record import with_recorded_charts
from gitops_rollout.reconcile.dropped_folders import without_dropped_folders
from gitops_rollout.reconcile.pass_cache import fingerprint
from gitops_rollout.reconcile.pipeline_record import PipelineRecord
from gitops_rollout.reconcile.snapshot import RemoteRefs
from gitops_rollout.service.pipeline.connections import open_output, open_source, pipeline_cache_folder
from gitops_rollout.service.pipeline.schemas import PipelineSchemas
from gitops_rollout.service.pipeline.wiring import PipelineParts
from gitops_rollout.source.reader import SourceReader, make_reader


@dataclass
class OtherClones:
    """The further clones, which stay open as long as the reading pipeline does."""

    _by_name: dict[str, Repository] = field(default_factory=dict)

    def get(self, name: str, open_clone: Callable[[], Repository]) -> Repository:
        if name not in self._by_name:
            self._by_name[name] = open_clone()
        return self._by_name[name]

    def close(self) -> None:
        for repository in self._by_name.values():
            repository.close()


@dataclass
class RecordReader:
    """Reads each pipeline, and lists each branch, once."""

    own: PipelineParts
    clones: OtherClones
    _records: dict[str, PipelineRecord | RolloutError] = field(default_factory=dict)
    _heads: dict[tuple[int, str], str | None] = field(default_factory=dict)

    def read(self, name: str) -> PipelineRecord:
        if name not in self._records:
            try:
                self._records[name] = self._read(name)
            except RolloutError as error:
                self._records[name] = error
        record = self._records[name]
        if isinstance(record, RolloutError):
            raise record
        return record

    def read_heads(self, names: Sequence[str], listed: RemoteRefs) -> str | None:
        """Hash the pipelines' settings and heads. `listed` saves asking again for a shared branch.

        Return None if a pipeline could not be read whole, because that may pass without a commit.
        """
        records = self._records.values()
        if any(isinstance(each, RolloutError) or each.source.partly_unreadable for each in records):
            return None
        shared = {id(self.own.source): listed.source_commit, id(self.own.output): listed.output_head}

        def read_head(repository: Repository, branch: str) -> str | None:
            is_unread = (id(repository), f"refs/heads/{branch}") not in self._heads
            return (
                shared[id(repository)]
                if is_unread and id(repository) in shared
                else self._fetch(repository, branch)
            )

        pipelines = [*map(self._find_pipeline, names)]
        try:
            sources = [read_head(self._open_source(each), each.source.branch) for each in pipelines]
            outputs = [read_head(self._open_output(each), each.output.branch) for each in pipelines]
        except RolloutError:
            return None
        return fingerprint(pipelines, sources, outputs)

    def _find_pipeline(self, name: str) -> Pipeline:
        pipelines = (self.own.pipeline, *self.own.settings.pipelines)
        return next(pipeline for pipeline in pipelines if pipeline.name == name)

    def _read(self, name: str) -> PipelineRecord:
        own, pipeline = self.own, self._find_pipeline(name)
        source, output_repository = self._open_source(pipeline), self._open_output(pipeline)
        head = self._fetch(source, pipeline.source.branch)
        if head is None:
            raise RemoteUnavailable(f"the source has no branch {pipeline.source.branch}")
        output_head = self._fetch(output_repository, pipeline.output.branch)
        output = read_output(output_repository, output_head, pipeline.output.root)
        reader = own.reader if pipeline is own.pipeline else self._make_reader(pipeline, source)
        reader = without_dropped_folders(with_recorded_charts(reader, output), source, head, output)
        is_versioned = with_recorded_mode(pipeline, output).versions_config_maps
        return PipelineRecord(name, source, reader, head, output, is_versioned)

    def _open_source(self, pipeline: Pipeline) -> Repository:
        own = self.own
        branches = [
            (each.source.url, each.source.branch, each.source.signatures) for each in (pipeline, own.pipeline)
        ]
        if branches[0] == branches[1]:
            return own.source
        clone = own.pass_cache_file.with_name(f"other-source-{fingerprint(branches[0])[:10]}.git")
        return self.clones.get(clone.name, lambda: open_source(own.settings, pipeline, clone))

    def _open_output(self, pipeline: Pipeline) -> Repository:
        own = self.own
        branches = [(each.output.url, each.output.branch) for each in (pipeline, own.pipeline)]
        if branches[0] == branches[1]:
            return own.output
        clone = own.pass_cache_file.with_name(f"other-output-{fingerprint(branches[0])[:10]}.git")
        return self.clones.get(clone.name, lambda: open_output(own.settings, pipeline, clone))

    def _fetch(self, repository: Repository, branch: str) -> str | None:
        ref = f"refs/heads/{branch}"
        if (id(repository), ref) not in self._heads:
            refs = repository.refs(ref)
            repository.fetch(refs)
            self._heads[id(repository), ref] = refs.get(ref)
        return self._heads[id(repository), ref]

    def _make_reader(self, pipeline: Pipeline, source: Repository) -> SourceReader:
        """Validate as the pipeline's last pass on this machine did, with its cluster's CRDs."""
        settings, cache = self.own.settings, self.own.reader.parser.cache
        folder = pipeline_cache_folder(settings, pipeline)
        pipeline = ControllerVersions.read(folder / "controllers.json").with_detected_version(pipeline)
        schemas = PipelineSchemas.open(folder / "crds.json", pipeline, cache)
        return make_reader(settings, pipeline, source, cache, schemas.by_kind)
