"""Evaluate one metric check, as a preset (built-in check) or as a custom query, once its warm-up
has ended.
"""

from functools import cache

from gitops_rollout.analysis.custom_check import evaluate_query
from gitops_rollout.analysis.early_pass import pass_without_waiting
from gitops_rollout.analysis.low_traffic import (
    forecast_low_traffic,
    judge_low_traffic,
    without_probe_requests,
)
from gitops_rollout.analysis.pooled_errors import find_pooled_failure
from gitops_rollout.analysis.preset_queries import Query
from gitops_rollout.analysis.sizing_load import evaluate_under_load
from gitops_rollout.analysis.token_time import evaluate_token_time
from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_mean_source, find_metric_source
from gitops_rollout.api.policy.checks import Check, why_unmeasurable
from gitops_rollout.rollout.state.facts import Answer, Finding
from gitops_rollout.rollout.state.metric_window import Soak


def evaluate_check(check: Check, soak: Soak, query: Query) -> Finding:
    """Return whether a check passes (YES, NO or UNKNOWN), with the reason. Raises whatever `query` raises."""
    if reason := why_unmeasurable(check, soak.subject):
        return Finding(Answer.UNKNOWN, reason)
    source = find_metric_source(soak.subject, check.preset, check.engine)
    if check.preset is None or source is None:
        return _evaluate(check, source, soak, query)
    query = _remember_results(without_probe_requests(query, soak))
    finding = _evaluate(check, source, soak, query)
    if soak.is_sequential and finding.answer is not Answer.NO and not finding.is_clear:
        failure = find_pooled_failure(check, source, soak, query)
        finding = failure or pass_without_waiting(check, source, soak, query, finding)
    if finding.answer is not Answer.UNKNOWN or soak.ready is None or not soak.weighted:
        return finding
    if soak.now < soak.ends_at(check):
        return forecast_low_traffic(check, source, soak, query, finding)
    return judge_low_traffic(check, source, soak, query, finding)


def _remember_results(query: Query) -> Query:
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
