"""The requests and latencies of one revision, in slices of time."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from operator import add, mul, sub

from gitops_rollout.api.metrics.presets import CounterRole


@dataclass(frozen=True, slots=True)
class Counts:
    """A check's counter growth in each slice of a grid."""

    scraped: Sequence[bool]
    """Whether each slice has any data."""
    by_role: Mapping[str, Sequence[float]]
    """The growth of each counter, keyed by its role in the check, such as good or bad requests."""
    buckets: Mapping[float, Sequence[float]]
    """The growth of each histogram bucket, keyed by its upper edge."""
    tokens_per_step: Sequence[float] = ()
    """For each slice, if the buckets hold engine steps that yield several tokens, as with speculation."""
    mixes_mistakes: bool = False
    """Whether the failures may include mistakes of the clients."""

    def growth_of(self, role: CounterRole) -> Sequence[float]:
        """Return one counter's growth in each slice; zeros if it has no series."""
        return self.by_role.get(role) or [0.0] * len(self.scraped)

    @property
    def bad(self) -> Sequence[float]:
        """Return the bad requests per slice, by the engine's or the HTTP server's count, whichever
        is higher.
        """
        return list(map(max, self.growth_of(CounterRole.BAD), self.growth_of(CounterRole.HTTP_BAD)))

    @property
    def total(self) -> Sequence[float]:
        """Return all requests per slice."""
        if inf in self.buckets:
            return self._as_requests(self.buckets[inf])
        return [good + bad for good, bad in zip(self.growth_of(CounterRole.GOOD), self.bad, strict=True)]

    @property
    def ended(self) -> Sequence[float]:
        """Return the requests per slice that were not refused and have ended, in whatever way."""
        if any(accepted := self.growth_of(CounterRole.ACCEPTED)):
            return accepted
        return list(map(add, self.total, self.growth_of(CounterRole.ABANDONED)))

    @property
    def answered(self) -> Sequence[float]:
        """Return the requests per slice that were refused or have ended."""
        return list(map(add, self.ended, self.growth_of(CounterRole.REFUSED)))

    @property
    def unfinished(self) -> Sequence[float]:
        """Return the requests per slice that ended without a whole answer.

        A value can be negative, because it is the difference of counters that rise at different times.
        """
        abandoned, accepted = self.growth_of(CounterRole.ABANDONED), self.growth_of(CounterRole.ACCEPTED)
        if CounterRole.BROKEN in self.by_role:
            return list(map(add, abandoned, self.by_role[CounterRole.BROKEN]))
        if CounterRole.FINISHED not in self.by_role or not any(accepted):
            return abandoned
        return list(map(add, abandoned, map(sub, accepted, self.by_role[CounterRole.FINISHED])))

    @property
    def completed(self) -> Sequence[float]:
        """Return the answers per slice that the engine has completed."""
        finished = map(sub, self.growth_of(CounterRole.FINISHED), self.growth_of(CounterRole.BAD))
        served = map(max, self.growth_of(CounterRole.GOOD), finished)
        return [max(0, count) for count in map(sub, served, self.growth_of(CounterRole.ABANDONED))]

    @property
    def slices_per_request(self) -> float | None:
        """Return the mean duration of a request, by Little's law; None without the series for it."""
        ended = sum(self.ended)
        gauge = self.by_role.get(CounterRole.IN_FLIGHT)
        return sum(gauge) / ended if gauge and ended else None

    @property
    def observations(self) -> Sequence[float]:
        """Return the number of latencies per slice: one for each request, or for each token."""
        counts = self.buckets.get(inf) or [0.0] * len(self.scraped)
        return list(map(mul, counts, self.tokens_per_step)) if self.tokens_per_step else counts

    @property
    def steps(self) -> Counts:
        """Return the latencies as the engine observed them, not divided by the tokens of a step."""
        return replace(self, tokens_per_step=())

    def mean_tokens_per_step(self, start: int = 0, end: int | None = None) -> float:
        steps = sum(self.buckets.get(inf, ())[start:end])
        return sum(self.observations[start:end]) / steps if steps else 1

    def slower_than(self, seconds: float) -> Sequence[float]:
        """Count the requests above a latency, interpolating within a bucket as Prometheus does."""
        if not self.tokens_per_step:
            return self._as_requests(self._count_above(seconds, 0, len(self.scraped)))
        slices = enumerate(self.tokens_per_step)
        return self._as_requests(
            [self._count_above(seconds * tokens, index, index + 1)[0] for index, tokens in slices]
        )

    def _count_above(self, seconds: float, start: int, end: int) -> list[float]:
        zeros = [0.0] * end
        if seconds in self.buckets and 0 <= seconds < inf:  # nothing to interpolate
            above = map(sub, self.buckets.get(inf, zeros)[start:end], self.buckets[seconds][start:end])
            return [count if count > 0 else 0 for count in above]
        low = max((edge for edge in self.buckets if edge <= seconds), default=0)
        high = min((edge for edge in self.buckets if edge > max(0, seconds)), default=inf)
        weight = max(0, seconds - low) / (high - low)
        rows = zip(*(self.buckets.get(edge, zeros)[start:end] for edge in (low, high, inf)), strict=True)
        return [max(0, total - lower - weight * (upper - lower)) for lower, upper, total in rows]

    def quantile(self, share: float, start: int, end: int) -> float:
        """Return a latency quantile over a range of slices."""
        if self.tokens_per_step:
            return self.steps.quantile(share, start, end) / self.mean_tokens_per_step(start, end)
        rank, low, below = share * sum(self.buckets.get(inf, ())[start:end]), 0.0, 0.0
        for edge in sorted(self.buckets.keys() - {inf}):
            count = sum(self.buckets[edge][start:end])
            if count >= rank > below:
                return low + (edge - low) * (rank - below) / (count - below)
            low, below = edge, count
        return low

    def _as_requests(self, observations: Sequence[float]) -> Sequence[float]:
        """Scale tokens down to requests: the tokens of one answer are not independent evidence."""
        tokens = sum(self.buckets.get(inf, ()))
        if CounterRole.REQUESTS not in self.by_role or not tokens:
            return observations
        scale = min(1, sum(self.by_role[CounterRole.REQUESTS]) / tokens)
        return [count * scale for count in observations]
