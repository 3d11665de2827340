"""Replace each ChartRelease of a source with the documents that its chart renders.

A release is cached under its declaration and the object ids of its chart and values files, so helm runs only
for releases that changed. A refusal is cached too, unless another attempt may succeed. The contents of a
refused release are unknown, so nothing counts as deleted until it is fixed.

A chart gets one timeout per read, however many releases it has: the remaining ones are refused untried. The
next read starts with those, because only one release's values may be at fault.

Problem codes: HELM_MISSING, HELM_VALUES, and those of the other modules of this package.
"""

import hashlib
import json
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial, reduce

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Document, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.chart_release_schema import ReleaseSpec
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.decoding import to_utf8
from gitops_rollout.source.cached_parser import CachedParser, ParsedWithContent
from gitops_rollout.source.classify.classification import classify_document
from gitops_rollout.source.helm.archives import Budget, Chart
from gitops_rollout.source.helm.chart_files import ChartFiles, read_chart_name
from gitops_rollout.source.helm.objects import RenderedObject
from gitops_rollout.source.helm.origins.argocd import read_application
from gitops_rollout.source.helm.origins.differences import check_differences
from gitops_rollout.source.helm.origins.flux import read_helm_release
from gitops_rollout.source.helm.origins.inputs import append_digest, merge_values, read_values_files
from gitops_rollout.source.helm.origins.lookup import GROUPS, Lookup
from gitops_rollout.source.helm.origins.parent_charts import ParentCharts
from gitops_rollout.source.helm.origins.post_rendering import post_render
from gitops_rollout.source.helm.release import (
    NamedChart,
    NotRendered,
    Release,
    RemoteChart,
    list_named_paths,
    read_release,
    read_spec,
)
from gitops_rollout.source.helm.remote_charts import RemoteCharts
from gitops_rollout.source.helm.rendering import Rendering
from gitops_rollout.source.helm.runner import ChartInput, HelmRunner, TimedOut
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem, decode_parsed_files
from gitops_rollout.source.parsed_source import LoadContent

_ENCRYPTED_MESSAGE = "{} is encrypted, and nothing is decrypted here; refer to a Secret instead"
_NO_HELM_MESSAGE = "helm is needed to render this chart; install it, or name it in the settings"


@dataclass(frozen=True, slots=True)
class LocatedRelease:
    """A release whose chart and values files exist."""

    release: Release
    file: str
    """The file that declares it. Its objects count as part of that file."""
    document: int
    inputs: tuple[str, ...]
    """The paths of all that it reads."""
    key: str
    """Its cache key, without the digests of its remote charts."""
    remote_charts: tuple[RemoteChart, ...] = ()
    """Its chart or dependencies that have to be fetched."""
    origin: Object | None = None
    """The HelmRelease or Application that states it."""

    @property
    def title(self) -> str:
        """Its name in messages."""
        return format_title(self.release.namespace, self.release.name)


def format_title(namespace: str, name: str) -> str:
    """Name a release in messages, and in the `built_by` of its objects."""
    return f"release {namespace}/{name}"


def may_declare_release(raw: bytes) -> bool:
    """Return whether a file may hold a ChartRelease, without parsing it."""
    return b"ChartRelease" in raw


