"""Estimate the latency that stable would have if it did the candidate's work.

A canary rarely does the same work as stable. It has seen few of a conversation's earlier turns, so its prefix
cache is colder. And it may have more load per pod, because stable shrinks only after a soak. Stable's own
recent past shows what a higher load does to it:

- The time to the first token is compared with stable's busiest minutes, and grows with the prompt tokens that
  were not cached. A long queue is excused only if the candidate gets as much done as stable ever did.
- A stream's tokens per second fall in a straight line with the pod's load, because all requests share the
  engine's batches. The line is fitted to stable.

A difference in work only ever excuses the candidate. Less work is not held against it, because an engine with
spare capacity is hardly faster for that.

At equal work, `itl` compares only the mean, because the slowest tokens are those that wait for other
requests' prompts.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from math import inf
from statistics import StatisticsError, linear_regression
from typing import NamedTuple

from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.checks.metrics.significance import MIN_REQUESTS
from gitops_rollout.checks.metrics.work import BLOCK_SECONDS, Work, WorkLog, add_up, divide

SAME_WORK = 1.1
"""Work that differs by less than this factor counts as equal."""
_PEAK = 1.03
"""Near saturation, even this much more load makes a queue grow."""
_BUSIEST_BLOCKS = 5
_BUSY_QUEUE = 1
"""With this many requests per pod waiting for a first token, the pods process prompts most of the time."""
LONG_QUEUE = 2
"""From this many waiting requests per pod on, a latency says more about the queue than about the engine."""
OVERLOAD = 5
_KEEPS_UP = 0.95
"""The share of stable's highest load that a candidate with a long queue must get done."""
_SAMPLE_SECONDS = 30
"""The line is fitted to spans of this length, between which the load differs more than between blocks."""
_MARGIN = 1.15
"""The candidate's load is overstated by this factor: near saturation, a small error has a large effect."""


class Expectation(NamedTuple):
    """Stable's mean latency in a range of slices, and the factor that the candidate's work adds to it."""

    start: int
    end: int
    latency: float
    factor: float


