"""Tell from the metrics in Prometheus which engines some pods run."""

from collections.abc import Iterator
from datetime import datetime

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.presets import ALWAYS_EXPORTED, REQUEST_COUNTERS
from gitops_rollout.checks.metrics.in_flight_query import IN_FLIGHT_GAUGES
from gitops_rollout.checks.metrics.preset_queries import Query


def find_exported_engines(query: Query, matchers: str, now: datetime) -> list[Engine]:
    """Return the engines of which the pods have a metric, a Dynamo frontend first."""
    terms = (
        f"label_replace({' or '.join(f'group({name}{{{matchers}}})' for name in list_signs(engine))}, "
        f'"engine", "{engine}", "", "")'
        for engine in IN_FLIGHT_GAUGES
    )
    found = {series.labels.get("engine") for series in query(" or ".join(terms), [now])}
    return sorted(
        (engine for engine in Engine if engine in found), key=lambda engine: engine is not Engine.DYNAMO
    )


def list_signs(engine: Engine) -> Iterator[str]:
    """Yield several names, because a scrape may keep only some. Google's Prometheus takes no pattern."""
    yield IN_FLIGHT_GAUGES[engine][0]
    yield from REQUEST_COUNTERS[engine][0].names
    if engine in ALWAYS_EXPORTED:
        yield from ALWAYS_EXPORTED[engine].names
