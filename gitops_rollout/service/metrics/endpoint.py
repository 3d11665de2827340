"""Serve /metrics: the values of the `MetricsStore` and of the process, in Prometheus' exposition formats."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import UTC, datetime

from prometheus_client import CollectorRegistry, ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Route

from gitops_rollout import __version__
from gitops_rollout.service.metrics.store import COUNTERS, PIPELINE_GAUGES, MetricsStore
from gitops_rollout.service.metrics.workload_metrics import WORKLOAD_GAUGES, WORKLOAD_LABELS

PROCESS_GAUGES = {
    "rollout_build_info": "The running version.",
    "rollout_settings_accepted": "0 while the settings file is refused, and the previous one is in effect.",
}
"""Name → help text of the gauges about the service as a whole."""


@dataclass(frozen=True, slots=True, eq=False)
class MetricsEndpoint(Collector):
    """A Prometheus collector that also handles requests to /metrics."""

    store: MetricsStore
    settings_accepted: Callable[[], bool] = lambda: True
    """Returns whether the current settings file was accepted."""

    def routes(self) -> list[BaseRoute]:
        return [Route("/metrics", self.answer_scrape)]

    def answer_scrape(self, request: Request) -> Response:
        """Return all metrics, in the format that the Accept header asks for."""
        registry = CollectorRegistry(auto_describe=False)
        registry.register(self)
        ProcessCollector(registry=registry)
        encode, content_type = choose_encoder(request.headers.get("accept", ""))
        return Response(encode(registry), headers={"Content-Type": content_type})

    def collect(self) -> Iterable[Metric]:
        """Yield every metric family that has a sample."""
        families = {}
        for name, labels, value in self.store.samples(datetime.now(UTC)):
            if name not in families:
                families[name] = _new_family(name)
            families[name].add_metric(labels, value)
        yield from families.values()
        build = GaugeMetricFamily(
            "rollout_build_info", PROCESS_GAUGES["rollout_build_info"], labels=["version"]
        )
        build.add_metric([__version__], 1)
        yield build
        name = "rollout_settings_accepted"
        yield GaugeMetricFamily(name, PROCESS_GAUGES[name], self.settings_accepted())


def _new_family(name: str) -> CounterMetricFamily | GaugeMetricFamily:
    if name in COUNTERS:
        help_text, labels = COUNTERS[name]
        return CounterMetricFamily(name, help_text, labels=labels)
    help_text, labels = PIPELINE_GAUGES[name] if name in PIPELINE_GAUGES else WORKLOAD_GAUGES[name]
    return GaugeMetricFamily(
        name, help_text, labels=labels if name in PIPELINE_GAUGES else (*WORKLOAD_LABELS, *labels)
    )
