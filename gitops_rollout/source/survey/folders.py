"""Read the folders and charts of a repository with the reader that a pass uses."""

import copy
import hashlib
import posixpath
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.settings.settings import Pipeline, ReadingLimits, Settings
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.api.workload import Spec, WorkloadKey
from gitops_rollout.infra.cache.content_cache import Cache, MemoryCache
from gitops_rollout.infra.ports import FOLDER, Entry, Trees
from gitops_rollout.source.cached_parser import ContentLoader
from gitops_rollout.source.file_discovery import DiscoveredFiles, discover_files, is_within
from gitops_rollout.source.helm.release import list_named_paths
from gitops_rollout.source.helm.releases import Releases
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem
from gitops_rollout.source.kustomize.folders import Kustomizations, KustomizeFolder
from gitops_rollout.source.model_servers import find_server, mentions_engine, starts_engine
from gitops_rollout.source.parsed_source import LoadContent, ObjectKey, Source, Specs
from gitops_rollout.source.reader import SourceReader, make_reader
from gitops_rollout.source.survey.relations import Contents
from gitops_rollout.source.survey.units import Unit, contains
from gitops_rollout.source.sync_folders import SyncFolders
from gitops_rollout.source.workload_mentions import declares_workload, mentions_workload, read_manifest_like
from gitops_rollout.workloads.registry import parse_workload_reference

NO_NAMESPACE = "gitops-rollout-no-namespace"
"""The default namespace during a survey. It reveals the manifests that name none."""
WORKLOAD_CATEGORIES = (ItemCategory.SPEC, ItemCategory.REFUSED)
_POLICY_CATEGORIES = (ItemCategory.POLICY, ItemCategory.ROLLOUT, ItemCategory.FREEZE, ItemCategory.REQUESTS)


