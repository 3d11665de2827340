"""Choose the metric checks that a workload's engine can answer."""

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.engines import TITLES, Engine, name_other_server, parse_engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import ANSWERS_RATIO, TOKEN_TIME, Preset
from gitops_rollout.api.policy.derivation import LATENCY_RATIO
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.registry import list_exporters

_LLAMA_METRICS = re.compile(r'--metrics\b|LLAMA_ARG_ENDPOINT_METRICS(?!", "value": "(0|false)")')
_LLAMA_ROUTER = re.compile("--models-(dir|preset|max)|LLAMA_ARG_MODELS_")
_LLAMA_KEY = re.compile("--api-key|LLAMA_API_KEY|LLAMA_ARG_API_KEY")


@dataclass(frozen=True, slots=True)
class Checks:
    """The metric checks of one workload."""

    engine: Engine
    names_engine: bool = False
    """Whether the policy must name the engine, because the spec does not reveal it."""
    compares_length: bool = True
    """False if the revision is meant to change the length of answers."""

    @property
    def has_only_means(self) -> bool:
        return self.engine in TOKEN_TIME

    def to_json(self) -> list[Object]:
        """Return the checks as a policy has them."""
        common: Object = {"engine": self.engine.value} if self.names_engine else {}
        latency: Object = {"maxRatio": LATENCY_RATIO, "warmup": "2m", **common}
        if self.has_only_means:
            return [{"preset": "itl", **latency}]
        answers: Object = {"preset": "answers", **latency, "maxRatio": ANSWERS_RATIO}
        return [
            {"preset": "errors", "max": "1%", **common},
            {"preset": "ttft", **latency},
            {"preset": "itl", **latency},
            *([answers] if self.compares_length else []),
        ]


def explain_checks(
    kind: Kind,
    spec: Spec,
    declared_engines: Iterable[str],
    exported: Sequence[Engine] | None,
) -> tuple[Checks | None, str]:
    """Return the checks that can work, and a note on their engine.

    `exported` are the engines whose metrics Prometheus has for the pods; None if it could not be asked. They
    count first, then the images and commands. A ModelServer must declare vLLM or SGLang, so it proves little.
    """
    exporters = [exporter for _, exporter in list_exporters(kind, spec.text, spec.key.name)]
    # Checks prefer a Dynamo frontend, which sees what clients see.
    exporters.sort(key=lambda exporter: exporter.engine is not Engine.DYNAMO)
    subject = QuerySubject("", "", "", None, exporters=tuple(exporters))
    serving = [exporter.engine for exporter in exporters if exporter.serves_requests and exporter.engine]
    source = find_metric_source(subject, None)
    named = source.engine if source else next(iter(serving), None)
    if exported and {*serving}.isdisjoint(exported):
        note = f"Prometheus has the metrics of {TITLES[exported[0]]} for its pods, so the checks read those."
        return Checks(exported[0], names_engine=True), note
    if named is None:
        declared = filter(None, map(parse_engine, declared_engines))
        assumed = next(
            (engine for engine in declared if find_metric_source(subject, Preset.TTFT, engine)), None
        )
        return _assume_engine(assumed, spec, is_refuted=exported is not None)
    is_exported = named in (exported or ())
    if not is_exported and (obstacle := _describe_obstacle(named, spec)):
        return None, f"No metric checks: {obstacle}."
    if not is_exported and (remedy := _metrics_remedy(named, spec)):
        return None, f"No metric checks until you {remedy}."
    note = ""
    if exported is not None and not is_exported:
        note = (
            f"Prometheus has no metrics of {TITLES[named]} for its pods yet. Scrape them, then run `doctor`."
        )
    return Checks(named), note


def _assume_engine(declared: Engine | None, spec: Spec, *, is_refuted: bool) -> tuple[Checks | None, str]:
    """Handle a spec whose images and commands name no engine that we know the metrics of."""
    if other := name_other_server(spec.text):
        return (
            None,
            f"No metric checks: it runs {other}, for which there are no presets. Add your own queries.",
        )
    if declared is None:
        return (
            None,
            "No checks: the spec does not reveal an engine that has presets, such as vLLM. Add your own.",
        )
    doubt = f"{TITLES[declared]} is only assumed, from the inferenceEngine of its ModelServer"
    if is_refuted:
        remedy = "If that is its engine, scrape the pods and name it as `engine` in the checks"
        return None, f"No metric checks: {doubt}, and Prometheus has no such metrics for its pods. {remedy}."
    if remedy := _metrics_remedy(declared, spec):
        return None, f"No metric checks until you {remedy}. {doubt}."
    note = f"{doubt}. With another engine, the checks get no data, and a gate asks you; `doctor` tests that."
    return Checks(declared, names_engine=True), note


def _describe_obstacle(engine: Engine, spec: Spec) -> str:
    """Explain why an engine will export no metrics that a check could read; empty if it may."""
    written = json.dumps(spec.text)
    if engine is Engine.OLLAMA:
        return "Ollama exports no metrics"
    if engine is not Engine.LLAMACPP:
        return ""
    if _LLAMA_ROUTER.search(written):
        return "as a router, llama.cpp exports metrics only for one model at a time"
    if not _LLAMA_METRICS.search(written):
        return "llama.cpp exports metrics only with --metrics"
    if _LLAMA_KEY.search(written):
        return "llama.cpp's metrics need its API key. Once Prometheus scrapes them, add the preset itl"
    return ""


def _metrics_remedy(engine: Engine, spec: Spec) -> str:
    written = json.dumps(spec.text)
    if engine is Engine.SGLANG and "--enable-metrics" not in written:
        return "add --enable-metrics to SGLang's arguments"
    if engine is Engine.VLLM and "--disable-log-stats" in written:
        return "remove --disable-log-stats from vLLM's arguments"
    return ""
