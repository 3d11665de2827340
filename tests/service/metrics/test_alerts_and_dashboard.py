"""Test deploy/monitoring: its alerts with promtool, and its dashboard queries on a real Prometheus."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml
from prometheus_client import CollectorRegistry, ProcessCollector, generate_latest
from prometheus_client.parser import text_string_to_metric_families

from gitops_rollout.api.errors import RemoteUnavailable
from gitops_rollout.api.failures import Failure
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.service.metrics.endpoint import MetricsEndpoint
from gitops_rollout.service.metrics.store import COUNTERS, MetricsStore
from gitops_rollout.service.metrics.workload_metrics import WorkloadMetrics
from tests.checks.metrics.support.vllm_history import after_noon
from tests.project.checkout import ROOT, build_kustomization
from tests.servers.prometheus import program, serve

FOLDER = ROOT / "deploy/monitoring"
DASHBOARD = json.loads((FOLDER / "dashboard.json").read_text(encoding="utf-8"))
QUERIES = [(panel["title"], target["expr"]) for panel in DASHBOARD["panels"] for target in panel["targets"]]
CHAT = WorkloadMetrics(
    ("p", "serving", "ModelServing", "chat"),
    "r1",
    "r2",
    10,
    "WaitingForGate",
    ("POLICY_INVALID",),
    3,
    (("ttft", True),),
    (("RouteAccepted", True),),
    "half",
    "2026-05-01T11:00:00Z",
)


@pytest.mark.slow
def test_the_alert_rules_pass_their_promtool_tests(tmp_path: Path) -> None:
    (rule,) = yaml.safe_load_all((FOLDER / "alerts.yaml").read_text(encoding="utf-8"))
    (tmp_path / "rules.yaml").write_text(yaml.safe_dump(rule["spec"]), encoding="utf-8")
    shutil.copy(Path(__file__).with_name("alerts.yaml"), tmp_path)
    command = [program("promtool"), "test", "rules", "alerts.yaml"]
    ran = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (ran.returncode, ran.stdout + ran.stderr) == (0, ran.stdout), ran.stderr


def exported_series() -> Iterator[tuple[str, bool]]:
    """Yield every series that the service can export, and whether it is a counter."""
    meter = MetricsStore({CHAT.labels: CHAT})
    for name, (_, labels) in COUNTERS.items():
        meter.counters[name, (*CHAT.labels, "why")[: len(labels)]] = 1
    meter.pass_errors["p"], meter.last_success_at["p"] = "RemoteUnavailable", after_noon(0)
    meter.set_failures("p", [Failure.from_error(RemoteUnavailable("no route"))])
    registry = CollectorRegistry(auto_describe=False)
    registry.register(MetricsEndpoint(meter))
    ProcessCollector(registry=registry)
    for family in text_string_to_metric_families(generate_latest(registry).decode()):
        for sample in family.samples:
            sample_labels = {**sample.labels, "instance": "us:8080"}
            matchers = ",".join(f'{name}="{value}"' for name, value in sample_labels.items())
            yield f"{sample.name}{{{matchers}}}", family.type == "counter"


@pytest.fixture(scope="module")
def ours(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a Prometheus that holds ten minutes of the service's own metrics."""
    times = [after_noon(0).timestamp() + 15 * index for index in range(41)]
    history = {
        series: [(at, index + 1 if grows else 1) for index, at in enumerate(times)]
        for series, grows in exported_series()
    }
    with serve(tmp_path_factory.mktemp("ours"), history) as url:
        yield url


@pytest.mark.parametrize(
    ("title", "query"), QUERIES, ids=[f"{title} {i}" for i, (title, _) in enumerate(QUERIES)]
)
def test_every_dashboard_query_returns_data(ours: str, title: str, query: str) -> None:
    filled = re.sub(r"\$(pipeline|namespace)", ".*", query).replace("$__rate_interval", "1m")
    assert "$" not in filled
    result = PrometheusClient(MetricsSettings(url=ours), 20).at(filled, [after_noon(5)])
    assert result
    assert all(value > 0 for series in result for _, value in series.samples), title


def test_the_dashboard_is_part_of_the_kustomization() -> None:
    objects = {manifest["kind"]: manifest for manifest in build_kustomization(FOLDER)}
    assert objects.keys() == {"PodMonitor", "NetworkPolicy", "PrometheusRule", "ConfigMap"}
    assert json.loads(objects["ConfigMap"]["data"]["dashboard.json"]) == DASHBOARD
