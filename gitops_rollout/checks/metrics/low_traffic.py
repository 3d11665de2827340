"""Judge a preset whose candidate has too few requests for the usual verdict.

The requests that it did have are judged again, as one small sample. Clear failures fail `errors`. Otherwise
the result is marked `lacks_requests`, which stops its deadline, and under `lowTraffic: Pass` a sample without
a fault passes after a longer soak. Any other sample is then left to a person: one with a failed request,
with a refusal that stable does not have, or with neither requests nor a probe.

Few requests in the metrics are not yet a quiet service. Both revisions must be scraped, and the candidate
must have completed the requests that were due.

`lowTraffic: Pass` does not apply below `minRequests`, or while a request hangs. A probe that only lists
models, or that was passed by hand, does not stand in for requests.

Engines count the probe's requests like any others. So the rollout file records when a probe was repeated and
when stable's answers were recorded, and presets and drains ignore the requests of those minutes. A probe that
stays undecided hides at most 15 minutes.
"""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from itertools import compress

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, CounterRole, Preset
from gitops_rollout.api.policy.checks import Check, LowTraffic
from gitops_rollout.api.text.wording import plural
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.lost_requests import read_requests
from gitops_rollout.checks.metrics.preset_check import (
    LONG_BASELINE,
    SLICE_SECONDS,
    grid_before,
    grid_since_warmup,
)
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts
from gitops_rollout.checks.metrics.significance import MIN_REQUESTS
from gitops_rollout.checks.metrics.silence import expected_requests, is_scraped, slice_after_last
from gitops_rollout.checks.metrics.sizing_load import evaluate_under_load
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.metric_window import DEFAULT_SOAK_SECONDS, Soak
from gitops_rollout.planner.state.timestamps import format_timestamp

USUAL_REQUESTS = 100
"""The requests without a failure that a pass needs at a limit of 1 %."""
_LONGEST_EXTENSION = 1800
_BUSY_MINUTES = 4
_MISSED_REQUESTS = 5
"""A candidate that completed none of this many requests in a row is not just quiet."""
_GAUGES = (
    CounterRole.IN_FLIGHT,
    CounterRole.RUNNING,
    CounterRole.SAMPLED,
    CounterRole.OUTAGE,
)


def without_probe_requests(query: Query, soak: Soak) -> Query:
    """Ignore the requests during load tests and repeated probes, which may outnumber those of users."""

    def run(promql: str, moments: Sequence[datetime]) -> Sequence[Series]:
        step = (moments[1] - moments[0]).total_seconds() if len(moments) > 1 else SLICE_SECONDS
        hidden = {at for at in map(datetime.timestamp, moments) if _is_in_probe(soak, at, step)}
        result = []
        for series in query(promql, moments):
            if hidden and series.labels.get("part") not in _GAUGES:
                samples = tuple((at, 0 if at in hidden else value) for at, value in series.samples)
                result.append(replace(series, samples=samples))
            else:
                result.append(series)
        return result

    return run if soak.probe_spans else query


def _is_in_probe(soak: Soak, slice_end: float, step: float) -> bool:
    return any(start < slice_end < end + step for start, end in soak.probe_spans)


def forecast_low_traffic(
    check: Check, source: MetricSource, soak: Soak, query: Query, undecided: Finding
) -> Finding:
    """Add to the result of an unfinished soak that the service's recent traffic cannot decide it."""
    if check.preset and not undecided.is_measuring:
        own = read_counts(
            query, source, COUNTERS[check.preset, source.engine], grid_since_warmup(check, soak)
        )
        if not any(own.scraped):
            return undecided  # its metric is missing
    rate, is_scraped_now = forecast_rate(check, soak, grid_before(soak.now, soak), query)
    if rate is None:
        return undecided
    expected = round(rate * soak.length)
    needed = USUAL_REQUESTS if check.min_requests is None else max(1, check.min_requests)
    if expected >= needed:
        return undecided
    forecast = f"low traffic: expect about {plural(expected, 'request')} in this soak, too few for a verdict"
    wait = describe_wait(check, soak, expected) or "it waits for more"
    description = f"{undecided}; {forecast}; {wait}"
    is_measuring = undecided.is_measuring or is_scraped_now
    return replace(undecided, description=description, is_measuring=is_measuring, lacks_requests=True)


