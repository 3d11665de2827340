"""Read the folders and charts of a repository with the reader that a pass uses."""

import posixpath
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.settings.settings import Pipeline, Settings
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cache.content_cache import Cache, MemoryCache
from gitops_rollout.kinds.autoscalers.targets import API_VERSIONS
from gitops_rollout.kinds.registry import KINDS
from gitops_rollout.onboarding.overlay import OverlayTree
from gitops_rollout.onboarding.proposal.layout import Unit
from gitops_rollout.onboarding.proposal.settings import NO_NAMESPACE
from gitops_rollout.ports import Trees
from gitops_rollout.source.file_discovery import DiscoveredFiles, SourceFile, discover_files
from gitops_rollout.source.helm.release import list_named_paths
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem
from gitops_rollout.source.kustomize.folders import Kustomizations
from gitops_rollout.source.parsed_source import Source
from gitops_rollout.source.reader import SourceReader, make_reader

_SUPPORTING_KINDS = frozenset(
    {
        "ModelRoute",
        "ModelServer",
        "InferencePool",
        "HTTPRoute",
        "RolloutPolicy",
        "RevisionRollout",
        "Freeze",
        *API_VERSIONS,
    }
)
_APPLICATION_KINDS = frozenset({"Deployment", "StatefulSet", "DaemonSet"})


@dataclass(frozen=True, slots=True)
class SourceFiles:
    """One commit or working tree of the source, with the files that have been proposed so far."""

    base: Trees
    commit: str
    added: Mapping[str, str] = field(default_factory=dict)
    cache: Cache = field(default_factory=MemoryCache)

    def with_files(self, files: Mapping[str, str]) -> "SourceFiles":
        """Return a copy with more proposed files."""
        return replace(self, added={**self.added, **files})

    @property
    def tree(self) -> Trees:
        """All files, existing or proposed."""
        return OverlayTree(self.base, self.added)

    def has_files(self, folder: str) -> bool:
        """Return whether there is a file below a folder."""
        return any(True for _ in self.tree.walk(self.commit, folder))

    def free_path(self, folder: str, stem: str) -> str:
        """Return the path of a YAML file that does not exist yet."""
        path, number = posixpath.join(folder, f"{stem}.yaml"), 1
        while path in self.added or self.base.tree(self.commit, path) is not None:
            number += 1
            path = posixpath.join(folder, f"{stem}-{number}.yaml")
        return path

    def reader(self, pipeline: Pipeline) -> SourceReader:
        """Return the reader that a pass of this pipeline would use."""
        return make_reader(Settings(()), pipeline, self.tree, self.cache)

    def read(self, pipeline: Pipeline) -> Source:
        """Read the files as a pass of this pipeline would."""
        return self.reader(pipeline).read(self.commit)


@dataclass(frozen=True)
class Survey:
    """The contents of some folders, before they are divided among pipelines."""

    files: SourceFiles
    pipeline: Pipeline
    scope: Sequence[str]
    """The folders to look at; empty for the whole repository."""

    @cached_property
    def discovered(self) -> DiscoveredFiles:
        """The plain files and the kustomizations."""
        limit = self._reader.parser.limits.file_bytes
        return discover_files(self.files.tree, self.files.commit, self._reader.paths, limit)

    @cached_property
    def units(self) -> list[Unit]:
        """The folders that are read on their own."""
        workloads = {folder: self._workloads(folder, items) for folder, items in self._items.items()}
        used = {name for items in self._items.values() for item in items for name in item.config_maps}
        suspects, units = self._folders_with_unreadable_specs(), []
        for folder, items in sorted(self._items.items()):
            kinds = {item.kind for item in items}
            has_config = any(item.kind == "ConfigMap" and item.name in used for item in items)
            supports = (has_config or bool(kinds & _SUPPORTING_KINDS)) and not kinds & _APPLICATION_KINDS
            is_built = folder in self.discovered.kustomizations
            is_broken = not workloads[folder] and ("ChartRelease" in kinds or (is_built and not items))
            units.append(Unit(folder, workloads[folder], supports, is_broken, folder in suspects))
        return units

    @property
    def unreleased_charts(self) -> list[str]:
        """The charts that have workloads among their templates, and that no ChartRelease names."""
        releases = (item for items in self._items.values() for item in items if item.kind == "ChartRelease")
        named = {path for item in releases for path in list_named_paths(item.value, item.file)}
        skipped = (warning.file for warning in self.discovered.warnings if warning.code == "CHART_SKIPPED")
        charts = ("" if chart == "." else chart for chart in skipped)
        return [chart for chart in charts if chart not in named and self._mentions_workloads(chart)]

    def _mentions_workloads(self, chart: str) -> bool:
        tree = self.files.tree
        templates = (entry for entry in tree.walk(self.files.commit, chart) if "templates/" in entry.path)
        return any(_mentions_workload(tree.blob(entry.oid)) for entry in templates if entry.size)

    def _folders_with_unreadable_specs(self) -> set[str]:
        tree = self.files.tree
        return {
            posixpath.dirname(file.path)
            for file, parsed_file in self._plain_files
            if parsed_file.problem or any(item.category is ItemCategory.UNKNOWN for item in parsed_file.items)
            if _mentions_workload(tree.blob(file.oid))
        }

    @cached_property
    def _plain_files(self) -> list[tuple[SourceFile, ParsedFile]]:
        files = self.discovered.files
        return list(zip(files, self._reader.parser.parse_files(files), strict=True))

    @cached_property
    def _reader(self) -> SourceReader:
        reader = self.files.reader(replace(self.pipeline, default_namespace=NO_NAMESPACE))
        return replace(reader, paths=tuple(self.scope) or ("",))

    @cached_property
    def _items(self) -> Mapping[str, list[SourceItem]]:
        """The documents of each unit. A kustomization that cannot be built has none."""
        items: dict[str, list[SourceItem]] = defaultdict(list)
        for folder, parsed_file in self._parse():
            items[folder] += parsed_file.items
        return items

    def _parse(self) -> Iterator[tuple[str, ParsedFile]]:
        parser, found = self._reader.parser, self.discovered
        for file, parsed_file in self._plain_files:
            yield posixpath.dirname(file.path), parsed_file
        kustomizations = Kustomizations(
            parser.repository,
            self.files.commit,
            found.kustomizations,
            parser.limits,
            found.covered_files,
            parser.cache,
            self.scope,
        )
        yield from ((folder, ParsedFile()) for folder in kustomizations.selection.roots)
        for root in kustomizations.folders_to_build()[0]:
            yield from ((root.path, build.parsed_file) for build in parser.parse_root(kustomizations, root))

    def _workloads(self, folder: str, items: Iterable[SourceItem]) -> frozenset[WorkloadKey]:
        categories = {item.category for item in items}
        if ItemCategory.RELEASE in categories:
            source = replace(self._reader, paths=(folder,)).read(self.files.commit)
            return frozenset({*source.specs, *source.refused})
        return frozenset(
            WorkloadKey(item.namespace, item.kind, item.name)
            for item in items
            if item.category in (ItemCategory.SPEC, ItemCategory.REFUSED)
        )


def _mentions_workload(content: bytes) -> bool:
    return any(kind.encode() in content for _, kind in KINDS)