@dataclass(frozen=True)
class EqualWork:
    """Compares the work of the two revisions, for one latency."""

    preset: Preset
    candidate: WorkLog
    stable: WorkLog
    concurrent: bool
    """Whether stable was measured in the same slices as the candidate, rather than before the step."""
    read_earlier: Callable[[], WorkLog | None]
    """Reads stable's work before the step, unless `stable` is that already."""

    @cached_property
    def lowest_hit_rate(self) -> float:
        """Return the lowest cache hit rate that the split of the traffic explains.

        A prefix is cached if the same pods saw it before, so hits fall at most in proportion to the traffic
        of the revision or of one pod. Half of that allows for chance and for new pods.
        """
        own, stable = self.candidate.whole, self.stable.whole
        traffic = divide(own.requests * stable.seconds, stable.requests * own.seconds)
        return stable.hit_rate * min(1, traffic, _rate_ratio(own, stable)) / 2

    @property
    def load_ratio(self) -> float:
        """Return the candidate's work per pod, as a multiple of stable's."""
        return self.compare_load(self.candidate.whole, self.stable.whole)

    @cached_property
    def candidate_works_more(self) -> bool:
        """Return whether it has more work overall, or had more in some block to which this latency reacts."""
        own, stable = self.candidate, self.stable.whole
        if max(self.compare_prefill(own.whole, stable), self.load_ratio) > SAME_WORK:
            return True
        if not own.whole.pod_seconds or not stable.pod_seconds:
            return False
        has_peak = any(self.compare_load(own.between(*block), stable) > _PEAK for block in own.blocks())
        # With spare capacity, a peak hardly delays the first token.
        return has_peak and (self.preset is Preset.ITL or self._busiest.queue >= _BUSY_QUEUE)

    @property
    def is_overloaded(self) -> bool:
        """Return whether far more requests wait at the candidate now than in stable's busiest minutes."""
        *_, latest = self.candidate.blocks()
        queue = self.candidate.between(*latest).queue
        return queue > OVERLOAD * LONG_QUEUE and queue > OVERLOAD * self._busiest.queue

    @cached_property
    def expectations(self) -> list[Expectation]:
        """Return the latency to expect of the candidate in each block."""
        explain = self._first_token_factor if self.preset is Preset.TTFT else self._inter_token_factor
        expectations = []
        for start, end in self.candidate.blocks():
            own, stable = self.candidate.between(start, end), self.stable.whole
            # Pairing the blocks cancels out an incident that slows both revisions.
            if self.concurrent and (paired := self.stable.between(start, end)).requests >= MIN_REQUESTS:
                stable = paired
            factor = explain(own, stable) if self.candidate_works_more else 1
            expectations.append(Expectation(start, end, stable.mean_latency, factor))
        return expectations

    def compare_prefill(self, own: Work, stable: Work) -> float:
        """Return the candidate's uncached tokens per request, as a multiple of stable's."""
        misses = 1 - max(own.hit_rate, self.lowest_hit_rate)
        own_tokens = divide(own.prompt_tokens * misses, own.requests)
        return divide(own_tokens, divide(stable.prompt_tokens - stable.cached_tokens, stable.requests)) or 1

    def compare_load(self, own: Work, stable: Work) -> float:
        return _rate_ratio(own, stable) * self.compare_prefill(own, stable)

    def _first_token_factor(self, own: Work, stable: Work) -> float:
        busiest = self._busiest
        load = self.compare_load(self.candidate.whole, busiest)
        waiting = _growth_of_waiting(busiest.queue, load) if own.pod_seconds else 1
        if own.queue > LONG_QUEUE and max(load, self.compare_load(own, busiest)) >= _KEEPS_UP:
            # A new request waits for each one that it finds in the queue.
            waiting = max(waiting, (1 + _MARGIN * own.queue) / (1 + busiest.queue))
        prefill = self.compare_prefill(own, busiest)
        # In a queue, a short prompt waits as long as any other.
        when_busy = (
            busiest.mean_latency * waiting * (prefill if busiest.queue < _BUSY_QUEUE else max(1, prefill))
        )
        return max(1, self.compare_prefill(own, stable), divide(when_busy, stable.mean_latency))

    def _inter_token_factor(self, own: Work, stable: Work) -> float:
        load = _rate_ratio(own, stable) * max(1, self.compare_prefill(own, stable))
        added_load = stable.load * max(0, _MARGIN * load - 1)
        speed_left = 1 - self._speed_lost_per_load * added_load * stable.mean_latency
        return 1 / speed_left if speed_left > 0 else inf

    @cached_property
    def _busiest(self) -> Work:
        """Return stable's work in the blocks with its highest load."""
        blocks = sorted(self._stable_spans(BLOCK_SECONDS), key=lambda block: -block.load)
        return add_up(blocks[:_BUSIEST_BLOCKS]) if blocks else self.stable.whole

    @cached_property
    def _speed_lost_per_load(self) -> float:
        """Return the tokens per second that each of stable's streams loses with one more unit of load."""
        spans = self._stable_spans(_SAMPLE_SECONDS)
        try:
            line = linear_regression([span.load for span in spans], [1 / span.mean_latency for span in spans])
        except StatisticsError:  # The load never changed.
            return 0
        return max(0, -line.slope)

    def _stable_spans(self, seconds: int) -> list[Work]:
        """Return stable's work before and during the step, in spans that have a load and a latency."""
        logs = [log for log in (self.stable, self.read_earlier()) if log is not None]
        spans = (log.between(*block) for log in logs for block in log.blocks(seconds))
        return [span for span in spans if span.mean_latency and span.load]


def _growth_of_waiting(queue: float, load: float) -> float:
    """Return the factor by which `load` times the work delays the first token, at most `load` itself.

    The time is inversely proportional to a pod's idle share, which the length of its `queue` reveals.
    """
    if load <= 1:
        return 1
    busy = queue / (1 + queue)
    idle_under_load = 1 - busy * load * _MARGIN
    return min(load, (1 - busy) / idle_under_load) if idle_under_load > 0 else load


def _rate_ratio(own: Work, stable: Work) -> float:
    """Return the candidate's requests per pod, as a multiple of stable's; 1 if the pods are unknown."""
    return divide(own.rate_per_pod, stable.rate_per_pod) or 1
