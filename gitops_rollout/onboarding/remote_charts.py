"""Find the model servers that come from a remote chart."""

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from posixpath import dirname

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.documents.load import iter_strings
from gitops_rollout.onboarding.proposal.result import LeftOut
from gitops_rollout.onboarding.survey import Survey
from gitops_rollout.source.model_servers import name_command, name_image
from gitops_rollout.source.sync_overlays import list_sources

_MENTION = re.compile(rb"HelmRelease|OCIRepository|argoproj\.io|helmCharts")
_SERVER_CHART = re.compile(r"vllm(-stack)?|sglang|ollama|llama-?cpp|local-?ai|llm-d-modelservice|nim-llm")
_IMAGE_FIELD = re.compile(r"""\b(?:image|repository): *["']?([^\s"',}]+)""")
FETCH_COMMAND = "gitops-rollout init --fetch-charts"
_INFLATED = (
    "kustomize renders its chart, and does not run helm here. Replace that entry of helmCharts with a "
    "ChartRelease that has its repository, version and values (docs/guides/helm.md)"
)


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


def find_remote_servers(survey: Survey, explain: Callable[[str], str]) -> Iterator[LeftOut]:
    """Yield each object whose remote chart serves a model. `explain` says why a file was not taken."""
    documents = list(survey.load_documents(_MENTION.search))
    sources = [(path, value) for path, value in documents if value.get("kind") == "OCIRepository"]
    for path, value in documents:
        # Flux's sources often have the same names in several folders.
        nearest = sorted(sources, key=lambda source: dirname(source[0]) != dirname(path))
        for chart in list_charts(value, [source for _, source in nearest]):
            if chart.serves_model:
                name = text(at(value, "metadata", "name")) or chart.name
                key = WorkloadKey("", text(value.get("kind")) or "Kustomization", name)
                yield LeftOut(path, _INFLATED if "helmCharts" in value else explain(path), key)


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
