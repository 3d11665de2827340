"""Parse files and kustomize builds, caching the results by content.

A file is cached under its Git blob id, and a build under the ids of its inputs, so each is parsed only
once. Files are also cached in batches, so that a large, mostly unchanged source needs few cache reads. The
content of each document is stored separately and loaded on demand.
"""

import hashlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from zlib import crc32

from gitops_rollout.api.documents.json_stream import load_json
from gitops_rollout.api.documents.load import Document, Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.problems import Problem
from gitops_rollout.infra.cache.content_cache import Cache
from gitops_rollout.infra.ports import ReadsAhead, Trees
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.source.file_discovery import SourceFile, is_json
from gitops_rollout.source.flux_scalars import warn_of_unquoted
from gitops_rollout.source.helm.remote_charts import ChartAccess
from gitops_rollout.source.items import (
    ItemCategory,
    ParsedFile,
    SourceItem,
    decode_parsed_files,
    encode_parsed_files,
)
from gitops_rollout.source.kustomize.folders import (
    Kustomizations,
    KustomizeFolder,
    add_patch_hints,
    strip_origin,
)
from gitops_rollout.source.kustomize.independence import are_independent
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.post_build import read_variables, substitute_document, warn_of_overrides
from gitops_rollout.source.kustomize.renames import BuildNames, follow_renames, trace_names
from gitops_rollout.source.kustomize.runner import KustomizeRunner

type ParsedWithContent = tuple[ParsedFile, Mapping[str, bytes]]
"""A parsed file, and the content of its items by digest."""
_BATCH_SIZE = 64
_NO_KUSTOMIZE_MESSAGE = (
    "kubectl or kustomize is needed to build this folder; install one, or name it in the settings"
)


@dataclass(frozen=True, slots=True)
class ParsedBuild:
    """The result of building a kustomize root, or a part of one."""

    folder: KustomizeFolder
    parsed_file: ParsedFile
    names: BuildNames = field(default_factory=BuildNames)


