"""Build and render all that one version of a repository deploys, for `diff`. Nothing is validated."""

import json
import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import count

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.diff.locations import Location
from gitops_rollout.diff.read_side import SideReader
from gitops_rollout.diff.servers import Site
from gitops_rollout.documents.emit import emit
from gitops_rollout.documents.load import Document, iter_strings, load
from gitops_rollout.documents.load_errors import Unreadable
from gitops_rollout.errors import BadSettings
from gitops_rollout.onboarding.proposal.layout import contains, dns_label, environment_of
from gitops_rollout.onboarding.releases import ValuesFinder
from gitops_rollout.onboarding.survey import SourceFiles, Survey
from gitops_rollout.onboarding.synced import charts
from gitops_rollout.onboarding.synced.builds import Builder, Built
from gitops_rollout.onboarding.synced.targets import (
    SyncGraph,
    Target,
    assume_target,
    is_remote_chart,
    is_syncer,
)
from gitops_rollout.passthrough.reference_index import key_of
from gitops_rollout.semantics.paths import find_fields
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.file_discovery import parent_folder
from gitops_rollout.source.helm.chart_files import read_chart_name
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.helm.releases import Releases
from gitops_rollout.source.helm.remote_charts import ChartAccess
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem
from gitops_rollout.source.kustomize.kustomization_file import NotBuilt
from gitops_rollout.source.kustomize.post_build import substitute_document
from gitops_rollout.source.lint.manifests.sync_objects import find_repository
from gitops_rollout.source.model_servers import mentions_engine, shows_server
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.sync_folders import SyncFolders, target_cluster
from gitops_rollout.source.sync_overlays import list_sources, title_of

_MAX_DEPTH = 8
"""Of nested sync objects. A chart may render ever new Applications of itself."""
_FIXED_REVISION = re.compile(r"refs/tags/.+|[0-9a-f]{7,40}|v?\d+\.\d+\.\d+")
_SERVER_WORD = re.compile(rb"gpu|inference|serving|llm|model|dynamo")
"""A chart without these words or an engine's name is not examined, which would take long."""
_PATH_FIELD = re.compile(r"path|valueFiles")


@dataclass(frozen=True, slots=True)
class Release:
    """A HelmRelease or an Application's chart, before it is rendered."""

    site: Site
    documents: Sequence[Built]
    """The release, and the objects beside it that it refers to."""
    inputs: frozenset[str]
    """The charts and values files that it reads."""
    fingerprint: str
    """Equal fingerprints give equal objects in the same place."""


