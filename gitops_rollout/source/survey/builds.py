"""Build a folder of the repository as a sync tool does, without validating its objects."""

import posixpath
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from typing import NamedTuple

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.infra.ports import Entry
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.file_discovery import KUSTOMIZATIONS, is_manifest, is_within, parent_folder
from gitops_rollout.source.flux_scalars import find_flux_differences
from gitops_rollout.source.helm.objects import flatten_list
from gitops_rollout.source.helm.release import resolve_path
from gitops_rollout.source.kustomize.folders import Kustomizations, strip_origin
from gitops_rollout.source.kustomize.kustomization_file import Kustomization, NotBuilt, read_kustomization
from gitops_rollout.source.kustomize.roots import find_reachable
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.folders import SourceFiles
from gitops_rollout.source.survey.units import contains
from gitops_rollout.source.sync_overlays import edit_in_place, translate_edits
from gitops_rollout.source.workload_mentions import read_manifest_like

DOCUMENT_SEPARATOR = re.compile(r"^(?=---\s)", re.MULTILINE)
_KIND = re.compile(r"^[^#\n]*\bkind\b", re.MULTILINE)


class Built(NamedTuple):
    file: str
    """Its manifest, or the kustomization that generates it."""
    value: Object


def index_objects(objects: Iterable[Built], namespace: str) -> dict[ObjectKey, Built]:
    """Index objects, and give `namespace` to those that name none."""
    indexed = {}
    for file, value in objects:
        key = key_of(value, namespace or "default")
        indexed[key] = Built(file, with_at(value, ("metadata", "namespace"), key.namespace))
    return indexed


def relative_paths(paths: Iterable[str], folder: str) -> list[Json]:
    return [posixpath.relpath(f"/{path}", f"/{folder}") for path in paths]


