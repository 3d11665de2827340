"""The statistical test that decides whether the share of bad requests is within a limit.

Requests are counted in slices of equal time, and every `start`, `end` and length here is in slices. The
answer is YES (passed), NO (failed) or UNKNOWN.

The test keeps no state. Each time, it replays the time since the warm-up in rounds. A round lasts one soak,
or longer while its evidence is inconclusive. Its verdict holds until a later round overturns it. Overturning
a passed check takes far stronger evidence, so a gate can stay open for days without collecting false alarms.
A sustained, overwhelming excess ends a round at once ("fail fast").

Under `soak: Auto`, a check is *clear* once the requests of this step rule out a regression. The planner then
ends the soak. Earlier steps do not count towards that, because each puts another load on the candidate.

Evidence is a z-score from the binomial likelihood ratio. Failures come in bursts, so the score is discounted
by the variation between ten blocks of time (the dispersion). In a comparison with the stable revision, each
block has its own limit, which cancels out incidents that hit both revisions at once.

`preset_check.grid_since_warmup` limits the replayed time to a day or five soaks, whichever is longer.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from math import copysign, log, sqrt
from typing import NamedTuple

from gitops_rollout.planner.state.facts import Answer

MIN_REQUESTS = 20
"""The requests that a verdict needs, unless the check sets `minRequests`."""
MAX_INCONCLUSIVE_SOAKS = 4
"""After this many soaks, a share that stays close to its limit is taken at face value."""
MOST = 0.5
"""A candidate that fails more than this share of its requests does not count as capacity in an abort."""
_Z_PASS, _Z_FAIL, _Z_OVERWHELMING = 3.2, 2.8, 5.0
"""The z-scores that are needed to pass, to fail, and to fail fast or overturn a pass."""
_Z_CLEAR = 2.5
"""The z-score that lets a step pass early, if a later step will judge the candidate again."""
Z_DOUBT = 1.0
"""The z-score from which an excess keeps a small sample from passing."""
_Z_DOUBT_SINGLE = 2.5
"""The same for a single bad request, which a quiet service would need hours to outweigh."""
FEW_REQUESTS_REMARK = "too few to rule out an excess, so the soak is extended"
_BLOCKS = 10
_PASS_DISPERSION = 5
"""The largest discount for bursts when passing, so that one blip within the limit does not delay a busy
service.
"""
_OUTGROWN = 4
"""The candidate's requests, as a multiple of a past baseline's, from which waiting for more is futile."""
_EPSILON = 1e-9


class Tally:
    """Bad and total requests per slice, summed over any range of slices in constant time."""

    def __init__(self, bad: Sequence[float], total: Sequence[float]) -> None:
        self._bad = [0.0, *accumulate(map(min, bad, total))]
        self._total = [0.0, *accumulate(total)]

    def count(self, start: int = 0, end: int = -1) -> tuple[float, float]:
        """Return the bad and the total requests in a range of slices, by default in all."""
        return self.bad(start, end), self.total(start, end)

    def bad(self, start: int = 0, end: int = -1) -> float:
        return self._bad[end] - self._bad[start]

    def total(self, start: int = 0, end: int = -1) -> float:
        return self._total[end] - self._total[start]

    def share(self, start: int = 0, end: int = -1) -> float:
        bad, total = self.count(start, end)
        return bad / total if total else 0


@dataclass(frozen=True, slots=True)
class Limit:
    """The allowed share: `share`, or `ratio` times stable's if that is more."""

    share: float
    ratio: float = 0
    stable: Tally | None = None
    stable_is_concurrent: bool = False
    """Stable was measured in the same slices as the candidate."""
    margin: float = 0
    """A share that is allowed on top of stable's. Only a significant excess over both fails."""
    is_mean: bool = False
    """The share stands for a mean latency, for which even a small excess is a regression."""
    is_tail: bool = False
    """The bad requests are only slow, and so a few more of them need not be ruled out."""

    def allowed_share(self, start: int, end: int) -> float:
        """Return the allowed share for a range of slices."""
        bad, total = self.stable_counts(start, end)
        return min(1, max(self.share, self.ratio * bad / total + self.margin)) if total else self.share

    def stable_counts(self, start: int, end: int) -> tuple[float, float]:
        """Return stable's bad and total requests: in the same slices if it has any there, otherwise
        overall.
        """
        if self.stable is None:
            return 0, 0
        if self.stable_is_concurrent and self.stable.total(start, end) >= 1:
            return self.stable.count(start, end)
        return self.stable.count()

    def uncertainty(self, start: int, end: int, requests: float) -> float:
        """Return the factor by which stable's own sampling error widens the variance."""
        _, total = self.stable_counts(start, end)
        return 1 + self.ratio * requests / total if total else 1


