"""Render the charts of sync objects as their tools would, and follow the Applications among the results."""

import copy
import json
import posixpath
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.source.classify.cluster_scoped_kinds import CLUSTER_SCOPED
from gitops_rollout.source.helm.chart_files import read_chart_name
from gitops_rollout.source.helm.origins.parent_charts import MAX_DEPTH
from gitops_rollout.source.helm.release import NotRendered, resolve_path
from gitops_rollout.source.helm.releases import Releases
from gitops_rollout.source.helm.remote_charts import ChartAccess
from gitops_rollout.source.items import ItemCategory, ParsedFile, SourceItem
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.reader import SourceReader
from gitops_rollout.source.survey import chart_lookup
from gitops_rollout.source.survey.builds import Built
from gitops_rollout.source.survey.folders import Survey
from gitops_rollout.source.survey.site import Site
from gitops_rollout.source.survey.targets import (
    SyncGraph,
    Target,
)
from gitops_rollout.source.survey.units import contains, dns_label, environment_of
from gitops_rollout.source.survey.values_files import ValuesFinder
from gitops_rollout.source.sync_folders import target_cluster
from gitops_rollout.source.sync_overlays import list_sources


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


class ChartRenderer:
    def __init__(self, graph: SyncGraph, survey: Survey, reader: SourceReader | None = None) -> None:
        self.graph = graph
        self.builder = graph.builder
        self.files = survey.files
        self._survey = survey
        self._pipeline = survey.pipeline
        self._reader = reader or survey.files.reader(survey.pipeline)
        self._finder = ValuesFinder(survey)
        self.followed_charts: set[str] = set()
        """The charts whose rendered sync objects are among the graph's targets."""
        self.failures: dict[str, str] = {}
        """For each template of sync objects, why its chart is not rendered."""

    def follow_charts(self) -> None:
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
                if target not in followed and len(target.lineage) < MAX_DEPTH
            ]
            if not due and (unreached := templates.keys() - {target.folder for target in followed}):
                due = [*self._assume_chart(min(unreached))]
            if not due:
                self.graph.drop_live_duplicates()
                return
            for target in due:
                followed.add(target)
                try:
                    rendered = self.render_target(target)
                except NotRendered as error:  # its templates stay among the graph's gaps
                    self.failures |= dict.fromkeys(templates[target.folder], str(error))
                    continue
                self.graph.follow_rendered(target, templates[target.folder], rendered)
                self.followed_charts.add(target.folder)

    def render_target(self, target: Target) -> list[Object]:
        """Return the objects of an Application's local chart. Raises NotRendered."""
        (release,) = self.list_releases(self.place((), target, ()), target, ())
        return [*self.render(release, may_fetch=False).objects.values()]

    def _assume_chart(self, chart: str) -> Iterator[Target]:
        for file in self._finder.find(chart).values() or [""]:
            helm: Object = {"valueFiles": [f"/{file}"] if file else []}
            yield self._assume_application(file or chart or ".", {"path": chart, "helm": helm})

    def _assume_application(self, place: str, source: Object) -> Target:
        folder = text(source["path"])
        name = dns_label(read_chart_name(self.files.base, self.files.commit, folder) or folder)
        syncer: Object = {"kind": "Application", "metadata": {"name": name}, "spec": {"source": source}}
        return Target(self.builder, syncer, place, source, folder)

    def place(self, identity: tuple[str, ...], target: Target, objects: Iterable[Built]) -> Site:
        namespace = target.namespace or self._pipeline.default_namespace
        root = target.lineage[-1].file
        return Site(
            identity,
            title_site(target),
            _index((value for _, value in objects), namespace),
            environment_of(target.folder) or environment_of(posixpath.splitext(root)[0]),
            target_cluster(target.syncer),
            is_assumed=target.is_assumed and bool(self.graph.written or self.graph.gaps),
            unapplied=root if root in self.graph.doubtful else "",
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
            if source := chart_lookup.find_chart_source(self.graph, target, origin.value):
                wanted = at(origin.value, "spec", "chartRef") or at(
                    origin.value, "spec", "chart", "spec", "sourceRef"
                )
                own = text(at(wanted, "namespace")) or key.namespace
                documents.append(Built(source.file, with_at(source.value, ("metadata", "namespace"), own)))
            title = f"HelmRelease/{key.name} of {site.title}"
            inner = replace(site, identity=(*site.identity, key.namespace, key.name), title=title)
            yield self._describe_release(inner, documents, chart_lookup.find_local_chart(origin.value))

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
            missing = chart_lookup.list_missing_repositories(self.builder, allowed, located.remote_charts)
            releases = self._locate(release.documents, ChartAccess(None, (*allowed, *missing)))
        values = releases._render_unchecked(located, chart_lookup.COMMON_API_VERSIONS)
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
        source = copy.replace(self._pipeline.source, url="")
        limits = replace(self._reader.parser.limits, last_key_wins=True)
        parser = replace(self._reader.parser, chart_access=replace(access, source=source), limits=limits)
        releases = Releases(parser, self._reader.helm, self.files.commit)
        releases.add_declared(
            [ParsedFile(tuple(items))], lambda item: emit(documents[int(item.content_digest)].value).encode()
        )
        return releases


def title_site(target: Target) -> str:
    if target.is_assumed:
        return (target.folder if target.is_flux else target.file) or "."
    return f"{target.title} in {target.file}"


def _with_namespace(value: Object, namespace: str) -> Object:
    key = key_of(value, namespace)
    is_global = (key.group, key.kind) in CLUSTER_SCOPED
    return value if is_global else with_at(value, ("metadata", "namespace"), key.namespace)


def _index(values: Iterable[Json], namespace: str) -> dict[ObjectKey, Object]:
    placed = (_with_namespace(mapping(value), namespace) for value in values if at(value, "apiVersion"))
    return {key_of(value): value for value in placed}