class Inventory:
    """The targets of one side of a comparison, with or without a sync object."""

    def __init__(
        self, reader: SideReader, location: Location, url: str, other: "Inventory | None" = None
    ) -> None:
        """The builds of the `other` side are reused."""
        self.files = SourceFiles(location.tree, location.commit, {}, reader.cache, reader.settings.limits)
        self._reader = reader.source_reader(location)
        self._pipeline = reader.pipeline
        self.builder = Builder(self.files, reader.pipeline, self._reader.parser)
        self.builder.outputs = other.builder.outputs if other else {}
        self._folders = SyncFolders(location.tree, location.commit, url)
        self.graph = SyncGraph(self.builder, self._folders)
        self._survey = Survey(self.files, self._pipeline, [path for path in self._reader.paths if path])
        self._finder = ValuesFinder(self._survey)
        self.followed_charts: set[str] = set()
        """The charts whose rendered sync objects are among the graph's targets."""
        self._follow_charts()

    def _follow_charts(self) -> None:
        """Render each local app-of-apps chart. One that no sync object deploys is installed by hand."""
        templates: dict[str, list[str]] = {}
        for path in self.graph.templates:
            if owners := [chart for chart in self.builder.charts if contains(chart, path)]:
                templates.setdefault(min(owners, key=len), []).append(path)
        followed: set[Target] = set()
        while True:
            due = [
                target
                for target in self.graph.targets
                if target.is_chart and "path" in target.source and target.folder in templates
                if target not in followed and len(target.lineage) < _MAX_DEPTH
            ]
            if not due and (unreached := templates.keys() - {target.folder for target in followed}):
                due = [*self._assume_chart(min(unreached))]
            if not due:
                return
            for target in due:
                followed.add(target)
                (release,) = self.list_releases(self.place((), target, ()), target, ())
                with suppress(NotRendered):  # its templates stay among the graph's gaps
                    rendered = self.render(release, may_fetch=False).objects.values()
                    self.graph.follow_rendered(target, templates[target.folder], rendered)
                    self.followed_charts.add(target.folder)

    def assume_targets(
        self, synced: Set[str], reached: Set[str], changed: Set[str] | None = None
    ) -> Iterator[Target]:
        """Yield the folders and charts that are not `reached` from one of the `synced` folders.

        With the `changed` files, the plain folders that have none are not parsed.
        """
        builder = self.builder
        survey = self._survey
        edited = None if changed is None else set(map(parent_folder, changed))
        folders, chart_folders = [], []
        with suppress(BadSettings):  # this side has no files there
            folders, chart_folders = survey.root_folders, survey.charts
        for folder in (*folders, *self._list_inner_environments(folders)):
            if folder not in builder.kustomizations:
                yield from self._assume_plain(folder, is_parsed=edited is None or folder in edited)
            elif folder not in reached and (target := assume_target(builder, folder)).inputs.isdisjoint(
                synced
            ):
                yield target
        released = set(charts.find_local_releases(builder).values())
        dependencies = {path for chart in chart_folders for path in self._list_dependencies(chart)}
        for chart in (chart for chart in chart_folders if chart not in dependencies):
            parts = (chart, *filter(None, self._list_dependencies(chart)))
            if chart not in reached and chart not in released and any(map(self._may_serve, parts)):
                yield from self._assume_chart(chart)

    def _may_serve(self, chart: str) -> bool:
        prefix = posixpath.join(chart, "")
        contents = (raw for path, raw in self.builder.contents.items() if path.startswith(prefix))
        hinted = [raw for raw in contents if _SERVER_WORD.search(raw.lower()) or mentions_engine(raw)]
        return bool(hinted) and (
            any(map(shows_server, hinted)) or charts.chart_serves_model(self.builder, chart)
        )

    def _assume_chart(self, chart: str) -> Iterator[Target]:
        for file in self._finder.find(chart).values() or [""]:
            helm: Object = {"valueFiles": [f"/{file}"] if file else []}
            yield self._assume_application(file or chart or ".", {"path": chart, "helm": helm})

    def _list_inner_environments(self, roots: Sequence[str]) -> Iterator[str]:
        """Yield each overlay that only other environments use as their base, as `dev` may use `prod`."""
        built = {root: self.builder.list_inputs([root]) for root in roots}
        for folder, parsed in self.builder.kustomizations.items():
            own = environment_of(posixpath.basename(folder))
            users = {environment_of(root) for root, inputs in built.items() if folder in inputs}
            if own and users and users.isdisjoint((own, "")) and parsed.value.get("kind") != "Component":
                yield folder

    def _assume_plain(self, folder: str, *, is_parsed: bool) -> Iterator[Target]:
        """Files that hold the same object cannot be applied together, so each is then a target."""
        whole = self._assume_application(folder, {"path": folder, "directory": {}})
        keys = [
            key
            for file in (whole.entries if is_parsed else ())
            for key in {key_of(each.value) for each in self.builder.read_file(file)}
        ]
        if len({*keys}) == len(keys):
            yield whole
            return
        for file in whole.entries:
            pattern = re.sub(r"[\[*?{]", "?", posixpath.basename(file))
            yield self._assume_application(file, {"path": folder, "directory": {"include": pattern}})

    def _list_dependencies(self, chart: str) -> Iterator[str | None]:
        for entry in sequence(
            at(charts.load_document(self.builder, posixpath.join(chart, "Chart.yaml")), "dependencies")
        ):
            if (repository := text(at(entry, "repository"))).startswith("file://"):
                yield resolve_path(chart, repository.removeprefix("file://"))

    def _assume_application(self, place: str, source: Object) -> Target:
        folder = text(source["path"])
        name = dns_label(read_chart_name(self.files.base, self.files.commit, folder) or folder)
        syncer: Object = {"kind": "Application", "metadata": {"name": name}, "spec": {"source": source}}
        return Target(self.builder, syncer, place, source, folder)

    def list_revisions(self, syncer: Object) -> set[str]:
        """Return the repositories and revisions from which a sync object takes its files."""
        if reference := at(syncer, "spec", "sourceRef"):
            wanted = (text(at(reference, "kind")), text(at(reference, "name")))
            sources = (
                value
                for value in self._folders.objects
                if value["kind"] == wanted[0] and key_of(value).name == wanted[1]
            )
            stated = {emit([at(value, "spec", "url"), at(value, "spec", "ref")]) for value in sources}
            return stated or {*wanted}
        return {
            f"{source.get('repoURL')} {source.get('targetRevision') or 'HEAD'}"
            for source in list_sources(syncer)
            if not is_remote_chart(source)
        }

    def find_pin(self, syncer: Object, is_tag: Callable[[str], bool]) -> str:
        """Return the tag or commit from which a sync object takes all its files; empty for a branch."""
        if syncer["kind"] == "Kustomization":
            reference = at(find_repository(syncer, self._folders.objects), "spec", "ref")
            return text(at(reference, "commit") or at(reference, "tag"))
        sources = (source for source in list_sources(syncer) if not is_remote_chart(source))
        revisions = {text(source.get("targetRevision")) or "HEAD" for source in sources}
        revision = revisions.pop() if len(revisions) == 1 else "HEAD"
        is_fixed = revision != "HEAD" and (_FIXED_REVISION.fullmatch(revision) or is_tag(revision))
        return revision if is_fixed else ""

    @cached_property
    def unfollowed(self) -> dict[tuple[str, str], Json]:
        """The specifications of the sync objects that cannot be followed, by file and title."""
        stated: dict[tuple[str, str], Json] = {}
        for file, value in self._folders.declared:
            if value["kind"] == "ApplicationSet":
                if file in self.graph.gaps or all(target.file != file for target in self.graph.written):
                    stated[file, title_of(value)] = value.get("spec")
            elif is_syncer(value):
                read = [target.source for target in self.graph.written if target.syncer is value]
                others: list[Json] = [
                    source
                    for source in list_sources(value)
                    if "path" in source and (source not in read or "plugin" in source)
                ]
                if others:
                    stated[file, title_of(value)] = [*others, *sorted(self.list_revisions(value))]
        return stated

    @cached_property
    def unbuilt_inputs(self) -> dict[str, str]:
        """A title for each pattern of the paths that are read by something that is not built here."""
        named: dict[str, str] = {}
        for (_, title), stated in self.unfollowed.items():
            named |= dict.fromkeys(_list_named_paths(stated), title)
        for folder, parsed in self.builder.kustomizations.items():
            if parsed.value.get("helmCharts"):
                fields = find_fields(parsed.value, ("valuesFile", "additionalValuesFiles", "chartHome"))
                names = ("charts", *(name for _, value in fields for name in iter_strings(value)))
                paths = filter(None, (resolve_path(folder, name) for name in names))
                named |= dict.fromkeys(paths, folder or ".")
        for path in self.builder.contents:
            if posixpath.basename(path).startswith("helmfile."):
                named[parent_folder(path) or "*"] = path
        return named

    def build(self, target: Target, changed: Set[str]) -> list[Built]:
        """Return the objects that a folder's target applies. Raises NotBuilt."""
        limits = self._reader.parser.limits
        for path in (changed & set(target.entries)) - self.builder.kustomizations.keys():
            try:  # the builder skips a broken document, which would read as a deletion
                if b"apiVersion" in (content := self.builder.contents[path]):
                    load(content, limits)
            except Unreadable as error:
                raise NotBuilt(error.problem.code, f"{path}: {error.problem.message}") from None
        objects = target.objects
        if not target.source.get("postBuild"):
            return objects
        variables = self.graph.read_variables(target)
        return [
            Built(
                file, mapping(substitute_document(Document(0, 0, value, b""), file, variables, limits).value)
            )
            for file, value in objects
        ]

    def place(self, identity: tuple[str, ...], target: Target, objects: Iterable[Built]) -> Site:
        namespace = target.namespace or self._pipeline.default_namespace
        return Site(
            identity,
            title_site(target),
            _index((value for _, value in objects), namespace),
            environment_of(target.folder) or environment_of(posixpath.splitext(target.lineage[-1].file)[0]),
            target_cluster(target.syncer),
            is_assumed=target.is_assumed and bool(self.graph.written or self.graph.gaps),
        )

    def list_releases(self, site: Site, target: Target, objects: Sequence[Built]) -> Iterator[Release]:
        namespace = target.namespace or self._pipeline.default_namespace
        if target.is_chart:
            references = [
                {name: source.get(name) for name in ("ref", "repoURL", "targetRevision")}
                for source in list_sources(target.syncer)
                if source.get("ref")
            ]
            spec: Object = {"sources": [target.source, *references], "destination": {"namespace": namespace}}
            metadata: Object = {"name": key_of(target.syncer).name, "namespace": namespace}
            value: Object = {
                "apiVersion": "argoproj.io/v1alpha1",
                "kind": "Application",
                "metadata": metadata,
            }
            yield self._describe_release(site, [Built(target.file, value | {"spec": spec})], target.folder)
        placed = [Built(file, _with_namespace(value, namespace)) for file, value in objects]
        for origin in (built for built in placed if built.value.get("kind") == "HelmRelease"):
            key = key_of(origin.value)
            documents = [origin, *self._find_values(target, origin.value, placed)]
            if source := charts.find_chart_source(self.graph, target, origin.value):
                wanted = at(origin.value, "spec", "chartRef") or at(
                    origin.value, "spec", "chart", "spec", "sourceRef"
                )
                own = text(at(wanted, "namespace")) or key.namespace
                documents.append(Built(source.file, with_at(source.value, ("metadata", "namespace"), own)))
            title = f"HelmRelease/{key.name} of {site.title}"
            inner = replace(site, identity=(*site.identity, key.namespace, key.name), title=title)
            yield self._describe_release(inner, documents, charts.find_local_chart(origin.value))

    def _find_values(self, target: Target, release: Object, beside: Sequence[Built]) -> Iterator[Built]:
        """Yield the objects of a HelmRelease's `valuesFrom`, which another sync object may apply."""
        namespace = key_of(release).namespace
        references = sequence(at(release, "spec", "valuesFrom"))
        for kind, name in dict.fromkeys(
            (text(at(each, "kind")), text(at(each, "name"))) for each in references
        ):
            wanted = ObjectKey(namespace, "", kind, name)
            found = next((built for built in beside if key_of(built.value) == wanted), None)
            found = found or self.graph.find_manifest(
                target, {"kind": kind, "name": name, "namespace": namespace}
            )
            if found and key_of(found.value, namespace) == wanted:
                yield Built(found.file, _with_namespace(found.value, namespace))

    def _describe_release(self, site: Site, documents: Sequence[Built], chart: str) -> Release:
        # A release that cannot be located still depends on the files that it names.
        paths = {chart} - {""}
        for string in iter_strings(documents[0].value):
            if string.endswith((".yaml", ".yml", ".json")):
                written = re.sub(r"^\$[^/]*", "", string)
                paths.update(filter(None, (resolve_path(folder, written) for folder in (chart, ""))))
        located = self._locate(documents, ChartAccess()).located
        paths |= {path for release in located for path in release.inputs} - {file for file, _ in documents}
        stated = [
            [key_of(value).name, value.get("spec"), value.get("data"), value.get("stringData")]
            for _, value in documents
        ]
        contents = [self.files.base.tree(self.files.commit, path) for path in sorted(paths)]
        place = [key_of(documents[0].value).namespace, site.environment, site.destination]
        fingerprint = json.dumps([place, stated, contents], sort_keys=True)
        return Release(site, documents, frozenset(paths), fingerprint)

    def render(self, release: Release, *, may_fetch: bool) -> Site:
        """Raises NotRendered."""
        releases = self._locate(release.documents, ChartAccess())
        for refusal in releases._refusals:
            raise NotRendered(refusal.code, refusal.message)
        (located,) = releases.located
        if located.remote_charts:
            if not may_fetch:
                chart = located.remote_charts[0]
                raise NotRendered("HELM_REMOTE", f"the chart {chart} is fetched only with --fetch-charts")
            allowed = self._pipeline.chart_repositories
            missing = charts.list_missing_repositories(self.builder, allowed, located.remote_charts)
            releases = self._locate(release.documents, ChartAccess(None, (*allowed, *missing)))
        values = releases._render_unchecked(located, charts.COMMON_API_VERSIONS)
        return replace(release.site, objects=_index(values, located.release.namespace))

    def _locate(self, documents: Sequence[Built], access: ChartAccess) -> Releases:
        """Declare the first document as `init` does, with a ChartRelease that names it."""
        items = []
        for index, (file, value) in enumerate(documents):
            key = key_of(value)
            items.append(
                SourceItem(
                    ItemCategory.OTHER, 0, key.group, key.kind, key.namespace, key.name, file, str(index)
                )
            )
        origin: Object = {"kind": items[0].kind, "name": items[0].name}
        if items[0].kind == "HelmRelease":
            origin["skipVerify"] = True
        declaration: Object = {
            "apiVersion": API_VERSION,
            "kind": "ChartRelease",
            "metadata": {"name": items[0].name},
            "spec": {"from": origin, "crds": "Skip"},
        }
        items.append(replace(items[0], category=ItemCategory.RELEASE, kind="ChartRelease", value=declaration))
        # The comparison judges revisions itself, so any branch is accepted.
        source = replace(self._pipeline.source, url="")
        limits = replace(self._reader.parser.limits, last_key_wins=True)
        parser = replace(self._reader.parser, chart_access=replace(access, source=source), limits=limits)
        releases = Releases(parser, self._reader.helm, self.files.commit)
        releases.add_declared(
            [ParsedFile(tuple(items))], lambda item: emit(documents[int(item.content_digest)].value).encode()
        )
        return releases