class Releases:
    """The releases of one commit."""

    def __init__(self, parser: CachedParser, helm: HelmRunner | None, commit: str) -> None:
        self._parser = parser
        self._helm = helm
        self._helm_version = [helm.version, helm.max_output_bytes] if helm else None
        self.remote = RemoteCharts(parser.chart_access, helm, parser.cache)
        self._files = ChartFiles(parser.repository, commit, parser.cache, remote=self.remote)
        self.replaced: list[SourceItem] = []
        """The HelmReleases and Applications that are not passed on, even if their release is refused."""
        self.located: list[LocatedRelease] = []
        self._refusals: list[Problem] = []
        self._used_paths: set[str] = set()
        self._slow_charts: dict[str, str] = {}
        """The charts that have timed out in this read, each with the title of that release."""
        self._failed_parents: dict[str, NotRendered] = {}

    def add_declared(
        self, parsed_files: Iterable[ParsedFile], load_content: LoadContent | None = None
    ) -> list[LocatedRelease]:
        """Add the ChartReleases among the documents, and return those that can be rendered.

        Only app-of-apps charts are rendered here. Without `load_content`, the documents' contents must
        still be cached.
        """
        known = len(self.located)
        items = [item for parsed_file in parsed_files for item in parsed_file.items]
        lookup = Lookup(self._parser, self._files, items, load_content or self._load_cached)
        for item in (item for item in items if item.kind == "ChartRelease"):
            if at(item.value, "spec", "from"):
                self.replaced += lookup.find_named_items(item)
            if item.category is not ItemCategory.RELEASE:  # refused already, as for its name
                self._used_paths.update(list_named_paths(item.value, item.file))
                continue
            try:
                self._add_document(item, lookup)
            except NotRendered as error:
                self._used_paths.update(list_named_paths(item.value, item.file))
                self._refusals.append(error.problem.within(item.file, item.document))
        return self.located[known:]

    def _load_cached(self, item: SourceItem) -> bytes:
        return self._parser.cache.get(f"body-{item.content_digest}") or b""

    def _add_document(self, item: SourceItem, lookup: Lookup) -> None:
        spec = read_spec(item)
        if spec.origin is None:
            self._add(read_release(item), item.file, item.document)
            return
        lookup.read_paths.clear()
        lookup.differences.clear()
        parents = ParentCharts(item, spec, lookup, self._render_parent)
        manifest = lookup.find_origin(item, spec.origin, parents.find)
        title = f"{spec.origin.kind} {spec.origin.name or item.name} in {lookup.read_paths[0]}"
        try:
            if spec.origin.kind == "HelmRelease":
                release = read_helm_release(item, spec, spec.origin, manifest, lookup)
            else:
                release = read_application(item, spec, manifest, lookup)
            namespace, name = (text(at(manifest, "metadata", part)) for part in ("namespace", "name"))
            is_published = (namespace, spec.origin.kind, name) in self._parser.chart_access.published
            found = check_differences(
                lookup.differences, spec.origin.ignore_fields, is_published=is_published
            )
            release = replace(release, tool=replace(release.tool, warnings=(*release.tool.warnings, *found)))
        except NotRendered as error:
            raise NotRendered(error.problem.code, f"{title}: {error}", error.problem.path) from None
        self._add(release, item.file, item.document, manifest, lookup.read_paths)

    def _render_parent(self, release: Release) -> tuple[list[Json], Sequence[str]]:
        """Return the objects of an app-of-apps chart, and its inputs. Raises NotRendered."""
        located = self._describe(replace(release, annotations=()), "", 0)
        key = f"parent-{self._resolve_key(located)}"
        if key in self._failed_parents:
            raise self._failed_parents[key]
        if (raw := self._parser.cache.get(key)) is None:
            try:
                values = self._render_unchecked(located, ())
            except NotRendered as error:
                self._failed_parents[key] = error
                raise
            syncers = [value for value in values if at(value, "kind") in ("Application", "ApplicationSet")]
            raw = json.dumps(syncers).encode()
            self._parser.cache.put(key, raw)
        return json.loads(raw), located.inputs[1:]

    def add_named(self, options: NamedChart, paths: Iterable[str]) -> None:
        """Add a release for each of the folders that is a chart."""
        for path in paths:
            name = read_chart_name(self._files.repository, self._files.commit, path)
            if not name:
                continue
            file = f"{path}/Chart.yaml".removeprefix("/")
            namespace = options.namespace or self._parser.options.default_namespace
            spec = ReleaseSpec(chart=path or ".")
            try:
                self._add(Release(options.name or name, namespace, path, spec, (), options.values), file, 0)
            except NotRendered as error:
                self._used_paths.add(path)
                self._refusals.append(error.problem.within(file, 0))

    def expand(self, parsed_files: list[ParsedFile], skip: Collection[str] = ()) -> list[ParsedFile]:
        """Drop the values files, and add each refusal and each release whose key is not in `skip`."""
        if not (self.located or self._used_paths or self._refusals or self.replaced):
            return parsed_files
        wanted = [located for located in self.located if located.key not in skip]
        releases = {id(located): self._parse(located) for located in sorted(wanted, key=self._count_timeouts)}
        return [
            *(
                self._without_replaced(parsed_file)
                for parsed_file in parsed_files
                if not self._is_values_file(parsed_file)
            ),
            *(ParsedFile(problem=problem) for problem in self._refusals),
            *(releases[id(located)] for located in wanted),
        ]

    def _without_replaced(self, parsed_file: ParsedFile) -> ParsedFile:
        if not self.replaced:
            return parsed_file
        kept = (
            item
            for item in parsed_file.items
            if item.kind not in GROUPS or item.problems or item not in self.replaced
        )
        return replace(parsed_file, items=tuple(kept))

    def read_chart(self, release: Release) -> Chart:
        """Return a release's chart as helm gets it, with the versions to pin. Raises NotRendered."""
        chart = self._files.collect(release.remote or release.chart, Budget())
        if release.remote and release.tool.appends_digest:
            chart = append_digest(chart, self.remote.read_digests(release.remote).manifest)
        if defaults := [
            self._parse_values(*file) for file in read_values_files(release.tool.defaults, chart)
        ]:
            chart = {**chart, "values.yaml": emit(reduce(merge_values, defaults)).encode()}
        return chart

    def without_used(self, warnings: Iterable[Problem]) -> Iterator[Problem]:
        """Yield the warnings about skipped charts and files, except those that a release reads."""
        return (warning for warning in warnings if warning.file.removesuffix(".") not in self._used_paths)

    def _is_values_file(self, parsed_file: ParsedFile) -> bool:
        """Return whether a release reads this file, and it holds no Kubernetes object."""
        if parsed_file.problem:
            return parsed_file.problem.file in self._used_paths
        return all(item.file in self._used_paths and not item.kind for item in parsed_file.items)

    def extend_loader(self, load_content: LoadContent) -> LoadContent:
        """Return a loader that also knows rendered objects, and renders them again if they were evicted."""
        titles = {located.title for located in self.located}

        def load_any(item: SourceItem) -> bytes:
            if item.built_by not in titles:
                return load_content(item)
            cached = self._parser.cache.get(f"body-{item.content_digest}")
            return cached or self._render_again(item.built_by)[item.content_digest]

        return load_any if titles else load_content

    def _render_again(self, title: str) -> Mapping[str, bytes]:
        contents: dict[str, bytes] = {}
        for located in self.located:
            if located.title == title:
                rendered = self._render(located)
                self._parser.store(self._resolve_key(located), located.file, rendered)
                contents |= rendered[1]
        return contents

    def _add(
        self,
        release: Release,
        file: str,
        document: int,
        origin: Object | None = None,
        read: Sequence[str] = (),
    ) -> None:
        located = replace(self._describe(release, file, document, read), origin=origin)
        self._used_paths.update(located.inputs[1:])
        self.located.append(located)

    def _describe(
        self, release: Release, file: str, document: int, read: Sequence[str] = ()
    ) -> LocatedRelease:
        paths = (*release.values_files, *(path for _, path in release.file_values))
        values = [self._files.find_file(path) for path in paths]
        chart = {} if release.remote else self._files.list_inputs(release.chart)
        remote = [release.remote] if release.remote else self._files._list_remote_dependencies(release.chart)
        identity = [
            [self._helm_version, release.name, release.namespace, document, release.spec.model_dump_json()],
            [release.annotations, chart, [entry.oid for entry in values]],
            [hashlib.sha256(raw).hexdigest() for _, raw in release.given_values],
            repr((remote, release.tool, release.file_values)),
        ]
        key = f"release-{self._parser.cache_key}-{hashlib.sha256(json.dumps(identity).encode()).hexdigest()}"
        inputs = dict.fromkeys((*chart, *paths, *read, *(entry.path for entry in values)))
        return LocatedRelease(release, file, document, (file, *inputs), key, tuple(remote))

    def _resolve_key(self, located: LocatedRelease) -> str:
        """Return the complete cache key. It fetches the charts that are not cached. Raises NotRendered."""
        digests = "".join(
            digest for chart in located.remote_charts for digest in self.remote.read_digests(chart)
        )
        return f"{located.key}-{hashlib.sha256(digests.encode()).hexdigest()}" if digests else located.key

    def _parse(self, located: LocatedRelease) -> ParsedFile:
        try:
            key = self._resolve_key(located)
        except NotRendered as error:
            problem = error.problem
            if problem.code == "HELM_REMOTE" and located.release.remote is None:
                vendoring = (
                    f"run `helm dependency build {shlex.quote(located.release.chart or '.')}` "
                    "and commit its charts folder"
                )
                problem = replace(problem, message=f"{problem.message}, or {vendoring}")
            return ParsedFile(problem=_locate(problem, located))
        raw = self._parser.cache.get(key)
        if raw is not None:
            return decode_parsed_files(raw, [located.file])[0]
        try:
            rendered = self._render(located)
        except NotRendered as error:
            rendered = ParsedFile(problem=_locate(error.problem, located)), {}
            if isinstance(error, TimedOut):
                self._slow_charts[located.release.chart] = located.title
                self._parser.cache.put(f"slow-{located.key}", b"%d" % (self._count_timeouts(located) + 1))
            if error.is_transient:
                return rendered[0]
        return self._parser.store(key, located.file, rendered)

    def _count_timeouts(self, located: LocatedRelease) -> int:
        return int(self._parser.cache.get(f"slow-{located.key}") or 0)

    def _render(self, located: LocatedRelease) -> ParsedWithContent:
        """Render a release and classify its objects, bypassing the cache. Raises NotRendered."""
        if self._helm is None:
            raise NotRendered("HELM_MISSING", _NO_HELM_MESSAGE, is_transient=True)
        release, parser = located.release, self._parser
        if slow := self._slow_charts.get(release.chart):
            message = f"it is rendered in a later pass, because its chart has just timed out for {slow}"
            raise NotRendered("HELM_FAILED", message, is_transient=True)
        texts = [(name, self._read_text(path)) for name, path in release.file_values]
        chart = self.read_chart(release)
        given = ChartInput(chart, self._read_values(release, chart), texts)
        kinds = parser.options.kind_names
        finish = partial(post_render, parser, release.tool)
        objects, warnings = Rendering(self._helm, release, parser.limits, kinds, finish).render(given)
        warnings += release.tool.warnings
        classified = [self._classify(found, located) for found in objects]
        contents: Mapping[str, bytes] = {item.content_digest: body for item, body in classified if body}
        items = [item for item, _ in classified]
        if warnings:
            notes = tuple(_locate(warning, located) for warning in warnings)
            items.append(
                SourceItem(ItemCategory.NOTHING, located.document, file=located.file, warnings=notes)
            )
        return ParsedFile(tuple(items)), contents

    def _render_unchecked(self, located: LocatedRelease, api_versions: Sequence[str]) -> list[Json]:
        """Render a release once, as its own tool would, without the checks for publishing it."""
        if self._helm is None:
            raise NotRendered("HELM_MISSING", _NO_HELM_MESSAGE, is_transient=True)
        spec = located.release.spec
        spec = spec.model_copy(update={"api_versions": [*spec.api_versions, *api_versions]})
        release = replace(located.release, spec=spec)
        texts = [(name, self._read_text(path)) for name, path in release.file_values]
        chart = self.read_chart(release)
        finish = partial(post_render, self._parser, release.tool)
        rendering = Rendering(
            self._helm, release, self._parser.limits, self._parser.options.kind_names, finish
        )
        return rendering._render_unchecked(ChartInput(chart, self._read_values(release, chart), texts))

    def _read_values(self, release: Release, chart: Chart) -> list[bytes]:
        """Return the values files, and then the inline values. Raises NotRendered."""
        files = [
            (path, self._files.repository.blob(self._files.find_file(path).oid))
            for path in release.values_files
        ]
        files += [*release.given_values, *read_values_files(release.tool.values, chart)]
        for path, raw in files:
            self._parse_values(path, raw)
        return [*(to_utf8(raw) for _, raw in files), emit(release.spec.values).encode()]

    def _parse_values(self, path: str, raw: bytes) -> Object:
        try:
            documents = load(raw, self._parser.limits)
        except Unreadable as error:
            raise NotRendered(error.problem.code, f"{path}: {error.problem.message}") from None
        # Helm 3 reads only the first document, and Helm 4 merges them all.
        if len(documents) > 1 or not all(isinstance(document.value, dict) for document in documents):
            raise NotRendered("HELM_VALUES", f"{path}: a values file must contain one mapping")
        values = mapping(documents[0].value) if documents else {}
        if at(values, "sops", "mac"):
            raise NotRendered("HELM_VALUES", _ENCRYPTED_MESSAGE.format(path))
        return values

    def _read_text(self, path: str) -> bytes:
        """Return a file that becomes one value. Raises NotRendered."""
        raw, limits = self._files.repository.blob(self._files.find_file(path).oid), self._parser.limits
        if len(raw) > limits.file_bytes:
            raise NotRendered("LIMIT", f"{path}: more bytes than {limits.describe('file_bytes')}")
        if b"ENC[AES256_GCM," in raw:
            raise NotRendered("HELM_VALUES", _ENCRYPTED_MESSAGE.format(path))
        return raw

    def _classify(self, rendered: RenderedObject, located: LocatedRelease) -> tuple[SourceItem, bytes]:
        document = Document(0, 0, rendered.value, emit(rendered.value).encode())
        item, body = classify_document(document, located.file, self._parser.options)
        if item.category is ItemCategory.RELEASE:
            message = f"{rendered.describe()}: a chart cannot declare releases; make that chart a dependency"
            raise NotRendered("HELM_RELEASE_INVALID", message)

        def name_template(problems: Sequence[Problem]) -> tuple[Problem, ...]:
            origin = f"in {rendered.describe()} of {located.title}"
            return tuple(replace(problem, message=f"{problem.message}; {origin}") for problem in problems)

        problems, warnings = name_template(item.problems), name_template(item.warnings)
        return replace(item, built_by=located.title, problems=problems, warnings=warnings), body


def _locate(problem: Problem, located: LocatedRelease) -> Problem:
    message = f"{located.title}: {problem.message}"
    return replace(problem, file=located.file, document=located.document, message=message)