@dataclass(frozen=True)
class CachedParser:
    """Parses files and builds folders through the cache. Without `kustomize`, no folder can be built."""

    repository: Trees
    options: ParseOptions
    cache: Cache
    limits: Limits = field(default_factory=Limits)
    kustomize: KustomizeRunner | None = None
    withholds_secrets: bool = False
    """Whether the pipeline publishes the source's objects except its plain Secrets."""
    chart_access: ChartAccess = field(default_factory=ChartAccess)

    def parse_files(self, files: Sequence[SourceFile]) -> list[ParsedFile]:
        """Parse files, or load them from the cache in batches. The results are not in the files' order."""
        return [parsed_file for batch in _batches(files) for parsed_file in self._read_batch(batch)]

    def parse_folder(self, kustomizations: Kustomizations, folder: KustomizeFolder) -> ParsedFile:
        """Build a folder as a whole, or load the result from the cache."""
        return self._read_build(kustomizations, folder).parsed_file

    def parse_root(
        self, kustomizations: Kustomizations, root: KustomizeFolder, skip: Collection[str] = ()
    ) -> list[ParsedBuild]:
        """Build a root, in parts if that gives the same objects. Omit the builds with a key in `skip`."""
        if skip and self.build_key(kustomizations, root) in skip:
            return []
        parts = kustomizations.split(root)
        wanted = [part for part in parts if not skip or self.build_key(kustomizations, part) not in skip]
        builds = [self._read_build(kustomizations, part) for part in wanted]
        if failed := [build for build in builds if build.parsed_file.problem]:
            return failed[:1]
        if len(parts) == 1 or len(wanted) < len(parts):
            return builds
        if are_independent([build.names for build in builds]):
            return builds
        return [self._read_build(kustomizations, root)]

    def build_key(self, kustomizations: Kustomizations, folder: KustomizeFolder) -> str:
        """Return the cache key of a build. Equal keys give equal results with one kustomize binary."""
        return f"build-{self.cache_key}-{self.withholds_secrets:d}-{kustomizations.cache_key(folder)}"

    def parse_uncached(self, file: SourceFile) -> ParsedWithContent:
        """Parse a file, bypassing the cache."""
        raw = self.repository.blob(file.oid)
        try:
            documents = (load_json if is_json(file.path) else load)(raw, self.limits)
        except Unreadable as error:
            return ParsedFile(problem=replace(error.problem, file=file.path)), {}
        parsed_file, contents = self._classify((document, file.path) for document in documents)
        if self.options.flux and not is_json(file.path):
            parsed_file = ParsedFile(warn_of_unquoted(parsed_file.items, raw, self.limits))
        return parsed_file, contents

    def build_uncached(
        self, kustomizations: Kustomizations, folder: KustomizeFolder, kustomize: KustomizeRunner
    ) -> ParsedWithContent:
        """Build a folder and parse the output, bypassing the cache. Raises NotBuilt."""
        return self._build(kustomizations, folder, kustomize)[0]

    def _read_build(self, kustomizations: Kustomizations, folder: KustomizeFolder) -> ParsedBuild:
        """Build a folder, or load the result from the cache. Failed builds are not cached."""
        try:
            if self.kustomize is None:
                raise NotBuilt("KUSTOMIZE_MISSING", _NO_KUSTOMIZE_MESSAGE)
            binary = f"{self.kustomize.version} {self.kustomize.max_output_bytes}"
            key = f"{self.build_key(kustomizations, folder)}-{crc32(binary.encode()):x}"
            if (raw := self.cache.get(key)) is not None:
                encoded_names, _, encoded = raw.partition(b"\n")
                (parsed_file,) = decode_parsed_files(encoded, [folder.file])
                return ParsedBuild(folder, parsed_file, BuildNames.decode(encoded_names))
            parsed, names = self._build(kustomizations, folder, self.kustomize)
            return ParsedBuild(folder, self.store(key, folder.file, parsed, names.encode() + b"\n"), names)
        except NotBuilt as error:
            return ParsedBuild(folder, ParsedFile(problem=replace(error.problem, file=folder.file)))

    def _build(
        self, kustomizations: Kustomizations, folder: KustomizeFolder, kustomize: KustomizeRunner
    ) -> tuple[ParsedWithContent, BuildNames]:
        try:
            documents = load(kustomizations.build(folder, kustomize), self.limits)
            histories = trace_names(kustomizations, folder, kustomize, self.limits)
        except Unreadable as error:
            raise NotBuilt(error.problem.code, f"the build output cannot be read: {error.problem}") from None
        located = [strip_origin(document, folder) for document in documents]
        located, names = follow_renames(
            located, histories, self.options, withholds_secrets=self.withholds_secrets
        )
        variables = read_variables(
            folder.kustomizations[folder.file],
            lambda path: self.repository.blob(folder.files[path].oid),
            self.limits,
        )
        warnings: list[Problem] = []
        if variables is not None:
            warnings += warn_of_overrides((found for found, _ in located), variables)
            located = [
                (substitute_document(found, file, variables, self.limits), file) for found, file in located
            ]
        parsed_file, contents = self._classify(located)
        via = folder.path or "."
        items = [add_patch_hints(item, folder) for item in parsed_file.items]
        if notes := tuple(replace(warning, file=folder.file) for warning in warnings):
            items.append(SourceItem(ItemCategory.NOTHING, 0, file=folder.file, warnings=notes))
        return (ParsedFile(tuple(replace(item, built_by=via) for item in items)), contents), names

    @cached_property
    def cache_key(self) -> str:
        """The part of every cache key that stands for the options and limits."""
        return f"{self.options.cache_key}-{hashlib.sha256(repr(self.limits).encode()).hexdigest()[:8]}"

    def _classify(self, documents: Iterable[tuple[Document, str]]) -> ParsedWithContent:
        items = []
        contents = {}
        for document, file in documents:
            item, body = classify_document(document, file, self.options)
            items.append(item)
            if item.content_digest:
                contents[item.content_digest] = body
        return ParsedFile(tuple(items)), contents

    def _read_batch(self, batch: Sequence[SourceFile]) -> Sequence[ParsedFile]:
        paths = [file.path for file in batch]
        listing = "\n".join(f"{file.oid} {file.path}" for file in batch)
        key = f"batch-{self.cache_key}-{hashlib.sha256(listing.encode()).hexdigest()}"
        raw = self.cache.get(key)
        if raw is not None:
            return _decode_batch(raw, tuple(paths))
        parsed_files = list(self._read_files(batch))
        self.cache.put(key, encode_parsed_files(parsed_files, paths))
        return parsed_files

    def _read_files(self, files: Sequence[SourceFile]) -> Iterator[ParsedFile]:
        cached = [(file, self.cache.get(self._file_key(file))) for file in files]
        if isinstance(self.repository, ReadsAhead):
            self.repository.read_ahead([file.oid for file, raw in cached if raw is None])
        for file, raw in cached:
            if raw is None:
                yield self.store(self._file_key(file), file.path, self.parse_uncached(file))
            else:
                yield from decode_parsed_files(raw, [file.path])

    def _file_key(self, file: SourceFile) -> str:
        syntax = "json-" if is_json(file.path) else ""
        return f"file-{syntax}{self.cache_key}-{file.oid}"

    def store(self, key: str, file: str, parsed: ParsedWithContent, header: bytes = b"") -> ParsedFile:
        """Cache the documents of `file` under `key`, and their contents under their digests."""
        parsed_file, contents = parsed
        # Store the contents first, so that a cached result never refers to content that is not there yet.
        for digest, body in contents.items():
            self.cache.put(f"body-{digest}", body)
        self.cache.put(key, header + encode_parsed_files([parsed_file], [file]))
        return parsed_file


