"""Allow for the clients' mistakes that Dynamo's frontend counts as failures before runtime 1.6.

It answers an overlong prompt, or a request that a worker refuses, with 400, but labels it `internal`. Which
mistakes are affected depends on the version, so only the sum of failed and refused requests is comparable.
"""

from dataclasses import replace
from itertools import accumulate

from gitops_rollout.api.metrics.presets import CounterRole
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.significance import Limit, Tally

USUAL_MISTAKES = 0.15
"""The highest share of requests that is put down to the clients without proof."""
BASELINE_REQUESTS = 3000
"""So many of stable's requests give a share of 3 % to within a third of a point."""
_BY_CHANCE = 2
"""So many requests do not show that the candidate still uses a label as often as stable."""


def relabel_mistakes(stable: Counts, candidate: Counts) -> Counts:
    """Return stable's counts, with its mistakes labelled as the candidate's runtime would label them."""
    failed, refused = CounterRole.BAD, CounterRole.REFUSED
    for source, target, mixed in ((failed, refused, stable), (refused, failed, candidate)):
        # Only a fall of one share that a rise of the other matches is a change of label.
        moved = min(
            _share(stable, source) - _share(candidate, source, _BY_CHANCE),
            _share(candidate, target) - _share(stable, target),
        )
        if mixed.mixes_mistakes and moved > 0:
            part = moved / _share(stable, source)
            pairs = list(zip(stable.growth_of(source), stable.growth_of(target), strict=True))
            by_role = {
                **stable.by_role,
                source: [old * (1 - part) for old, _ in pairs],
                target: [new + old * part for old, new in pairs],
            }
            return replace(stable, by_role=by_role)
    return stable


def latest_failures(stable: Counts) -> Tally:
    """Return the last slices that together have `BASELINE_REQUESTS`, or all of them."""
    slices = 1 + sum(total < BASELINE_REQUESTS for total in accumulate(reversed(stable.total)))
    return Tally(stable.bad[-slices:], stable.total[-slices:])


def allow_for_mistakes(maximum: float, baseline: Tally, *, is_concurrent: bool) -> Limit | None:
    """Return `maximum` plus stable's share; None if that is negligible, or too high for mistakes."""
    if not maximum / 2 < baseline.share() <= USUAL_MISTAKES:
        return None
    return Limit(maximum, 1, baseline, is_concurrent, margin=maximum)


def _share(counts: Counts, role: CounterRole, ignored: int = 0) -> float:
    return max(0, sum(counts.growth_of(role)) - ignored) / max(1, sum(counts.answered))