def forecast_rate(check: Check, soak: Soak, grid: TimeGrid, query: Query) -> tuple[float | None, bool]:
    """Return the requests a second that the candidate can expect, if known, and whether it is scraped."""
    candidate = read_requests(check, soak.subject, grid, query)
    stable = read_requests(check, soak.subject.stable, grid, query)
    scraped = compress(grid.ends, map(max, candidate.scraped, stable.scraped))
    slices = sum(not _is_in_probe(soak, end, grid.step) for end in scraped)
    if not slices or (soak.stable_serves and not stable.scraped[-1]):
        return None, False
    rate = (sum(candidate.answered) + sum(stable.answered)) / (slices * grid.step)
    return rate * (soak.weight / 100 or soak.replica_share), candidate.scraped[-1]


def judge_low_traffic(
    check: Check, source: MetricSource, soak: Soak, query: Query, undecided: Finding
) -> Finding:
    """Judge a preset that is undecided after its soak. Return `undecided` if traffic is not the cause."""
    grid = grid_since_warmup(check, soak)
    if check.preset is None or not grid.slice_count:
        return undecided
    candidate = read_requests(check, soak.subject, grid, query)
    stable = read_requests(check, soak.subject.stable, grid, query)
    if not is_scraped(candidate, grid):
        return undecided
    if soak.stable_serves and (not is_scraped(stable, grid) or _lacks_counters(check, soak, stable)):
        cause = "without stable's metrics, the service's traffic is unknown"
        return replace(
            undecided, description=f"{undecided}; {cause}", is_measuring=False, lacks_requests=False
        )
    requests = round(sum(candidate.answered))
    # SGLang and Dynamo create their series with the first request, so an unused stable lacks none.
    relaxed = replace(soak, small_sample=requests, stable_serves=soak.stable_serves and any(stable.scraped))
    sample = evaluate_under_load(check, check.preset, source, relaxed, query)
    if sample.answer is not Answer.YES:
        excess = _weigh_excess(check, requests, sample, undecided)
        is_left = (
            excess.answer is Answer.UNKNOWN
            and excess.lacks_requests
            and not describe_wait(check, soak, requests)
        )
        return replace(excess, inconclusive=Inconclusive.SUSPECTED_FAULT) if is_left else excess
    if _misses_requests(soak, grid, candidate, stable):
        return undecided
    return _conclude(check, soak, query, (candidate, stable), sample, undecided)


