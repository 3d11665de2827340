"""Decide from request counters whether requests have stopped arriving at a draining revision.

Gauges cannot show that, because short requests fall between two scrapes. Nor does the route: a router that
has lost its connection to the API server keeps the old weights.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from itertools import accumulate, pairwise

from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import REQUEST_COUNTERS
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer, Finding

_MIN_SILENCE = 30
_MISSED_REQUESTS = 10
"""A silence counts once this many requests would have arrived in it. By chance, 1 in 22,000 is that long."""
_MIN_MEMORY = 120
"""Seconds for which an arrival can hold a drain even if `timeouts.drain` is shorter: two slow scrapes."""
_INFERENCE = re.compile(r"completions|embeddings|generate|rerank|responses")
_ARRIVING = (
    "new requests still reach it, so its pods stay. Look for a router or gateway with an outdated route, or "
    "a client that bypasses the route or keeps a connection to a pod open"
)


def engine_counter_selectors(subject: QuerySubject, text: Json) -> list[str]:
    """Return the selectors of the counters that only requests to this revision raise."""
    source = find_metric_source(subject, None)
    if source is None or source.shared or _has_counted_health_check(text, source.engine):
        return []
    own = tuple(exporter for exporter in subject.exporters if not exporter.shared)
    source = find_metric_source(replace(subject, exporters=own), None) or source
    return [
        found for counter in REQUEST_COUNTERS[source.engine] for found in counter.selectors(source.matchers)
    ]


def _has_counted_health_check(value: Json, engine: Engine) -> bool:
    """Return whether the kubelet sends inference requests, so that the engine's counters never stop."""
    for name in ("livenessProbe", "readinessProbe"):
        request = str([at(value, name, "exec"), at(value, name, "httpGet", "path")])
        if engine is Engine.SGLANG:  # it leaves this one out of its metrics
            request = request.replace("health_generate", "")
        if _INFERENCE.search(request):
            return True
    members = (*mapping(value).values(), *sequence(value))
    return any(_has_counted_health_check(member, engine) for member in members)


def as_request_counters(counters: Sequence[Series]) -> list[Series]:
    """Replace llama.cpp's counters, of prompt tokens and of steps, by the least number of requests.

    Steps also rise while an earlier answer goes on, so they count only for embeddings, which raise no other.
    """
    prompts, steps = (counter.names[0] for counter in REQUEST_COUNTERS[Engine.LLAMACPP])
    generates = any(
        value
        for series in counters
        if series.labels.get("__name__") == prompts
        for _, value in series.samples
    )
    converted = []
    for series in counters:
        name = series.labels.get("__name__")
        if name not in (prompts, steps):
            converted.append(series)
        elif name == (prompts if generates else steps):
            rises = (before != value for (_, before), (_, value) in pairwise(series.samples))
            totals = accumulate(rises, initial=0.0)
            samples = tuple((time, total) for (time, _), total in zip(series.samples, totals, strict=False))
            converted.append(replace(series, samples=samples))
    return converted


def count_gauge_rises(gauge: Series) -> Series:
    """Return a counter of the arrivals that a gauge happened to show."""
    samples = [(time, 0.0) for time, _ in gauge.samples[:1]]
    for (_, before), (time, value) in pairwise(gauge.samples):
        samples.append((time, samples[-1][1] + max(0, value - before)))
    return replace(gauge, samples=tuple(samples))


def without_rises(counter: Series, spans: Sequence[tuple[int, int]]) -> Series:
    """Return a counter that stands still within the spans of time."""
    samples = []
    ignored = 0.0
    for (_, before), (time, value) in pairwise(((0.0, 0.0), *counter.samples)):
        if value < before:
            ignored = 0
        if any(start < time <= end for start, end in spans):
            ignored += value - before if value >= before else value
        samples.append((time, value - ignored))
    return replace(counter, samples=tuple(samples))


def check_arrivals_stopped(
    counters: Sequence[Series], since: datetime, now: datetime, drain: int, finished: float = 0
) -> Finding:
    """Check that no counter has risen for long enough. The answer is NO only while requests keep arriving.

    No request should arrive after `since`; earlier samples show the former rate. `finished` is the fall of
    the requests in flight since then, which explains a rise of that size.
    """
    by_name: dict[str, list[Series]] = {}
    for series in counters:
        if series.samples and series.samples[-1][0] > since.timestamp():
            by_name.setdefault(series.labels.get("__name__", ""), []).append(series)
    findings = [
        _check_counter(named, since.timestamp(), now.timestamp(), drain, finished)
        for named in by_name.values()
    ]
    order = (Answer.NO, Answer.UNKNOWN, Answer.YES)
    unknown = Finding(Answer.UNKNOWN, "no counter shows that requests have stopped arriving")
    return min(findings, key=lambda finding: order.index(finding.answer), default=unknown)


def _check_counter(
    counter: Sequence[Series], since: float, now: float, drain: int, finished: float
) -> Finding:
    rises = [rise for series in counter for rise in _find_rises(series, since)]
    first_scrape = min(series.samples[0][0] for series in counter)
    # A pod that is no longer scraped may still get requests.
    last_scrape = min(series.samples[-1][0] for series in counter)
    last_rise = max((end for _, end, _ in rises), default=first_scrape)
    arrivals = sum(count for start, _, count in rises if start >= since) - max(0, finished)
    if arrivals > 0:
        interval = (last_rise - since) / arrivals
    else:
        interval = (last_rise - first_scrape) / max(1, sum(count for _, _, count in rises))
    silence = last_scrape - last_rise
    if silence >= _MISSED_REQUESTS * interval and min(silence, last_scrape - since) >= _MIN_SILENCE:
        return Finding(Answer.YES)
    if arrivals > 0 and now - last_rise < max(drain, _MIN_MEMORY):
        return Finding(Answer.NO, _ARRIVING, has_arrivals=True)
    return Finding(Answer.UNKNOWN, "it is too early to tell that requests have stopped arriving")


def _find_rises(series: Series, since: float) -> Iterator[tuple[float, float, float]]:
    """Yield the start, end and size of each rise. After a reset, and in a new series, it counts from 0."""
    origin = [(since, 0.0)] if series.samples[0][0] > since else []
    for (start, before), (end, value) in pairwise((*origin, *series.samples)):
        count = value - before if value >= before else value
        if count > 0:
            yield start, end, count
