"""Read the kustomizations of a commit, build its root folders, and trace the output to its files.

The contents of a folder that cannot be built are unknown, so nothing counts as deleted until it is fixed.
"""

import hashlib
import json
import posixpath
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain
from zlib import crc32

from gitops_rollout.api.documents.alias_limits import find_alias_overflow
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, Limits, iter_strings, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.cache.content_cache import Cache, MemoryCache
from gitops_rollout.infra.ports import Entry, Trees
from gitops_rollout.source.file_discovery import is_within
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.kustomize.inputs import InputFile, InputFinder
from gitops_rollout.source.kustomize.kustomization_file import Kustomization, NotBuilt, dump_values
from gitops_rollout.source.kustomize.post_build import has_post_build, list_variable_files, post_build_error
from gitops_rollout.source.kustomize.roots import Roots, find_reachable, select_roots
from gitops_rollout.source.kustomize.runner import KustomizeRunner
from gitops_rollout.source.symlinks import REGULAR

_ORIGIN = "config.kubernetes.io/origin"
_PATCHES = {"patches", "patchesstrategicmerge"}
_PATCH_HINT = (
    "this build uses a patch, and kustomize replaces whole lists of custom kinds. List every entry in the "
    "patch, or use a JSON patch (op, path, value)"
)
_RENAMING_FIELDS = frozenset(
    {"configmapgenerator", "generators", "nameprefix", "namesuffix", "secretgenerator", "transformers"}
)
_RENAMING_PATCH = re.compile(rb"/metadata/name\b|allowNameChange", re.IGNORECASE)
_MAX_INPUT_BYTES = 64 * 2**20
type Part = Mapping[str, Kustomization]
"""The kustomizations, by folder, that a part replaces with shortened ones."""

_MIN_FOLDERS = 8
_PART_SIZE = 4
_PER_OBJECT_FIELDS = frozenset(
    {"apiversion", "kind", "metadata", "resources", "buildmetadata", "sortoptions"}
    | {"commonannotations", "commonlabels", "images", "labels", "nameprefix", "namespace", "namesuffix"}
)
_BUILD_WIDE_FIELDS = frozenset({"configurations", "crds", "openapi", "vars"})
"""Fields that affect the whole build, in whichever of its kustomizations they are written."""


@dataclass(frozen=True, slots=True)
class KustomizeFolder:
    """A folder to build, or a part of one. `file` is the path of its kustomization."""

    path: str
    file: str
    kustomizations: Mapping[str, Kustomization]
    """Its own kustomization and all that it includes, by file path."""
    files: Mapping[str, InputFile] = field(default_factory=dict)
    """The other files that the build reads, by path."""

    def uses(self, fields: Collection[str]) -> bool:
        """Return whether any of its kustomizations sets one of these case-folded fields."""
        return any(not parsed.fields.isdisjoint(fields) for parsed in self.kustomizations.values())

    @property
    def has_renaming_fields(self) -> bool:
        """Whether it has generators, transformers, a name prefix or a name suffix."""
        return self.uses(_RENAMING_FIELDS)


@dataclass(frozen=True, slots=True)
class _Graph:
    """The kustomizations below the configured folders and all that they lead to, by folder."""

    parsed: dict[str, Kustomization] = field(default_factory=dict)
    unparsable: dict[str, Problem] = field(default_factory=dict)
    includes: dict[str, Collection[str]] = field(default_factory=dict)
    """For an unparsable kustomization: the folders that it may include."""