@dataclass(frozen=True, slots=True)
class SourceFiles:
    """One commit or working tree of the source, with the files that have been proposed so far."""

    base: Trees
    commit: str
    added: Mapping[str, str] = field(default_factory=dict)
    cache: Cache = field(default_factory=MemoryCache)
    limits: ReadingLimits = field(default_factory=ReadingLimits)

    def with_files(self, files: Mapping[str, str]) -> SourceFiles:
        """Return a copy with more proposed files."""
        return replace(self, added={**self.added, **files})

    @property
    def tree(self) -> Trees:
        """All files, existing or proposed."""
        return _OverlayTree(self.base, self.added)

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
        return make_reader(Settings(pipelines=(), limits=self.limits), pipeline, self.tree, self.cache)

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
    sync_folders: SyncFolders | None = None

    @cached_property
    def discovered(self) -> DiscoveredFiles:
        """The plain files and the kustomizations."""
        limit = self._reader.parser.limits.file_bytes
        return discover_files(self.files.tree, self.files.commit, self._reader.paths, limit)

    @cached_property
    def units(self) -> list[Unit]:
        """The folders that are read on their own."""
        units = [self._read_unit(folder, parsed) for folder, parsed in sorted(self._parsed.items())]
        if self.sync_folders is not None:
            units += self._read_synced_folders(self.sync_folders)
        return units

    @cached_property
    def charts(self) -> list[str]:
        """The folders of all charts, without subcharts."""
        skipped = (warning.file for warning in self.discovered.warnings if warning.code == "CHART_SKIPPED")
        return ["" if chart == "." else chart for chart in skipped]

    @property
    def unreleased_charts(self) -> list[str]:
        """The charts that mention a workload's kind or an engine, and that no ChartRelease names."""
        named = set(_list_release_paths(file for files in self._parsed.values() for file in files))
        return [
            chart
            for chart in self.charts
            if chart not in named
            and any(
                mentions_workload(raw) or mentions_engine(raw)
                for entry, raw in self.read_files(chart)
                if "/crds/" not in entry.path
            )
        ]

    @property
    def root_folders(self) -> list[str]:
        """The folders that are read on their own, without building any."""
        selection = self._kustomizations.selection
        return sorted({*selection.roots, *(posixpath.dirname(file.path) for file in self.discovered.files)})

    def read_whole(self, namespace: str) -> Unit:
        """Read the only folder in scope with all below it. `namespace` is for manifests that name none."""
        return self._read_unit(
            self.scope[0], [file for files in self._parsed.values() for file in files], namespace
        )

    def locate_releases(self) -> Releases:
        """Return the declared releases. No chart is fetched yet."""
        releases = Releases(self._reader.parser, self._reader.helm, self.files.commit)
        releases.add_declared([file for files in self._parsed.values() for file in files], self._load_content)
        return releases

    def find_unbuilt(self, file: str) -> str | None:
        """Return a kustomization that cannot be built and that leads to a file, if there is one."""
        folder = posixpath.dirname(file)
        roots = sorted(self._unbuilt)
        return next(
            (root for root in roots if folder in (root, *self._kustomizations.included_by(root))), None
        )

    def read_files(self, folder: str) -> Iterator[tuple[Entry, bytes]]:
        """Yield the manifests, values and templates below a folder, each with its content."""
        limit = self._reader.parser.limits.file_bytes
        return read_manifest_like(self.files.base, self.files.commit, folder, limit)

    def load_documents(self, is_wanted: Callable[[bytes], object]) -> Iterator[tuple[str, Object]]:
        """Yield the documents of the repository's wanted files as they are written, each with its path."""
        for entry, content in self.read_files(""):
            if is_wanted(content):
                with suppress(Unreadable):
                    documents = load(content, Limits.configured(self.files.limits))
                    yield from ((entry.path, mapping(document.value)) for document in documents)

    @cached_property
    def _reader(self) -> SourceReader:
        reader = self.files.reader(copy.replace(self.pipeline, default_namespace=NO_NAMESPACE))
        return replace(reader, paths=tuple(self.scope) or ("",))

    @cached_property
    def _kustomizations(self) -> Kustomizations:
        parser, found = self._reader.parser, self.discovered
        return Kustomizations(
            parser.repository,
            self.files.commit,
            found.kustomizations,
            parser.limits,
            found.covered_files,
            parser.cache,
            self.scope,
        )

    @cached_property
    def _builds(self) -> list[tuple[KustomizeFolder, ParsedFile]]:
        roots, _ = self._kustomizations.folders_to_build()
        builds = (
            build for root in roots for build in self._reader.parser.parse_root(self._kustomizations, root)
        )
        return [(build.folder, build.parsed_file) for build in builds]

    @cached_property
    def _unbuilt(self) -> set[str]:
        """The kustomizations that cannot be built."""
        built = {folder.path for folder, parsed_file in self._builds if not parsed_file.problem}
        return set(self._kustomizations.selection.roots) - built

    @cached_property
    def _parsed(self) -> Mapping[str, list[ParsedFile]]:
        """The files or builds of each unit."""
        parsed: dict[str, list[ParsedFile]] = defaultdict(list, {folder: [] for folder in self._unbuilt})
        for file in self.discovered.files:
            parsed[posixpath.dirname(file.path)] += self._reader.parser.parse_files([file])
        for folder, parsed_file in self._builds:
            parsed[folder.path].append(parsed_file)
        return parsed

    @cached_property
    def _load_content(self) -> LoadContent:
        files = {file.path: file for file in self.discovered.files}
        folders = {item.content_digest: folder for folder, built in self._builds for item in built.items}
        return ContentLoader(self._reader.parser, self._kustomizations, files, folders)

    def _read_synced_folders(self, sync: SyncFolders) -> Iterator[Unit]:
        """Yield the folders below a kustomization that only a sync object leads to."""
        known = {*self._parsed, *self._kustomizations.selection.included}
        for folder in sorted({folder for folder, _ in sync.entry_points}):
            if (
                folder not in known
                and is_within(folder, self.discovered.kustomizations)
                and self.files.has_files(folder)
            ):
                units = [unit for unit in self._read_alone(folder) if unit.folder not in known]
                known.update(unit.folder for unit in units)
                yield from units

    def _read_alone(self, folder: str) -> list[Unit]:
        return replace(self, scope=(folder,)).units

    def _read_unit(self, folder: str, declared: list[ParsedFile], namespace: str = "") -> Unit:
        parsed_files = declared
        load_content = self._load_content
        release_files = {item.file for file in declared for item in file.items if item.kind == "ChartRelease"}
        if release_files:
            releases = Releases(self._reader.parser, self._reader.helm, self.files.commit)
            releases.add_declared(declared, load_content)
            parsed_files, load_content = releases.expand(declared), releases.extend_loader(load_content)
        items = [item for parsed_file in parsed_files for item in parsed_file.items]
        if all(item.namespace != NO_NAMESPACE for item in items):
            namespace = ""
        elif self.sync_folders is not None:
            namespace = self.sync_folders.find_namespace(folder)
        if namespace:
            items = [
                replace(item, namespace=namespace) if item.namespace == NO_NAMESPACE else item
                for item in items
            ]
        contents, servers = self._take_servers(self._read_contents(items, load_content), items)
        workloads = [*(item for item in items if item.category in WORKLOAD_CATEGORIES), *servers]
        failures = [parsed_file.problem for parsed_file in parsed_files if parsed_file.problem]
        failures += [
            item.problems[0] for item in items if item.category is ItemCategory.UNKNOWN and item.problems
        ]
        tree, commit = self.files.tree, self.files.commit
        suspects = [
            problem for problem in failures if seems_workload(to_utf8(tree.read(commit, problem.file) or b""))
        ]
        # The content of a failed build is unknown, so look for workloads in its inputs.
        inputs = self._kustomizations.included_by(folder) if folder in self._unbuilt else ()
        is_broken = not workloads and (
            any(problem.file in release_files for problem in failures)
            or any(seems_workload(content) for path in inputs for _, content in self.read_files(path))
        )
        problems = [*(problem for item in workloads for problem in item.problems), *suspects, *failures]
        origins = {WorkloadKey(item.namespace, item.kind, item.name): item.file for item in workloads}
        return Unit(
            folder,
            frozenset(origins),
            bool(contents.objects or contents.policies),
            is_broken,
            bool(suspects),
            contents,
            str(problems[0]) if problems else "it cannot be built",
            frozenset({item.file for item in workloads} | {problem.file for problem in suspects}),
            namespace,
            {self._object_key(item): item.file for item in items if item.category is ItemCategory.OTHER},
            has_release=bool(release_files),
            origins=origins,
        )

    def _take_servers(
        self, contents: Contents, items: Iterable[SourceItem]
    ) -> tuple[Contents, list[SourceItem]]:
        """Count as workloads the objects that a RevisionRollout names, or that one will be proposed for."""
        objects = dict(contents.objects)
        specs = list(contents.specs)
        taken = []
        for item in items:
            key = self._object_key(item)
            if item.category is not ItemCategory.OTHER or key not in objects:
                continue
            server = find_server(key, objects[key])
            if (server and not server.obstacle) or (item.kind, item.name) in self._named_by_rollouts:
                specs.append(Spec(WorkloadKey(key.namespace, key.kind, key.name), objects.pop(key), {}))
                taken.append(item)
        return replace(contents, specs=tuple(specs), objects=objects), taken

    @cached_property
    def _named_by_rollouts(self) -> set[tuple[str, str]]:
        items = (item for files in self._parsed.values() for file in files for item in file.items)
        named = (
            parse_workload_reference(text(at(item.value, "spec", "workload")))
            for item in items
            if item.category is ItemCategory.ROLLOUT
        )
        return {(key.kind, key.name) for key in named if key is not None}

    def _object_key(self, item: SourceItem) -> ObjectKey:
        namespace = self.pipeline.default_namespace if item.namespace == NO_NAMESPACE else item.namespace
        return ObjectKey(namespace, item.group, item.kind, item.name)

    def _read_contents(self, items: Iterable[SourceItem], load_content: LoadContent) -> Contents:
        """Load the valid documents, in the namespaces that a pass would give them."""
        placed = [
            replace(item, namespace=self.pipeline.default_namespace)
            if item.namespace == NO_NAMESPACE
            else item
            for item in items
        ]
        specs = {
            WorkloadKey(item.namespace, item.kind, item.name): item
            for item in placed
            if item.category is ItemCategory.SPEC
        }
        objects = {
            # A CRD is large, and refers to nothing.
            ObjectKey(item.namespace, item.group, item.kind, item.name): (
                {}
                if item.kind == "CustomResourceDefinition"
                else mapping(load_single_or_none(load_content(item)))
            )
            for item in placed
            if item.category is ItemCategory.OTHER and item.content_digest
        }
        policies = tuple(item for item in placed if item.category in _POLICY_CATEGORIES)
        return Contents(tuple(Specs(specs, load_content).values()), objects, policies)


