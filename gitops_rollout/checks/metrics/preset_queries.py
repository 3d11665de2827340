"""Build and run the PromQL query of a preset (built-in) check: how much each counter grew in each time slice.

`increase()` is not suitable here. It extrapolates, needs two scrapes in every slice, and misses the first
value of a new series, although most engines create an error series only with its first failures. The metric
names of each inference engine are in the `COUNTERS` table of the `api` package.

Queries are not shared between workloads. Each selects its pods by name, so they could only be joined with
`or`. Joining 24 queries halves the service's CPU time, but Prometheus 2.42 then needs five times the CPU.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import lru_cache
from math import isfinite
from operator import add

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import (
    ALWAYS_EXPORTED,
    BATCH_SIZE,
    CLASSIFIED_FAILURES,
    COUNTERS,
    IN_FLIGHT,
    MODEL_READY,
    VLLM_FAILURES,
    Counter,
    CounterRole,
    Preset,
    in_flight_total,
)
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.units import convert_units
from gitops_rollout.infra.ports import Series

Query = Callable[[str, Sequence[datetime]], Sequence[Series]]
"""Evaluates PromQL at evenly spaced moments."""

_MAX_SLICES = 480
_MAX_QUERY_BYTES = 12_000
"""Longer queries are split. VictoriaMetrics refuses more than 16,384 by default, and proxies add matchers."""
FRESH_SECONDS = 120
"""A series counts as scraped for this many seconds after its last sample."""
_SHOW_NO_FAILURES = (
    CounterRole.FINISHED,
    CounterRole.ABANDONED,
    CounterRole.REQUESTS,
    CounterRole.LATENCY_SUM,
    CounterRole.GENERATED_TOKENS,
)
"""Series that do not make a slice count as scraped, because no verdict can rest on them alone."""


@dataclass(frozen=True, slots=True)
class TimeGrid:
    """`slice_count` consecutive slices of `step` seconds from `start`, aligned to multiples of the step."""

    start: int
    step: int
    slice_count: int

    @classmethod
    def between(cls, start: int, end: int, step: int) -> TimeGrid:
        """Return the slices within a span, doubling the step until there are few enough."""
        while end - start > step * _MAX_SLICES:
            step *= 2
        first = -(-start // step)  # rounded up
        return cls(first * step, step, max(0, end // step - first))

    @property
    def ends(self) -> range:
        """Return the end of each slice, in seconds since 1970."""
        return range(self.start + self.step, self.start + self.step * (self.slice_count + 1), self.step)

    def time(self, slices: int) -> datetime:
        """Return the time at which the first `slices` slices end."""
        return datetime.fromtimestamp(self.start + slices * self.step, UTC)


@lru_cache(64)
def slice_ends(grid: TimeGrid) -> tuple[datetime, ...]:
    """Return the moments at which a query over the grid is evaluated."""
    return tuple(datetime.fromtimestamp(end, UTC) for end in grid.ends)


def read_counts(
    query: Query,
    source: MetricSource,
    counters: Mapping[CounterRole, Counter],
    grid: TimeGrid,
    pods_query: str = "",
) -> Counts:
    """Fetch all counters of a check, and the number of pods if there is a query for it."""
    terms = _build_terms(source, {**counters, **BATCH_SIZE.get(source.engine, {})}, grid.step)
    if pods_query:
        terms[CounterRole.PODS] = pods_query
    scraped: set[int] = set()
    by_role: dict[str, list[float]] = {}
    buckets: dict[float, list[float]] = {}
    ends = tuple(map(float, grid.ends))
    for series in _fetch(query, terms, grid) if ends else ():
        values, filled = _by_slice(series, grid, ends)
        role = series.labels.get("part", "")
        # One edge can have two spellings, such as 1 and 1.0.
        if role == CounterRole.BUCKETS and (edge := _bucket_edge(series)) is not None:
            buckets[edge] = list(map(add, buckets[edge], values)) if edge in buckets else values
        else:
            by_role[role] = list(map(add, by_role[role], values)) if role in by_role else values
        if len(scraped) < len(ends) and role in counters and role not in _SHOW_NO_FAILURES:
            scraped.update(filled)
    raw = Counts([index in scraped for index in range(grid.slice_count)], by_role, buckets)
    errors = COUNTERS.get((Preset.ERRORS, source.engine))
    counts_failures = errors is not None and counters.items() >= errors.items()
    return convert_units(raw, source.engine, counts_failures=counts_failures)


def _fetch(query: Query, terms: Mapping[CounterRole, str], grid: TimeGrid) -> Iterator[Series]:
    """Join the terms into few queries, and run those. The label `part` tells their results apart."""
    queries: list[str] = []
    for role, term in terms.items():
        part = f'label_replace({term}, "part", "{role}", "", "")'
        if queries and len(joined := f"{queries[-1]} or {part}") <= _MAX_QUERY_BYTES:
            queries[-1] = joined
        else:
            queries.append(part)
    for promql in queries:
        yield from query(promql, slice_ends(grid))


def _by_slice(series: Series, grid: TimeGrid, ends: tuple[float, ...]) -> tuple[list[float], Sequence[int]]:
    """Return a series' value in each slice, and the slices that have a usable sample."""
    if len(series.samples) == len(ends):
        # The usual series is complete, and needs no loop over its samples.
        seconds, numbers = zip(*series.samples, strict=True)
        if seconds == ends and isfinite(sum(numbers)) and min(numbers) >= 0:
            return list(numbers), range(len(ends))
    values, filled = [0.0] * len(ends), []
    for second, value in series.samples:
        index = round((second - grid.start) / grid.step) - 1
        if 0 <= index < len(ends) and isfinite(value) and value >= 0:
            values[index] += value
            filled.append(index)
    return values, filled


