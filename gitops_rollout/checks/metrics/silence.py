"""Detect a candidate that has traffic and completes nothing, while stable serves.

Its own counters may show no request at all, as when connections are refused. The route's weight and stable's
rate then say how many it should have completed. The chance of none, where `n` are expected, is about `e^-n`.

Counters are read in slices of time (`TimeGrid`). `start` and `end` are indexes of slices; `end` is excluded.
"""

from collections.abc import Iterator, Sequence
from math import ceil

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.presets import CounterRole
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.preset_queries import FRESH_SECONDS, TimeGrid
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_SHORTEST_SILENCE_SECONDS = 120
_MISSING_AT_START = 9
"""This many missing requests rule out chance, if the candidate has completed none since its warm-up."""
_MISSING_LATER = 20
"""A later silence needs more, because a soak has one start, but many gaps between requests."""
_DURATION_FACTOR = 3
"""A candidate has this many times the mean duration of stable's requests to complete its first."""


def judge_silence(
    check: Check, soak: Soak, grid: TimeGrid, candidate: Counts, stable: Counts | None
) -> Iterator[Finding]:
    """Yield a failure if the candidate's silence cannot be explained by chance or by long requests."""
    if stable is None or soak.interrupted or not soak.weighted:
        return

    # Silence counts only while the candidate is scraped and has its current weight.
    scraped_since, end = _last_scraped_span(candidate, grid)
    weighted_since = _first_slice_from(grid, soak.weight_since)
    silent_since = max(scraped_since, weighted_since, slice_after_last(candidate.completed))

    # There are two signs. A first token is due at once, but a whole answer only after some time.
    no_token_since = max(silent_since, slice_after_last(candidate.growth_of(CounterRole.REQUESTS)))
    no_answer_since = max(silent_since, _first_answer_due(check, soak, grid, stable))
    signs = (
        (no_token_since, stable.growth_of(CounterRole.REQUESTS)),
        (no_answer_since, stable.completed),
    )

    for start, stable_counter in signs:
        seconds = (end - start) * grid.step
        if seconds < min(_SHORTEST_SILENCE_SECONDS, soak.length):
            continue
        stable_completed = sum(stable.completed[start:end])
        # The engine counts each answer of a request and each prompt of a batch, so its counter is capped.
        stable_requests = min(sum(stable_counter[start:end]), sum(stable.ended[start:end]))
        if not stable_completed or not stable_requests:
            continue  # stable is silent too, so the candidate may not be the cause
        missing = max(expected_requests(soak, stable_requests), count_arrivals(candidate, start, end))
        if missing >= _missing_requests_to_fail(check, soak, grid, candidate):
            yield _report_silence(soak, seconds, stable_completed)
            return


def _first_answer_due(check: Check, soak: Soak, grid: TimeGrid, stable: Counts) -> int:
    """Return the slice by which the candidate should have completed its first request."""
    warmup_started = soak.warmup_ends_at(check) - soak.warmup(check)
    mean_slices = stable.slices_per_request
    allowed_seconds = soak.length if mean_slices is None else _DURATION_FACTOR * mean_slices * grid.step
    return _first_slice_from(grid, warmup_started + allowed_seconds)


def _missing_requests_to_fail(check: Check, soak: Soak, grid: TimeGrid, candidate: Counts) -> int:
    grid_covers_start = grid.start < soak.warmup_ends_at(check) + grid.step
    has_never_answered = grid_covers_start and not any(candidate.completed)
    return max(check.min_requests or 0, _MISSING_AT_START if has_never_answered else _MISSING_LATER)


def _report_silence(soak: Soak, seconds: int, stable_completed: float) -> Finding:
    share = f" with {soak.weight}% of the traffic" if soak.weight and not soak.by_connection else ""
    return Finding(
        Answer.NO,
        f"the candidate completed no request in {format_duration(seconds)}{share}, "
        f"while stable completed {stable_completed:.0f}",
        fails_most_requests=True,
    )


def expected_requests(soak: Soak, stable_requests: float) -> float:
    """Return the fewest requests that the route should have sent to the candidate; 0 if that is unknown."""
    # A Service divides connections, not requests. At 100%, stable has no share to compare with.
    if soak.by_connection or soak.weight >= 100:
        return 0
    stable = soak.subject.stable
    # With separate prefill, two engines count each request.
    copies = 2 if stable and any(exporter.prefill for exporter in stable.exporters) else 1
    return stable_requests / copies * soak.weight / 100


def count_arrivals(candidate: Counts, start: int, end: int) -> float:
    """Count the requests that reached the candidate. Refusals have their own comparison with stable."""
    in_flight = candidate.growth_of(CounterRole.IN_FLIGHT)
    return sum(candidate.ended[start:end]) + max(0, in_flight[end - 1] - in_flight[start])


def is_scraped(counts: Counts, grid: TimeGrid) -> bool:
    """Return whether Prometheus scrapes the revision now, and did so for most of the grid."""
    samples = counts.growth_of(CounterRole.SAMPLED)
    fresh_slices = _count_fresh_slices(grid)
    has_data = []
    for end, has_counters in enumerate(counts.scraped[: grid.slice_count], start=1):
        has_fresh_sample = any(samples[max(0, end - fresh_slices) : end])
        has_data.append(has_counters or has_fresh_sample)
    return is_mostly_present(has_data)


def is_mostly_present(has_data: list[bool]) -> bool:
    """Return whether the latest slice has data, and most others do too."""
    return has_data[-1] and 2 * sum(has_data) > len(has_data)


def slice_after_last(counts: Sequence[float]) -> int:
    """Return the index after the last slice that counted anything, or 0 if none did."""
    return next((index + 1 for index in reversed(range(len(counts))) if counts[index]), 0)


def _last_scraped_span(counts: Counts, grid: TimeGrid) -> tuple[int, int]:
    """Return the slices up to the latest scrape, since the last gap in scraping. Empty if it has stopped."""
    fresh_slices = _count_fresh_slices(grid)
    start = 0
    end = 0
    for index, samples in enumerate(counts.growth_of(CounterRole.SAMPLED)):
        if not samples:
            continue
        follows_gap = index - end >= fresh_slices
        end = index + 1
        if follows_gap:
            start = end
    has_stopped = grid.slice_count - end >= fresh_slices
    return (0, 0) if has_stopped else (start, end)


def _count_fresh_slices(grid: TimeGrid) -> int:
    """Return for how many slices a scrape counts as recent."""
    return max(1, FRESH_SECONDS // grid.step)


def _first_slice_from(grid: TimeGrid, moment: float) -> int:
    """Return the first slice that begins at or after a time, given in seconds since 1970."""
    return ceil((moment - grid.start) / grid.step)
