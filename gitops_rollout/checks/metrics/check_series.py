"""Measure a metric check over time, for the candidate and for stable, so that it can be plotted.

A preset is computed from the same counters as its verdict, in a short moving window. The verdict also tests
for statistical significance, so a single point beyond a limit need not fail the check. A check reads each
revision once, at no more than `MAX_POINTS` moments.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from math import inf, isfinite

from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_mean_source, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, MEASURES, CounterRole, Preset
from gitops_rollout.api.policy.checks import Check, build_check_query, needs_stable, why_unmeasurable
from gitops_rollout.checks.metrics.comparisons import allowed_means, find_tails
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.custom_check import excess_over_limits
from gitops_rollout.checks.metrics.equal_work import EqualWork
from gitops_rollout.checks.metrics.preset_check import QUANTILE, SHORT_WINDOW, tolerated_share
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts, slice_ends
from gitops_rollout.checks.metrics.significance import Limit, Tally
from gitops_rollout.checks.metrics.stored_labels import prefer_labels
from gitops_rollout.checks.metrics.work import WorkLog, read_work
from gitops_rollout.planner.state.metric_window import query_window_seconds

MAX_POINTS = 180
SECONDS, FRACTION = "seconds", "fraction"
_MIN_STEP, _MIN_MARGIN, _MAX_SPAN = 15, 120, 6 * 3600

_Values = Sequence[float | None]


@dataclass(frozen=True, slots=True)
class Point:
    """The values of a check at one moment, in seconds since 1970. Null means no data, or no such limit."""

    at: int
    candidate: float | None
    stable: float | None
    maximum: float | None
    minimum: float | None


@dataclass(frozen=True, slots=True)
class Plot:
    """One quantity of a check over time. Each point covers the `window` seconds before it.

    `unit` is `seconds`, `fraction` (of all requests), or empty for a plain number.
    """

    measure: str
    unit: str
    window: int
    points: tuple[Point, ...]


@dataclass(frozen=True, slots=True)
class CheckRun:
    """One check during one attempt to roll out a revision. Times are seconds since 1970."""

    subject: QuerySubject
    definitions: tuple[tuple[int, Check], ...]
    """The check as each step defines it, with the start of that step; oldest first."""
    soak: int
    started: int
    ended: int | None
    """When the candidate became stable or its rollback began; None while it is rolling out."""

    @property
    def check(self) -> Check:
        """Return the latest definition."""
        return self.definitions[-1][1]

    def check_at(self, moment: int) -> Check:
        """Return the definition that was in effect at a moment, or else the first."""
        earlier = (check for since, check in reversed(self.definitions) if since <= moment)
        return next(earlier, self.definitions[0][1])

    def grid(self, now: int) -> TimeGrid:
        """Return the slices to plot: the attempt with a margin around it, or the last hours of a long one."""
        last = now if self.ended is None else self.ended
        first = max(self.started, last - max(_MAX_SPAN, 2 * self.soak))
        margin = max(_MIN_MARGIN, (last - first) // 8)
        start, end = first - margin, min(now, last + margin)
        step = _MIN_STEP * max(1, -(-(end - start) // (_MIN_STEP * MAX_POINTS)))
        return TimeGrid.between(start, end, step)


def measure_check(run: CheckRun, now: int, query: Query) -> tuple[Plot, ...]:
    """Return the plots of a check. Raises whatever `query` raises.

    A latency with a `maxRatio` has a second one, for the comparison with stable.
    """
    grid, preset = run.grid(now), run.check.preset
    if not grid.slice_count:
        return ()
    run = replace(
        run, subject=prefer_labels(run.subject, query, datetime.fromtimestamp(run.ended or now, UTC))
    )
    if preset is None or find_mean_source(run.subject, preset, run.check.engine):
        return (_plot_custom_query(run, grid, query),)
    if preset is Preset.ANSWERS:
        return tuple(_plot_answers(run, grid, query))
    return tuple(_plot_preset(run, preset, grid, query))


def _plot_custom_query(run: CheckRun, grid: TimeGrid, query: Query) -> Plot:
    check, window, moments = run.check, query_window_seconds(run.soak), grid.ends

    def worst_values(promql: str) -> _Values:
        by_moment: dict[int, list[float]] = {}
        for series in query(promql, slice_ends(grid)):
            for at, value in series.samples:
                if isfinite(value):
                    by_moment.setdefault(round(at), []).append(value)
        excess = partial(excess_over_limits, check)
        return [max(by_moment.get(moment, ()), key=excess, default=None) for moment in moments]

    own = build_check_query(check, run.subject, window)
    # A query that already compares the revisions, or that selects neither, has no separate value for stable.
    stable = run.subject.stable
    compares = check.query and needs_stable(check)
    other = (
        build_check_query(check, stable, window)
        if stable and not compares and not why_unmeasurable(check, stable)
        else own
    )
    stable_values = worst_values(other) if other != own else [None] * len(moments)
    points = _points(run, moments, (worst_values(own), stable_values))
    if check.preset is not None:
        return Plot("mean time per token", SECONDS, window, points)
    return Plot("query result", "", window if "{window}" in (check.query or "") else 0, points)


def _plot_preset(run: CheckRun, preset: Preset, grid: TimeGrid, query: Query) -> Iterator[Plot]:
    check, measure, moments = run.check, MEASURES[preset], grid.ends
    candidate, stable = _read_both(run, preset, grid, query)
    size = max(1, min(SHORT_WINDOW, run.soak) // grid.step)
    windows = [(max(0, end - size), end) for end in range(1, grid.slice_count + 1)]

    def plot(name: str, unit: str, values: Callable[[Counts], _Values], limits: _Values = ()) -> Plot:
        points = _points(run, moments, (values(candidate), values(stable)), limits, absolute=unit == own_unit)
        return Plot(name, unit, size * grid.step, points)

    def shares(bad: Sequence[float], counts: Counts) -> _Values:
        tally = Tally(bad, counts.total)
        return [tally.share(*window) if tally.total(*window) > 0 else None for window in windows]

    def latencies(counts: Counts) -> _Values:
        total = counts.total
        return [counts.quantile(QUANTILE, *span) if any(total[slice(*span)]) else None for span in windows]

    def relative_limits(stable_bad: Sequence[float], ratio: float | None) -> _Values:
        if ratio is None or not any(stable.total):
            return ()
        baseline = Tally(stable_bad, stable.total)
        limit = Limit(tolerated_share(preset), ratio, baseline, stable_is_concurrent=True)
        # Like the verdict, take stable's share over a whole soak.
        return [limit.allowed_share(max(0, end - run.soak // grid.step), end) for _, end in windows]

    own_unit = SECONDS if measure.unit else FRACTION
    if own_unit == FRACTION:
        limits = relative_limits(stable.bad, check.max_ratio)
        yield plot(measure.description, FRACTION, lambda counts: shares(counts.bad, counts), limits)
        return
    yield plot(measure.description, SECONDS, latencies)
    if check.max_ratio is None or not any(stable.total):
        return
    logs = WorkLog(candidate, grid.step), WorkLog(stable, grid.step)
    work = EqualWork(preset, *logs, concurrent=True, read_earlier=lambda: None)
    tail = next(find_tails(work, check.max_ratio), None)
    if work.candidate_works_more or tail is None:
        yield _plot_means(run, work, check.max_ratio, grid, windows)
        return
    yield plot(
        f"share of requests slower than {tail.own_seconds:.3g} s (stable: {tail.stable_seconds:.3g} s)",
        FRACTION,
        lambda counts: shares(tail.own if counts is candidate else tail.stable, counts),
        relative_limits(tail.stable, tail.ratio),
    )


def _plot_answers(run: CheckRun, grid: TimeGrid, query: Query) -> Iterator[Plot]:
    candidate, stable = _read_both(run, Preset.ANSWERS, grid, query)
    size = max(1, min(SHORT_WINDOW, run.soak) // grid.step)
    windows = [slice(max(0, end - size), end) for end in range(1, grid.slice_count + 1)]

    def per_answer(counts: Counts, role: CounterRole) -> _Values:
        values = counts.growth_of(role)
        answers = counts.total
        return [sum(values[span]) / sum(answers[span]) if any(answers[span]) else None for span in windows]

    for role, name, unit in (
        (CounterRole.BAD, MEASURES[Preset.TRUNCATED].description, FRACTION),
        (CounterRole.ANSWER_TOKENS, "mean tokens of an answer", ""),
    ):
        if role in candidate.by_role or role in stable.by_role:
            sides = per_answer(candidate, role), per_answer(stable, role)
            yield Plot(name, unit, size * grid.step, _points(run, grid.ends, sides))


def _plot_means(
    run: CheckRun, work: EqualWork, ratio: float, grid: TimeGrid, windows: Sequence[tuple[int, int]]
) -> Plot:
    """Plot the mean latencies, and the limit that allows for the candidate's greater work."""
    own, stable = (
        [log.between(*window).mean_latency or None for window in windows]
        for log in (work.candidate, work.stable)
    )
    limits = [limit if 0 < limit < inf else None for limit in allowed_means(work, ratio)]
    points = _points(run, grid.ends, (own, stable), limits, absolute=False)
    start, end = windows[-1]
    return Plot("mean, with the limit at equal work", SECONDS, (end - start) * grid.step, points)


