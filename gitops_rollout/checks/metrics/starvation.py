"""Decide whether an undecided check has run out of time, although requests were due.

It gets the progress deadline. While it is measuring, it gets at least the soaks that a verdict can take.
Time counts only with proof that Prometheus works and that the service has requests: an outage, missing
scrapes of both revisions and a quiet service say nothing about the candidate.
"""

from dataclasses import replace
from math import isfinite

from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, REQUESTS
from gitops_rollout.api.policy.checks import Check, build_check_query, needs_stable, why_unmeasurable
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.lost_requests import read_requests
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts, slice_ends
from gitops_rollout.checks.metrics.significance import MAX_INCONCLUSIVE_SOAKS, MIN_REQUESTS
from gitops_rollout.checks.metrics.silence import (
    count_arrivals,
    expected_requests,
    is_mostly_present,
    is_scraped,
)
from gitops_rollout.checks.metrics.sizing_load import skip_overload
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak, query_window_seconds

_SLICES = 60
_ASSUMED_WEIGHT = 0.1
"""Without a route, the candidate is taken to be due at most this share of stable's requests."""
_TRICKLE = 0.05
"""A preset that sees no more than this share of the requests that are due is not measuring them."""


def has_timed_out(check: Check, soak: Soak, deadline: int, query: Query) -> bool:
    """Return whether a check that is undecided now has had all the time that it gets."""
    if why_unmeasurable(check, soak.subject):
        return False
    if is_starved(check, soak, deadline, query):
        return not evaluate_check(check, soak, query).lacks_requests
    is_late = _began_before(check, soak, soak.now - MAX_INCONCLUSIVE_SOAKS * soak.length)
    return is_late and _stayed_undecided(check, skip_overload(check, soak, query), deadline, query)


def is_starved(check: Check, soak: Soak, deadline: int, query: Query) -> bool:
    """Return whether the check had next to no data in the last `deadline` seconds, though some was due."""
    grid = _last(deadline, soak)
    if not grid.slice_count or not _began_before(check, soak, soak.now - deadline):
        return False
    source, stable = find_metric_source(soak.subject, check.preset, check.engine), soak.subject.stable
    if source is None or source.engine not in REQUESTS:
        # Nothing counts the requests of this engine, but the same query can show that stable has some.
        return (
            stable is not None
            and not (check.query and needs_stable(check))
            and not why_unmeasurable(check, stable)
            and not any(_find_values(check, soak, soak.subject, grid, query))
            and is_mostly_present(_find_values(check, soak, stable, grid, query))
        )
    due = _count_due_requests(check, soak, grid, query)
    if due < MIN_REQUESTS:
        return False
    if check.preset is None:
        return not any(_find_values(check, soak, soak.subject, grid, query))
    measured = read_counts(query, source, COUNTERS[check.preset, source.engine], grid)
    return sum(measured.total) < due * _TRICKLE


def _stayed_undecided(check: Check, soak: Soak, deadline: int, query: Query) -> bool:
    """Replay the check at the end of each period of its time, in all of which requests were due."""
    period = max(deadline // MAX_INCONCLUSIVE_SOAKS, soak.length)
    if not _began_before(check, soak, soak.now - MAX_INCONCLUSIVE_SOAKS * period):
        return False
    for index in range(MAX_INCONCLUSIVE_SOAKS):
        earlier = replace(soak, now=soak.now - index * period)
        if _count_due_requests(check, earlier, _last(period, earlier), query) < MIN_REQUESTS:
            return False
        finding = evaluate_check(check, earlier, query)
        if finding.lacks_requests:
            return False
        # A preset that has passed is undecided too between rare requests, but then it is not measuring.
        if finding.answer is Answer.YES or (check.preset is not None and not finding.is_measuring):
            return False
    return True


def _began_before(check: Check, soak: Soak, moment: int) -> bool:
    """Return whether the wait for a verdict began by `moment`, with the candidate's present traffic."""
    return soak.ready is not None and soak.weighted and max(soak.ends_at(check), soak.weight_since) <= moment


def _last(seconds: int, soak: Soak) -> TimeGrid:
    return TimeGrid.between(soak.now - seconds, soak.now, max(1, seconds // _SLICES))


def _count_due_requests(check: Check, soak: Soak, grid: TimeGrid, query: Query) -> float:
    """Count the requests that the candidate got or should have got; 0 unless Prometheus has worked."""
    candidate, stable = (
        read_requests(check, side, grid, query) for side in (soak.subject, soak.subject.stable)
    )
    if not grid.slice_count or not is_scraped(stable if soak.stable_serves else candidate, grid):
        return 0
    served = sum(stable.completed)
    expected = expected_requests(soak, served)
    if not soak.weight and not soak.by_connection:
        expected = served * min(_ASSUMED_WEIGHT, soak.replica_share)
    return max(count_arrivals(candidate, 0, grid.slice_count), expected)


def _find_values(check: Check, soak: Soak, subject: QuerySubject, grid: TimeGrid, query: Query) -> list[bool]:
    """Return for each slice whether a custom query has a value for a revision."""
    promql = build_check_query(check, subject, query_window_seconds(soak.length))
    moments = slice_ends(grid)
    samples = (sample for series in query(promql, moments) for sample in series.samples)
    seconds = {round(second) for second, value in samples if isfinite(value)}
    return [moment.timestamp() in seconds for moment in moments]
