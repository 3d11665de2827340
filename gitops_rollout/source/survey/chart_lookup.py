"""Find the chart and the values of a HelmRelease or an Application, and tell whether they serve a model."""

import posixpath
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import chain

from gitops_rollout.api.documents.load import Limits, iter_strings
from gitops_rollout.api.documents.single_document import load_single_or_none
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.settings.chart_repositories import ChartRepository
from gitops_rollout.api.text.decoding import decode
from gitops_rollout.source.helm.release import RemoteChart, resolve_path
from gitops_rollout.source.model_servers import mentions_engine, name_command, name_image
from gitops_rollout.source.passthrough.reference_index import key_of
from gitops_rollout.source.survey.builds import Builder, Built
from gitops_rollout.source.survey.folders import seems_workload
from gitops_rollout.source.survey.targets import SyncGraph, Target
from gitops_rollout.source.survey.units import sample_rank
from gitops_rollout.source.sync_overlays import list_sources

_SERVER_CHART = re.compile(r"vllm(-stack)?|sglang|ollama|llama-?cpp|local-?ai|llm-d-modelservice|nim-llm")


_IMAGE_FIELD = re.compile(r"""\b(?:image|repository): *["']?([^\s"',}]+)""")


COMMON_APIS = {
    "gateway.networking.k8s.io/v1": ("HTTPRoute", "GRPCRoute"),
    "monitoring.coreos.com/v1": ("ServiceMonitor", "PodMonitor", "PrometheusRule"),
}
"""Charts often test for these. Any other API that matters gets the warning HELM_API_MISSING."""


COMMON_API_VERSIONS = [
    name for api, kinds in COMMON_APIS.items() for name in (api, *(f"{api}/{kind}" for kind in kinds))
]


@dataclass(frozen=True, slots=True)
class ChartUse:
    name: str
    values: Json

    @property
    def serves_model(self) -> bool:
        images = [*_list_images(self.values)]
        images += [image for value in iter_strings(self.values) for image in _IMAGE_FIELD.findall(value)]
        commands = (name_command(value) for value in iter_strings(self.values) if " " in value)
        return bool(_SERVER_CHART.fullmatch(self.name) or any(map(name_image, images)) or any(commands))


def list_charts(value: Object, others: Iterable[Object]) -> Iterator[ChartUse]:
    spec = mapping(value.get("spec"))
    if value.get("kind") == "HelmRelease":
        name = text(at(spec, "chartRef", "name"))
        sources = (
            other
            for other in others
            if (other.get("kind"), at(other, "metadata", "name")) == ("OCIRepository", name)
        )
        chart = text(at(spec, "chart", "spec", "chart") or at(next(sources, {}), "spec", "url")) or name
        yield ChartUse(chart.rstrip("/").rpartition("/")[2], spec.get("values"))
    if value.get("kind") in ("Application", "ApplicationSet"):
        for source in list_sources(mapping(spec.get("template")) or value):
            if source.get("chart"):
                yield ChartUse(text(source["chart"]), source.get("helm"))
    for entry in sequence(value.get("helmCharts")):
        if at(entry, "repo"):
            yield ChartUse(text(at(entry, "name")), at(entry, "valuesInline"))


def _list_images(values: Json) -> Iterator[str]:
    fields = mapping(values)
    yield text(fields.get("image"))
    yield f"{text(fields.get('repository'))}:{text(fields.get('tag'))}"
    for member in (*fields.values(), *sequence(values)):
        yield from _list_images(member)


def serves_model(target: Target, release: Object) -> bool:
    """Return whether the chart or the values of a HelmRelease, or of the target itself, name a server."""
    builder = target.builder
    if release["kind"] == "Application":
        chart = "" if "chart" in target.source else target.folder
        names = [text(target.source.get("chart") or ("" if chart else target.source.get("repoURL")))]
        values = [target.source.get("helm")]
        values += [f"image: {at(entry, 'value')}" for entry in sequence(at(values[0], "parameters"))]
        for file in map(text, sequence(at(values[0], "valueFiles"))):
            path = resolve_path(chart, "/" + file.partition("/")[2] if file.startswith("$") else file)
            values.append(load_document(builder, path or ""))
    else:
        chart = find_local_chart(release)
        beside = [built.value for built in target.objects]
        source = text(at(release, "spec", "chartRef", "name"))
        elsewhere = (built.value for built in builder.search("(?m)^kind: OCIRepository", source))
        names = [remote.name for remote in list_charts(release, chain(beside, elsewhere))]
        named = [at(entry, "name") for entry in sequence(at(release, "spec", "valuesFrom"))]
        values = [
            at(release, "spec", "values"),
            *(value.get("data") for value in beside if key_of(value).name in named),
        ]
    has_server = any(ChartUse(name.rpartition("/")[2], values).serves_model for name in (*names, ""))
    return has_server or (chart in builder.charts and chart_serves_model(builder, chart))


def find_local_chart(release: Object) -> str:
    chart = at(release, "spec", "chart", "spec")
    is_local = at(chart, "sourceRef", "kind") == "GitRepository"
    return (resolve_path("", text(at(chart, "chart"))) or "") if is_local else ""


def find_local_releases(builder: Builder) -> dict[tuple[str, str], str]:
    """Map the file and the name of each HelmRelease to its chart, if this repository has that."""
    releases = (
        built for built in builder.search("GitRepository", "HelmRelease") if not sample_rank(built.file)
    )
    found = {(file, key_of(value).name): find_local_chart(value) for file, value in releases}
    return {release: chart for release, chart in found.items() if chart and chart in builder.charts}


def find_chart_source(graph: SyncGraph, target: Target, release: Object) -> Built | None:
    """Return a HelmRelease's Flux source. It has no file if it is built with the HelmRelease."""
    reference = at(release, "spec", "chartRef") or at(release, "spec", "chart", "spec", "sourceRef")
    if not reference:
        return None
    for _, value in target.objects:
        if (value.get("kind"), key_of(value).name) == (at(reference, "kind"), at(reference, "name")):
            return Built("", value)
    return graph.find_manifest(target, reference)


def chart_serves_model(builder: Builder, chart: str) -> bool:
    names = [
        text(at(entry, "name"))
        for entry in sequence(at(load_document(builder, f"{chart}/Chart.yaml"), "dependencies"))
    ]
    prefix = posixpath.join(chart, "")
    contents = [content for path, content in builder.contents.items() if path.startswith(prefix)]
    values = [load_document(builder, f"{chart}/values.yaml")]
    values += [decode(raw, "replace") for raw in contents if b"containers:" in raw and mentions_engine(raw)]
    is_named = any(ChartUse(name, values).serves_model for name in (*names, ""))
    return is_named or any(map(seems_workload, contents))


def list_missing_repositories(
    builder: Builder, known: Iterable[ChartRepository], charts: Iterable[RemoteChart]
) -> list[ChartRepository]:
    allowed = tuple(f"{entry.url}/" for entry in known)
    urls = {chart.repository: chart.url for chart in charts if not f"{chart.url}/".startswith(allowed)}
    sources = (built.value for built in builder.search("insecure: true"))
    insecure = tuple(
        text(at(value, "spec", "url")).rstrip("/") + "/" for value in sources if at(value, "spec", "insecure")
    )
    return [
        ChartRepository(
            url=repository, plain_http=url.startswith("oci://") and f"{url}/".startswith(insecure)
        )
        for repository, url in urls.items()
    ]


def load_document(builder: Builder, path: str) -> Json:
    return load_single_or_none(builder.contents.get(path.lstrip("/"), b""), Limits())
