"""Evaluate a check whose PromQL query the user wrote in the policy.

The query is sampled across the soak (the time that a step is observed), and each value is compared with the
check's `min` and `max`. The values come without request counts, so chance cannot be told from a regression:
during the soak, any breach fails the check. Before the first full window and after the soak, a breach must
also be sustained. The result's `Answer` is YES for passed, NO for failed, and UNKNOWN while undecided.

Sustained means three consecutive windows, each of 2 minutes or the soak if that is shorter.
"""

import copy
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from math import ceil, isfinite
from typing import NamedTuple

from gitops_rollout.api.metrics.pod_selectors import MetricSource
from gitops_rollout.api.metrics.presets import COUNTERS, REQUESTS, CounterRole, Preset
from gitops_rollout.api.policy.checks import Check, build_check_query, list_query_metrics
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.checks.metrics.preset_check import SHORT_WINDOW, grid_since_warmup
from gitops_rollout.checks.metrics.preset_queries import Query, read_counts
from gitops_rollout.checks.metrics.significance import MAX_INCONCLUSIVE_SOAKS
from gitops_rollout.checks.metrics.wording import describe_bounds, format_value, report_no_data
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import (
    DEFAULT_SOAK_SECONDS,
    QuerySchedule,
    Soak,
    query_window_seconds,
)
from gitops_rollout.planner.state.timestamps import format_timestamp


class SampledValue(NamedTuple):
    """One value of a query result, with its timestamp and series labels."""

    beyond: float
    """How far the value is beyond the limits; negative if it is within them."""
    value: float
    at: float
    labels: str


def judge_samples(check: Check, schedule: QuerySchedule, series: Sequence[Series]) -> Finding:
    """Judge a check by its query's values at the sampled moments of a soak.

    It fails if any value is beyond the limits, even if others are missing. It passes if the last moment and
    at least half of all moments have a value. Otherwise the result is unknown.
    """
    moments = [moment.timestamp() for moment in schedule.evaluation_times]
    values = list(_sampled_values(check, series, frozenset(map(_milliseconds, moments))))
    worst = max(values, default=None)
    if worst is None:
        # A series may also exist and give no number, as a ratio does without requests.
        metrics = first_few(list_query_metrics(check))
        cause = metrics and f": the query of {metrics} has no value"
        return Finding(Answer.UNKNOWN, f"there is no data{cause}", missing_metric=metrics)
    message = _describe_worst(check, worst)
    if worst.beyond > 0:
        return Finding(Answer.NO, message)
    covered = {_milliseconds(sample.at) for sample in values}
    if 2 * len(covered) < len(moments) or _milliseconds(moments[-1]) not in covered:
        missing = len(moments) - len(covered)
        return Finding(Answer.UNKNOWN, f"{missing} of {len(moments)} samples are missing or not a number")
    return Finding(Answer.YES, message)


def _sampled_values(
    check: Check, result: Sequence[Series], moments: frozenset[int]
) -> Iterator[SampledValue]:
    """Yield the values at the sampled moments. An infinite value counts only if it breaches a limit."""
    for series in result:
        labels = ", ".join(f'{name}="{value}"' for name, value in sorted(series.labels.items()))
        for at, value in series.samples:
            beyond = excess_over_limits(check, value)
            if _milliseconds(at) in moments and (isfinite(value) or beyond > 0):
                yield SampledValue(beyond, value, at, labels)


def excess_over_limits(check: Check, value: float) -> float:
    """Return how far a value is beyond a check's limits; negative if it is within them."""
    over = value - check.maximum if check.maximum is not None else -float("inf")
    under = check.minimum - value if check.minimum is not None else -float("inf")
    return max(over, under)


def _milliseconds(seconds: float) -> int:
    """Convert a timestamp to milliseconds, the precision that Prometheus stores."""
    return round(seconds * 1000)


def _describe_worst(check: Check, worst: SampledValue) -> str:
    """Describe the worst value: `worst value 1.4 (limit 1) at 2026-05-01T12:17:00Z`."""
    labels = f" of {{{worst.labels}}}" if worst.labels else ""
    when = format_timestamp(datetime.fromtimestamp(worst.at, UTC))
    return f"worst value {format_value(check, worst.value)} ({describe_bounds(check)}){labels} at {when}"


_TOTALLING_FUNCTIONS = re.compile(r"\b(increase|delta|changes|resets|sum_over_time|count_over_time)\s*\(")
_STRING_LITERALS = re.compile(r"\"[^\"]*\"|'[^']*'|`[^`]*`")
_CONFIRMATIONS = 3
"""How many consecutive short windows must breach a limit for the breach to count as sustained."""


def evaluate_query(check: Check, source: MetricSource | None, soak: Soak, query: Query) -> Finding:
    """Judge a custom query. `source` counts the requests for `minRequests`."""
    window = (
        query_window_seconds(soak.length)
        if "{window}" in (check.query or "")
        else min(soak.length, DEFAULT_SOAK_SECONDS)
    )
    evaluation = _Evaluation(check, soak, query)
    if check.min_requests and source is not None:
        grid = grid_since_warmup(check, soak)
        counters = {**COUNTERS[Preset.ERRORS, source.engine], CounterRole.REQUESTS: REQUESTS[source.engine]}
        counts = read_counts(query, source, counters, grid)
        requests = max(sum(counts.total), sum(counts.growth_of(CounterRole.REQUESTS)))
        if grid.slice_count and not any(counts.scraped) and not requests:
            return report_no_data(counters[CounterRole.GOOD].names[0])
        if requests < check.min_requests:
            return Finding(
                Answer.UNKNOWN,
                f"{requests:.0f} requests so far; waiting for {check.min_requests}",
                is_measuring=round(requests) > 0,
                lacks_requests=round(requests) > 0 and counts.scraped[-1],
            )
        # Widen the window until it holds `minRequests` requests on average.
        if not evaluation.grows_with_window:
            window = max(window, ceil(grid.slice_count * grid.step * check.min_requests / requests))
    return evaluation.run(soak.query_schedule(soak.warmup_ends_at(check), window))