@dataclass(frozen=True)
class Kustomizations:
    """The kustomizations of one commit."""

    repository: Trees
    commit: str
    entries: Mapping[str, Entry]
    """The kustomization files below the configured folders, by folder."""
    limits: Limits
    covered_files: Mapping[str, Entry] = field(default_factory=dict)
    """The files in and below their folders, by path."""
    cache: Cache = field(default_factory=MemoryCache)
    named: Collection[str] = ()
    """The folders that the user named, which are meant to stand alone."""
    dropped: Collection[str] = ()
    """The folders that have lost their last reference (see `dropped`)."""

    @cached_property
    def selection(self) -> Roots:
        """The role of each folder."""
        return select_roots(self.entries, self._graph.parsed, self._graph.includes, self.named, self.dropped)

    def folders_to_build(self) -> tuple[tuple[KustomizeFolder, ...], tuple[Problem, ...]]:
        """Return the sorted folders to build, and a problem for each kustomization that cannot be built."""
        folders, problems = self.collect_all(self.selection.roots)
        bases = sorted(self.selection.included.intersection(self.entries).difference(self.selection.roots))
        problems += filter(None, map(self._own_problem, bases))
        problems += [_cycle_problem(self.entries[folder]) for folder in self.selection.cyclic]
        return tuple(folders), (*problems, *self._suspected_base_problems())

    def included_by(self, folder: str) -> frozenset[str]:
        """Return a folder and all that it includes, even if it cannot be built."""
        return find_reachable(self._graph.includes, [folder])

    def formerly_built(self) -> tuple[list[KustomizeFolder], list[Problem]]:
        """Return the folders that earlier releases built on their own, and why any cannot be built.

        They built every folder that no kustomization below the configured paths included.
        """
        includes = self._graph.includes
        bases = {base for folder in self.entries for base in includes[folder] if base != folder}
        return self.collect_all(sorted(self.entries.keys() - bases - {*self.selection.roots}))

    def split(self, folder: KustomizeFolder) -> list[KustomizeFolder]:
        """Return the parts of a folder, or only the folder itself if it is built as a whole."""
        included = {parsed.folder: parsed for parsed in folder.kustomizations.values()}
        parts = _split_root(included[folder.path], included)
        return [self._collect(folder.path, part) for part in parts] or [folder]

    def cache_key(self, folder: KustomizeFolder) -> str:
        """Return a cache key that changes with anything that the build reads."""
        inputs = [
            folder.file,
            {path: parsed.value for path, parsed in folder.kustomizations.items()},
            {path: file.oid for path, file in folder.files.items()},
        ]
        return hashlib.sha256(json.dumps(inputs).encode()).hexdigest()

    def build(self, folder: KustomizeFolder, kustomize: KustomizeRunner) -> bytes:
        """Build a folder. Raises NotBuilt."""
        return kustomize.build(
            self._read_files(folder), folder.file, folder.kustomizations[folder.file].value
        )

    def build_with(self, folder: KustomizeFolder, kustomize: KustomizeRunner, transformer: Object) -> bytes:
        """Build a folder with one more transformer, which runs last. Raises NotBuilt."""
        value = folder.kustomizations[folder.file].value
        key = next((name for name in value if name.casefold() == "transformers"), "transformers")
        extended: Object = {**value, key: [*sequence(value.get(key)), json.dumps(transformer)]}
        return kustomize.build(self._read_files(folder), folder.file, extended)

    def may_rename(self, folder: KustomizeFolder) -> bool:
        """Return whether a build may change the name of any object."""
        contents = chain(
            (dump_values(parsed.value) for parsed in folder.kustomizations.values()),
            (to_utf8(self.repository.blob(oid)) for oid in {file.oid for file in folder.files.values()}),
        )
        return folder.has_renaming_fields or any(map(_RENAMING_PATCH.search, contents))

    @cached_property
    def _finder(self) -> InputFinder:
        return InputFinder(self.repository, self.commit, self.covered_files, self.limits, self.cache)

    @cached_property
    def _graph(self) -> _Graph:
        graph, waiting = _Graph(), dict(self.entries)
        while waiting:
            folder, entry = waiting.popitem()
            try:
                parsed = graph.parsed[folder] = self._finder.parse(entry)
            except NotBuilt as error:
                graph.unparsable[folder] = replace(error.problem, file=entry.path)
                graph.includes[folder] = self._suspected_bases(entry) if folder in self.entries else ()
                continue
            bases = graph.includes[folder] = {
                path: file
                for path in (*parsed.resource_paths, *parsed.plugin_paths)
                if (file := self._finder.find_kustomization_file(path)) is not None
            }
            waiting |= {path: file for path, file in bases.items() if path not in graph.includes}
        return graph

    def _own_problem(self, folder: str) -> Problem | None:
        parsed = self._graph.parsed.get(folder)
        problem = self._graph.unparsable[folder] if parsed is None else parsed.refusal
        return replace(problem, file=self.entries[folder].path) if problem else None

    def collect_all(self, roots: Iterable[str]) -> tuple[list[KustomizeFolder], list[Problem]]:
        """Return these folders with their inputs, and a problem for each one that cannot be built."""
        folders, problems = [], []
        for root in roots:
            if (problem := self._own_problem(root)) is not None:
                problems.append(problem)
            elif not self._graph.parsed[root].is_component:
                try:
                    folders.append(self._collect(root, {}))
                except NotBuilt as error:
                    problems.append(replace(error.problem, file=self.entries[root].path))
        return folders, problems

    def _collect(self, root: str, part: Part) -> KustomizeFolder:
        """Collect the inputs of a root or of one of its parts. Raises NotBuilt."""
        included: dict[str, Kustomization] = {}
        files: dict[str, InputFile] = {}
        waiting = [root]
        while waiting:
            folder = waiting.pop()
            entry = self._finder.find_kustomization_file(folder)
            if entry is None or entry.path in included:
                continue
            parsed = included[entry.path] = part.get(folder) or self._usable_base(folder)
            inputs = self._finder.collect(parsed) if folder in part else self._finder.direct_inputs(parsed)
            files |= {path: file for path, file in inputs.files.items() if file.checked or path not in files}
            waiting += inputs.folders
        return KustomizeFolder(
            root,
            self.entries[root].path,
            included,
            self._find_variable_files(root, included.values()) | files,
        )

    def _find_variable_files(self, root: str, included: Iterable[Kustomization]) -> dict[str, InputFile]:
        files = {}
        for parsed in filter(has_post_build, included):
            if parsed.folder != root:
                raise post_build_error(f"it has no effect in the base {parsed.folder}; move it here")
            for path in list_variable_files(parsed):
                if (file := self._finder._find_file(path, "")) is None:
                    raise post_build_error(f"there is no file {path} in the repository")
                files[path] = file
        return files

    def _usable_base(self, folder: str) -> Kustomization:
        parsed = self._graph.parsed.get(folder)
        problem = self._graph.unparsable[folder] if parsed is None else parsed.refusal
        if problem is not None:
            raise NotBuilt(problem.code, f"its base {folder or '.'} is refused: {problem.message}")
        return self._graph.parsed[folder]

    def _read_files(self, folder: KustomizeFolder) -> dict[str, bytes]:
        contents = {}
        size = 0
        listed = folder.kustomizations.values()
        manifests = {path for parsed in listed for path in parsed.manifest_paths}
        manifests -= {path for parsed in listed for path in set(parsed.file_paths) - parsed.manifest_paths}
        for path, file in folder.files.items():
            raw = self.repository.blob(file.oid) if file.checked is None else file.checked
            contents[path] = to_utf8(raw) if path in manifests else raw
            size += len(contents[path])
            if size > _MAX_INPUT_BYTES:
                raise NotBuilt("LIMIT", f"a build reads at most {_MAX_INPUT_BYTES} bytes")
        inline = [
            (path, string.encode())
            for path, parsed in folder.kustomizations.items()
            for string in iter_strings(parsed.value)
        ]
        for path, raw in (*contents.items(), *inline):
            if overflow := find_alias_overflow(raw, self.limits):
                raise NotBuilt("LIMIT", f"{path}: {overflow}")
        # Pass on the kustomizations as we parsed and checked them, in case kustomize would parse the YAML
        # differently.
        return contents | {path: dump_values(parsed.value) for path, parsed in folder.kustomizations.items()}

    def _suspected_bases(self, entry: Entry) -> set[str]:
        """Return the folders whose names occur in an unparsable file. They may be bases."""
        if entry.mode not in REGULAR or (entry.size or 0) > self.limits.file_bytes:
            return set(self.entries)
        words = set(re.split(rb"[^-.\w]+", to_utf8(self.repository.blob(entry.oid))))
        return {folder for folder in self.entries if folder.rpartition("/")[2].encode() in words}

    def _suspected_base_problems(self) -> list[Problem]:
        """Report the folders that are not built because an unparsable file may include them."""
        graph = self._graph
        suspects = {
            base: problem for folder, problem in graph.unparsable.items() for base in graph.includes[folder]
        }
        certain = {
            *self.selection.roots,
            *(base for folder in graph.parsed for base in graph.includes[folder]),
        }
        return [
            _suspected_base_problem(self.entries[base], suspects[base].file)
            for base in sorted(suspects.keys() & graph.parsed.keys() - certain)
            if base in self.selection.included or not is_within(base, self.entries)
        ]