def _bucket_edge(series: Series) -> float | None:
    try:
        return float(series.labels.get("le", ""))
    except ValueError:
        return None


def _build_terms(
    source: MetricSource, counters: Mapping[CounterRole, Counter], step: int
) -> dict[CounterRole, str]:
    pod_matchers = source.matchers
    terms = {role: _growth_query(counter, pod_matchers, step) for role, counter in counters.items()}
    if source.engine is Engine.VLLM and CounterRole.HTTP_BAD in counters:
        # Count successes only while a metric that would show failures is scraped too.
        failures = (selector for counter in VLLM_FAILURES for selector in counter.selectors(pod_matchers))
        terms[CounterRole.GOOD] += (
            f" and on () ({' or '.join(_latest_query(selector, step) for selector in failures)})"
        )
    if CounterRole.REFUSED in counters:
        terms[CounterRole.IN_FLIGHT] = in_flight_total(source.engine, pod_matchers)
        terms[CounterRole.SAMPLED] = " or ".join(
            f"group(count_over_time({selector}[{step}s]))"
            for selector in ALWAYS_EXPORTED[source.engine].selectors(pod_matchers)
        )
        if source.engine is Engine.VLLM:
            terms[CounterRole.RUNNING] = f"sum({IN_FLIGHT[Engine.VLLM][0].selectors(pod_matchers)[0]})"
        if source.engine is Engine.SGLANG and source.decode_matchers:
            terms[CounterRole.DECODED] = _growth_query(
                counters[CounterRole.ACCEPTED], source.decode_matchers, step
            )
    if CounterRole.REFUSED in counters and (router := source.backend) is not None:
        routed = Counter((router.name,))
        terms[CounterRole.ROUTED] = _growth_query(routed, router.matchers, step)
        # Istio reports the status 0 for a client that left before the response.
        failed = routed.where(f'{router.status_label}!~"[123].."')
        terms[CounterRole.ROUTED_BAD] = _growth_query(failed, router.matchers, step)
    if source.engine is Engine.DYNAMO and CounterRole.REFUSED in counters:
        # The gauge is 0 while some kind of worker is missing, and disappears with the last worker.
        gauge = f"{MODEL_READY}{{{pod_matchers}}}"
        served = counters[CounterRole.GOOD].selectors(pod_matchers)[0]
        gone = f"group({served}) and group(last_over_time({gauge}[1d]))"
        terms[CounterRole.OUTAGE] = f"1 - min(max by (model) ({gauge})) or {gone}"
        terms[CounterRole.CLASSIFIED] = f"group({CLASSIFIED_FAILURES}{{{pod_matchers}}})"
    return terms


def _latest_query(selector: str, step: int) -> str:
    return f"last_over_time({selector}[{max(step, FRESH_SECONDS)}s])"


def _growth_query(counter: Counter, pod_matchers: str, step: int) -> str:
    """Build the PromQL for a counter's growth in one step.

    A new or reset series counts from zero if its pod was scraped before. Otherwise its age is unknown, and it
    is left out.
    """
    terms = []
    for name, selector in zip(counter.names, counter.selectors(pod_matchers), strict=True):
        now, before = _latest_query(selector, step), f"last_over_time({selector}[10m] offset {step}s)"
        scraped_before = (
            f"up{{{pod_matchers}}} offset {step}s == 1 or "
            f"last_over_time({name}{{{pod_matchers}}}[10m] offset {step}s)"
        )
        # The difference where the counter did not fall, or else the whole value of a new or reset series.
        terms.append(
            f"sum by (le) ({now} - {before} >= 0 or {now} and on (job, instance, pod) ({scraped_before}))"
        )
    return " or ".join(terms)
