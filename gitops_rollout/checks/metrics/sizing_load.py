"""Keep the load that the rollout's own sizing causes from counting against the candidate.

Under `capacity.maxSurge` the candidate has no more replicas than its share of the traffic, and without surge
one is missing. Splitting the traffic also costs cache hits. On a busy service, requests then queue up without
bound, and a latency only tells how long that has lasted. The work that a pod gets done still tells its speed.

An "overload" is a long queue that built up while each pod was sent more work than stable's before the
rollout, and got as much done as those. It excuses latencies, and clients that leave. The last soak, with all
replicas, judges every limit as written once the queue is gone.
"""

import copy
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import groupby
from typing import NamedTuple

from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_metric_source
from gitops_rollout.api.metrics.presets import MEASURES, Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.comparisons import has_lost_cache
from gitops_rollout.checks.metrics.equal_work import LONG_QUEUE, OVERLOAD, SAME_WORK, EqualWork
from gitops_rollout.checks.metrics.lost_requests import read_requests
from gitops_rollout.checks.metrics.preset_check import DAY, SLICE_SECONDS, evaluate_preset, grid_before
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid
from gitops_rollout.checks.metrics.significance import MIN_REQUESTS
from gitops_rollout.checks.metrics.silence import count_arrivals
from gitops_rollout.checks.metrics.work import WorkLog, divide, read_work
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import Soak

_DEFAULT_RATIO = 1.5
"""The `maxRatio` that stands in for a latency's `max` while the candidate's pods have extra load."""
_KEEPS_UP = 0.9
"""The share of stable's usual work that an overloaded pod must get done. Requests vary over the hours."""


class _Overload(NamedTuple):
    """Times are seconds since 1970. `demand` is the work sent to a pod, as a multiple of the usual."""

    start: int
    end: int
    demand: float
    is_receding: bool


def evaluate_under_load(
    check: Check, preset: Preset, source: MetricSource, soak: Soak, query: Query
) -> Finding:
    """Evaluate a preset. If it does not pass, judge it again with an allowance for the rollout's sizing."""
    finding = evaluate_preset(check, preset, source, soak, query)
    is_due = soak.ready is not None and soak.now >= soak.ends_at(check)
    if finding.answer is Answer.YES or (finding.answer is Answer.UNKNOWN and not is_due):
        return finding
    load = _read_load(check, soak, query)
    if load is None:
        return finding
    if overload := load.find_overload():
        finding = evaluate_preset(check, preset, source, replace(soak, is_overloaded=True), query)
        cause = f"under maxSurge, its pods were sent {overload.demand:.2g} times their usual load"
        if not _has_all_replicas(soak) or finding.answer is Answer.NO:
            return replace(finding, description=f"{finding}; {cause}")
        later = replace(soak, ready=overload.end)
        finding = evaluate_preset(check, preset, source, later, query)
        if finding.answer is not Answer.NO and soak.now < later.ends_at(check):
            return Finding(Answer.UNKNOWN, f"waiting for a soak without a queue; {cause}", is_measuring=True)
    elif MEASURES[preset].unit and check.maximum and not _has_all_replicas(soak) and load.is_above_usual:
        relative = copy.replace(check, maximum=None, max_ratio=check.max_ratio or _DEFAULT_RATIO)
        compared = evaluate_preset(relative, preset, source, soak, query)
        if compared.answer is not Answer.NO:
            remark = "max is not met, but under maxSurge its pods have more than their usual work"
            return replace(compared, description=f"{compared}; {remark}", is_clear=False)
    return finding


def skip_overload(check: Check, soak: Soak, query: Query) -> Soak:
    """Return the last soak without the time in which the candidate works off an earlier round's queue."""
    load = _read_load(check, soak, query) if _has_all_replicas(soak) else None
    overload = load.find_overload() if load else None
    return replace(soak, ready=overload.end) if overload and overload.is_receding else soak


def _has_all_replicas(soak: Soak) -> bool:
    return soak.ready is not None and not soak.is_partial


