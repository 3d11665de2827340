"""Queries that compare the candidate with stable, for a reviewer to run when the service has no Prometheus.

Most return one number and come with its limit. Unlike the service's verdict, none allows for chance, or for
unequal load and cache hits, so further queries show those for both revisions.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import (
    COUNTERS,
    IN_FLIGHT,
    LOST_REQUESTS,
    MEASURES,
    PREFIX_CACHE,
    QUERIES,
    SLOW_SHARE,
    Counter,
    CounterRole,
    Preset,
)


@dataclass(frozen=True, slots=True)
class Side:
    """One revision's pods, and the range to read, such as `[30m]` or `[30m] @ 1700000000`."""

    source: MetricSource
    span: str

    def rate(self, counter: Counter, by: str = "") -> str:
        rates = [f"sum{by}(rate({name}{self.span}))" for name in counter.selectors(self.source.matchers)]
        return rates[0] if len(rates) == 1 else f"({' or '.join(rates)})"


def comparison_queries(
    preset: Preset, ratio: float | None, tolerance: float, candidate: Side, stable: Side
) -> Iterator[tuple[str, str]]:
    """Yield what each query returns, with its limit, and the query."""

    def both(build: Callable[[Side], str], operator: str) -> str:
        return f"({build(candidate)}) {operator} ({build(stable)})"

    if preset is Preset.ERRORS:
        yield f"share of refused requests (4xx) minus stable's, at most {tolerance:g}", both(_refused, "-")
        if Engine.TRTLLM not in (candidate.source.engine, stable.source.engine):
            yield (
                f"share of unfinished requests minus stable's, at most {tolerance:g}",
                both(_unfinished, "-"),
            )
    if ratio is None:
        return
    limit = f"divided by stable's, at most {ratio:g}"
    least = f"{MEASURES[preset].tolerated_share / ratio:.2g}"  # any multiple of zero is zero
    if not MEASURES[preset].unit:
        own, other = _value(preset, candidate), _value(preset, stable)
        measure = MEASURES[Preset.TRUNCATED if preset is Preset.ANSWERS else preset].description
        if CounterRole.BAD not in COUNTERS[preset, candidate.source.engine]:
            measure = "mean length of answers"
            limit += f" and at least {1 / ratio:.2g}"
        yield f"{measure} {limit}", f"({own}) / clamp_min({other}, {least})"
        return
    yield f"mean {limit}", both(lambda side: _mean(preset, side), "/")
    own, other = _slow_shares(preset, candidate), _slow_shares(preset, stable)
    # The largest of stable's shares that is at most a fifth chooses the bucket edge. Several may tie.
    baseline = f"{other} == scalar(max({other} <= {SLOW_SHARE}))"
    yield f"share of slow requests {limit}", f"max(({own}) / clamp_min({baseline}, {least}))"
    yield from _work_queries(preset, {"candidate": candidate, "stable": stable})


def _work_queries(preset: Preset, sides: Mapping[str, Side]) -> Iterator[tuple[str, str]]:
    """Yield the queries for unequal work, which can explain a higher latency."""

    def each(build: Callable[[Side], str]) -> str:
        return " or ".join(
            f'label_replace({build(side)}, "side", "{name}", "", "")' for name, side in sides.items()
        )

    engines = {side.source.engine for side in sides.values()}
    if preset is Preset.TTFT and engines <= PREFIX_CACHE.keys():
        yield "prefix cache hit rates; a lower one explains a slower start, unless it is 0", each(_cache_hits)
    # Dynamo's metrics come from the frontends, whose number says nothing about the workers' load.
    if preset is Preset.ITL and Engine.DYNAMO not in engines:
        yield "running requests per pod; more of them explain slower tokens", each(_running_per_pod)


def _cache_hits(side: Side) -> str:
    counters = PREFIX_CACHE[side.source.engine]
    hits, tokens = (
        side.rate(counters[role]) for role in (CounterRole.CACHED_TOKENS, CounterRole.PROMPT_TOKENS)
    )
    return f"({hits} or vector(0)) / {tokens}"


def _running_per_pod(side: Side) -> str:
    selectors = IN_FLIGHT[side.source.engine][0].selectors(side.source.matchers)
    return f"avg(sum by (pod) ({' or '.join(f'avg_over_time({name}{side.span})' for name in selectors)}))"


def _value(preset: Preset, side: Side) -> str:
    query = QUERIES[preset, side.source.engine]
    return query.replace("[{window}]", side.span).replace("{pods}", side.source.matchers)


def _share(side: Side, part: Counter, rest: Counter) -> str:
    """Return part / (part + rest), which is not a number without requests."""
    return f"1 / (1 + ({side.rate(rest)} or vector(0)) / ({side.rate(part)} or vector(0)))"


def _refused(side: Side) -> str:
    engine = side.source.engine
    refused, served = LOST_REQUESTS[engine][CounterRole.REFUSED], COUNTERS[Preset.ERRORS, engine]
    return _share(side, refused, served[CounterRole.GOOD])


def _unfinished(side: Side) -> str:
    counters = {**COUNTERS[Preset.ERRORS, side.source.engine], **LOST_REQUESTS[side.source.engine]}
    if CounterRole.FINISHED not in counters:
        return _share(side, counters[CounterRole.ABANDONED], counters[CounterRole.GOOD])
    finished, accepted = (side.rate(counters[role]) for role in (CounterRole.FINISHED, CounterRole.ACCEPTED))
    return f"clamp_min(1 - {finished} / {accepted}, 0)"


def _mean(preset: Preset, side: Side) -> str:
    names = COUNTERS[preset, side.source.engine][CounterRole.BUCKETS].names
    return " / ".join(
        side.rate(Counter(tuple(name.removesuffix("bucket") + suffix for name in names)))
        for suffix in ("sum", "count")
    )


def _slow_shares(preset: Preset, side: Side) -> str:
    buckets = COUNTERS[preset, side.source.engine][CounterRole.BUCKETS]
    everything = side.rate(buckets.where('le="+Inf"'))
    return f"1 - {side.rate(buckets, ' by (le) ')} / scalar({everything})"