def _read_both(run: CheckRun, preset: Preset, grid: TimeGrid, query: Query) -> tuple[Counts, Counts]:
    """Read the counters of the candidate and of stable."""

    def read(subject: QuerySubject | None) -> Counts:
        source = find_metric_source(subject, preset, run.check.engine) if subject else None
        if source is None:
            return Counts([False] * grid.slice_count, {}, {})
        if subject and MEASURES[preset].unit and run.check.max_ratio:
            return read_work(query, subject, preset, source, grid)
        return read_counts(query, source, COUNTERS[preset, source.engine], grid)

    source, candidate = find_metric_source(run.subject, preset, run.check.engine), read(run.subject)
    if source is None or not source.shared:
        return candidate, read(run.subject.stable)
    # The same pods serve both revisions, so their requests are stable's until the candidate starts.
    before = [moment <= run.started for moment in grid.ends]
    return _only(candidate, [not earlier for earlier in before]), _only(candidate, before)


def _only(counts: Counts, kept: Sequence[bool]) -> Counts:
    """Return the counts with all other slices emptied."""

    def masked(values: Sequence[float]) -> list[float]:
        return [value * keep for value, keep in zip(values, kept, strict=True)]

    return Counts(
        counts.scraped,
        {role: masked(values) for role, values in counts.by_role.items()},
        {edge: masked(values) for edge, values in counts.buckets.items()},
        counts.tokens_per_step,
    )


def _points(
    run: CheckRun,
    moments: Sequence[int],
    values: tuple[_Values, _Values],
    relative_limits: _Values = (),
    *,
    absolute: bool = True,
) -> tuple[Point, ...]:
    """Combine values with their limits. `absolute` says whether `max` and `min` are in this plot's unit."""
    (candidate, stable), points = values, []
    for index, moment in enumerate(moments):
        check = run.check_at(moment)
        maxima = (check.maximum if absolute else None, relative_limits[index] if relative_limits else None)
        maximum = min((limit for limit in maxima if limit is not None), default=None)
        points.append(
            Point(moment, candidate[index], stable[index], maximum, check.minimum if absolute else None)
        )
    return tuple(points)