def _cycle_problem(entry: Entry) -> Problem:
    message = "these kustomizations include each other in a cycle; break it"
    return Problem(file=entry.path, code="KUSTOMIZE_FAILED", message=message)


def _suspected_base_problem(entry: Entry, refused: str) -> Problem:
    message = f"not built: {refused} cannot be read, and may use this folder as a base"
    return Problem(file=entry.path, code="KUSTOMIZE_FAILED", message=message)


def strip_origin(document: Document, folder: KustomizeFolder) -> tuple[Document, str]:
    """Strip the origin annotation from a built document, and return the document with its source file.

    The document gets index 0 and is re-serialized.
    """
    value = document.value
    origin = text(at(value, "metadata", "annotations", _ORIGIN))
    if not isinstance(value, dict) or not origin:
        return replace(document, index=0), folder.file
    metadata = {**mapping(value["metadata"])}
    annotations = {
        name: annotation for name, annotation in mapping(metadata["annotations"]).items() if name != _ORIGIN
    }
    if annotations:
        metadata["annotations"] = annotations
    else:
        del metadata["annotations"]
    stripped: Object = {**value, "metadata": metadata}
    raw = emit(stripped).encode()
    return Document(0, 0, stripped, raw, templated=b"{{" in raw), _origin_file(origin, folder)