class Builder:
    """The manifests and kustomizations of a repository."""

    def __init__(
        self,
        files: SourceFiles,
        pipeline: Pipeline,
        parser: CachedParser | None = None,
        other: Builder | None = None,
    ) -> None:
        """`other` is the builder of another commit. Files and builds that are the same there are reused."""
        self.files = files
        self.outputs: dict[str, list[Built]] = other.outputs if other else {}
        """The builds by a digest of their inputs."""
        self._parser = parser or files.reader(pipeline).parser
        known = {entry.oid: content for entry, content in other.manifests} if other else {}
        limit = self._parser.limits.file_bytes
        self.manifests: list[tuple[Entry, bytes]] = [
            *read_manifest_like(files.base, files.commit, "", limit, known)
        ]
        self.contents: dict[str, bytes] = {
            entry.path: content for entry, content in self.manifests if is_manifest(entry)
        }
        self.charts = {
            parent_folder(path): None for path in self.contents if f"/{path}".endswith("/Chart.yaml")
        }
        self.kustomizations: dict[str, Kustomization] = {}
        for path, content in self.contents.items():
            if posixpath.basename(path) in KUSTOMIZATIONS:
                folder = parent_folder(path)
                if other and other.contents.get(path) == content:
                    self.kustomizations[folder] = other.kustomizations[folder]
                    continue
                try:
                    self.kustomizations[folder] = read_kustomization(content, folder, self._parser.limits)
                except NotBuilt:
                    self.kustomizations[folder] = Kustomization(folder, {}, ())
        self._includes = {
            folder: (*parsed.resource_paths, *parsed.file_paths, self.kustomization_file(folder))
            for folder, parsed in self.kustomizations.items()
        }

    def kustomization_file(self, folder: str) -> str:
        paths = [posixpath.join(folder, name) for name in KUSTOMIZATIONS]
        return next((path for path in paths if path in self.contents), paths[0])

    def list_entries(self, folder: str, directory: Object | None = None) -> list[str]:
        """Return the files and kustomizations that Flux finds in a folder, or Argo CD with these options."""
        if folder in self.kustomizations:
            return [folder]
        prefix = posixpath.join(folder, "")
        files = [path for path in self.contents if path.startswith(prefix) and b"kind" in self.contents[path]]
        if directory is not None:
            return [path for path in files if is_file_included(path.removeprefix(prefix), directory)]
        inner = {path: None for path in self.kustomizations if contains(folder, path)}
        return sorted(path for path in (*files, *inner) if not is_within(path, inner))

    def list_inputs(self, entries: Iterable[str]) -> frozenset[str]:
        """Return these files and kustomizations, and all that they read."""
        return find_reachable(self._includes, entries)

    def list_read(self, folders: Iterable[str]) -> frozenset[str]:
        """Return the files and kustomizations that a pipeline with these folders reads."""
        return self.list_inputs(entry for folder in folders for entry in self.list_entries(folder))

    def has_remote_parts(self, inputs: frozenset[str]) -> bool:
        """Return whether `build_synced` omits something of these inputs."""
        return any(map(self._is_remote, inputs & self.kustomizations.keys()))

    def _is_remote(self, folder: str) -> bool:
        parsed = self.kustomizations[folder]
        plugins = (built.value for path in parsed.plugin_paths for built in self.read_file(path))
        return parsed.refusal is not None or any(plugin.get("apiVersion") != "builtin" for plugin in plugins)

    def read_text(self, path: str) -> str:
        raw = self.contents.get(path) or self.files.base.read(self.files.commit, path)
        return decode(raw or b"", "replace")

    def split(self, path: str) -> Iterator[tuple[str, Object]]:
        """Yield the text and the value of each document of a file. An unreadable one has an empty value."""
        for part in DOCUMENT_SEPARATOR.split(self.read_text(path)):
            value: Object = {}
            with suppress(Unreadable, IndexError):
                value = mapping(load(part.encode(), self._parser.limits)[0].value)
            yield part, value

    def read_file(self, path: str) -> list[Built]:
        values = (mapping(value) for _, document in self.split(path) for value in flatten_list(document))
        return [Built(path, value) for value in values if text(at(value, "metadata", "name"))]

    def is_read_otherwise_by_flux(self, path: str) -> bool:
        """Return whether a manifest has an unquoted `yes`, date or the like that Flux reads otherwise."""
        return any(find_flux_differences(self.contents.get(path, b""), self._parser.limits))

    def search(self, pattern: str, word: str = "") -> Iterator[Built]:
        """Yield the objects of the files that match a pattern and have a word, as they are written."""
        for path, content in self.contents.items():
            if word.encode() in content and re.search(pattern.encode(), content):
                yield from self.read_file(path)

    def build_synced(
        self, folder: str, entries: list[str], source: Object, *, builds_files: bool = False
    ) -> list[Built]:
        """Build a folder's entries with a sync object's changes, without remote parts. Raises NotBuilt.

        With `builds_files`, plain files go through kustomize even if nothing changes them.
        """
        is_one_build = builds_files or bool(translate_edits(source, folder))
        values = {
            path: self._without_remote(path)
            for path in self.list_inputs(entries) & self.kustomizations.keys()
        }
        if is_one_build:
            values[folder] = edit_in_place(
                values.get(folder, {"resources": relative_paths(entries, folder)}), source, folder
            )
        changes = {
            self.kustomization_file(path): emit(value)
            for path, value in values.items()
            if path not in self.kustomizations or value != self.kustomizations[path].value
        }
        objects = []
        for entry in [folder] if is_one_build else entries:
            objects += self.build(entry, changes) if entry in values else self.read_file(entry)
        return objects

    def build(self, folder: str, changes: Mapping[str, str]) -> list[Built]:
        """Build a kustomization as if `changes` were written. Raises NotBuilt."""
        parser = self._parser
        if parser.kustomize is None:
            raise NotBuilt("KUSTOMIZE_MISSING", "neither kustomize nor kubectl is installed")
        tree = self.files.with_files(changes).tree
        file = self.kustomization_file(folder)
        entries = {
            parent_folder(entry.path): entry
            for entry in tree.folder(self.files.commit, folder)
            if entry.path == file
        }
        kustomizations = Kustomizations(tree, self.files.commit, entries, parser.limits, cache=parser.cache)
        roots, problems = kustomizations.collect_all(entries)
        if not roots:
            raise NotBuilt("KUSTOMIZE_FAILED", problems[0].message if problems else "it is a Component")
        key = kustomizations.cache_key(roots[0])
        if key not in self.outputs:
            try:
                documents = load(kustomizations.build(roots[0], parser.kustomize), parser.limits)
            except Unreadable as error:
                raise NotBuilt(error.problem.code, error.problem.message) from None
            located = (strip_origin(document, roots[0]) for document in documents)
            self.outputs[key] = [Built(origin, mapping(document.value)) for document, origin in located]
        return [*self.outputs[key]]

    def _without_remote(self, folder: str) -> Object:
        """Another application's chart, plugin or remote base must not hide the servers of a shared build."""
        parsed = self.kustomizations[folder]
        if not self._is_remote(folder):
            is_patched = parsed.value.get("patches") and self.has_remote_parts(self.list_inputs([folder]))
            return self._with_targets(parsed.value, folder) if is_patched else parsed.value
        value = {
            name: part for name, part in parsed.value.items() if name not in ("helmCharts", "generators")
        }
        for field in {"resources"} | (value.keys() & {"bases", "components"}):
            names = sequence(value.get(field))
            value[field] = [
                name for name in names if resolve_path(folder, text(name)) in parsed.resource_paths
            ]
        if generators := sequence(value.get("configMapGenerator")):
            value["configMapGenerator"] = [
                each for each in generators if "://" not in emit(at(each, "files"))
            ]
        return self._with_targets(value, folder)

    def _with_targets(self, value: Object, folder: str) -> Object:
        """Without a target, a patch fails if its object is missing."""
        patches = (
            part for patch in sequence(value.get("patches")) for part in self._split_patch(patch, folder)
        )
        return value | {"patches": [self.with_target(patch, folder) for patch in patches]}

    def _split_patch(self, patch: Json, folder: str) -> list[Json]:
        """Return a kustomization's patch as it is, or an inline patch for each of its several documents."""
        parts = [
            part for part in DOCUMENT_SEPARATOR.split(self._read_patch(patch, folder)) if _KIND.search(part)
        ]
        if len(parts) <= 1 or at(patch, "target"):
            return [patch]
        rest = {name: value for name, value in mapping(patch).items() if name != "path"}
        return [part if isinstance(patch, str) else {**rest, "patch": part} for part in parts]

    def _find_patch_file(self, patch: Json, folder: str) -> str:
        path = resolve_path(folder, text(at(patch, "path") or patch)) or ""
        return path if path in self.contents else ""

    def _read_patch(self, patch: Json, folder: str) -> str:
        file = self._find_patch_file(patch, folder)
        return self.read_text(file) if file else text(at(patch, "patch") or patch)

    def with_target(self, patch: Json, folder: str) -> Object:
        """Return a kustomization's patch with the target that it has, or that its content implies."""
        body = self._read_patch(patch, folder).encode()
        key = key_of(mapping(load_single_or_none(body, self._parser.limits)))
        implied: Object = {"target": {"kind": key.kind, "name": key.name}} if key.kind else {}
        return implied | mapping(patch)


def is_file_included(path: str, directory: Object) -> bool:
    def matches(patterns: str) -> bool:
        start, _, rest = patterns.partition("{")
        choices, _, end = rest.partition("}")
        return any(fnmatchcase(path, start + choice + end) for choice in choices.split(","))

    if "/" in path and not directory.get("recurse"):
        return False
    return matches(text(directory.get("include")) or "*") and not matches(text(directory.get("exclude")))
