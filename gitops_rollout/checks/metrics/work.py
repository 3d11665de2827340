"""The work behind a latency: a revision's requests, prompt tokens, cache hits and pods over time."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from math import inf
from typing import NamedTuple

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource, QuerySubject, pod_matchers
from gitops_rollout.api.metrics.presets import COUNTERS, PREFIX_CACHE, REQUESTS, CounterRole, Preset
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts

BLOCK_SECONDS = 120
"""Work is compared in blocks of this length, which average over a queue's ups and downs."""


class Work(NamedTuple):
    """The work of one revision in a span of time. A quotient is 0 if its parts are not measured."""

    requests: float
    observations: float
    """The number of latencies: one for each request, or for each token."""
    latency_sum: float
    prompt_tokens: float
    cached_tokens: float
    seconds: float
    pod_seconds: float

    @property
    def mean_latency(self) -> float:
        return divide(self.latency_sum, self.observations)

    @property
    def queue(self) -> float:
        """Return the mean number of requests per pod that wait for their first token, by Little's law."""
        return divide(self.latency_sum, self.pod_seconds)

    @property
    def rate_per_pod(self) -> float:
        return divide(self.requests, self.pod_seconds)

    @property
    def load(self) -> float:
        """Return the uncached prompt tokens per second and pod, or the requests if tokens are not counted."""
        return divide(self.prompt_tokens - self.cached_tokens or self.requests, self.pod_seconds)

    @property
    def hit_rate(self) -> float:
        return min(1, divide(self.cached_tokens, self.prompt_tokens))


def add_up(spans: Iterable[Work]) -> Work:
    """Return the work of one or more spans together."""
    return Work(*map(sum, zip(*spans, strict=True)))


def divide(dividend: float, divisor: float) -> float:
    """Return the quotient, or 0 if there is nothing to divide by."""
    return dividend / divisor if divisor > 0 else 0


@dataclass(frozen=True)
class WorkLog:
    """The work of one revision in slices of `step` seconds."""

    counts: Counts
    step: int

    @cached_property
    def latency_sums(self) -> Sequence[float]:
        """Return the summed latency of each slice, from the buckets if the histogram's sum is not stored."""
        if CounterRole.LATENCY_SUM in self.counts.by_role:
            return self.counts.by_role[CounterRole.LATENCY_SUM]
        low = 0.0
        sums: Sequence[float] = [0.0] * len(self.counts.scraped)
        below = sums
        for edge, cumulative in sorted(self.counts.buckets.items()):
            middle = low if edge == inf else (low + edge) / 2
            sums = [
                total + middle * max(0, count - faster)
                for total, count, faster in zip(sums, cumulative, below, strict=True)
            ]
            low, below = edge, cumulative
        return sums

    @cached_property
    def requests(self) -> Sequence[float]:
        return self.counts.total

    @cached_property
    def observations(self) -> Sequence[float]:
        return self.counts.observations

    @cached_property
    def whole(self) -> Work:
        return self.between(0, len(self.counts.scraped))

    def between(self, start: int, end: int) -> Work:
        def total(role: CounterRole) -> float:
            return sum(self.counts.growth_of(role)[start:end])

        return Work(
            requests=sum(self.requests[start:end]),
            observations=sum(self.observations[start:end]),
            latency_sum=sum(self.latency_sums[start:end]),
            prompt_tokens=total(CounterRole.PROMPT_TOKENS),
            cached_tokens=total(CounterRole.CACHED_TOKENS),
            seconds=self.step * sum(self.counts.scraped[start:end]),
            pod_seconds=self.step * total(CounterRole.PODS),
        )

    def blocks(self, seconds: int = BLOCK_SECONDS) -> Iterator[tuple[int, int]]:
        """Yield ranges of slices of about `seconds` each. The last one also takes the remainder."""
        slices, size = len(self.counts.scraped), max(1, seconds // self.step)
        for start in range(0, max(1, slices - size + 1), size):
            yield start, start + size if start + 2 * size <= slices else slices


def read_work(
    query: Query, revision: QuerySubject, preset: Preset, source: MetricSource, grid: TimeGrid
) -> Counts:
    """Fetch a latency preset's counters, and those of the work."""
    counters = {**COUNTERS[preset, source.engine], **PREFIX_CACHE.get(source.engine, {})}
    counters[CounterRole.LATENCY_SUM] = counters[CounterRole.BUCKETS].histogram_sum
    return read_counts(query, source, counters, grid, _pods_query(revision, preset, source))


def _pods_query(revision: QuerySubject, preset: Preset, source: MetricSource) -> str:
    """Count the pods that share the work. Behind Dynamo's frontends those are the workers, if scraped."""
    selectors = REQUESTS[source.engine].selectors(source.matchers)
    workers = [
        exporter
        for exporter in revision.exporters
        if exporter.serves_requests and not exporter.has_http_server
    ]
    if source.engine is Engine.DYNAMO and workers:
        in_this_phase = [worker for worker in workers if worker.prefill == (preset is Preset.TTFT)]
        selectors.insert(0, f"up{{{pod_matchers(revision, in_this_phase or workers)}}} == 1")
    return " or ".join(f"count(group by (pod, instance) ({selector}))" for selector in selectors)