@dataclass(frozen=True, slots=True)
class _Evaluation:
    """One evaluation of a custom query, with the follow-up queries that its result may need."""

    check: Check
    soak: Soak
    query: Query

    @property
    def grows_with_window(self) -> bool:
        """Return whether the query is a total, whose limit holds only for the regular window."""
        code = _STRING_LITERALS.sub("", self.check.query or "")
        # Dividing by anything but a constant, or taking a quantile, cancels out the window's length.
        return (
            bool(_TOTALLING_FUNCTIONS.search(code))
            and "{window}" in code
            and not re.search(r"/\s*[^\s\d]|histogram_quantile", code)
        )

    def run(self, schedule: QuerySchedule) -> Finding:
        """Judge the query at the scheduled moments, and query again if the result is in doubt."""
        check, soak = self.check, self.soak
        # The candidate is not fully ready, or no window is complete: the check can fail, but not pass.
        if soak.ready is None or not schedule.evaluation_times:
            return self._fail_early(schedule.window) or Finding(
                Answer.UNKNOWN, "its first window is not complete", is_measuring=True
            )
        series = self.query(
            build_check_query(check, soak.subject, schedule.window), schedule.evaluation_times
        )
        finding = judge_samples(check, schedule, series)
        soak_end = datetime.fromtimestamp(soak.ends_at(check) // schedule.interval * schedule.interval, UTC)
        # The soak is over and the gate may stay open for long, so a single late spike must not fail it.
        if finding.answer is Answer.NO and schedule.until > soak_end:
            in_soak = judge_samples(check, replace(schedule, until=soak_end), series).answer is Answer.NO
            throughout = all(_breaches(check, schedule, series))
            if not (in_soak or throughout or self._is_sustained()):
                return Finding(
                    Answer.UNKNOWN,
                    f"{finding.description}; the breach came after the soak, and has not lasted",
                    is_measuring=True,
                )
        if finding.answer is Answer.UNKNOWN and not self.grows_with_window:
            return self._judge_sparse_traffic(schedule, series) or finding
        return finding

    def _judge_sparse_traffic(self, schedule: QuerySchedule, series: Sequence[Series]) -> Finding | None:
        """Handle sparse traffic by judging the elapsed time as a single window.

        This applies if most windows are still empty after two soaks, but the latest one passes.
        """
        elapsed = self.soak.now - self.soak.warmup_ends_at(self.check)
        latest = judge_samples(self.check, _single_window(schedule, schedule.until), series)
        if elapsed < 2 * self.soak.length or latest.answer is not Answer.YES:
            return None
        return self._judge_last(min(elapsed, MAX_INCONCLUSIVE_SOAKS * self.soak.length))

    def _fail_early(self, window: int) -> Finding | None:
        """Fail the check before its first full window if a breach is already sustained."""
        # A new frontend may still use stable's workers, whose failures are not the candidate's.
        may_include_stable = self.soak.ready is None and not self.soak.splits
        if may_include_stable or not self._is_sustained():
            return None
        finding = self._judge_last(min(window, self.soak.now - self.soak.warmup_ends_at(self.check)))
        return finding if finding.answer is Answer.NO else None

    def _judge_last(self, window: int) -> Finding:
        """Judge the last `window` seconds as a single window."""
        schedule = self._windows(window, 1, self.soak.now)
        return judge_samples(
            self.check,
            schedule,
            self.query(build_check_query(self.check, schedule.subject, window), schedule.evaluation_times),
        )

    def _is_sustained(self) -> bool:
        """Return whether each of the last short windows is beyond a limit."""
        check, window = self.check, min(SHORT_WINDOW, self.soak.length)
        # A total is too low in a short window, and so is the throughput of pods that are still starting.
        if self.grows_with_window or (
            self.soak.ready is None and "/" not in _STRING_LITERALS.sub("", check.query or "")
        ):
            if check.maximum is None:
                return False
            check = copy.replace(check, minimum=None)
        schedule = self._windows(window, _CONFIRMATIONS, self.soak.now // window * window)
        if schedule.since.timestamp() < self.soak.warmup_ends_at(check):
            return False
        return all(
            _breaches(
                check,
                schedule,
                self.query(build_check_query(check, schedule.subject, window), schedule.evaluation_times),
            )
        )

    def _windows(self, window: int, count: int, end: int) -> QuerySchedule:
        """Schedule `count` adjacent windows of `window` seconds, the last of which ends at `end`."""
        until = datetime.fromtimestamp(end, UTC)
        since = until - timedelta(seconds=count * window)
        return QuerySchedule(self.soak.subject, (self.check,), since, until, window, window)


def _single_window(schedule: QuerySchedule, moment: datetime) -> QuerySchedule:
    """Narrow the schedule to the one window that ends at `moment`."""
    return replace(schedule, since=moment - timedelta(seconds=schedule.window), until=moment)


def _breaches(check: Check, schedule: QuerySchedule, series: Sequence[Series]) -> Iterator[bool]:
    """Yield for each sampled moment whether it breaches a limit."""
    return (
        judge_samples(check, _single_window(schedule, moment), series).answer is Answer.NO
        for moment in schedule.evaluation_times
    )
