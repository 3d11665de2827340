"""Queries that compare the candidate with stable, for a reviewer to run when the service has no Prometheus.

Most return one number and come with its limit. Unlike the service's verdict, none allows for chance, or for
unequal load and cache hits, so further queries show those for both revisions.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import (
    BATCH_SIZE,
    COUNTERS,
    IN_FLIGHT,
    LOST_REQUESTS,
    MEASURES,
    PREFIX_CACHE,
    QUERIES,
    TOKEN_TIME,
    Counter,
    CounterRole,
    Preset,
    per_token,
    share_query,
    token_time_query,
)


@dataclass(frozen=True, slots=True)
class Side:
    """One revision's pods, and the range to read, such as `[30m]` or `[30m] @ 1700000000`."""

    source: MetricSource
    span: str

    def rate(self, counter: Counter, by: str = "") -> str:
        rates = [f"sum{by}(rate({name}{self.span}))" for name in counter.selectors(self.source.matchers)]
        return rates[0] if len(rates) == 1 else f"({' or '.join(rates)})"

    def fill(self, query: str) -> str:
        return query.replace("[{window}]", self.span).replace("{pods}", self.source.matchers)


def comparison_queries(
    preset: Preset, ratio: float | None, tolerance: float, candidate: Side, stable: Side
) -> Iterator[tuple[str, str]]:
    """Yield what each query returns, with its limit, and the query."""

    def both(build: Callable[[Side], str], operator: str) -> str:
        return f"({build(candidate)}) {operator} ({build(stable)})"

    if preset is Preset.ERRORS:
        yield f"share of refused requests (4xx) minus stable's, at most {tolerance:g}", both(_refused, "-")
        if candidate.source.engine is stable.source.engine is Engine.DYNAMO:
            yield (
                "if a runtime is older than 1.6, use this instead of both: share of failed and refused "
                f"requests minus stable's, at most {tolerance:g}",
                both(lambda side: f"({_value(preset, side)}) + ({_refused(side)})", "-"),
            )
        if Engine.TRTLLM not in (candidate.source.engine, stable.source.engine):
            yield (
                f"share of unfinished requests minus stable's, at most {tolerance:g}",
                both(_unfinished, "-"),
            )
        if candidate.source.engine is stable.source.engine is Engine.SGLANG:
            yield f"share of rejected streams minus stable's, at most {tolerance:g}", both(_rejected, "-")
    if ratio is None:
        return
    limit = f"divided by stable's, at most {ratio:g}"
    if candidate.source.engine in TOKEN_TIME:
        yield f"mean {limit}", both(lambda side: side.fill(token_time_query(side.source.engine)), "/")
        return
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
    own = _p95_within_bucket(preset, candidate, 1e-9)
    other = _p95_within_bucket(preset, stable, 1)
    yield (
        f"p95 (start of its bucket) divided by stable's (end of its bucket), at most {ratio:g}",
        f"({own}) / ({other})",
    )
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
    return side.fill(QUERIES[preset, side.source.engine])


def _refused(side: Side) -> str:
    engine = side.source.engine
    served = side.rate(COUNTERS[Preset.ERRORS, engine][CounterRole.GOOD])
    if engine is Engine.VLLM:
        served = f"{side.rate(LOST_REQUESTS[engine][CounterRole.ACCEPTED])} or {served}"
    return share_query(side.rate(LOST_REQUESTS[engine][CounterRole.REFUSED]), served)


def _rejected(side: Side) -> str:
    counters = BATCH_SIZE[side.source.engine]
    answers = side.rate(counters[CounterRole.ANSWERS])
    return f"clamp_min(1 - ({answers} or vector(0)) / {side.rate(counters[CounterRole.ACCEPTED])}, 0)"


def _unfinished(side: Side) -> str:
    counters = {**COUNTERS[Preset.ERRORS, side.source.engine], **LOST_REQUESTS[side.source.engine]}
    if CounterRole.FINISHED not in counters:
        return share_query(side.rate(counters[CounterRole.ABANDONED]), side.rate(counters[CounterRole.GOOD]))
    finished, accepted = (side.rate(counters[role]) for role in (CounterRole.FINISHED, CounterRole.ACCEPTED))
    return f"clamp_min(1 - {finished} / {accepted}, 0)"


def _mean(preset: Preset, side: Side) -> str:
    counters = COUNTERS[preset, side.source.engine]
    names = counters[CounterRole.BUCKETS].names
    mean = " / ".join(
        side.rate(Counter(tuple(name.removesuffix("bucket") + suffix for name in names)))
        for suffix in ("sum", "count")
    )
    return side.fill(per_token(mean, counters))


def _p95_within_bucket(preset: Preset, side: Side, position: float) -> str:
    """Return a point in the bucket that holds the p95, from its lower edge (near 0) to its upper (1)."""
    counters = COUNTERS[preset, side.source.engine]
    buckets = counters[CounterRole.BUCKETS]
    everything = side.rate(buckets.where('le="+Inf"'))
    only_that_bucket = f"{side.rate(buckets, ' by (le) ')} > bool 0.95 * scalar({everything})"
    return side.fill(per_token(f"histogram_quantile({position:g}, {only_that_bucket})", counters))