def _conclude(  # noqa: PLR0913, PLR0917  # the second half of `judge_low_traffic`
    check: Check, soak: Soak, query: Query, sides: tuple[Counts, Counts], sample: Finding, undecided: Finding
) -> Finding:
    """Pass a sample that shows no excess, or wait for more requests, or leave it to a person."""
    candidate, stable = sides
    grid, requests = grid_since_warmup(check, soak), round(sum(candidate.answered))
    measured = (
        f"low traffic: {plural(requests, 'request')} in {format_duration(grid.slice_count * grid.step)}"
    )
    completed = round(sum(candidate.completed))
    wait = describe_wait(check, soak, completed)
    doubt = "" if wait else _describe_failures(check, soak, query, candidate, stable)
    if soak.by_connection and (kept := round(sum(stable.ended[grid.slice_count // 2 :]))) > requests:
        measured += f", while open connections sent stable {kept} in the last half of that time"
    elif not wait and _has_traffic_stopped(check, soak, query, candidate):
        doubt = "its requests have stopped; check the route"
    if doubt or not (wait or completed or soak.has_probe):
        return Finding(
            Answer.UNKNOWN,
            f"{measured}; {doubt or 'no probe has tested it either'}",
            is_measuring=True,
            lacks_requests=True,
            requests=requests,
            inconclusive=Inconclusive.SUSPECTED_FAULT if doubt else Inconclusive.NO_REQUESTS,
        )
    return Finding(
        Answer.UNKNOWN if wait else Answer.YES,
        f"{measured}; {wait}; so far: {undecided}"
        if wait
        else f"{measured}, too few for a full verdict; {sample}",
        is_measuring=True,
        lacks_requests=True,
        requests=requests,
        is_clear=sample.is_clear and not wait,
    )


def _describe_failures(check: Check, soak: Soak, query: Query, candidate: Counts, stable: Counts) -> str:
    """Describe the requests of a small sample that a person must judge. Clients' mistakes hit stable too."""
    if check.preset is not Preset.ERRORS:
        return ""
    failed = round(max(sum(candidate.bad), sum(candidate.growth_of(CounterRole.ROUTED_BAD))))
    if failed and not candidate.mixes_mistakes:
        return f"{failed} of them failed"
    refused = _count_refused(candidate)
    if not refused or _count_refused(stable):
        return ""
    end = soak.began or soak.step_started
    hours = TimeGrid.between(end - LONG_BASELINE, end, 4 * SLICE_SECONDS)
    if _count_refused(read_requests(check, soak.subject.stable, hours, query)):
        return ""
    return f"it refused {refused} of them, and stable none"


def _count_refused(counts: Counts) -> int:
    mistakes = sum(counts.bad) if counts.mixes_mistakes else 0
    return round(sum(counts.growth_of(CounterRole.REFUSED)) + mistakes)


def _lacks_counters(check: Check, soak: Soak, stable: Counts) -> bool:
    """Return whether the scrape drops stable's counters. vLLM exports them before the first request."""
    subject = soak.subject.stable
    source = find_metric_source(subject, Preset.ERRORS, check.engine) if subject else None
    return source is not None and source.engine is Engine.VLLM and not any(stable.scraped)


def _weigh_excess(check: Check, requests: int, sample: Finding, undecided: Finding) -> Finding:
    """Return the result for a small sample that did not pass."""
    if sample.answer is Answer.UNKNOWN:
        return sample if sample.lacks_requests else undecided
    # A few slow or long answers may come from their prompts, so only failures are conclusive.
    if check.preset is not Preset.ERRORS:
        return replace(undecided, lacks_requests=requests < USUAL_REQUESTS)
    return undecided if requests < (check.min_requests or 0) else sample


def describe_wait(check: Check, soak: Soak, requests: int) -> str:
    """Explain why a small sample without a fault is not judged yet; empty if it is."""
    if requests < (check.min_requests or 0):
        return f"waiting for {check.min_requests} requests, as minRequests demands"
    if check.low_traffic is LowTraffic.HOLD:
        return "it waits for more; send some, write lowTraffic: Pass, or promote with --skip-soak"
    if soak.has_ended_early:
        return ""
    end = soak.ends_at(check) + min(2 * soak.length, _LONGEST_EXTENSION)
    if soak.now < (soak.ends_at(check) if soak.was_extended and soak.is_partial else end):
        return f"it collects requests until {format_timestamp(datetime.fromtimestamp(end, UTC))} at most"
    return ""


def _misses_requests(soak: Soak, grid: TimeGrid, candidate: Counts, stable: Counts) -> bool:
    """Return whether requests were due or have hung since the candidate's last answer."""
    start = slice_after_last(candidate.completed)
    served = sum(stable.ended[start:])
    due = expected_requests(soak, served) if soak.weight else served * soak.replica_share
    if soak.weight == 100:  # stable's drain ends early, but an outdated route does not
        due = sum(stable.ended[max(start, grid.slice_count // 2) :])
    if soak.by_connection:
        due = 0
    arrived = max(sum(candidate.answered[start:]), sum(candidate.growth_of(CounterRole.ROUTED)[start:]))
    recent = max(0, grid.slice_count - max(1, DEFAULT_SOAK_SECONDS // grid.step))
    is_hung = start <= recent and all(candidate.growth_of(CounterRole.IN_FLIGHT)[recent:])
    return is_hung or max(due, arrived) >= _MISSED_REQUESTS


def _has_traffic_stopped(check: Check, soak: Soak, query: Query, candidate: Counts) -> bool:
    """Return whether steady traffic has ended in a way that the candidate may have caused.

    A probe shows that the pods still answer, but not that the route has ever led to them. Slices are counted
    instead of requests, so that a burst does not look like steady traffic.
    """
    last = slice_after_last(candidate.completed)
    if last:
        missed = sum(map(bool, candidate.completed)) * (len(candidate.completed) - last) / last
        return not soak.has_probe and min(missed, sum(map(bool, candidate.completed))) >= MIN_REQUESTS
    if soak.weight < 100:
        return False
    before = read_requests(
        check, soak.subject.stable, grid_before(soak.began or soak.step_started, soak), query
    )
    return sum(map(bool, before.completed)) >= MIN_REQUESTS or _was_busy_until_the_end(before.completed)


def _was_busy_until_the_end(completed: Sequence[float]) -> bool:
    """Prometheus may have watched stable only briefly, and a slow scrape fills one slice in a minute."""
    width = 60 // SLICE_SECONDS
    latest = completed[::-1]
    minutes = [sum(latest[start : start + width]) for start in range(0, _BUSY_MINUTES * width, width)]
    return minutes.count(0) <= 1 and sum(minutes) >= USUAL_REQUESTS
