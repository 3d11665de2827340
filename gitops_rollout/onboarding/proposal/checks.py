"""Choose the metric checks that a workload's engine can answer."""

import json
from collections.abc import Iterable
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object
from gitops_rollout.api.metrics.engines import Engine, parse_engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import ANSWERS_RATIO, Preset
from gitops_rollout.api.workload import Spec
from gitops_rollout.kinds.protocol import Kind
from gitops_rollout.kinds.registry import list_exporters

EQUAL_LOAD_RATIO = 1.5
"""The proposed `maxRatio`. A comparison allows for unequal work by itself."""


@dataclass(frozen=True, slots=True)
class Checks:
    """The metric checks of one workload."""

    engine: Engine
    names_engine: bool = False
    """Whether the policy must name the engine, because the spec does not reveal it."""
    remedy: str = ""
    """The change that makes the engine export its metrics; empty if it does already."""
    rolls_back: bool = False

    def to_json(self, ratio: float = EQUAL_LOAD_RATIO) -> list[Object]:
        """Return the checks as a policy has them."""
        # A stable that exports no metrics is no baseline, so the preset's absolute limit applies.
        limits: Object = {"ttft": "2s", "itl": "200ms"}
        common: Object = {
            **({"engine": self.engine.value} if self.names_engine else {}),
            **({"lowTraffic": "Pass", "onFailure": "Rollback"} if self.rolls_back else {}),
        }
        checks: list[Object] = [{"preset": "errors", "max": "1%", **common}]
        for preset, limit in limits.items():
            latency: Object = {"max": limit} if self.remedy else {"maxRatio": ratio}
            checks.append({"preset": preset, **latency, "warmup": "2m", **common})
        if not self.remedy:
            checks.append({"preset": "answers", "maxRatio": ANSWERS_RATIO, "warmup": "2m", **common})
        return checks


def choose_checks(
    kind: Kind, spec: Spec, declared_engines: Iterable[str], *, rolls_back: bool
) -> Checks | None:
    """Return the checks, or None if the engine is unknown. `declared_engines` come from ModelServers."""
    exporters = [exporter for _, exporter in list_exporters(kind, spec.text, spec.key.name)]
    # Checks prefer a Dynamo frontend, which sees what clients see.
    exporters.sort(key=lambda exporter: exporter.engine is not Engine.DYNAMO)
    subject = QuerySubject("", "", "", None, exporters=tuple(exporters))
    for named in (None, *filter(None, map(parse_engine, declared_engines))):
        if source := find_metric_source(subject, Preset.TTFT, named):
            return Checks(source.engine, named is not None, _metrics_remedy(source.engine, spec), rolls_back)
    return None


def _metrics_remedy(engine: Engine, spec: Spec) -> str:
    written = json.dumps(spec.text)
    if engine is Engine.SGLANG and "--enable-metrics" not in written:
        return "add --enable-metrics to SGLang's arguments"
    if engine is Engine.VLLM and "--disable-log-stats" in written:
        return "remove --disable-log-stats from vLLM's arguments"
    return ""