def name_targets(targets: Iterable[Target]) -> dict[tuple[str, ...], Target]:
    """Key targets so that each one has the same key on the other side."""
    named: dict[tuple[str, ...], Target] = {}
    for target in targets:
        root = parent_folder(target.lineage[-1].file)
        name = (
            (title_site(target),)
            if target.is_assumed
            else (target.title, root, target_cluster(target.syncer))
        )
        keys = ((*name, str(number)) for number in count())
        named[next(key for key in keys if key not in named)] = target
    return named


def title_site(target: Target) -> str:
    if target.is_assumed:
        return (target.folder if target.is_flux else target.file) or "."
    return f"{target.title} in {target.file}"


def _list_named_paths(value: Json, field: str = "") -> Iterator[str]:
    """Yield the last parts of the paths in a specification, with `*` for each variable."""
    for name, member in mapping(value).items():
        if name != "valuesObject":  # its paths are in the pods
            yield from _list_named_paths(member, name)
    for member in sequence(value):
        yield from _list_named_paths(member, field)
    if isinstance(value, str) and _PATH_FIELD.fullmatch(field):
        pattern = re.sub(r"\{\{.*?\}\}|\$\{.*?\}|\*\*/", "*", value)
        yield re.sub(r"^(\$[^/]*|\.\.?(?=/|$)|/)+", "", pattern).rstrip("/") or "*"


def _with_namespace(value: Object, namespace: str) -> Object:
    key = key_of(value, namespace)
    is_global = (key.group, key.kind) in CLUSTER_SCOPED
    return value if is_global else with_at(value, ("metadata", "namespace"), key.namespace)


def _index(values: Iterable[Json], namespace: str) -> dict[ObjectKey, Object]:
    placed = (_with_namespace(mapping(value), namespace) for value in values if at(value, "apiVersion"))
    return {key_of(value): value for value in placed}
