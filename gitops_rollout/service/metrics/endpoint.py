"""Serve /metrics: the values of the `MetricsStore` and of the process, in Prometheus' exposition formats."""

import io
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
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
_SAMPLES_AT_ONCE = 200
"""While it is encoded, a sample takes several times the memory of its line."""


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
        ProcessCollector(registry=registry)
        encode, content_type = choose_encoder(request.headers.get("accept", ""))
        body, previous_name = io.BytesIO(), ""
        for family in self._families(_SAMPLES_AT_ONCE):
            part = encode(_OneFamily(family)).removesuffix(b"# EOF\n")
            # Only the first part of a family keeps its HELP and TYPE lines.
            body.write(part.split(b"\n", 2)[2] if family.name == previous_name else part)
            previous_name = family.name
        body.write(encode(registry))
        return Response(body.getvalue(), headers={"Content-Type": content_type})

    def collect(self) -> Iterable[Metric]:
        """Yield every metric family that has a sample."""
        return self._families(sys.maxsize)

    def _families(self, max_samples: int) -> Iterator[Metric]:
        """Yield the families, a larger one in consecutive parts."""
        by_name = defaultdict(list)
        for name, labels, value in self.store.samples(datetime.now(UTC)):
            by_name[name].append((labels, value))
        for name, samples in by_name.items():
            for start in range(0, len(samples), max_samples):
                family = _new_family(name)
                for labels, value in samples[start : start + max_samples]:
                    family.add_metric(labels, value)
                yield family
        build = GaugeMetricFamily(
            "rollout_build_info", PROCESS_GAUGES["rollout_build_info"], labels=["version"]
        )
        build.add_metric([__version__], 1)
        yield build
        name = "rollout_settings_accepted"
        yield GaugeMetricFamily(name, PROCESS_GAUGES[name], self.settings_accepted())


@dataclass(frozen=True, slots=True)
class _OneFamily(Collector):
    family: Metric

    def collect(self) -> Iterable[Metric]:
        return [self.family]


def _new_family(name: str) -> CounterMetricFamily | GaugeMetricFamily:
    if name in COUNTERS:
        help_text, labels = COUNTERS[name]
        return CounterMetricFamily(name, help_text, labels=labels)
    help_text, labels = PIPELINE_GAUGES[name] if name in PIPELINE_GAUGES else WORKLOAD_GAUGES[name]
    return GaugeMetricFamily(
        name, help_text, labels=labels if name in PIPELINE_GAUGES else (*WORKLOAD_LABELS, *labels)
    )
