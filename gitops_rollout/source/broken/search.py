"""Find the objects that the broken files, failed builds and refused documents of a commit may define.

A failed build is judged by the text of its inputs. Only this commit is read, so a restart changes nothing.
"""

import json
import posixpath
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.infra.ports import Entry
from gitops_rollout.source.broken.outlines import (
    FREEZE,
    RELEASE,
    ROLLOUT,
    Outline,
    extract_ascii,
    find_outlines,
    find_values,
    find_words,
    keep_if_legible,
)
from gitops_rollout.source.broken.suspects import ANY_KIND, NO_POLICY, Suspect, encloses
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.file_discovery import KUSTOMIZATIONS, DiscoveredFiles, is_manifest
from gitops_rollout.source.helm.archives import Budget, iter_files, unpack
from gitops_rollout.source.helm.chart_files import ChartFiles
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.items import ItemCategory, SourceItem

_MAX_BYTES = 32 * 2**20
"""Larger files are not even searched."""
_FREEZE_FILES = ("freeze.yaml", "freeze.yml", "freeze.json")
_POLICY_PATH = re.compile(r"\b(polic(y|ies)|rollouts?)(/[^/]*|\.\w+)$", re.IGNORECASE)
_KEY = re.compile(r"""\w["']?:\s|":|\{\{-? *[\w.$/]""")
"""Matches a key or a template action. A file without either is binary, encrypted or garbled."""
_TEMPLATES = (".yaml", ".yml", ".json", ".tpl")

_Found = Iterator[tuple[Outline, str]]
"""Outlines, each with the file that its object would count under."""


