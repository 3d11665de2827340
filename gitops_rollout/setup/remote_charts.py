"""Find the model servers that come from a remote chart."""

import re
from collections.abc import Callable, Iterator
from posixpath import dirname

from gitops_rollout.api.json_values import at, text
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.setup.proposal.result import LeftOut
from gitops_rollout.source.survey.chart_lookup import list_charts
from gitops_rollout.source.survey.folders import Survey

_MENTION = re.compile(rb"HelmRelease|OCIRepository|argoproj\.io|helmCharts")
FETCH_COMMAND = "gitops-rollout init --fetch-charts"
_INFLATED = (
    "kustomize renders its chart, and does not run helm here. Replace that entry of helmCharts with a "
    "ChartRelease that has its repository, version and values (docs/guides/helm.md)"
)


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
