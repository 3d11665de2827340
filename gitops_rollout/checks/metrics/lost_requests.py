"""Compare with stable the shares of requests that the candidate refuses (4xx) or leaves unfinished.

Clients cause both too, by mistakes and by leaving, so only the difference between the revisions counts. It
fails when it is significantly above a tolerance of one percentage point. It passes once five points are ruled
out, and stays passed unless it fails. In between, the soak is extended.

A router's failures are compared too, not limited by `max`: routers count a client's mistake, or a client that
leaves early, as a failure of the backend.

A request that hangs while its client waits never ends, so no counter shows it. It shows as a lasting rise of
the requests in flight, beyond what the duration of stable's requests and the candidate's queue explain.

At 100 % of the traffic, the candidate is compared with the time before the step, and the tolerance is two
points. Before the last step, a small sample may show more of an excess, because the next step has more
requests to decide on.

Every `start` and `end` is a number of slices.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import accumulate, pairwise
from math import copysign, log, sqrt
from operator import add
from statistics import fmean

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, LOST_REQUESTS, LOST_TOLERANCE, CounterRole, Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.client_mistakes import USUAL_MISTAKES
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts
from gitops_rollout.checks.metrics.significance import (
    FEW_REQUESTS_REMARK,
    MIN_REQUESTS,
    MOST,
    Z_DOUBT,
    Rules,
    ran_alongside,
)
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_MARGIN = 0.04
"""A pass rules out an excess of this much more than the tolerance."""
_WITHOUT_BASELINE = 0.5
"""The tolerance if nothing shows how many mistakes the clients make."""
_SEVERAL = 3
_Z_PASS, _Z_FAIL, _Z_FAIL_FAST = 2.5, 3.5, 4.5
_PASS_DISPERSION = 3
"""The largest discount for bursts when passing."""
_SLOWER = 3
"""Requests in flight are not taken for stuck if they could be this many times slower than stable's."""


@dataclass(frozen=True, slots=True)
class Sides:
    """The counts of both revisions. Stable's are None if they cannot be told from the candidate's."""

    candidate: Counts
    stable: Counts | None
    read_stable_before_step: Callable[[], Counts | None]
    seconds_per_slice_before: int


def read_requests(check: Check, subject: QuerySubject | None, grid: TimeGrid, query: Query) -> Counts:
    source = find_metric_source(subject, Preset.ERRORS, check.engine) if subject else None
    if source is None:
        return Counts([False] * grid.slice_count, {}, {})
    counters = {**COUNTERS[Preset.ERRORS, source.engine], **LOST_REQUESTS[source.engine]}
    return read_counts(query, source, counters, grid)


def judge_lost_requests(
    check: Check, soak: Soak, grid: TimeGrid, rules: Rules, sides: Sides
) -> Iterator[Finding]:
    """Yield a finding for each way of losing requests that the candidate shows."""
    candidate = sides.candidate
    arrivals = (candidate.answered, *map(candidate.growth_of, (CounterRole.IN_FLIGHT, CounterRole.ROUTED)))
    if not any(map(any, arrivals)):
        return
    stable, is_concurrent = _choose_baseline(sides)
    if stable is None and rules.is_small_sample and sides.stable and any(sides.stable.answered):
        stable = sides.stable
        is_concurrent = True
    stable_step = grid.step if is_concurrent else sides.seconds_per_slice_before
    in_flight = _Backlog.of(candidate, grid.step, stable, stable_step)
    # A stable that serves but is not scraped is taken for flawless: that can prove a pass, but no failure.
    is_unscraped = (
        stable is None and soak.stable_serves and bool(sides.stable and not any(sides.stable.scraped))
    )
    usual_floor = max(LOST_TOLERANCE if is_concurrent else 2 * LOST_TOLERANCE, check.maximum or 0)
    yield from _await_long_requests(in_flight, grid, rules)
    has_first_tokens = CounterRole.REQUESTS in (stable or candidate).by_role
    for label, advice, shares, backlog in (
        ("refused requests (4xx)", "check the served model's name and limits", _refused, None),
        ("unfinished requests", "streams hang, break off or are far slower", _unfinished, in_flight),
        (
            "rejected streams",
            "they end without a token; check the queue's limit and KV transfers",
            _rejected,
            None,
        ),
        (
            "requests that failed at the router",
            "the pods answer with errors, or refuse connections",
            _routed,
            None,
        ),
    ):
        is_excused = soak.is_overloaded and shares is not _refused  # clients leave a long queue
        if is_excused or (shares is _rejected and not has_first_tokens):
            continue
        baseline = shares(stable) if stable else None
        # Without a weight, the requests are those of testers, who differ from stable's clients.
        is_comparable = baseline is not None and baseline.count()[1] > 0 and soak.weighted
        floor = usual_floor if is_comparable else max(usual_floor, _WITHOUT_BASELINE)
        test = _Comparison(shares(candidate), baseline, is_concurrent, floor, backlog, rules)
        end = grid.slice_count
        lost, total = test.estimate(end)
        if lost < 1:
            continue
        if (start := test.find_failure(end)) is not None:
            described = f"{label} {test.describe(start, end, grid.step)}: {advice}"
            share = _share(test.candidate.count(start, end) if start else (lost, total))
            yield Finding(Answer.NO, described, fails_most_requests=share > MOST)
            continue
        described = f"{label} {test.describe(0, end, grid.step)}"
        if (
            is_unscraped
            and soak.weighted
            and _z_score((lost, total), (0, 0), LOST_TOLERANCE + _MARGIN) > -_Z_PASS
        ):
            yield Finding(Answer.UNKNOWN, f"{described}; stable has no metrics; run `gitops-rollout doctor`")
        elif rules.is_small_sample:
            # A slight excess is left to a later step, which has more requests.
            finding = test.judge_small_sample(end, described, Z_DOUBT * (2 if 0 < soak.weight < 100 else 1))
            yield replace(finding, is_clear=finding.answer is Answer.YES and test.is_clear(end))
        elif floor >= _WITHOUT_BASELINE or test.has_passed(end):
            yield Finding(Answer.YES, described, is_clear=test.is_clear(end))
        else:
            yield Finding(Answer.UNKNOWN, f"{described}; {FEW_REQUESTS_REMARK}", is_measuring=True)