@dataclass(frozen=True)
class SuspectSearch:
    """Searches the broken parts of one commit."""

    parser: CachedParser
    files: ChartFiles
    discovered: DiscoveredFiles
    items: Sequence[SourceItem]
    """All documents that were parsed, including the ChartReleases."""
    _sizes: dict[str, int] = field(default_factory=dict)

    def run(self, unreadable: Sequence[Problem]) -> tuple[Suspect, ...]:
        """Return the suspects of the refused documents, and of the files and builds with these problems."""
        searches = [(problem, self._search_failure(problem)) for problem in unreadable]
        searches += [(item.problems[0], self._search_document(item)) for item in self.items if item.problems]
        default = self.parser.options.default_namespace
        suspects = []
        for cause, found in sorted(searches, key=lambda search: search[0]):
            for outline, file in found:
                namespaces = [namespace or default for namespace in outline.namespaces]
                suspects.append(Suspect(outline._replace(namespaces=namespaces), file, cause))
        return tuple(suspects)

    @cached_property
    def _specs(self) -> list[SourceItem]:
        kinds, specs = self.parser.options.kind_names, (ItemCategory.SPEC, ItemCategory.REFUSED)
        return [item for item in self.items if item.kind in kinds or item.category in specs]

    @cached_property
    def _policies(self) -> dict[tuple[str, int], SourceItem]:
        categories = (ItemCategory.POLICY, ItemCategory.ROLLOUT)
        return {(item.file, item.document): item for item in self.items if item.category in categories}

    def _search_document(self, item: SourceItem) -> _Found:
        outlines = item.outlines
        if item.category in (ItemCategory.POLICY, ItemCategory.ROLLOUT, ItemCategory.RELEASE):
            outlines = find_outlines(emit({"spec": {}, **(item.value or {})}).encode())
        elif item.category is ItemCategory.UNKNOWN and posixpath.basename(item.file) in _FREEZE_FILES:
            outlines = outlines or (Outline(FREEZE),)
        elif item.category is ItemCategory.UNKNOWN and not outlines:
            # A stray separator may have cut this fragment off the policy before it.
            if policy := self._policies.get((item.file, item.document - 1)):
                return self._search_document(policy)
        elif item.kind == ROLLOUT:
            # Its `workload` is malformed, so the name in it counts only if such a workload exists.
            known = {spec.name for spec in self._specs}
            outlines = tuple(
                found if known.issuperset(found.names) else found._replace(names=[]) for found in outlines
            )
        return self._expand(outlines, item.file)

    def _search_failure(self, problem: Problem) -> _Found:
        path = problem.file
        releases = [
            item
            for item in self.items
            if item.category is ItemCategory.RELEASE
            and (item.file, item.document) == (path, problem.document)
        ]
        for release in releases:
            yield from self._search_document(release)
        if posixpath.basename(path) in KUSTOMIZATIONS:
            yield Outline(NO_POLICY), path
            yield from self._search_kustomization(path)
        elif not releases and path.lower().endswith(_TEMPLATES):
            yield from self._search_file(path)

    def _search_file(self, path: str) -> _Found:
        entry = self.discovered.refused_files.get(path) or self._find(path)
        if outlines := self._read_outlines(entry):
            yield from self._expand(outlines, path)
        elif posixpath.basename(path) in _FREEZE_FILES:
            yield Outline(FREEZE), path
        elif _POLICY_PATH.search(path):
            # Policies often have a folder of their own, so look upwards for the nearest workloads.
            while "/" in path and not any(encloses(path, spec.file) for spec in self._specs):
                path = posixpath.dirname(path)
            yield Outline(ANY_KIND), path
        else:
            yield Outline(ANY_KIND if _may_be_anything(self._read(entry)) else NO_POLICY), path

    def _search_kustomization(self, root: str) -> _Found:
        """Search the files that a kustomization leads to, and those below it: an entry may be misspelt."""
        waiting: list[tuple[str, tuple[str, ...] | None]] = [(root, None)]
        seen = set(waiting)
        while waiting:
            path, namespaces = waiting.pop()
            entry = self._find(path)
            if entry is None:
                continue
            if posixpath.basename(path) not in KUSTOMIZATIONS:
                outlines = [_move(outline, namespaces) for outline in self._read_outlines(entry)]
                yield from self._expand(outlines, path)
                continue
            content = extract_ascii(self._read(entry))
            if namespaces is None and re.search(r"\bnamespace\b(?![.-])", content):
                namespaces = tuple(keep_if_legible(find_values("namespace", content, top_level=True)))
            for listed in self._list_inputs(path, content):
                if (listed, namespaces) not in seen:
                    seen.add((listed, namespaces))
                    waiting.append((listed, namespaces))

    def _list_inputs(self, kustomization: str, content: str) -> Iterator[str]:
        for path in _resolve_all(kustomization, find_words(content)):
            yield path
            yield from (posixpath.join(path, name) for name in KUSTOMIZATIONS)
        below = list(self._walk(posixpath.dirname(kustomization)))
        nested = [entry.path for entry in below if posixpath.basename(entry.path) in KUSTOMIZATIONS]
        yield from nested
        charts = [entry.path for entry in below if posixpath.basename(entry.path) == "Chart.yaml"]
        others = tuple(f"{posixpath.dirname(path)}/" for path in (*nested, *charts) if path != kustomization)
        yield from (entry.path for entry in below if is_manifest(entry) and not entry.path.startswith(others))

    def _expand(self, outlines: Sequence[Outline], file: str) -> _Found:
        """Yield the outlines, and for a ChartRelease also those in its chart and values files."""
        for outline in outlines:
            yield outline, file
            if outline.kind != RELEASE:
                continue
            for raw in self._read_release_inputs(_resolve_all(file, outline.references)):
                content = raw
                if len(outline.names) == 1 and "releaseName" not in outline.references:
                    content = re.sub(rb"\{\{ *\.Release\.Name *\}\}", outline.names[0].encode(), raw)
                # The release's namespace is the default one of its templates.
                content = re.sub(rb"namespace: *\"?\{\{ *\$?\.Release\.Namespace[^}\n]*\}\}\"?", b"", content)
                for rendered in find_outlines(content):
                    yield _move(rendered, outline.namespaces if rendered.namespaces == [""] else None), file

    def _read_release_inputs(self, paths: list[str]) -> Iterator[bytes]:
        for path in paths:  # the list grows by the local dependencies of each chart
            chart_file = posixpath.join(path, "Chart.yaml")
            chart = extract_ascii(self._read(self._find(chart_file)))
            dependencies = _resolve_all(chart_file, re.findall(r"file://([\w./-]+)", chart))
            paths.extend(sorted(set(dependencies).difference(paths)))
            for file in [entry.path for entry in self._walk(path)] if chart else [path]:
                if file.endswith(_TEMPLATES):
                    yield self._read(self._find(file))
                elif file.endswith(".tgz"):
                    with suppress(NotRendered):
                        packed = iter_files(unpack(self._read(self._find(file)), file, Budget(), 0))
                        yield from (raw for name, raw in packed if name.endswith(_TEMPLATES))

    def _walk(self, folder: str) -> Iterator[Entry]:
        for entry in self.parser.repository.walk(self.files.commit, folder):
            self._sizes[entry.oid] = entry.size or 0
            yield entry

    def _find(self, path: str) -> Entry | None:
        with suppress(NotRendered):
            return self.files.find_file(path)
        return None

    def _read(self, entry: Entry | None) -> bytes:
        if entry is None or (entry.size or self._sizes.get(entry.oid, 0)) > _MAX_BYTES:
            return b""
        return to_utf8(self.parser.repository.blob(entry.oid))

    def _read_outlines(self, entry: Entry | None) -> list[Outline]:
        if entry is None:
            return []
        key = f"outlines-{self.parser.cache_key}-{entry.oid}"
        raw = self.parser.cache.get(key)
        if raw is None:
            raw = json.dumps(find_outlines(self._read(entry))).encode()
            self.parser.cache.put(key, raw)
        return [Outline(*row) for row in json.loads(raw)]


def _may_be_anything(raw: bytes) -> bool:
    """Return whether a file without a legible kind is garbled, or is the remains of a manifest."""
    content = extract_ascii(raw)
    if any(version[:1].isalpha() for version in find_values("apiVersion", content, top_level=True)):
        return False  # our own version would have given it an outline
    return not _KEY.search(content) or bool(find_values("apiVersion|kind|spec|soak", content, top_level=True))


def _resolve_all(file: str, words: Sequence[str]) -> list[str]:
    paths = (resolve_path(posixpath.dirname(file), word) for word in words if word != "/")
    return [path for path in paths if path is not None]


def _move(outline: Outline, namespaces: Sequence[str] | None) -> Outline:
    """Put an object into the namespace that its build sets, if any."""
    return (
        outline if namespaces is None or outline.kind == FREEZE else outline._replace(namespaces=namespaces)
    )
