"""Evaluate `itl` for an engine that counts only generated tokens and their seconds, as llama.cpp does.

Without a histogram or a count of requests, the measure is the mean, and the evidence is the number of slices
of time in which an answer ended.
"""

from dataclasses import dataclass, replace
from math import inf

from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_mean_source
from gitops_rollout.api.metrics.presets import TOKEN_TIME, CounterRole
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.early_pass import may_rely_on_load_test
from gitops_rollout.checks.metrics.low_traffic import describe_wait
from gitops_rollout.checks.metrics.preset_check import grid_before, grid_since_warmup
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts
from gitops_rollout.checks.metrics.wording import (
    describe_bounds,
    format_value,
    report_no_baseline,
    report_no_data,
)
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_ENOUGH = 8
"""The slices with an answer that a verdict needs."""
_SLOWEST_SCRAPE = 60
"""Prometheus's default interval, in seconds. Even a busy engine then shows work only once in this time."""
_MOST = 0.75
"""A mean beyond the limit fails only if this share of the slices is too, so that one stall cannot."""


@dataclass(frozen=True, slots=True)
class _Generation:
    """The tokens of one revision."""

    counts: Counts
    grid: TimeGrid

    @property
    def times(self) -> list[float]:
        """Return the mean seconds per token of each slice that has tokens."""
        slices = zip(
            *map(self.counts.growth_of, (CounterRole.LATENCY_SUM, CounterRole.ANSWER_TOKENS)), strict=True
        )
        return [seconds / tokens for seconds, tokens in slices if tokens]

    @property
    def busy_slices(self) -> int:
        """Count the slices with any work, which includes embeddings."""
        return sum(map(bool, self.counts.growth_of(CounterRole.STEPS)))

    def per_token(self, role: CounterRole) -> float:
        return sum(self.counts.growth_of(role)) / sum(self.counts.growth_of(CounterRole.ANSWER_TOKENS))

    def extra_work(self, stable: _Generation) -> float:
        """Return how much a greater load per pod has enlarged the batches, as slowness alone also would."""
        pods, stable_pods = (side.per_token(CounterRole.PODS) * side.grid.step for side in (self, stable))
        steps, stable_steps = (side.per_token(CounterRole.STEPS) for side in (self, stable))
        return max(1, min(stable_pods / pods, stable_steps / steps)) if pods and steps else 1


def evaluate_token_time(check: Check, source: MetricSource, soak: Soak, query: Query) -> Finding:
    """Judge the time since the warm-up."""
    grid = grid_since_warmup(check, soak)
    if not grid.slice_count or (soak.ready is None and source.shared):
        return Finding(Answer.UNKNOWN, "there is no data yet", is_measuring=True)
    own = _read(source, grid, query)
    metric = TOKEN_TIME[source.engine][CounterRole.ANSWER_TOKENS].names[0]
    if not own.counts.scraped[-1]:
        return report_no_data(metric)
    stable_source = (
        find_mean_source(soak.subject.stable, check.preset, check.engine) if soak.subject.stable else None
    )
    stable = _read_baseline(stable_source, soak, grid, query) if stable_source else None
    is_over = soak.ready is not None and soak.now >= soak.ends_at(check)
    measured = "no token was generated"
    if own.times:
        limit, measured = _find_limit(check, own, stable)
        if breach := _judge_breach(own, check.minimum or 0, limit, measured):
            return breach
    is_clear = _is_clear(check, soak, own, stable)
    if not is_over and not is_clear and not soak.has_ended_early:
        return Finding(Answer.UNKNOWN, f"{measured}; the soak has not ended", is_measuring=True)
    if check.max_ratio and stable and soak.stable_serves and not any(stable.counts.scraped):
        return report_no_baseline(metric)
    finding = _judge_evidence(
        check, replace(soak, has_ended_early=True) if is_clear else soak, own, stable, measured
    )
    return replace(finding, is_clear=is_clear and finding.answer is Answer.YES)