def _await_long_requests(backlog: _Backlog | None, grid: TimeGrid, rules: Rules) -> Iterator[Finding]:
    """Keep a soak from ending before the longer requests have, which may be the ones that fail."""
    if rules.may_be_clear and backlog and grid.slice_count < _SLOWER * backlog.duration:
        yield Finding(Answer.YES, "its longer requests have yet to end", is_clear=False)


def _choose_baseline(sides: Sides) -> tuple[Counts | None, bool]:
    """Return stable's counts, and whether they are concurrent."""
    if sides.stable and ran_alongside(sides.stable.answered, sides.candidate.answered):
        return sides.stable, True
    before = sides.read_stable_before_step()
    return before if before and sum(before.answered) >= MIN_REQUESTS else None, False


class _Shares:
    """Lost and all requests per slice."""

    def __init__(self, lost: Sequence[float], total: Sequence[float]) -> None:
        self._slices = list(zip(lost, total, strict=True))
        self._lost, self._total = [0.0, *accumulate(lost)], [0.0, *accumulate(total)]

    def count(self, start: int = 0, end: int = -1) -> tuple[float, float]:
        total = self._total[end] - self._total[start]
        return min(total, max(0, self._lost[end] - self._lost[start])), total

    def dispersion(self, start: int, end: int, least_share: float) -> float:
        """Return how much more the slices vary than independent requests would, at least 1."""
        slices = self._slices[start:end]
        requests = sum(total for _, total in slices)
        share = sum(lost for lost, _ in slices) / requests if requests else 0
        expected = requests * max(share * (1 - share), least_share * (1 - least_share))
        return (
            max(1, sum((lost - share * total) ** 2 for lost, total in slices) / expected) if expected else 1
        )


def _refused(counts: Counts) -> _Shares:
    """A refusal is counted at once, so the requests that join a queue count before they end, too."""
    in_flight = counts.growth_of(CounterRole.IN_FLIGHT)
    peaks = accumulate(in_flight, max, initial=next(filter(None, in_flight), 0))
    queued = (later - earlier for earlier, later in pairwise(peaks))
    return _Shares(counts.growth_of(CounterRole.REFUSED), list(map(add, counts.answered, queued)))


def _unfinished(counts: Counts) -> _Shares:
    return _Shares(counts.unfinished, counts.ended)


def _rejected(counts: Counts) -> _Shares:
    return _Shares(counts.growth_of(CounterRole.REJECTED), counts.growth_of(CounterRole.DECODED))


def _routed(counts: Counts) -> _Shares:
    return _Shares(counts.growth_of(CounterRole.ROUTED_BAD), counts.growth_of(CounterRole.ROUTED))


