"""Evaluate one metric check, as a preset (built-in check) or as a custom query, once its warm-up
has ended.
"""

from functools import cache

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.failure_odds import has_odds
from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_mean_source, find_metric_source
from gitops_rollout.api.metrics.presets import MEASURES, Preset
from gitops_rollout.api.policy.checks import Check, why_unmeasurable
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.custom_check import evaluate_query
from gitops_rollout.checks.metrics.early_pass import pass_without_waiting
from gitops_rollout.checks.metrics.lost_requests import read_requests
from gitops_rollout.checks.metrics.low_traffic import (
    forecast_low_traffic,
    judge_low_traffic,
    without_probe_requests,
)
from gitops_rollout.checks.metrics.preset_check import SHORT_WINDOW, SLICE_SECONDS, grid_since_warmup
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid
from gitops_rollout.checks.metrics.significance import MAX_INCONCLUSIVE_SOAKS, MOST
from gitops_rollout.checks.metrics.sizing_load import evaluate_under_load
from gitops_rollout.checks.metrics.token_time import evaluate_token_time
from gitops_rollout.checks.metrics.wording import describe_bounds, format_value
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_ALTERNATIVES = ((5, 30), (2, 200))
"""Multiples of the limit, each with the odds by which it must be likelier than the limit itself."""
_OCCASIONS = 3
_LONGEST_HISTORY = 4500
"""The seconds before the step that count. Together with its soaks, they still fit into narrow slices."""


def evaluate_check(check: Check, soak: Soak, query: Query) -> Finding:
    """Return whether a check passes (YES, NO or UNKNOWN), with the reason. Raises whatever `query` raises."""
    if reason := why_unmeasurable(check, soak.subject):
        return Finding(Answer.UNKNOWN, reason)
    source = find_metric_source(soak.subject, check.preset, check.engine)
    if check.preset is None or source is None:
        return _evaluate(check, source, soak, query)
    query = remember_results(without_probe_requests(query, soak))
    finding = _evaluate(check, source, soak, query)
    if soak.is_sequential and finding.answer is not Answer.NO and not finding.is_clear:
        failure = _find_pooled_failure(check, source, soak, query)
        finding = failure or pass_without_waiting(check, source, soak, query, finding)
    if finding.answer is not Answer.UNKNOWN or soak.ready is None or not soak.weighted:
        return finding
    if soak.now < soak.ends_at(check):
        return forecast_low_traffic(check, source, soak, query, finding)
    return judge_low_traffic(check, source, soak, query, finding)


def remember_results(query: Query) -> Query:
    """An undecided check is judged in several ways, from the same series."""
    cached = cache(query)
    return lambda promql, moments: cached(promql, tuple(moments))


def _evaluate(check: Check, source: MetricSource | None, soak: Soak, query: Query) -> Finding:
    if soak.now < soak.warmup_ends_at(check):
        left = format_duration(soak.warmup_ends_at(check) - soak.now)
        return Finding(Answer.UNKNOWN, f"warming up for another {left}", is_measuring=True)
    if mean_source := find_mean_source(soak.subject, check.preset, check.engine):
        finding = evaluate_token_time(check, mean_source, soak, without_probe_requests(query, soak))
    elif check.preset is not None and source is not None:
        finding = evaluate_under_load(check, check.preset, source, soak, query)
    else:
        finding = evaluate_query(check, source, soak, query)
    if soak.ready is None and finding.answer is Answer.UNKNOWN and not finding.is_measuring:
        # No data is due before the candidate serves, so the cause of the wait lies elsewhere.
        return Finding(Answer.UNKNOWN, f"the soak has not begun; {finding}", is_measuring=True)
    return finding


# Fail `errors` under `soak: Auto` as soon as the failures of all steps together rule out chance. The current
# step is also tested alone, so that earlier successes cannot hide a fault that needs its load.
#
# This is Wald's sequential test. The failures must fall into three slices that span two minutes, and a slice
# counts little more than one failure. With a written `warmup`, steps are not added up. Dynamo before 1.6 gets
# no such test.


def _find_pooled_failure(check: Check, source: MetricSource, soak: Soak, query: Query) -> Finding | None:
    """Fail `errors` if this step is above `max`, and it or the whole rollout rules out chance."""
    limit = check.maximum
    if check.preset is not Preset.ERRORS or not limit or soak.first_soak is None or source.shared:
        return None
    grid = grid_since_warmup(check, soak)
    if soak.now > grid.start + MAX_INCONCLUSIVE_SOAKS * soak.length or not soak.weighted:
        return None
    counts = read_requests(check, soak.subject, grid, query)
    if counts.mixes_mistakes or sum(counts.bad) <= limit * sum(counts.total):
        return None
    failure = _judge(check, limit, counts, grid)
    # The user's own warm-up excuses the failures at the start of each step.
    if failure or check.warmup:
        return failure
    start = max(soak.first_soak + soak.warmup(check), grid.start - _LONGEST_HISTORY)
    grid = TimeGrid.between(start, soak.now, SLICE_SECONDS)
    return _judge(check, limit, read_requests(check, soak.subject, grid, query), grid)


def _judge(check: Check, limit: float, counts: Counts, grid: TimeGrid) -> Finding | None:
    slices = list(zip(counts.bad, counts.total, strict=True))
    excesses = [index for index, (bad, total) in enumerate(slices) if bad > limit * total]
    if len(excesses) < _OCCASIONS or (excesses[-1] - excesses[0]) * grid.step < SHORT_WINDOW:
        return None  # it may be a single incident
    requests = sum(counts.total)
    is_likely = any(has_odds(slices, limit, factor, odds) for factor, odds in _ALTERNATIVES)
    if not is_likely or requests < (check.min_requests or 0):
        return None
    share = sum(counts.bad) / requests
    measured = (
        f"{MEASURES[Preset.ERRORS].description} {format_value(check, share)} ({describe_bounds(check)})"
    )
    length = format_duration(grid.slice_count * grid.step)
    return Finding(
        Answer.NO,
        f"{measured}, {requests:.0f} requests in the last {length}",
        fails_most_requests=share > MOST,
    )
