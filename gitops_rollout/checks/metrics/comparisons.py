"""Turn `maxRatio` into comparisons with stable, each a share of bad requests and a limit for `Judge` to test.

A latency is compared in two ways. Its mean shows a slowdown of all requests, even within one histogram
bucket. Its share of slow requests shows a longer tail. If the candidate has more work than stable, both allow
for the latency that `equal_work` attributes to that.

A histogram does not show where in its bucket a latency lies. So the candidate's requests count as slow only
from a bucket edge that is at least `maxRatio` times the edge for stable's. A tail that moves by only one
bucket therefore shows only in the mean.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cache
from math import inf
from statistics import median_low
from typing import NamedTuple

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import SLOW_SHARE, CounterRole, Preset
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.equal_work import EqualWork
from gitops_rollout.checks.metrics.significance import Limit, Tally
from gitops_rollout.checks.metrics.wording import format_fraction
from gitops_rollout.checks.metrics.work import WorkLog, divide

_ALMOST_NONE = 0.01
_SLOWEST_SHARE = 0.05
_MEAN_SHARE = 1 / 3
"""The share that stands for a mean at its limit. A slice then counts with at most three times the limit."""
_USEFUL_HIT_RATE, _MISSING_HITS = 0.03, 10
"""A cache is lost if stable has this hit rate, and the candidate lacks the hits of so many whole requests."""


class Comparison(NamedTuple):
    """The candidate's bad requests, their limit, and a description of any range of slices."""

    tally: Tally
    limit: Limit
    describe: Callable[[int, int], str]


class Tail(NamedTuple):
    """The slow requests of each revision per slice, and the allowed ratio of their shares."""

    own: Sequence[float]
    stable: Sequence[float]
    ratio: float
    own_seconds: float
    stable_seconds: float
    """The latencies from which they count as slow."""


def compare_shares(label: str, tally: Tally, limit: Limit) -> Comparison:
    """Compare a share of the candidate's requests with a multiple of stable's."""

    def describe(start: int, end: int) -> str:
        bad, total = limit.stable_counts(start, end)
        baseline = format_fraction(bad / total) + ("" if limit.stable_is_concurrent else " before this step")
        own = format_fraction(tally.share(start, end))
        return f"{label} {own} (stable {baseline}, limit {format_fraction(limit.allowed_share(start, end))})"

    return Comparison(tally, limit, describe)


def _compare_tail(tail: Tail, tally: Tally, limit: Limit) -> Comparison:
    def describe(start: int, end: int) -> str:
        slow, total = limit.stable_counts(start, end)
        own, allowed = map(format_fraction, (tally.share(start, end), limit.allowed_share(start, end)))
        stable = "on stable" if limit.stable_is_concurrent else "before this step"
        return (
            f"{own} took over {tail.own_seconds:.3g} s (limit {allowed}; "
            f"{stable}, {format_fraction(slow / total)} took over {tail.stable_seconds:.3g} s)"
        )

    return Comparison(tally, limit, describe)


def compare_latencies(work: EqualWork, ratio: float, tolerated_share: float) -> list[Comparison]:
    """Return the comparisons of a latency, the most telling one first."""
    tails = []
    for tail in find_tails(work, ratio):
        limit = Limit(
            tolerated_share,
            tail.ratio,
            Tally(tail.stable, work.stable.requests),
            work.concurrent,
            is_tail=True,
        )
        tally = Tally(tail.own, work.candidate.requests)
        tails.append(_compare_tail(tail, tally, limit))
    if not _has_exact_means(work):
        return tails
    mean = _compare_means(work, ratio)
    if not work.candidate_works_more:
        return [*tails, mean]
    # The slowest tokens are those that wait for a prompt, so their share only measures the load.
    return [mean] if work.preset is Preset.ITL else [mean, *tails]


def allowed_means(work: EqualWork, ratio: float) -> list[float]:
    """Return the limit of the candidate's mean latency in each slice."""
    blocks = work.expectations
    return [ratio * block.latency * block.factor for block in blocks for _ in range(block.start, block.end)]


def _compare_means(work: EqualWork, ratio: float) -> Comparison:
    """Express each slice's latency as a share of its requests, so that the same statistical test applies."""
    log, allowed = work.candidate, allowed_means(work, ratio)
    observations = log.observations
    shares = [
        _MEAN_SHARE * requests * divide(divide(total, count), limit)
        for requests, total, count, limit in zip(
            log.requests, log.latency_sums, observations, allowed, strict=True
        )
    ]

    def describe(start: int, end: int) -> str:
        own = log.between(start, end)
        # The harmonic mean, because the verdict averages the quotients.
        inverse = sum(map(divide, observations[start:end], allowed[start:end]))
        expected = divide(own.observations, inverse * ratio)
        if not expected:
            return f"mean {own.mean_latency:.3g} s (limit {ratio:g} times stable's latency)"
        baseline = f"{expected:.3g} s"
        baseline += " at equal work" if work.candidate_works_more else ""
        baseline += "" if work.concurrent else " before this step"
        return f"mean {own.mean_latency:.3g} s (stable {baseline}, limit {ratio * expected:.3g} s)"

    return Comparison(Tally(shares, log.requests), Limit(_MEAN_SHARE, is_mean=True), describe)


