"""Declare the ChartRelease that renders a HelmRelease or an Application, and try it out."""

import copy
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text, with_at
from gitops_rollout.api.policy.chart_release_schema import Crds
from gitops_rollout.api.policy.parsing import API_VERSION
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.setup.policies import read_as_workloads
from gitops_rollout.source.derivation.cluster_facts import ClusterFacts
from gitops_rollout.source.helm.archives import Chart, iter_files
from gitops_rollout.source.helm.capabilities import list_mentioned_apis
from gitops_rollout.source.helm.chart_files import parse_chart_files
from gitops_rollout.source.helm.release import NotRendered
from gitops_rollout.source.helm.runner import ChartInput
from gitops_rollout.source.model_servers import list_servers
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.chart_lookup import (
    COMMON_APIS,
    list_missing_repositories,
)
from gitops_rollout.source.survey.folders import SourceFiles, Survey
from gitops_rollout.source.survey.targets import has_same_sources
from gitops_rollout.source.sync_folders import target_namespace


class NotReleased(Exception):
    """A release yields no workload that can be rolled out."""


class NeedsFetching(NotReleased):
    pass


def is_verified(origin: Built, source: Built | None) -> bool:
    """Return whether Flux checks the signature of a release's chart."""
    is_signed = source and source.value["kind"] == "OCIRepository" and at(source.value, "spec", "verify")
    return bool(is_signed or at(origin.value, "spec", "chart", "spec", "verify"))


@dataclass
class ReleaseWriter:
    builder: Builder
    may_fetch: bool
    cluster: ClusterFacts
    repositories: list[ChartRepository] = field(default_factory=list)
    """Those that the accepted releases need, and that the settings do not allow yet."""

    def declare(
        self,
        files: SourceFiles,
        pipeline: Pipeline,
        path: str,
        origin: Built,
        source: Built | None,
        *,
        _neighbours: Sequence[str] = (),
        _reference: Object | None = None,
    ) -> str:
        """Return the content of a ChartRelease at `path`, which `pipeline` reads. Raises NotReleased."""
        key = key_of(origin.value)
        reference: Object = {"kind": key.kind, "name": key.name}
        namespace = key.namespace
        if key.kind == "Application":
            reference |= {"file": f"/{origin.file}"} if _reference is None else _reference
            namespace = target_namespace(origin.value)
        if source is not None and source.file:
            reference["sourceFile"] = f"/{source.file}"
        if is_verified(origin, source):
            reference["skipVerify"] = True
        release: Object = {
            "apiVersion": API_VERSION,
            "kind": "ChartRelease",
            "metadata": {"name": key.name, **({"namespace": namespace} if namespace else {})},
            "spec": {"from": reference},
        }
        files = files.with_files({path: emit(release)})
        missing = self._list_missing(Survey(files, pipeline, pipeline.source.paths))
        if missing and not self.may_fetch:
            raise NeedsFetching(f"its chart needs {missing[0].url}, which only --fetch-charts contacts")
        pipeline = copy.replace(pipeline, chart_repositories=(*pipeline.chart_repositories, *missing))
        releases = Survey(files, pipeline, pipeline.source.paths).locate_releases()
        has_crds = False
        for located in (located for located in releases.located if located.file == path):
            if key.kind == "Application" and not has_same_sources(mapping(located.origin), origin.value):
                raise NotReleased(
                    f"{reference.get('file')} alone yields it with another source. Commit the Application "
                    "that deploys its parent chart, with the name and the values that it has now. That "
                    "restarts no pod"
                )
            try:
                chart = releases.read_chart(located.release)
                has_crds = any("/crds/" in f"/{name}" for name, _ in iter_files(chart))
                release["spec"] = {"from": reference, **self._describe_installed(chart, origin.value)}
            except NotRendered as error:
                hint = ". If it needs a login, add --chart-login" if error.is_transient else ""
                raise NotReleased(f"{_refusal(error.problem)}{hint}") from None
        if has_crds and _repeats_objects(
            files.with_files({path: emit(release)}), pipeline, path, _neighbours
        ):
            release = with_at(release, ("spec", "crds"), Crds.SKIP.value)  # another release has them
        _check_release(files.with_files({path: emit(release)}), pipeline, path)
        self.repositories += [entry for entry in missing if entry not in self.repositories]
        header = (
            "# The pinned versions keep the running pods' labels. Leave them when the chart is updated.\n"
        )
        return header + emit(release, sort=False)

    def _describe_installed(self, chart: Chart, origin: Object) -> Object:
        """Return the fields with which a chart renders as it does in the cluster."""
        versions = list(_list_versions(chart))
        # Flux may add a commit, a digest or a generation to the version.
        installed = self._find_installed_version(origin)
        if (
            versions
            and installed.partition("+")[0] == text(versions[-1].get("version")).partition("+")[0] != ""
        ):
            versions[-1]["version"] = installed
        pins = {text(pin["name"]): pin for pin in versions}
        tested = {"/".join(api.split("/")[:2]) for api in list_mentioned_apis(ChartInput(chart, ()))}
        served = {*self.cluster.served, *self.cluster.forbidden}
        apis: list[Json] = []
        for api, kinds in COMMON_APIS.items():
            if api in tested and (not served or served.intersection(kinds)):
                apis += [api, *(f"{api}/{kind}" for kind in kinds)]
        kubernetes = self.cluster._version
        if origin["kind"] == "Application":  # Argo CD drops a vendor's suffix, and Flux keeps it
            kubernetes = re.split("[-+]", kubernetes)[0]
        fields: Object = {
            "pinnedVersions": [*pins.values()],
            "apiVersions": apis,
            "kubeVersion": kubernetes,
        }
        return {name: value for name, value in fields.items() if value}

    def _find_installed_version(self, release: Object) -> str:
        for live in self.cluster.of_kind("HelmRelease"):
            if key_of(live) == key_of(release, key_of(live).namespace):
                return text(at(next(iter(sequence(at(live, "status", "history"))), None), "chartVersion"))
        return ""

    def _list_missing(self, survey: Survey) -> list[ChartRepository]:
        charts = (chart for located in survey.locate_releases().located for chart in located.remote_charts)
        return list_missing_repositories(self.builder, survey.pipeline.chart_repositories, charts)