@dataclass(frozen=True, slots=True)
class _Backlog:
    """The candidate's requests in flight, and how many slices a request takes on stable."""

    in_flight: Sequence[float]
    ended: Sequence[float]
    duration: float
    first_tokens: Sequence[float]
    waited: Sequence[float]
    """The slices for which the candidate's requests waited for those first tokens."""

    @classmethod
    def of(cls, candidate: Counts, step: int, stable: Counts | None, stable_step: int) -> _Backlog | None:
        duration = stable.slices_per_request if stable else None
        in_flight = candidate.growth_of(CounterRole.IN_FLIGHT)
        if duration is None or not any(in_flight):
            return None
        waited = [seconds / step for seconds in candidate.growth_of(CounterRole.LATENCY_SUM)]
        first_tokens = candidate.growth_of(CounterRole.REQUESTS)
        return cls(in_flight, candidate.ended, duration * stable_step / step, first_tokens, waited)

    def likely_stuck(self, end: int) -> float:
        """Estimate the stuck requests: the rise of the requests in flight, as far as it is unexplained."""
        size = max(1, end // 4)
        first, last = (self.in_flight[start : start + size] for start in (0, end - size))
        # A queue at the start hides a rise of the means, but not one of the lowest values.
        rise = max(fmean(last) - fmean(first), min(last) - min(first))
        # The middles of the first and the last quarter are three quarters apart.
        return max(0, min(rise * 4 / 3, (fmean(last) - self._explained(end)) * 8 / 7))

    def surely_stuck(self, end: int) -> float:
        """Count only a backlog that grew in every quarter, unlike a queue that comes and goes."""
        quarters = pairwise(end * index // 4 for index in range(5))
        lows = [min(self.in_flight[start:stop], default=0) for start, stop in quarters]
        if any(later <= earlier for earlier, later in pairwise(lows)):
            return 0
        latest = min(self.in_flight[end - max(1, end // 8) : end])
        return max(0, min((latest - lows[0]) * 8 / 7, latest - _SLOWER * self._explained(end)))

    def _explained(self, end: int) -> float:
        """Return the requests in flight that the recent rate explains. Arrivals include those in flight."""
        start = end // 2
        arrived = sum(self.ended[start:end]) + max(0, self.in_flight[end - 1] - self.in_flight[start])
        # A queue is not a hang: its requests do get their first token, late. The latency checks judge that.
        recent = end - max(1, end // 4)
        served = sum(self.first_tokens[recent:end])
        wait = sum(self.waited[recent:end]) / served if served else 0
        return (self.duration + wait) * arrived / (end - start)


@dataclass(frozen=True, slots=True)
class _Comparison:
    """One share of the candidate against stable's."""

    candidate: _Shares
    stable: _Shares | None
    is_concurrent: bool
    least_tolerance: float
    backlog: _Backlog | None
    rules: Rules

    def estimate(self, end: int) -> tuple[float, float]:
        """Return the lost and all requests until `end`, with those that are likely to be stuck."""
        lost, total = self.candidate.count(0, end)
        stuck = self.backlog.likely_stuck(end) if self.backlog else 0
        return lost + stuck, total + stuck

    def has_passed(self, end: int) -> bool:
        """Return whether a clear excess was ruled out at any time since the end of the soak."""
        # No client causes stuck requests, so the baseline's uncertainty is no excuse for them.
        stuck = self.backlog.likely_stuck(end) if self.backlog else 0
        if (
            self.rules.min_requests is None
            and stuck > (self.least_tolerance + _MARGIN) / 2 * self.estimate(end)[1]
        ):
            return False
        dispersion = min(_PASS_DISPERSION, self.candidate.dispersion(0, end, self.least_tolerance + _MARGIN))
        for stop in range(end, min(end, self.rules.soak_slices or end) - 1, -1):
            own, other, tolerance = self.estimate(stop), self._baseline(0, stop), self._tolerance(0, stop)
            excess, clear_excess = _share(own) - _share(other), tolerance + max(tolerance, _MARGIN)
            if self.rules.min_requests is not None and excess <= tolerance:
                return True
            if excess < clear_excess and _z_score(own, other, clear_excess) <= -_Z_PASS * sqrt(dispersion):
                return True
        return False

    def is_clear(self, end: int) -> bool:
        """Return whether a share that passes is also low enough to pass early."""
        own = self.estimate(end)
        score = _z_score(own, self._baseline(0, end), min(USUAL_MISTAKES, self.least_tolerance))
        if self.rules.is_small_sample:
            return score < Z_DOUBT
        stuck = self.backlog.likely_stuck(end) if self.backlog else 0
        return score < 0 and stuck <= max(1, LOST_TOLERANCE * own[1])

    def judge_small_sample(self, end: int, described: str, doubt: float) -> Finding:
        """Pass unless the requests suggest an excess. One or two may be mistakes, or long answers."""
        if self.least_tolerance < _WITHOUT_BASELINE and self.has_passed(end):
            return Finding(Answer.YES, described)
        own = self.estimate(end)
        tolerance = min(USUAL_MISTAKES, self._tolerance(0, end))
        is_stuck = self.backlog is not None and self.backlog.likely_stuck(end) >= _SEVERAL
        score = _z_score(own, self._baseline(0, end), tolerance)
        is_repeated = round(own[0]) >= (2 if _share(own) >= MOST else _SEVERAL)
        if not is_stuck and not (is_repeated and score >= doubt):
            return Finding(Answer.YES, described)
        is_chance = not is_stuck and (own[0] < MIN_REQUESTS or score < _Z_FAIL)
        description = f"{described}; {FEW_REQUESTS_REMARK}"
        return Finding(Answer.UNKNOWN, description, is_measuring=True, lacks_requests=is_chance)

    def find_failure(self, end: int) -> int | None:
        """Return the start of a window up to `end` with a significant excess; the windows keep doubling."""
        soak = self.rules.soak_slices
        if soak is not None and end >= soak:
            stuck = self.backlog.surely_stuck(end) if self.backlog else 0
            total = self.candidate.count(0, end)[1] + stuck
            is_piling_up = (
                total >= (self.rules.min_requests or 0)
                and _z_score((stuck, total), (0, 0), self.least_tolerance) >= _Z_FAIL_FAST
            )
            if is_piling_up or self._is_excessive(0, end, _Z_FAIL, stuck):
                return 0
        length = self.rules.fail_fast_slices
        while length <= end:
            for start in (end - length, 0) if 2 * length > end else (end - length,):
                if self._is_excessive(start, end, _Z_FAIL_FAST):
                    return start
            length *= 2
        return None

    def describe(self, start: int, end: int, step: int) -> str:
        own = self.candidate.count(start, end) if start else self.estimate(end)
        when = "" if self.is_concurrent else " before this step"
        baseline = f" (stable {_share(self._baseline(start, end)):.1%}{when})" if self.stable else ""
        return f"{_share(own):.1%}{baseline} of {own[1]:.0f} in {format_duration((end - start) * step)}"

    def _is_excessive(self, start: int, end: int, threshold: float, stuck: float = 0) -> bool:
        lost, total = self.candidate.count(start, end)
        own, other = (lost + stuck, total + stuck), self._baseline(start, end)
        tolerance = self._tolerance(start, end)
        allowed = _share(other) + tolerance
        if _share(own) <= allowed or self.candidate.count(0, end)[1] < (self.rules.min_requests or 0):
            return False
        # One burst is not enough: it may be a single client on a single connection.
        middle = (start + end) // 2
        halves = (self.candidate.count(start, middle), self.candidate.count(middle, end))
        if not stuck and any(_share(half) <= allowed for half in halves):
            return False
        dispersion = self.candidate.dispersion(start, end, allowed)
        # Stable has more requests, so it shows better how much the clients vary.
        if self.stable is not None and _share(own) < (1 + allowed) / 2:
            span = (start, end) if self.is_concurrent else (0, -1)
            dispersion = max(dispersion, self.stable.dispersion(*span, allowed))
        return _z_score(own, other, tolerance) >= threshold * sqrt(dispersion)

    def _baseline(self, start: int, end: int) -> tuple[float, float]:
        if self.stable is None:
            return 0, 0
        concurrent = self.stable.count(start, end) if self.is_concurrent else (0, 0)
        return concurrent if concurrent[1] else self.stable.count()

    def _tolerance(self, start: int, end: int) -> float:
        """Tolerate more where clients make many mistakes, above all if stable saw them at another time."""
        share = _share(self._baseline(start, end))
        return max(self.least_tolerance, min(share / 5 if self.is_concurrent else share, (1 - share) / 2))


def _share(counts: tuple[float, float]) -> float:
    return counts[0] / counts[1] if counts[1] else 0


def _z_score(own: tuple[float, float], other: tuple[float, float], excess: float) -> float:
    """Return the signed root of the likelihood ratio statistic against "own share = other share + excess"."""
    # Find the other share that fits both sides best, by bisection on the slope of the likelihood.
    low, high = 0.0, max(0, 1 - excess) if other[1] else 0.0
    while high - low > 1e-5:
        middle = (low + high) / 2
        sides = ((own, middle + excess), (other, middle))
        slope = sum((lost - share * total) / (share * (1 - share)) for (lost, total), share in sides)
        low, high = (middle, high) if slope > 0 else (low, middle)
    statistic = _deviance(own, high + excess) + _deviance(other, high)
    return copysign(sqrt(max(0, statistic)), _share(own) - _share(other) - excess)


def _deviance(counts: tuple[float, float], share: float) -> float:
    lost, total = counts
    sides = ((lost, total * share), (total - lost, total * (1 - share)))
    return 2 * sum(seen * log(seen / max(expected, 1e-9)) for seen, expected in sides if seen > 0)
