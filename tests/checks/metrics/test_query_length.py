"""Every query must stay well below the 16,384 bytes that VictoriaMetrics accepts by default."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from gitops_rollout.api.metrics.comparison_queries import Side, comparison_queries
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.metrics.router_counters import istio_counter
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.arrivals import engine_counter_selectors
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.in_flight_query import in_flight_selectors
from gitops_rollout.planner.state.metric_window import Soak
from gitops_rollout.setup.doctor.series_probe import SeriesProbe
from gitops_rollout.workloads.registry import kind_of, list_exporters
from tests.checks.metrics.support.vllm_history import NOON, after_noon
from tests.shared import shared

pytestmark = pytest.mark.slow

LIMIT = 12_000
NAMESPACE = "n" * 63
NAME = "qwen2.5-1.5b-" + "x" * 50


def longest_query(document):
    """Return the bytes of the longest query for a workload with the longest names, and a route."""
    exporters = [exporter for _, exporter in list_exporters(kind_of(document), document, NAME)]
    # The matchers are longest if only some pods have labels.
    exporters[1:] = [replace(item, role_revision=f"{index:016}") for index, item in enumerate(exporters[1:])]
    route = istio_counter(NAMESPACE, NAME)
    subject = QuerySubject(NAMESPACE, NAME, "r" * 16, Engine.SGLANG, (), tuple(exporters), backend=route)
    queries = [*in_flight_selectors(subject, NOON, after_noon(5)), *engine_counter_selectors(subject, {})]

    def record(query, _):
        queries.append(query)
        return []

    for preset in Preset:
        if source := find_metric_source(subject, preset):
            check = Check(name="check", preset=preset, max_ratio=1.5)
            evaluate_check(check, Soak(replace(subject, stable=subject), (), 600, 0, 0, 900), record)
            SeriesProbe(SimpleNamespace(at=record), NOON).examine(check, subject)
            side = Side(source, "[30m] @ 1700000000")
            queries += [query for _, query in comparison_queries(preset, 1.5, 0.01, side, side)]
    return max((len(query.encode()) for query in queries), default=0)


@pytest.mark.parametrize("engine", ["vllm", "sglang", "tensorrt-llm"])
def test_queries_for_several_roles_fit(engine):
    template = {"spec": {"containers": [{"name": "main", "image": f"{engine}:1"}]}}
    roles = [{"name": name, "entryTemplate": template} for name in ("encode", "prefill", "decode", "draft")]
    document = {
        "apiVersion": "workload.serving.volcano.sh/v1alpha1",
        "kind": "ModelServing",
        "spec": {"template": {"roles": roles}},
    }
    assert LIMIT / 2 < longest_query(document) <= LIMIT


@pytest.mark.parametrize("folder", ["kthena", "dynamo/dgd"])
def test_queries_for_real_workloads_fit(folder):
    lengths = {}
    for path in sorted(shared("data", folder).rglob("*.yaml")):
        for index, document in enumerate(yaml.load_all(path.read_text("utf-8"), yaml.CSafeLoader)):
            if isinstance(document, dict) and kind_of(document):
                lengths[path.name, index] = longest_query(document)
    assert sum(map(bool, lengths.values())) > 10
    assert {name: length for name, length in lengths.items() if length > LIMIT} == {}
