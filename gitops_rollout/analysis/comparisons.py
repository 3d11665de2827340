"""Turn `maxRatio` into comparisons with stable, each a share of bad requests and a limit for `Judge` to test.

A latency is compared in two ways. Its mean shows a slowdown of all requests, even within one histogram
bucket. Its share of slow requests shows a longer tail. If the candidate has more work than stable, both allow
for the latency that `equal_work` attributes to that.
"""

from collections.abc import Callable, Iterator
from math import inf
from typing import NamedTuple

from gitops_rollout.analysis.equal_work import EqualWork
from gitops_rollout.analysis.preset_queries import Counts
from gitops_rollout.analysis.significance import Limit, Tally
from gitops_rollout.analysis.wording import format_fraction
from gitops_rollout.analysis.work import divide
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import SLOW_SHARE, CounterRole, Preset

_ALMOST_NONE = 0.01
_MEAN_SHARE = 1 / 3
"""The share that stands for a mean at its limit. A slice then counts with at most three times the limit."""
_USEFUL_HIT_RATE, _MISSING_HITS = 0.03, 10
"""A cache is lost if stable has this hit rate, and the candidate lacks the hits of so many whole requests."""


class Comparison(NamedTuple):
    """The candidate's bad requests, their limit, and a description of any range of slices."""

    tally: Tally
    limit: Limit
    describe: Callable[[int, int], str]


def compare_shares(label: str, tally: Tally, limit: Limit) -> Comparison:
    """Compare a share of the candidate's requests with a multiple of stable's."""

    def describe(start: int, end: int) -> str:
        bad, total = limit.stable_counts(start, end)
        baseline = format_fraction(bad / total) + ("" if limit.stable_is_concurrent else " before this step")
        own = format_fraction(tally.share(start, end))
        return f"{label} {own} (stable {baseline}, limit {format_fraction(limit.allowed_share(start, end))})"

    return Comparison(tally, limit, describe)


def compare_latencies(work: EqualWork, ratio: float, tolerated_share: float) -> list[Comparison]:
    """Return the comparisons of a latency, the most telling one first."""
    mean, tails = _compare_means(work, ratio), _compare_tails(work, ratio, tolerated_share)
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
    observations = log.counts.buckets.get(inf, allowed)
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

    return Comparison(Tally(shares, log.requests), Limit(_MEAN_SHARE), describe)


def _compare_tails(work: EqualWork, ratio: float, tolerated_share: float) -> Iterator[Comparison]:
    counts, stable = work.candidate.counts, work.stable.counts
    for edge in slow_edges(counts, stable):
        limit = Limit(tolerated_share, ratio, Tally(stable.slower_than(edge), stable.total), work.concurrent)
        label, own_edge = f"share slower than {edge:g} s:", edge
        if work.candidate_works_more:
            explained = edge * max(block.factor for block in work.expectations)
            # The share of a tail is too sensitive for an estimate, so the ratio stretches the edge as well.
            own_edge = ratio * explained
            # All requests in the bucket of `explained` may be on time, so it must not be interpolated.
            bucket_end = min((end for end in counts.buckets if explained < end < inf), default=0)
            own_edge = max(own_edge, bucket_end)
            label = f"share slower than {own_edge:.3g} s, which is {edge:g} s at stable's work:"
        yield compare_shares(label, Tally(counts.slower_than(own_edge), counts.total), limit)


def slow_edges(candidate: Counts, stable: Counts) -> list[float]:
    """Choose the one or two latencies above which a request counts as slow.

    They are histogram bucket edges, if possible ones that both revisions have, so that nothing is
    interpolated.
    """
    common = (candidate.buckets.keys() & stable.buckets.keys()) - {0, inf}
    edges = sorted(common or stable.buckets.keys() - {inf}) or [0]
    total = sum(stable.total)
    shares: list[float] = []
    for edge in edges:
        shares.append(sum(stable.slower_than(edge)) / total)
        if shares[-1] <= SLOW_SHARE:
            break
    index = len(shares) - 1
    # Where stable's slow requests all lie just below that edge, more of them show only at the one before.
    if index and shares[index] < _ALMOST_NONE and shares[index - 1] <= 0.5:
        return edges[index - 1 : index + 1]
    return [edges[index]]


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
    own = work.candidate.whole
    # SGLang creates its counter of hits with the first one.
    counter = CounterRole.PROMPT_TOKENS if source.engine is Engine.SGLANG else CounterRole.CACHED_TOKENS
    return (
        counter in work.candidate.counts.by_role
        and not own.cached_tokens
        and work.stable.whole.hit_rate >= _USEFUL_HIT_RATE
        and own.requests * work.lowest_hit_rate >= _MISSING_HITS
    )


def describe_work(work: EqualWork) -> str:
    """Describe how the work of the two revisions differs."""
    own, stable, parts = work.candidate.whole, work.stable.whole, []
    if own.hit_rate or stable.hit_rate:
        parts.append(f"prefix cache hits {own.hit_rate:.0%}, stable's {stable.hit_rate:.0%}")
    if work.candidate_works_more and own.pod_seconds and stable.pod_seconds:
        parts.append(f"{work.load_ratio:.2g} times stable's load per pod")
    return "; ".join(parts)
