"""The comparisons of the preset `answers`, which notices a gross change in how answers end.

A broken model either never finds the end of an answer, or ends it at once. Clients choose their token limits,
and a new model may be more or less verbose, so only large differences from stable count.
"""

from collections.abc import Iterator
from math import sqrt
from typing import NamedTuple

from gitops_rollout.api.metrics.presets import MEASURES, CounterRole, Preset
from gitops_rollout.checks.metrics.comparisons import Comparison, compare_shares
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.significance import MIN_REQUESTS, Limit, Tally
from gitops_rollout.checks.metrics.work import divide
from gitops_rollout.planner.state.facts import Answer, Finding

_ENDINGS = {
    CounterRole.BAD: "share cut off at the token limit",
    CounterRole.EMPTY: "share that ends within 2 tokens",
}
_Z_FAIL = 4
_MIN_SLICES = 8
"""The slices with answers from which their variation can be estimated."""


def compare_endings(
    candidate: Counts, stable: Counts, ratio: float, *, is_concurrent: bool
) -> Iterator[Comparison]:
    """Limit the odds of each ending. A multiple of its share could never fail where that is high already."""
    for role, label in _ENDINGS.items():
        if role in candidate.by_role and role in stable.by_role:
            baseline = Tally(stable.by_role[role], stable.total)
            factor = ratio / (1 + (ratio - 1) * baseline.share())
            limit = Limit(MEASURES[Preset.ANSWERS].tolerated_share, factor, baseline, is_concurrent)
            yield compare_shares(label, Tally(candidate.by_role[role], candidate.total), limit)


class _Lengths(NamedTuple):
    answers: float
    mean: float
    variance: float
    """Of one answer's tokens, estimated from the variation between slices."""


def judge_lengths(candidate: Counts, stable: Counts, ratio: float) -> Finding:
    """Compare the mean tokens of an answer. Longer ones are no fault if the engine shows that they end."""
    if not any(stable.growth_of(CounterRole.ANSWER_TOKENS)):
        return Finding(
            Answer.YES, "lengths not compared, because stable counts no generated tokens", is_clear=True
        )
    if CounterRole.ANSWER_TOKENS not in candidate.by_role:
        return Finding(Answer.UNKNOWN, "the candidate has no metric for the length of its answers")
    own = _measure(candidate)
    usual = _measure(stable)
    description = f"mean length {own.mean:.0f} tokens (stable {usual.mean:.0f})"
    is_longer = own.mean > ratio * usual.mean and CounterRole.BAD not in candidate.by_role
    if not is_longer and ratio * own.mean >= usual.mean:
        return Finding(Answer.YES, description, is_clear=True)
    # A sample that has missed the rare long answers underestimates its variance, so the larger one counts.
    error = sqrt(max(own.variance, usual.variance) * (1 / own.answers + 1 / usual.answers))
    if own.answers < MIN_REQUESTS or sum(map(bool, stable.total)) < _MIN_SLICES:
        return Finding(Answer.YES, f"{description}, from too few answers to compare")
    if sum(map(bool, candidate.total)) < _MIN_SLICES or abs(own.mean - usual.mean) < _Z_FAIL * error:
        remark = "this may be chance, so the soak is extended"
        return Finding(Answer.UNKNOWN, f"{description}; {remark}", is_measuring=True, lacks_requests=True)
    return Finding(
        Answer.NO, f"{description} differs more than {ratio:g} times; if that is intended, raise maxRatio"
    )


def _measure(counts: Counts) -> _Lengths:
    tokens = counts.growth_of(CounterRole.ANSWER_TOKENS)
    answers = sum(counts.total)
    mean = divide(sum(tokens), answers)
    squares = sum((total - mean * count) ** 2 for total, count in zip(tokens, counts.total, strict=True))
    return _Lengths(answers, mean, divide(squares, answers))
