"""/metrics: what the meter holds, as Prometheus reads it."""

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
from gitops_rollout.web.meter import COUNTERS, PIPELINES, Meter
from gitops_rollout.web.reading import GAUGES, WORKLOAD

PROCESS = {
    "rollout_build_info": "The version that runs.",
    "rollout_settings_accepted": "0 while the settings file is refused, and former settings are in force.",
}


@dataclass(frozen=True, slots=True, eq=False)
class Exposition(Collector):
    """Answers /metrics."""

    meter: Meter
    settled: Callable[[], bool] = lambda: True
    """Says whether the settings in force are those of the file."""

    def routes(self) -> list[BaseRoute]:
        """Give the route."""
        return [Route("/metrics", self.scraped)]

    def scraped(self, request: Request) -> Response:
        """Give all metrics, in the form that is asked for."""
        registry = CollectorRegistry(auto_describe=False)
        registry.register(self)
        ProcessCollector(registry=registry)
        encode, kind = choose_encoder(request.headers.get("accept", ""))
        return Response(encode(registry), headers={"Content-Type": kind})

    def collect(self) -> Iterable[Metric]:
        """Give every family that has a sample."""
        found: dict[str, Metric] = {}
        for name, labels, value in self.meter.values(datetime.now(UTC)):
            if name not in found:
                found[name] = _family(name)
            found[name].add_metric(labels, value)  # type: ignore[attr-defined]
        yield from found.values()
        build = GaugeMetricFamily("rollout_build_info", PROCESS["rollout_build_info"], labels=["version"])
        build.add_metric([__version__], 1)
        yield build
        name = "rollout_settings_accepted"
        yield GaugeMetricFamily(name, PROCESS[name], self.settled())


def _family(name: str) -> Metric:
    if name in COUNTERS:
        said, labels = COUNTERS[name]
        return CounterMetricFamily(name, said, labels=labels)
    said, labels = PIPELINES[name] if name in PIPELINES else GAUGES[name]
    return GaugeMetricFamily(name, said, labels=labels if name in PIPELINES else (*WORKLOAD, *labels))