def _decode_batch(raw: bytes, paths: tuple[str, ...]) -> Sequence[ParsedFile]:
    """Decode a batch. From one pass to the next, the service meets nearly all of them again."""
    return _batch_decoder(paths)(raw)


@lru_cache(512)
def _batch_decoder(paths: tuple[str, ...]) -> Callable[[bytes], Sequence[ParsedFile]]:
    """Remember only the last two versions of a batch, or each source commit would leave one behind."""
    return lru_cache(2)(lambda raw: decode_parsed_files(raw, paths))


def _batches(files: Sequence[SourceFile]) -> Iterable[Sequence[SourceFile]]:
    """Group files by a hash of their path, so that changing or adding a file usually affects only
    one batch.
    """
    # The number of batches is a power of two, so it rarely changes as files are added.
    mask = (1 << (len(files) // _BATCH_SIZE).bit_length()) - 1
    batches: dict[int, list[SourceFile]] = {}
    for file in files:
        batches.setdefault(crc32(file.path.encode()) & mask, []).append(file)
    return batches.values()


@dataclass(frozen=True, slots=True)
class ContentLoader:
    """Loads an item's content from the cache, or parses its file again if the entry was evicted."""

    parser: CachedParser
    kustomizations: Kustomizations
    files: Mapping[str, SourceFile]
    folders: Mapping[str, KustomizeFolder]
    """The folder or part that builds each content, by its digest."""

    def __call__(self, item: SourceItem) -> bytes:
        cached = self.parser.cache.get(f"body-{item.content_digest}")
        return cached if cached is not None else self._parse_again(item)[item.content_digest]

    def _parse_again(self, item: SourceItem) -> Mapping[str, bytes]:
        if not item.built_by or self.parser.kustomize is None:
            return self.parser.parse_uncached(self.files[item.file])[1]
        folder = self.folders[item.content_digest]
        return self.parser.build_uncached(self.kustomizations, folder, self.parser.kustomize)[1]