def _is_clear(check: Check, soak: Soak, own: _Generation, stable: _Generation | None) -> bool:
    """Return whether every slice is within the limits, and there are enough or the service is quiet."""
    limit = _find_limit(check, own, stable)[0] if own.times else inf
    if not all((check.minimum or 0) <= time <= limit for time in own.times):
        return False
    if own.busy_slices >= _ENOUGH:
        return soak.may_be_clear(check)
    if own.busy_slices >= max(1, own.grid.slice_count * own.grid.step // _SLOWEST_SCRAPE):
        return False  # it lacks only time, not requests
    is_quiet = stable is not None and (stable.busy_slices < _ENOUGH or not soak.is_last)
    return is_quiet and may_rely_on_load_test(check, soak)


def _read(source: MetricSource, grid: TimeGrid, query: Query) -> _Generation:
    counters = TOKEN_TIME[source.engine]
    pods = f"count({counters[CounterRole.STEPS].selectors(source.matchers)[0]})"
    return _Generation(read_counts(query, source, counters, grid, pods), grid)


def _read_baseline(source: MetricSource, soak: Soak, grid: TimeGrid, query: Query) -> _Generation:
    """Read stable's tokens of the same time, or else of the time before this step."""
    if not source.shared and len((concurrent := _read(source, grid, query)).times) >= _ENOUGH:
        return concurrent
    return _read(source, grid_before(soak.began or soak.step_started, soak), query)


def _find_limit(check: Check, own: _Generation, stable: _Generation | None) -> tuple[float, str]:
    """Return the highest mean that passes, and a description of the measurement."""
    limit = inf if check.maximum is None else check.maximum
    notes = [describe_bounds(check)]
    if check.max_ratio and stable and len(stable.times) >= _ENOUGH:
        usual = stable.per_token(CounterRole.LATENCY_SUM)
        allowed = usual * check.max_ratio * own.extra_work(stable)
        limit = min(limit, allowed)
        notes.append(
            f"stable {format_value(check, usual)}, limit {format_value(check, allowed)} at this load"
        )
    elif check.max_ratio:
        notes.append("not compared, because too few answers of stable were measured")
    mean = format_value(check, own.per_token(CounterRole.LATENCY_SUM))
    return limit, f"mean time per token {mean} ({'; '.join(filter(None, notes))})"


def _judge_breach(own: _Generation, minimum: float, maximum: float, measured: str) -> Finding | None:
    """Return None if the mean is within the limits, or only a few slices have taken it beyond them."""
    times = own.times
    share = sum(not minimum <= time <= maximum for time in times) / len(times)
    if minimum <= own.per_token(CounterRole.LATENCY_SUM) <= maximum or share <= 1 - _MOST:
        return None
    if len(times) >= _ENOUGH and share >= _MOST:
        return Finding(Answer.NO, measured)
    description = f"{measured}; waiting for more answers to confirm that"
    return Finding(Answer.UNKNOWN, description, is_measuring=True, lacks_requests=len(times) < _ENOUGH)


def _judge_evidence(
    check: Check, soak: Soak, own: _Generation, stable: _Generation | None, measured: str
) -> Finding:
    """Judge a finished soak without a breach."""
    if not soak.weighted and not own.busy_slices:
        return Finding(Answer.YES, "not judged: this step gives the candidate no traffic")
    if not own.times and stable and len(stable.times) >= _ENOUGH and not soak.by_connection:
        # It may hang or refuse every request, and no counter would show that.
        return Finding(Answer.UNKNOWN, "the candidate has generated no token, unlike stable")
    if own.busy_slices >= _ENOUGH:
        return Finding(Answer.YES, measured)
    wait = describe_wait(check, soak, own.busy_slices)
    return Finding(
        Answer.UNKNOWN if wait else Answer.YES,
        f"low traffic: {measured}; {wait or 'too few answers for a full verdict'}",
        is_measuring=True,
        lacks_requests=True,
        requests=own.busy_slices,
    )