def seems_workload(content: bytes) -> bool:
    """Return whether a template or an unreadable file seems to hold a workload or a model server."""
    return declares_workload(content) or starts_engine(content)


def _list_release_paths(parsed_files: Iterable[ParsedFile]) -> Iterator[str]:
    """Yield the charts and values files that the ChartReleases in these files name."""
    for parsed_file in parsed_files:
        for item in parsed_file.items:
            if item.kind == "ChartRelease":
                yield from list_named_paths(item.value, item.file)


class _OverlayTree:
    """The `Trees` of `base`, plus `files`, which maps new or changed paths to their content."""

    def __init__(self, base: Trees, files: Mapping[str, str]) -> None:
        self._base = base
        self._entries: dict[str, Entry] = {}
        self._blobs: dict[str, bytes] = {}
        for path, content in files.items():
            oid = _object_id(content)
            self._blobs[oid] = content.encode()
            self._entries[path] = Entry(path, "100644", oid, len(self._blobs[oid]))

    def tree(self, commit: str, path: str = "") -> str | None:
        """Return an ID that changes with the content at `path`."""
        original, added = self._base.tree(commit, path), self._added_below(path)
        if path in self._entries:
            return self._entries[path].oid
        return _object_id(repr((original, added))) if added else original

    def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
        """List the direct entries of a folder."""
        entries = {entry.path: entry for entry in self._base.folder(commit, path)}
        for added in self._added_below(path):
            child = posixpath.join(path, added.path.removeprefix(path).lstrip("/").partition("/")[0])
            entries[child] = self._entries.get(child) or Entry(child, FOLDER, self.tree(commit, child) or "")
        return tuple(entries[name] for name in sorted(entries))

    def walk(self, commit: str, path: str = "") -> Iterator[Entry]:
        """List every file below `path`."""
        kept = (entry for entry in self._base.walk(commit, path) if entry.path not in self._entries)
        return iter(sorted((*kept, *self._added_below(path)), key=lambda entry: entry.path))

    def blob(self, oid: str) -> bytes:
        """Return a file's content by its ID."""
        return self._blobs[oid] if oid in self._blobs else self._base.blob(oid)

    def read(self, commit: str, path: str) -> bytes | None:
        """Return a file's content, or None if there is no file at `path`."""
        return self.blob(self._entries[path].oid) if path in self._entries else self._base.read(commit, path)

    def _added_below(self, path: str) -> list[Entry]:
        return [entry for entry in self._entries.values() if contains(path, entry.path)]


def _object_id(content: str) -> str:
    return hashlib.sha256(content.encode()).hexdigest()[:40]
