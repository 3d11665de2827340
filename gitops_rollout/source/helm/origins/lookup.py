"""Find a HelmRelease or Application, and the objects and files that it refers to."""

import json
import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.api.policy.chart_release_schema import ReleaseOrigin
from gitops_rollout.api.spelling.choices import match_choice
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.documents.load import load
from gitops_rollout.documents.load_errors import Unreadable
from gitops_rollout.documents.single_document import load_single_or_none
from gitops_rollout.ports import Entry
from gitops_rollout.semantics.sops import is_encrypted
from gitops_rollout.source.application_sets import NotGenerated, generate_applications, is_other_repository
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.file_discovery import is_manifest
from gitops_rollout.source.helm.chart_files import ChartFiles
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.parsed_source import LoadContent
from gitops_rollout.source.symlinks import REGULAR

GROUPS = {"HelmRelease": "helm.toolkit.fluxcd.io", "Application": "argoproj.io"}
_SOURCE_GROUP = "source.toolkit.fluxcd.io"


def unsupported(path: str, reason: str) -> NotRendered:
    """Return the refusal of a field of the HelmRelease or Application."""
    return NotRendered("HELM_UNSUPPORTED", f"{path} cannot be reproduced: {reason}")


@dataclass(frozen=True)
class Lookup:
    """The documents of a pipeline, and the repository around them. Every method raises NotRendered."""

    parser: CachedParser
    files: ChartFiles
    items: Sequence[SourceItem]
    load_content: LoadContent
    read_paths: list[str] = field(default_factory=list)
    """The files that were used so far."""

    def find_named_items(self, release: SourceItem) -> list[SourceItem]:
        """Return the pipeline's documents that a ChartRelease names under `from`, even an invalid one."""
        origin = at(release.value, "spec", "from")
        kind = match_choice(text(at(origin, "kind")), GROUPS) or ""
        named = self._by_name.get((GROUPS.get(kind, ""), kind, text(at(origin, "name")) or release.name), [])
        if file := text(at(origin, "file")):
            named = [
                item for item in named if item.file == resolve_path(posixpath.dirname(release.file), file)
            ]
        return [item for item in named if item.namespace == release.namespace] or named

    def find_origin(self, release: SourceItem, origin: ReleaseOrigin) -> Object:
        """Return the object that a ChartRelease names. A HelmRelease always has its namespace."""
        name = origin.name or release.name
        found = [self._load(item) for item in self.find_named_items(release)]
        if not found and origin.file:
            found = self._search_file(self.locate(release, origin.file), origin.kind, name)
        if not found:
            place = origin.file or "the pipeline's folders. Name its file in `file`"
            raise NotRendered("HELM_NOT_FOUND", f"there is no {origin.kind} {name} in {place}", "spec.from")
        if len(found) > 1:
            message = f"several {origin.kind}s are named {name}; give the ChartRelease the namespace of one"
            raise NotRendered("HELM_RELEASE_INVALID", message, "spec.from")
        if is_encrypted(found[0]):
            raise unsupported(
                f"{origin.kind} {name}", "it is encrypted. Let the pods refer to a Secret instead"
            )
        if origin.kind == "HelmRelease" and not at(found[0], "metadata", "namespace"):
            return with_at(found[0], ("metadata", "namespace"), release.namespace)
        return found[0]

    def find_object(self, group: str, kind: str, namespace: str, name: str) -> Object | None:
        named = self._by_name.get((group, kind, name), ())
        return next((self._load(item) for item in named if item.namespace == namespace), None)

    def find_flux_source(self, kind: str, namespace: str, name: str, file: str) -> Object:
        """Return the spec of a Flux source. It is often applied from another folder than its HelmRelease."""
        if not file and (own := self.find_object(_SOURCE_GROUP, kind, namespace, name)):
            return mapping(own.get("spec"))
        candidates = [
            (path, value)
            for path in ([file] if file else self._flux_source_files.get((kind, name), ()))
            for value in self._search_file(path, kind, name)
        ]
        # A kustomization may set or replace the namespace.
        near = [found for found in candidates if at(found[1], "metadata", "namespace") in (None, namespace)]
        candidates = near or candidates
        if not candidates:
            raise NotRendered(
                "HELM_NOT_FOUND", f"there is no {kind} {name} in {file or 'the repository'}; commit it"
            )
        specs = [mapping(value.get("spec")) for _, value in candidates]
        if any(spec.get(key) != specs[0].get(key) for spec in specs for key in ("url", "ref", "verify")):
            message = f"{first_few([path for path, _ in candidates])} differ in {kind} {name}; name one here"
            raise NotRendered("HELM_RELEASE_INVALID", message, "spec.from.sourceFile")
        return specs[0]

    def require_own_branch(self, path: str, url: str, revision: str) -> None:
        """Refuse a reference to anything but the pipeline's source. A local clone may be of any URL."""
        source = self.parser.chart_access.source
        if source is None or not source.url:
            return
        if is_other_repository(url, source.url):
            raise unsupported(path, "it is in another Git repository. Move those files into this one")
        if revision.removeprefix("refs/heads/") not in ("", "HEAD", source.branch):
            raise unsupported(
                path, f"it follows {revision[:60]!r}, but the pipeline reads the branch {source.branch}"
            )

    def locate(self, release: SourceItem, written: str) -> str:
        path = resolve_path(posixpath.dirname(release.file), written)
        if path is None:
            raise NotRendered("HELM_NOT_FOUND", "a file must be a path in the repository", "spec.from")
        return path

    def exists(self, path: str) -> bool:
        return self.files.repository.tree(self.files.commit, path) is not None

    def read(self, path: str) -> bytes:
        self.read_paths.append(path)
        return self.files.repository.blob(self.files.find_file(path).oid)

    def read_documents(self, path: str) -> list[Object]:
        try:
            return [mapping(document.value) for document in load(self.read(path), self.parser.limits)]
        except Unreadable as error:
            raise NotRendered(error.problem.code, f"{path}: {error.problem.message}") from None

    def _load(self, item: SourceItem) -> Object:
        raw = self.load_content(item) if item.content_digest else b""
        if not raw:
            raise NotRendered(
                "HELM_NOT_FOUND", f"{item.kind} {item.name} in {item.file} is refused; correct it"
            )
        self.read_paths.append(item.file)
        return with_at(load_single_or_none(raw), ("metadata", "namespace"), item.namespace)

    def _search_file(self, path: str, kind: str, name: str) -> list[Object]:
        documents = self.read_documents(path)
        failure = None
        source = self.parser.chart_access.source
        for value in [
            value for value in documents if (kind, value.get("kind")) == ("Application", "ApplicationSet")
        ]:
            try:
                documents += generate_applications(
                    value, self.files.repository, self.files.commit, source.url if source else ""
                )
            except NotGenerated as error:
                failure = unsupported(f"the ApplicationSet in {path}", str(error))
        found = [value for value in documents if _identify(value) == (kind, name)]
        if failure and not found:
            raise failure
        return found

    @cached_property
    def _by_name(self) -> dict[tuple[str, str, str], list[SourceItem]]:
        index: dict[tuple[str, str, str], list[SourceItem]] = {}
        for item in self.items:
            if item.category is ItemCategory.OTHER:
                index.setdefault((item.group, item.kind, item.name), []).append(item)
        return index

    @cached_property
    def _flux_source_files(self) -> dict[tuple[str, str], list[str]]:
        index: dict[tuple[str, str], list[str]] = {}
        for entry in self.files.repository.walk(self.files.commit, ""):
            is_readable = entry.mode in REGULAR and (entry.size or 0) <= self.parser.limits.file_bytes
            if not is_readable or not is_manifest(entry) or "/." in f"/{entry.path}":
                continue
            key = f"flux-sources-{self.parser.cache_key}-{entry.oid}"
            if (cached := self.parser.cache.get(key)) is None:
                cached = json.dumps(sorted(set(self._list_flux_sources(entry)))).encode()
                self.parser.cache.put(key, cached)
            for kind, name in json.loads(cached):
                index.setdefault((kind, name), []).append(entry.path)
        return index

    def _list_flux_sources(self, entry: Entry) -> Iterator[tuple[str, str]]:
        for raw in re.split(rb"(?m)^---(?=\s)", self.files.repository.blob(entry.oid)):
            if f"{_SOURCE_GROUP}/v".encode() in raw:
                yield _identify(load_single_or_none(raw, self.parser.limits))


def _identify(value: Json) -> tuple[str, str]:
    return text(at(value, "kind")), text(at(value, "metadata", "name"))
