"""Read the specs that an argument of `diff` or `validate` names.

Each argument becomes a `Side` of the comparison. It is read with the same reader as a pipeline's source, so
these commands accept and refuse the same input as a pass.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path

from gitops_rollout.api.errors import BadSettings
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline, Settings, SourceSettings
from gitops_rollout.infra.cache.content_cache import Cache, MemoryCache
from gitops_rollout.preview.diff.locations import Location, open_location, read_values_file
from gitops_rollout.preview.diff.own_settings import OwnSettings
from gitops_rollout.preview.diff.unread import find_unread_manifests
from gitops_rollout.preview.diff.workloads import Side
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.helm.chart_files import is_chart
from gitops_rollout.source.helm.release import NamedChart
from gitops_rollout.source.ineffective import audit_source
from gitops_rollout.source.reader import SourceReader, make_reader
from gitops_rollout.workloads.protocol import Kind

NO_PIPELINE = Pipeline(name="", source=SourceSettings(url="", paths=()), output=OutputSettings(url=""))
"""The default settings, for files that are read without a settings file."""


@dataclass(frozen=True, slots=True)
class SideReader:
    """Reads locations as a pass of one pipeline would. What they have in common is parsed and built once."""

    kinds: Mapping[tuple[str, str], Kind]
    pipeline: Pipeline = NO_PIPELINE
    settings: Settings = field(default_factory=lambda: Settings(pipelines=()))
    cache: Cache = field(default_factory=MemoryCache)
    own_settings: OwnSettings | None = None
    """Set if the settings file is part of the compared repository."""

    @property
    def has_settings(self) -> bool:
        """Return whether the pipeline is one of a settings file."""
        return self.pipeline.source is not NO_PIPELINE.source

    def open(self, stack: ExitStack, argument: str, folder: str = "") -> Location:
        """Open an argument until `stack` is closed. `folder` is the folder to read in a repository."""
        limit = self.settings.limits.file_bytes
        location = open_location(stack, argument, folder, self.pipeline.source.paths, limit)
        if self.own_settings is None or not location.commit:
            return location
        own = self.own_settings.read(location, self.pipeline)
        if own == self.pipeline:
            return location
        return replace(open_location(stack, argument, folder, own.source.paths, limit), pipeline=own)

    def pipeline_of(self, location: Location) -> Pipeline:
        """Return the settings with which a location is read."""
        return location.pipeline or self.pipeline

    def is_whole(self, location: Location) -> bool:
        """Return whether a location has the folders of its pipeline, and no others."""
        return set(location.paths) == set(self.pipeline_of(location).source.paths)

    def name_charts(
        self, locations: Sequence[Location], values: Sequence[Path], release: str
    ) -> list[Location]:
        """Have the locations that are charts rendered with these values files. Raises BadSettings."""
        has_options = bool(values or release)
        # A pass renders no chart without a ChartRelease, not even one that `source.paths` names.
        are_charts = [
            (has_options or not self.is_whole(location))
            and any(is_chart(location.tree, location.commit, path) for path in location.paths)
            for location in locations
        ]
        if has_options and not any(are_charts):
            raise BadSettings(
                "--values and --release apply to a folder with a Chart.yaml, but no such folder was given"
            )
        limit = self.settings.limits.file_bytes
        files = [(str(path), read_values_file(path, locations, limit)) for path in values]
        return [
            replace(
                location,
                chart=NamedChart(tuple((name, contents[index]) for name, contents in files), release),
            )
            if are_charts[index]
            else location
            for index, location in enumerate(locations)
        ]

    def read(
        self, location: Location, skip: Collection[str] = (), reader: SourceReader | None = None
    ) -> Side:
        """Read a location, without the builds whose keys are in `skip`. A `reader` may know its layout."""
        reader, pipeline = reader or self.source_reader(location), self.pipeline_of(location)
        source = reader.read(location.commit, skip)
        unread = find_unread_manifests(location, reader, source.warnings)
        return Side(
            replace(source, warnings=(*source.warnings, *unread)),
            location.prefix,
            source.kinds,
            is_complete=not location.is_single_file,
            default_policy=pipeline.default_policy,
            origin=location.origin,
            named_files=location.named_files,
            versions_config_maps=pipeline.versions_config_maps,
            is_whole_source=not location.is_single_file
            and all(
                path in location.paths or is_within(path, dict.fromkeys(location.paths))
                for path in pipeline.source.paths
            ),
        )

    def audit(self, side: Side, *, alone: bool) -> Iterator[Problem]:
        """Yield all warnings about a side and the settings. `alone` is false if other sides belong to it."""
        yield from (*side.warnings, *side.unversioned_config_warnings)
        pipeline = self.pipeline if self.has_settings else None
        for warning in audit_source(
            side.with_shared_policies, pipeline, is_complete=alone and side.is_complete
        ):
            is_in_settings = pipeline is not None and warning.file == pipeline.origin.file
            yield from (warning,) if is_in_settings else side.holder_of(warning.file).with_prefix([warning])

    def source_reader(self, location: Location) -> SourceReader:
        """Return the reader that a pass would use, pointed at a location."""
        reader = make_reader(self.settings, self.pipeline_of(location), location.tree, self.cache)
        parser = replace(reader.parser, options=replace(reader.parser.options, kinds=self.kinds))
        reader = replace(
            reader,
            parser=parser,
            paths=location.paths,
            any_extension=location.is_single_file,
            named_chart=location.chart,
            dropped=location.dropped,
        )
        # Without settings, a policy that needs a cluster or metrics may well have them.
        if self.has_settings:
            return reader
        return replace(reader, allows_cluster_proof=True, has_metrics=None, may_publish_secrets=True)


def read_side(
    stack: ExitStack,
    location: str,
    folder: str,
    kinds: Mapping[tuple[str, str], Kind],
    pipeline: Pipeline | None = None,
) -> Side:
    """Read the file, folder or Git revision `location` as a pass of `pipeline` would read its source.

    `folder` is the folder to read in a Git revision. An opened Git repository stays open until `stack` is
    closed.
    """
    reader = SideReader(kinds, pipeline or NO_PIPELINE)
    (opened,) = reader.name_charts([reader.open(stack, location, folder)], (), "")
    return reader.read(opened)
