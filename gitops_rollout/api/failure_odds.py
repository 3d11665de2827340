"""Wald's sequential probability ratio test, for a share of failed requests."""

from collections.abc import Iterable
from math import log

_MOST_PER_BATCH = 2
"""Failures come in bursts, as when a client retries. So one batch adds at most this to the log-odds."""


def has_odds(batches: Iterable[tuple[float, float]], limit: float, factor: float, odds: float) -> bool:
    """Return whether `factor` times the limit explains the batches `odds` times better than the limit.

    A batch is a number of failed and of all requests. However often this is asked as batches arrive, a share
    at the limit gets a yes with a probability of at most 1 / `odds`, and a lower share far more rarely.
    """
    if not 0 < limit < 1:
        return False
    worse = min(factor * limit, (1 + limit) / 2)
    per_failure = log(worse / limit)
    per_success = log((1 - worse) / (1 - limit))
    evidence = (failed * per_failure + (total - failed) * per_success for failed, total in batches)
    return sum(min(each, _MOST_PER_BATCH) for each in evidence) >= log(odds)