def _refusal(problem: Problem) -> NotReleased:
    return NotReleased(f"its release is refused with {problem.code}: {problem.message}")


def _repeats_objects(files: SourceFiles, pipeline: Pipeline, path: str, neighbours: Sequence[str]) -> bool:
    """Return whether a release has an object that another one, in its folders or in `neighbours`, has too."""
    paths = tuple(dict.fromkeys((*pipeline.source.paths, *neighbours)))
    source = files.read(copy.replace(pipeline, source=copy.replace(pipeline.source, paths=paths)))
    return any((problem.code, problem.file) == ("DUPLICATE", path) for problem in source.problems)


def _check_release(files: SourceFiles, pipeline: Pipeline, path: str) -> None:
    source = files.read(pipeline)
    servers = [server for server in list_servers(source) if server.file == path]
    if keys := [server.key for server in servers if not server.obstacle]:
        source = read_as_workloads(files, pipeline, keys)
    for problem in source.problems:
        if problem.file == path:
            raise _refusal(problem)
    if all(source.specs.file(key) != path for key in source.specs):
        raise NotReleased(
            servers[0].obstacle if servers else "with its values, the chart renders no model server"
        )


def _list_versions(chart: Chart) -> Iterator[Object]:
    """Yield the versions of a chart's dependencies, under their aliases, and then its own."""
    by_folder = parse_chart_files(chart)
    dependencies = [entry for fields in by_folder.values() for entry in sequence(at(fields, "dependencies"))]
    for folder in sorted(by_folder, key=len, reverse=True):
        fields = mapping(by_folder[folder])
        name = fields.get("name")
        if not name or fields.get("type") == "library":
            continue
        versions = {key: str(fields[key]) for key in ("version", "appVersion") if fields.get(key)}
        aliases = [at(entry, "alias") for entry in dependencies if folder and at(entry, "name") == name]
        for alias in aliases or [name]:
            yield {"name": alias or name, **versions}