def add_patch_hints(item: SourceItem, folder: KustomizeFolder) -> SourceItem:
    """If the build uses patches, add a hint to missing-field errors in lists: a patch may have replaced the
    list.
    """
    if item.category is not ItemCategory.REFUSED or not folder.uses(_PATCHES):
        return item
    return replace(item, problems=tuple(_with_patch_hint(problem) for problem in item.problems))


def _with_patch_hint(problem: Problem) -> Problem:
    if problem.code != "REQUIRED" or "[" not in problem.path:
        return problem
    return replace(problem, message=f"{problem.message}; {_PATCH_HINT}")


def _origin_file(annotation: str, folder: KustomizeFolder) -> str:
    """Parse an origin annotation into a path: the object's file, or the kustomization that generated it."""
    documents = load(annotation.encode(), Limits())
    value = documents[0].value if documents else None
    path = text(at(value, "path")) or text(at(value, "configuredIn"))
    return posixpath.normpath(posixpath.join(folder.path, path)) if path else folder.file


# Split a root that lists many folders into parts, so that a change to one folder rebuilds only its part. A
# part is the root with a share of its `resources`. Together the parts give the same objects as the root, if
# the root treats each object on its own and no part refers to an object that another part renames. The first
# is decided here; `independence` checks the second on the results.


def _split_root(root: Kustomization, included: Mapping[str, Kustomization]) -> list[Part]:
    """Split a root, given all kustomizations of its build by folder. Return no parts if it stays whole."""
    if len(included) <= _MIN_FOLDERS or any(
        kustomization.fields & _BUILD_WIDE_FIELDS for kustomization in included.values()
    ):
        return []
    return _split(root, included, {root.folder}, depth=4)


def _split(
    kustomization: Kustomization, included: Mapping[str, Kustomization], visited: set[str], depth: int
) -> list[Part]:
    names = sequence(kustomization.value.get("resources"))
    is_plain_list = kustomization.fields <= _PER_OBJECT_FIELDS and not kustomization.is_component
    if not depth or not is_plain_list or len(names) != len(kustomization.resource_paths):
        return []
    parts: list[Part] = []
    unsplit = []
    for name, path in zip(names, kustomization.resource_paths, strict=True):
        inner_parts = []
        if path in included and path not in visited:
            visited.add(path)
            inner_parts = _split(included[path], included, visited, depth - 1)
        parts += [{**inner, **_shorten(kustomization, [(name, path)])} for inner in inner_parts]
        unsplit += [] if inner_parts else [(name, path)]
    # Entries are grouped by a hash into a power of two of parts, so that adding one rarely moves the others.
    folders = sum(path in included for _, path in unsplit)
    mask = (1 << (folders // _PART_SIZE).bit_length()) - 1 if folders >= _MIN_FOLDERS else 0
    groups: dict[int, list[tuple[Json, str]]] = {}
    for name, path in unsplit:
        groups.setdefault(crc32(path.encode()) & mask, []).append((name, path))
    parts += [_shorten(kustomization, group) for _, group in sorted(groups.items())]
    return parts if len(parts) > 1 else []


def _shorten(kustomization: Kustomization, entries: list[tuple[Json, str]]) -> Part:
    value = {**kustomization.value, "resources": [name for name, _ in entries]}
    paths = tuple(path for _, path in entries)
    return {kustomization.folder: replace(kustomization, value=value, resource_paths=paths)}