def _has_exact_means(work: EqualWork) -> bool:
    """Return whether the histograms' sums are stored. A mean from the buckets can double at an edge."""
    return all(CounterRole.LATENCY_SUM in log.counts.by_role for log in (work.candidate, work.stable))


def find_tails(work: EqualWork, ratio: float) -> Iterator[Tail]:
    """Yield the slow requests at each of `slow_edges`, unless the candidate's buckets end too early."""
    own = work.candidate.counts.steps
    stable = work.stable.counts.steps
    own_tokens = work.candidate.counts.mean_tokens_per_step()
    stable_tokens = work.stable.counts.mean_tokens_per_step()
    longer = own_tokens / stable_tokens
    edges = sorted(own.buckets.keys() - {inf})
    # The estimate of equal work is too rough for the slowest few requests.
    for edge in slow_edges(own, stable, SLOW_SHARE if work.candidate_works_more else _SLOWEST_SHARE):
        allowed = round(ratio * edge * longer, 9)
        own_edge = next((end for end in edges if end >= allowed), allowed)
        if own_edge not in edges and _has_exact_means(work):
            continue
        if work.candidate_works_more:
            explained = edge * longer * max(block.factor for block in work.expectations)
            # All requests in the bucket of `explained` may be on time, so it must not be interpolated.
            own_edge = max(own_edge, ratio * explained, next((end for end in edges if end > explained), 0))
        yield Tail(
            own=own.slower_than(own_edge),
            stable=stable.slower_than(edge),
            # The same stalls are a larger share of fewer steps.
            ratio=ratio * max(1, longer),
            own_seconds=own_edge / own_tokens,
            stable_seconds=edge / stable_tokens,
        )


def slow_edges(candidate: Counts, stable: Counts, slowest_share: float = SLOW_SHARE) -> list[float]:
    """Choose the latencies above which a request of stable counts as slow.

    They are histogram bucket edges, if possible ones that both revisions have, so that nothing is
    interpolated.
    """
    common = (candidate.buckets.keys() & stable.buckets.keys()) - {0, inf}
    edges = sorted(common or stable.buckets.keys() - {inf}) or [0]
    total = sum(stable.total)
    shares = cache(lambda edge: sum(stable.slower_than(edge)) / total)
    median, slow, slowest = (
        next((edge for edge in edges if shares(edge) <= share), edges[-1])
        for share in (0.5, SLOW_SHARE, slowest_share)
    )
    # Where stable's slow requests all lie just below that edge, more of them show only at an earlier one.
    return sorted({slow, median if shares(slow) < _ALMOST_NONE else slowest})


def count_cold_slices(work: EqualWork, deadline: int) -> int:
    """Count the first slices in which the candidate's cache was colder than the split of traffic explains.

    The count ends at `deadline`, because a cache that never warms up is a regression.
    """
    log = work.candidate
    last = max(0, min(len(log.requests), deadline))
    for start, end in log.blocks():
        block = log.between(start, end)
        if start >= last or (block.prompt_tokens and block.hit_rate >= work.lowest_hit_rate):
            return min(start, last)
    return last if log.whole.prompt_tokens else 0


def has_lost_cache(work: EqualWork, source: MetricSource) -> bool:
    """Return whether the candidate has had no cache hit, although it should have had many."""
    return (
        lacks_cache_hits(work, source)
        and work.candidate.whole.requests * work.lowest_hit_rate >= _MISSING_HITS
    )


def lacks_cache_hits(work: EqualWork, source: MetricSource) -> bool:
    """Return whether stable's cache is useful, and the candidate has had no hit so far."""
    own = work.candidate.whole
    # SGLang creates its counter of hits with the first one.
    counter = CounterRole.PROMPT_TOKENS if source.engine is Engine.SGLANG else CounterRole.CACHED_TOKENS
    return (
        counter in work.candidate.counts.by_role
        and not own.cached_tokens
        and _steady_hit_rate(work.stable) >= _USEFUL_HIT_RATE
    )


def _steady_hit_rate(log: WorkLog) -> float:
    """Return the median hit rate of the slices with prompts. Probes of stable cause bursts of hits."""
    slices = (log.between(index, index + 1) for index in range(len(log.requests)))
    return median_low([work.hit_rate for work in slices if work.prompt_tokens] or [0])


def describe_work(work: EqualWork) -> str:
    """Describe how the work of the two revisions differs."""
    own, stable, parts = work.candidate.whole, work.stable.whole, []
    if own.hit_rate or stable.hit_rate:
        parts.append(f"prefix cache hits {own.hit_rate:.0%}, stable's {stable.hit_rate:.0%}")
    if work.candidate_works_more and own.pod_seconds and stable.pod_seconds:
        parts.append(f"{work.load_ratio:.2g} times stable's load per pod")
    if not _has_exact_means(work):
        parts.append("means not compared, because the histogram's _sum is not scraped")
    return "; ".join(parts)
