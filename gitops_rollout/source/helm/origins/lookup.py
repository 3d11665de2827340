"""Find a HelmRelease or Application, and the objects and files that it refers to."""

import json
import posixpath
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Protocol, runtime_checkable

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.chart_release_schema import ReleaseOrigin
from gitops_rollout.api.semantics.budget import Budget
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.api.semantics.sops import is_encrypted
from gitops_rollout.api.spelling.choices import match_choice
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.infra.ports import Entry
from gitops_rollout.source.application_sets import NotGenerated, generate_applications, is_other_repository
from gitops_rollout.source.cached_parser import CachedParser
from gitops_rollout.source.file_discovery import is_manifest
from gitops_rollout.source.helm.chart_files import ChartFiles
from gitops_rollout.source.helm.origins.differences import Difference, find_unknown_fields
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.parsed_source import LoadContent
from gitops_rollout.source.symlinks import REGULAR

GROUPS = {"HelmRelease": "helm.toolkit.fluxcd.io", "Application": "argoproj.io"}
_SOURCE_GROUP = "source.toolkit.fluxcd.io"
_ANY_NAME = "*"


@runtime_checkable
class _History(Protocol):
    def changed_on_first_parent(self, head: str, path: str, most: int) -> tuple[str, ...]: ...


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
    differences: list[Difference] = field(default_factory=list)
    _generated: dict[str, list[Object]] = field(default_factory=dict)
    """The Applications of each ApplicationSet, by its content."""
    _last_changes: dict[str, tuple[str, ...]] = field(default_factory=dict)
    _budget: Budget = field(default_factory=Budget)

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

    def find_origin(
        self,
        release: SourceItem,
        origin: ReleaseOrigin,
        find_application: Callable[[ReleaseOrigin], list[Object]] | None = None,
    ) -> Object:
        """Return the object that a ChartRelease names. A HelmRelease always has its namespace."""
        name = origin.name or release.name
        found = [self._load(item) for item in self.find_named_items(release)]
        if not found and origin.file and find_application and origin.kind == "Application":
            found = find_application(origin)
        elif not found and origin.file:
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
        for target in (name, _ANY_NAME):
            if patching := self._flux_source_files.get((f"{kind} patch", target)):
                reason = (
                    f"{first_few(patching)} may patch the url or ref in {candidates[0][0]}. If that patch is "
                    f"for this cluster, let the pipeline build the patched {kind}"
                )
                self.differences.append(Difference(f"{kind}.patches", reason))
        return specs[0]

    def require_own_branch(self, path: str, url: str, revision: str) -> None:
        """Refuse a reference to anything but the pipeline's source. A local clone may be of any URL."""
        source = self.parser.chart_access.source
        if source is None or not source.url:
            return
        if is_other_repository(url, source.url):
            raise unsupported(path, "it is in another Git repository. Move those files into this one")
        if not _is_branch(revision, source.branch):
            raise unsupported(
                path,
                f"it follows {revision[:60]!r}, but the pipeline reads the branch {source.branch}. Let it "
                "follow that branch, which restarts no pod while its files are the same in both",
            )

    def locate(self, release: SourceItem, written: str) -> str:
        path = resolve_path(posixpath.dirname(release.file), written)
        if path is None:
            raise NotRendered("HELM_NOT_FOUND", "a file must be a path in the repository", "spec.from")
        return path

    def exists(self, path: str) -> bool:
        return self.files.repository.tree(self.files.commit, path) is not None

    def changed_after(self, folder: str, file: str) -> bool:
        """Return whether a folder has changed since one of its files last did; False without a history."""
        repository, commit = self.files.repository, self.files.commit
        if folder not in self._last_changes and isinstance(repository, _History):
            path = posixpath.join(folder, file)
            self._last_changes[folder] = repository.changed_on_first_parent(commit, path, 1)
        earlier = self._last_changes.get(folder, ())
        return any(
            self.files.repository.tree(old, folder) != self.files.repository.tree(commit, folder)
            for old in earlier
        )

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
        return self.search(self.read_documents(path), path, kind, name)

    def search(self, documents: Sequence[Object], path: str, kind: str, name: str | None) -> list[Object]:
        """Return the written or generated objects of a kind that have this name; None matches any name."""

        def is_wanted(value: Object) -> bool:
            return value.get("kind") == kind and name in (None, _identify(value)[1])

        found = []
        failure = None
        for value in documents:
            if (kind, value.get("kind")) != ("Application", "ApplicationSet"):
                found += [value] if is_wanted(value) else []
                continue
            try:
                members = list(filter(is_wanted, self._generate(value)))
            except NotGenerated as error:
                failure = unsupported(f"the ApplicationSet in {path}", str(error))
                continue
            if members and name:
                self._check_application_set(value)
            found += members
        if failure and not found:
            raise failure
        return found

    def _generate(self, value: Object) -> list[Object]:
        if (key := repr(value)) not in self._generated:
            source = self.parser.chart_access.source
            self._generated[key] = generate_applications(
                value, self.files.repository, self.files.commit, source.url if source else "", self._budget
            )
        return self._generated[key]

    def _check_application_set(self, value: Object) -> None:
        self.differences.extend(find_unknown_fields("ApplicationSet", value.get("spec"), "ApplicationSet."))
        generators = at(value, "spec", "generators")
        source = self.parser.chart_access.source
        for _, git in find_fields(generators, ("git",)):
            if source and source.url and not _is_branch(text(at(git, "revision")), source.branch):
                reason = f"the generator's files are read from the branch {source.branch}"
                self.differences.append(Difference("ApplicationSet.spec.generators.git.revision", reason))
        # Earlier releases merged the two, so neither result can be published unasked.
        path = "spec.source.helm.valuesObject"
        overrides = (at(own, *path.split(".")) for _, own in find_fields(generators, ("template",)))
        if at(value, "spec", "template", *path.split(".")) and any(overrides):
            reason = "Argo CD drops it wherever a generator has its own"
            field = f"ApplicationSet.spec.template.{path}"
            self.differences.append(Difference(field, reason, refuses_published=True))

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
            key = f"flux-sources-and-patches-{self.parser.cache_key}-{entry.oid}"
            if (cached := self.parser.cache.get(key)) is None:
                cached = json.dumps(sorted(set(self._list_flux_sources(entry)))).encode()
                self.parser.cache.put(key, cached)
            for kind, name in json.loads(cached):
                index.setdefault((kind, name), []).append(entry.path)
        return index

    def _list_flux_sources(self, entry: Entry) -> Iterator[tuple[str, str]]:
        for raw in re.split(rb"(?m)^---(?=\s)", to_utf8(self.files.repository.blob(entry.oid))):
            if f"{_SOURCE_GROUP}/v".encode() in raw:
                yield _identify(load_single_or_none(raw, self.parser.limits))
            if b"patches" in raw and b"Repository" in raw:
                yield from _list_patched(load_single_or_none(raw, self.parser.limits))


def _list_patched(kustomization: Json) -> Iterator[tuple[str, str]]:
    """Yield the sources whose address a kustomization or a Flux Kustomization may patch."""
    for path in (("patches",), ("patchesJson6902",), ("patchesStrategicMerge",), ("spec", "patches")):
        for patch in sequence(at(kustomization, *path)):
            body = text(at(patch, "patch") or patch)
            kind, name = _identify(load_single_or_none(body.encode(), Limits()))
            if target := at(patch, "target"):
                kind, name = text(at(target, "kind")), text(at(target, "name"))
            if kind.endswith("Repository") and (not body or re.search(r"\b(url|ref)\b", body)):
                yield f"{kind} patch", name if re.fullmatch(r"[-\w]+", name) else _ANY_NAME


def _is_branch(revision: str, branch: str) -> bool:
    return revision.removeprefix("refs/heads/") in ("", "HEAD", branch)


def _identify(value: Json) -> tuple[str, str]:
    return text(at(value, "kind")), text(at(value, "metadata", "name"))
