"""Find an Application that a local app-of-apps chart renders.

The chart is rendered from each commit, so an edit to its templates or values reaches the release.
"""

import posixpath
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, text
from gitops_rollout.api.policy.chart_release_schema import Crds, ReleaseOrigin, ReleaseSpec
from gitops_rollout.source.helm.chart_files import read_chart_name
from gitops_rollout.source.helm.origins.argocd import read_application
from gitops_rollout.source.helm.origins.lookup import Lookup
from gitops_rollout.source.helm.release import NotRendered, Release, resolve_path
from gitops_rollout.source.items import SourceItem
from gitops_rollout.source.sync_overlays import list_sources

CHART_FILE = "Chart.yaml"
MAX_DEPTH = 8
"""Of nested sync objects. A chart may render ever new Applications of itself."""


@dataclass(frozen=True)
class ParentCharts:
    """The search for one ChartRelease. Every method raises NotRendered."""

    item: SourceItem
    spec: ReleaseSpec
    lookup: Lookup
    render: Callable[[Release], tuple[Sequence[Json], Sequence[str]]]
    """Returns a release's objects, and the paths that it reads."""

    def find(self, origin: ReleaseOrigin) -> list[Object]:
        """Search the chart that `file` names, or the charts of that file's Applications, outermost first."""
        name = origin.name or self.item.name
        path = self.lookup.locate(self.item, origin.file)
        is_chart = posixpath.basename(path) == CHART_FILE
        documents = self._render_by_hand(path, origin) if is_chart else self.lookup.read_documents(path)
        seen: list[Object] = []
        failures: list[NotRendered] = []
        for _ in range(MAX_DEPTH):
            applications = []
            try:
                if found := self.lookup.search(documents, path, "Application", name):
                    return found
            except NotRendered as error:  # a set that cannot be read, beside a parent that may have it
                failures.append(error)
            with suppress(NotRendered):
                applications = self.lookup.search(documents, path, "Application", None)
            parents = [value for value in applications if value not in seen and self._has_local_chart(value)]
            seen += parents
            documents = []
            for parent in parents:
                try:
                    documents += self._render_parent(parent)
                except NotRendered as error:  # another parent may have it
                    failures.append(error)
        if failures:
            raise failures[0]
        return []

    @property
    def _parent_spec(self) -> ReleaseSpec:
        cluster = {"kube_version": self.spec.kube_version, "api_versions": self.spec.api_versions}
        return ReleaseSpec().model_copy(update={**cluster, "crds": Crds.SKIP})

    def _has_local_chart(self, application: Object) -> bool:
        paths = (
            resolve_path("", text(source["path"])) for source in list_sources(application) if "path" in source
        )
        return any(
            path is not None and self.lookup.exists(posixpath.join(path, CHART_FILE)) for path in paths
        )

    def _render_parent(self, parent: Object) -> list[Object]:
        # A parent is not replaced, so its unknown fields are not the release's.
        lookup = replace(self.lookup, differences=[])
        return self._render(read_application(self.item, self._parent_spec, parent, lookup))

    def _render_by_hand(self, path: str, origin: ReleaseOrigin) -> list[Object]:
        """Git does not state this release's namespace, so the objects in it get none."""
        chart = posixpath.dirname(path)
        self.lookup.read(path)
        files = self.lookup.files
        release = Release(
            read_chart_name(files.repository, files.commit, chart).lower().replace("_", "-"),
            self.item.namespace,
            chart,
            self._parent_spec,
            tuple(self.lookup.locate(self.item, file) for file in origin.values_files),
        )
        values = self._render(release)
        for value in values:
            if at(value, "metadata", "namespace") == release.namespace:
                value["metadata"] = {**mapping(value["metadata"]), "namespace": ""}
        return values

    def _render(self, release: Release) -> list[Object]:
        try:
            values, inputs = self.render(release)
        except NotRendered as error:
            message = f"the parent chart {release.chart or '.'} is not rendered: {error}"
            raise NotRendered(error.problem.code, message, "spec.from") from None
        self.lookup.read_paths.extend(inputs)
        return [dict(mapping(value)) for value in values]