@dataclass(frozen=True, slots=True)
class Rules:
    """The parameters of the test. Lengths are numbers of slices."""

    soak_slices: int | None
    """The length of a round. None means that the test can only fail fast, never pass."""
    fail_fast_slices: int
    """The shortest window in which an excess can fail fast."""
    min_requests: int | None = None
    """The check's `minRequests`. If set, this number replaces the statistical demand for enough requests."""
    expects_traffic: bool = True
    """Whether missing data or a lack of requests keeps the check from passing."""
    history_truncated: bool = False
    """Whether the slices begin later than the soak did, as they do for a gate that has been open for long.

    The rounds before them cannot be replayed, so the test starts as if one of them had passed.
    """
    is_small_sample: bool = False
    """Whether to judge all slices as one round, however few requests they have."""
    may_be_clear: bool = False
    is_last: bool = False


class Judgement(NamedTuple):
    """An answer, the range of slices that it is based on, and a remark for users."""

    answer: Answer
    start: int
    end: int
    remark: str = ""
    data_stopped: bool = False
    """Whether it is undecided because scrapes or finished requests have stopped."""
    lacks_requests: bool = False
    """Whether a small sample is undecided because chance could explain its excess."""
    is_clear: bool = False


@dataclass(frozen=True, slots=True)
class Judge:
    """Tests one candidate's requests against one limit."""

    tally: Tally
    scraped: Sequence[bool]
    """Whether each slice has any data."""
    limit: Limit
    rules: Rules

    def decide(self, start: int = 0) -> Judgement:
        """Replay the slices from `start` on, and return the latest verdict.

        `start` marks the beginning of the current round, and moves on whenever a round passes or fails. If
        none has, the result is that of the round in progress. A pass only counts while data and requests
        still arrive.
        """
        slice_count = len(self.scraped)
        soak = self.rules.soak_slices
        if self.rules.is_small_sample and soak is not None:
            return self._judge_small_sample(soak)
        has_passed = self.rules.history_truncated
        last_conclusive = last_round = None
        first_slice = start
        # A failure before the first slice is no longer visible, but an excess since then is.
        just_failed = self.rules.history_truncated and self.tally.share() > self.limit.allowed_share(
            0, slice_count
        )
        for end in range(start + 1, slice_count + 1):
            verdict = self._fail_fast(first_slice, end)
            if verdict is None and soak is not None and end - start >= soak:
                verdict = last_round = self._judge_round(
                    start, end, soak, has_passed=has_passed, just_failed=just_failed
                )
            if verdict is not None and verdict.answer is not Answer.UNKNOWN:
                last_conclusive, start = verdict, end
                has_passed = has_passed or verdict.answer is Answer.YES
                just_failed = verdict.answer is Answer.NO
        verdict = last_conclusive or last_round or self._judge_so_far(min(start, slice_count), slice_count)
        if verdict.answer is Answer.YES and not self.scraped[-1]:
            return verdict._replace(
                answer=Answer.UNKNOWN, remark="there is no recent data", data_stopped=True
            )
        if (
            verdict.answer is Answer.YES
            and soak is not None
            and self._is_silent(verdict.start, slice_count, soak)
        ):
            return verdict._replace(
                answer=Answer.UNKNOWN, remark="no request has finished lately", data_stopped=True
            )
        return verdict

    def is_clear(self) -> bool:
        """Return whether all slices together rule out a regression, and none seems to be starting."""
        end = len(self.scraped)
        bad, total = self.tally.count()
        if self.rules.is_small_sample:
            return bad <= total * self.limit.allowed_share(0, end) + _EPSILON
        if (
            not self.rules.may_be_clear
            or round(total) < self._required_requests
            or self._find_gap(0, end, end)
        ):
            return False
        allowed, dispersion = self._compare_blocks(0, end)
        if allowed >= 1 - _EPSILON:
            return True
        if bad > total * allowed or self.tally.share(end // 2, end) > self.limit.allowed_share(end // 2, end):
            return False
        # An error in stable's share cannot take the limit below its floor.
        is_certain = allowed <= self.limit.share + _EPSILON or _has_outgrown_baseline(self.limit, total)
        uncertainty = 1 if is_certain else self.limit.uncertainty(0, end, total)
        requests = total / max(min(dispersion, _PASS_DISPERSION), uncertainty)
        worse = min(self._share_to_rule_out(allowed), (1 + allowed) / 2)
        return _z_score(bad / total, worse, requests) <= -(_Z_PASS if self.rules.is_last else _Z_CLEAR)

    def _share_to_rule_out(self, allowed: float) -> float:
        """At a limit of 1 %, that is 2 % in the last step, and 5 % before."""
        if self.limit.is_mean:
            return allowed * (1 if self.rules.is_last else 1.25)
        if self.rules.is_last:
            worse = min(2 * allowed, max(1.5 * allowed, allowed + 0.01)) or 0.001
            return max(worse, 0.03) if self.limit.is_tail else worse
        return max(_clearly_worse(allowed), 0.1 if self.limit.is_tail else 0)

    @property
    def _required_requests(self) -> int:
        return MIN_REQUESTS if self.rules.min_requests is None else max(1, self.rules.min_requests)

    def _judge_small_sample(self, soak: int) -> Judgement:
        """Pass unless the requests suggest an excess. Fail on a clear one at three separate times."""
        end = len(self.scraped)
        if not self.scraped[-1] or 2 * sum(self.scraped) < min(soak, end):
            return Judgement(Answer.UNKNOWN, 0, end, "there is no recent data", data_stopped=True)
        bad, total = self.tally.count()
        allowed = self.limit.allowed_share(0, end)
        if bad <= total * allowed + _EPSILON:
            return Judgement(Answer.YES, 0, end)
        score = _z_score(bad / total, allowed, total / self.limit.uncertainty(0, end, total))
        occasions = sum(self.tally.bad(index, index + 1) > 0 for index in range(end))
        if score >= _Z_FAIL and occasions >= 3 and round(total) < self._required_requests:
            return Judgement(Answer.NO, 0, end)
        if bad < MIN_REQUESTS and score < (Z_DOUBT if round(bad) > 1 else _Z_DOUBT_SINGLE):
            return Judgement(Answer.YES, 0, end, "chance explains the excess")
        return Judgement(Answer.UNKNOWN, 0, end, FEW_REQUESTS_REMARK, lacks_requests=bad < MIN_REQUESTS)

    def _fail_fast(self, first_slice: int, end: int) -> Judgement | None:
        """Fail at once if a window that ends at `end` has an overwhelming excess; else return None.

        The window starts at `fail_fast_slices` and keeps doubling for as long as it fits after `first_slice`.
        The three shortest windows need five times the allowed share, and all longer ones twice. Nothing is
        tested unless the latest slice has a bad request.
        """
        if (
            not self.tally.bad(end - 1, end)
            or round(self.tally.total(first_slice, end)) < self._required_requests
        ):
            return None
        length = self.rules.fail_fast_slices
        while end - length >= first_slice:
            factor = 5 if length < 8 * self.rules.fail_fast_slices else 2
            if self._is_overwhelming(end - length, end, factor):
                return Judgement(Answer.NO, end - length, end)
            length *= 2
        return None

    def _is_overwhelming(self, start: int, end: int, factor: int) -> bool:
        """Return whether the share is significantly above `factor` times the limit, throughout the range.

        The threshold is capped halfway between the limit and 100 %, so that a high limit can be exceeded too.
        """

        def threshold(start: int, end: int) -> float:
            allowed = self.limit.allowed_share(start, end)
            return min(factor * allowed, (1 + allowed) / 2)

        bad, total = self.tally.count(start, end)
        if bad <= total * threshold(start, end) + _EPSILON:
            return False
        quarters = self._blocks(start, end, 4)
        # With one scrape a minute, every other quarter is empty.
        sustained = len(quarters) >= (2 if bad >= 0.9 * total else 3) and all(
            self.tally.share(*quarter) > threshold(*quarter) for quarter in quarters
        )
        effective_requests = total / self.limit.uncertainty(start, end, total)
        return (
            sustained and _z_score(bad / total, threshold(start, end), effective_requests) >= _Z_OVERWHELMING
        )

    def _judge_so_far(self, start: int, end: int) -> Judgement:
        """Report the trend of an unfinished soak. The planner waits for its end in any case."""
        if self.rules.soak_slices is None:
            return Judgement(Answer.UNKNOWN, start, end, "the soak has not begun")
        if round(self.tally.total(start, end)) < self._required_requests:
            return Judgement(Answer.UNKNOWN, start, end, f"waiting for {self._required_requests} requests")
        # Only a first soak that is still running counts as passing so far.
        within = (
            self.tally.share(start, end) <= self.limit.allowed_share(start, end)
            and end < self.rules.soak_slices
        )
        return Judgement(Answer.YES if within else Answer.UNKNOWN, start, end, "still soaking")

    def _judge_round(
        self, start: int, end: int, soak: int, *, has_passed: bool, just_failed: bool
    ) -> Judgement:
        """Judge one round of at least a soak.

        If an earlier round `has_passed`, failing takes overwhelming evidence. If the previous round
        `just_failed`, passing takes a clear recovery.
        """
        bad, total = self.tally.count(start, end)
        if round(total) < self._required_requests:
            return Judgement(Answer.UNKNOWN, start, end, f"waiting for {self._required_requests} requests")
        share, overdue = bad / total, end - start >= MAX_INCONCLUSIVE_SOAKS * soak
        allowed, dispersion = self._compare_blocks(start, end)
        uncertainty = self.limit.uncertainty(start, end, total)
        if share > allowed + _EPSILON:
            effective_requests = total / max(dispersion, uncertainty)
            significant = _z_score(share, allowed, effective_requests) >= (
                _Z_OVERWHELMING if has_passed else _Z_FAIL
            )
            # Fail if chance is ruled out, if no bad request is allowed at all, or if the excess has lasted
            # for `MAX_INCONCLUSIVE_SOAKS` without any pass and rests on enough bad requests.
            has_lasted = overdue and not has_passed and bad >= MIN_REQUESTS
            if significant or not allowed or (has_lasted and not self.limit.margin):
                return Judgement(Answer.NO, start, end)
            return Judgement(Answer.UNKNOWN, start, end, "this may be chance, so the soak is extended")
        # The share is within the limit. It passes unless there is a reason for doubt.
        own_requests = total / min(max(1, dispersion), _PASS_DISPERSION)
        effective_requests = min(own_requests, total / uncertainty)
        doubt = self._find_gap(start, end, soak)
        data_stopped = bool(doubt) and self._is_silent(start, end, soak)
        # Otherwise a share near its limit would pass in some lucky round.
        if just_failed and allowed and _z_score(share, allowed, effective_requests) > -_Z_PASS:
            doubt = doubt or "it has not clearly recovered yet"
        if overdue:
            sample_size = total
        elif _has_outgrown_baseline(self.limit, total):
            sample_size = own_requests
        else:
            sample_size = effective_requests
        if not doubt and not self._excludes_regression(share, allowed, sample_size):
            doubt = "too few requests to be sure, so the soak is extended; minRequests sets the number"
        return Judgement(Answer.UNKNOWN if doubt else Answer.YES, start, end, doubt, data_stopped)

    def _find_gap(self, start: int, end: int, soak: int) -> str:
        """Explain why the range has too little data to pass; empty if it has enough."""
        if not self.rules.expects_traffic:
            return ""
        if 2 * sum(self.scraped[start:end]) < soak:
            return "less than half of the soak has data, so it is extended"
        return "no request has finished lately" if self._is_silent(start, end, soak) else ""

    def _is_silent(self, start: int, end: int, soak: int) -> bool:
        """Return whether requests have stopped. A hung engine finishes none, and so reports no failures."""
        slices_for_min_requests = MIN_REQUESTS * (end - start) / max(1, self.tally.total(start, end))
        length = max(1, min(soak // 2, max(self.rules.fail_fast_slices, round(slices_for_min_requests))))
        return self.rules.expects_traffic and not self.tally.total(max(0, end - length), end)

    def _excludes_regression(self, share: float, allowed: float, effective_requests: float) -> bool:
        """Return whether a clearly worse share is ruled out: 5 % at a limit of 1 %, 10 % at one of 5 %."""
        if self.rules.min_requests is not None or allowed >= 0.5:
            return True
        return _z_score(share, _clearly_worse(allowed), effective_requests) <= -_Z_PASS

    def _compare_blocks(self, start: int, end: int) -> tuple[float, float]:
        """Return the allowed share, and how much more the excess varies than independent requests would."""
        blocks = [
            (*self.tally.count(*block), self.limit.allowed_share(*block))
            for block in self._blocks(start, end, _BLOCKS)
        ]
        share = self.tally.share(start, end)
        allowed = sum(total * limit for _, total, limit in blocks) / self.tally.total(start, end)
        squares = sum(total * (bad / total - limit - (share - allowed)) ** 2 for bad, total, limit in blocks)
        expected = max(share * (1 - share), allowed * (1 - allowed)) * (len(blocks) - 1)
        return allowed, squares / expected if expected > _EPSILON else 1

    def _blocks(self, start: int, end: int, count: int) -> list[tuple[int, int]]:
        """Split a range evenly, and leave out the blocks without requests."""
        edges = (start + (end - start) * index // count for index in range(count + 1))
        return [block for block in pairwise(edges) if self.tally.total(*block) > 0]


def ran_alongside(stable_requests: Sequence[float], candidate_requests: Sequence[float]) -> bool:
    """Return whether stable served enough to be the baseline. The tail of its drain is not enough."""
    enough = sum(stable_requests) >= max(MIN_REQUESTS, sum(candidate_requests) / 100)
    return enough and any(stable_requests[len(stable_requests) // 2 :])


def _clearly_worse(allowed: float) -> float:
    return min(5 * allowed, max(2 * allowed, allowed + 0.04)) or 0.05


def _has_outgrown_baseline(limit: Limit, requests: float) -> bool:
    """Return whether the baseline lies in the past, and is so small that more requests tell little."""
    if limit.stable is None or limit.stable_is_concurrent:
        return False
    return requests >= _OUTGROWN * limit.stable.total()


def _z_score(share: float, expected: float, requests: float) -> float:
    """Return the signed root of the likelihood ratio statistic, which stays usable for rare events."""
    sides = ((share, expected), (1 - share, 1 - expected))
    divergence = sum(seen * log(seen / max(assumed, _EPSILON)) for seen, assumed in sides if seen > 0)
    return copysign(sqrt(max(0, 2 * requests * divergence)), share - expected)