@dataclass(frozen=True, slots=True)
class _Load:
    """The candidate's work during the rollout (`grid`), and stable's before it (`baseline`)."""

    check: Check
    soak: Soak
    query: Query
    grid: TimeGrid
    baseline: TimeGrid
    work: EqualWork

    @property
    def is_above_usual(self) -> bool:
        """Return whether, in this soak, a pod or a request takes more work than before the rollout."""
        first = max(0, (self.soak.warmup_ends_at(self.check) - self.grid.start) // self.grid.step)
        own = self.work.candidate.between(first, self.grid.slice_count)
        usual = self.work.stable.whole
        return max(self.work.compare_load(own, usual), self.work.compare_prefill(own, usual)) > SAME_WORK

    def find_overload(self) -> _Overload | None:
        """Return an overload during this soak. With all replicas, only one that began earlier counts."""
        start = self.soak.warmup_ends_at(self.check)
        latest_start = start if _has_all_replicas(self.soak) else self.soak.now
        return next((found for found in self._list_overloads(start) if found.start <= latest_start), None)

    def _list_overloads(self, since: int) -> Iterator[_Overload]:
        log = self.work.candidate
        usual = self.work.stable.whole
        threshold = max(LONG_QUEUE, usual.queue)
        queues = {block: log.between(*block).queue for block in log.blocks()}
        for _, group in groupby(queues, key=lambda block: queues[block] > threshold):
            blocks = list(group)
            first = blocks[0][0]
            last = blocks[-1][1]
            long_blocks = [block for block in blocks if queues[block] > OVERLOAD * threshold]
            if not long_blocks or self._time(last) <= since:
                continue
            own = log.between(first, last)
            done = max(self.work.compare_load(own, usual), divide(own.rate_per_pod, usual.rate_per_pod))
            peak = max(blocks, key=queues.__getitem__)
            demand = self._measure_demand(first, (long_blocks[0][1], peak[1]))
            if done >= _KEEPS_UP and demand > SAME_WORK:
                is_receding = last < self.grid.slice_count or self._are_waits_falling()
                yield _Overload(self._time(first), self._time(last), demand, is_receding)

    def _measure_demand(self, first: int, ends: tuple[int, ...]) -> float:
        """Return the highest load up to any of `ends`, with the requests that still wait or have given up."""
        usual = self.work.stable.whole
        own_requests = read_requests(self.check, self.soak.subject, self.grid, self.query)
        usual_requests = read_requests(self.check, self.soak.subject.stable, self.baseline, self.query)
        # One HTTP request can have several first tokens, or none.
        scale = divide(usual.requests, sum(usual_requests.ended))
        demands = []
        for end in ends:
            own = self.work.candidate.between(first, end)
            arrived = scale * count_arrivals(own_requests, first, end)
            demands.append(self.work.compare_load(own, usual) * max(1, divide(arrived, own.requests)))
        return max(demands)

    def _are_waits_falling(self) -> bool:
        """Compare the second half of the soak so far with its first eighth. A queue shrinks unevenly."""
        end = self.grid.slice_count
        length = min(end, (self.soak.now - self.soak.warmup_ends_at(self.check)) // self.grid.step)
        earlier = self.work.candidate.between(end - length, end - length * 7 // 8)
        later = self.work.candidate.between(end - length // 2, end)
        return later.mean_latency * SAME_WORK < earlier.mean_latency

    def _time(self, slices: int) -> int:
        return self.grid.start + slices * self.grid.step


def _read_load(check: Check, soak: Soak, query: Query) -> _Load | None:
    """Return None if the sizing can excuse nothing, or if the load of either revision is unknown."""
    stable = soak.subject.stable
    if soak.began is None or stable is None or check.preset in (None, Preset.TRUNCATED, Preset.ANSWERS):
        return None
    own_source = find_metric_source(soak.subject, Preset.TTFT, check.engine)
    stable_source = find_metric_source(stable, Preset.TTFT, check.engine)
    grid = TimeGrid.between(max(soak.began, soak.now - DAY), soak.now, SLICE_SECONDS)
    if own_source is None or stable_source is None or own_source.shared or not grid.slice_count:
        return None
    baseline = grid_before(soak.began, soak)
    own = WorkLog(read_work(query, soak.subject, Preset.TTFT, own_source, grid), grid.step)
    usual = WorkLog(read_work(query, stable, Preset.TTFT, stable_source, baseline), baseline.step)
    work = EqualWork(Preset.TTFT, own, usual, concurrent=False, read_earlier=lambda: None)
    if usual.whole.requests < MIN_REQUESTS or has_lost_cache(work, own_source):
        return None
    return _Load(check, soak, query, grid, baseline, work)
