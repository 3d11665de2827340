"""Evaluate a preset (built-in) check, such as the error rate or the time to first token.

The requests of the candidate are counted in slices of time across the step's soak (its observation period).
Every limit is turned into a maximum share of bad requests, which `Judge` then tests. For a latency limit, a
bad request is one that was slower. For `maxRatio`, the allowed share is a multiple of stable's, measured at
the same time or, failing that, just before this step. Under `maxSurge` it is the time before the rollout,
because stable has since been overloaded or stopped.

A preset whose measure has a unit is a latency. The others are shares of failed requests.

Under `maxRatio`, `comparisons` says what is compared with stable. A stable that is healthy but not
scraped makes the verdict unknown.

A scrape gap costs no time if half of the soak has data and scraping has resumed. A passed check turns unknown
when requests stop finishing. A Dynamo model without ready workers fails `errors`, unless the cluster shows a
lost worker.
"""

import copy
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import inf

from gitops_rollout.api.duration import format_duration
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import MetricSource, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, LOST_REQUESTS, MEASURES, CounterRole, Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.checks.metrics.answer_endings import compare_endings, judge_lengths
from gitops_rollout.checks.metrics.client_mistakes import (
    BASELINE_REQUESTS,
    allow_for_mistakes,
    latest_failures,
    relabel_mistakes,
)
from gitops_rollout.checks.metrics.comparisons import (
    Comparison,
    compare_latencies,
    compare_shares,
    count_cold_slices,
    describe_work,
    has_lost_cache,
    lacks_cache_hits,
)
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.equal_work import EqualWork
from gitops_rollout.checks.metrics.lost_requests import Sides, judge_lost_requests
from gitops_rollout.checks.metrics.preset_queries import Query, TimeGrid, read_counts
from gitops_rollout.checks.metrics.significance import (
    MAX_INCONCLUSIVE_SOAKS,
    MIN_REQUESTS,
    MOST,
    Judge,
    Judgement,
    Limit,
    Rules,
    Tally,
    ran_alongside,
)
from gitops_rollout.checks.metrics.silence import judge_silence
from gitops_rollout.checks.metrics.wording import (
    describe_bounds,
    format_value,
    report_no_baseline,
    report_no_data,
)
from gitops_rollout.checks.metrics.work import WorkLog, read_work
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import DEFAULT_SOAK_SECONDS, Soak
from gitops_rollout.planner.state.timestamps import format_timestamp

SHORT_WINDOW = 120
"""The shortest window, in seconds, in which a check can fail before its soak is over."""
SLICE_SECONDS, _MAX_RECENT_SECONDS, DAY = 15, 1800, 86_400
QUANTILE = 0.95
_QUIET_RATE = 0.1
"""Below this many requests a second, the baseline is `LONG_BASELINE` seconds long."""
LONG_BASELINE = 4 * 3600
_MISTAKES_NOTE = "before runtime 1.6, Dynamo counts clients' mistakes as failures"
_WORST_FIRST = (Answer.NO, Answer.UNKNOWN, Answer.YES)


def evaluate_preset(check: Check, preset: Preset, source: MetricSource, soak: Soak, query: Query) -> Finding:
    """Judge the time since the warm-up and, where its slices are too wide to fail fast, the last minutes."""
    # `soak.ready` is None until the candidate is fully ready. Until then its pods may be shared with stable,
    # or, if the kind cannot roll out in steps (`splits`), its frontends may use stable's workers.
    if soak.ready is None and (source.shared or (source.engine is Engine.DYNAMO and not soak.splits)):
        return Finding(
            Answer.UNKNOWN,
            "its metrics include stable's requests until the candidate is ready",
            is_measuring=True,
        )
    grid = grid_since_warmup(check, soak)
    if not grid.slice_count:
        return Finding(Answer.UNKNOWN, "there is no data yet", is_measuring=True)
    since_warmup = _Evaluation(check, preset, source, soak, query, grid, _build_rules(check, soak, grid))
    finding = since_warmup.run()
    if grid.step <= 2 * SLICE_SECONDS or finding.answer is Answer.NO or soak.small_sample is not None:
        return finding
    # A long span has wide slices. Judge the last minutes again in narrow ones, which can only fail the check.
    grid = TimeGrid.between(
        soak.now - min(_MAX_RECENT_SECONDS, max(DEFAULT_SOAK_SECONDS, soak.length)), soak.now, SLICE_SECONDS
    )
    recent = replace(
        since_warmup, grid=grid, rules=replace(_build_rules(check, soak, grid), soak_slices=None)
    ).run()
    return recent if recent.answer is Answer.NO else finding


def grid_since_warmup(check: Check, soak: Soak) -> TimeGrid:
    """Return the slices since the warm-up, up to a horizon that bounds the cost of a long-open gate."""
    start = max(soak.warmup_ends_at(check), soak.now - max(DAY, (MAX_INCONCLUSIVE_SOAKS + 1) * soak.length))
    return TimeGrid.between(start, soak.now, min(SLICE_SECONDS, max(1, soak.length // 20)))


def grid_before(end: int, soak: Soak) -> TimeGrid:
    """Return the slices of a baseline that ends at `end`."""
    return TimeGrid.between(end - 3 * max(DEFAULT_SOAK_SECONDS, soak.length), end, SLICE_SECONDS)


def _build_rules(check: Check, soak: Soak, grid: TimeGrid) -> Rules:
    # The grid begins later than the warm-up ended if `grid_since_warmup` cut it off at its horizon.
    truncated = grid.start >= soak.warmup_ends_at(check) + grid.step
    seconds = soak.length if truncated else soak.ends_at(check) - grid.start
    return Rules(
        soak_slices=None if soak.ready is None else max(1, seconds // grid.step),
        fail_fast_slices=max(4, min(SHORT_WINDOW, soak.length) // grid.step),
        min_requests=check.min_requests,
        expects_traffic=soak.weighted,
        history_truncated=truncated,
        is_small_sample=soak.small_sample is not None,
        may_be_clear=soak.may_be_clear(check),
        is_last=soak.is_last,
    )


@dataclass(frozen=True)
class _Evaluation:
    """One preset on one grid. Stable is queried only if it is needed."""

    check: Check
    preset: Preset
    source: MetricSource
    soak: Soak
    query: Query
    grid: TimeGrid
    rules: Rules
    _counts: dict[tuple[bool, TimeGrid], Counts] = field(default_factory=dict)
    """The results of `_read`."""

    def run(self) -> Finding:
        findings = [*self._judge_outage()]
        if any(self._candidate.total) and self.soak.is_overloaded and MEASURES[self.preset].unit:
            findings.append(self._require_requests("not judged, because requests queue up"))
        elif any(self._candidate.total):
            findings += [*self._judge_limits(self.check), *self._judge_ratio()]
        elif self._needs_no_requests:
            findings.append(Finding(Answer.YES, "not judged: this step gives the candidate no traffic"))
        elif self._has_no_later_tokens:
            findings.append(
                Finding(
                    Answer.YES,
                    "not compared: both revisions serve, but report no second token",
                    is_clear=True,
                )
            )
        elif self._has_few_requests and self._candidate.scraped[-1]:
            findings.append(Finding(Answer.YES, "nothing was measured", is_clear=True))
        elif any(self._candidate.scraped):
            findings.append(Finding(Answer.UNKNOWN, "the candidate has served no request"))
        else:
            findings.append(report_no_data(self._name_metric(self.source)))
        findings += self._judge_lost_requests()
        worst = min((finding.answer for finding in findings), key=_WORST_FIRST.index)
        deciding = [finding for finding in findings if finding.answer is worst]
        return Finding(
            worst,
            "; ".join(finding.description for finding in deciding),
            is_measuring=all(finding.is_measuring for finding in deciding),
            fails_most_requests=any(finding.fails_most_requests for finding in deciding),
            lacks_requests=all(finding.lacks_requests for finding in deciding),
            is_clear=self.soak.is_sequential and all(finding.is_clear for finding in findings),
            requests=round(sum(self._candidate.total)),
            missing_metric=max(finding.missing_metric for finding in deciding),
        )

    def _name_metric(self, source: MetricSource) -> str:
        counters = COUNTERS[self.preset, source.engine]
        main = counters.get(CounterRole.BUCKETS) or counters[CounterRole.GOOD]
        # vLLM's successes count only together with a metric that would show failures.
        failures = counters.get(CounterRole.HTTP_BAD)
        return f"{main.names[0]} or {failures.names[0]}" if failures else main.names[0]

    @property
    def _has_few_requests(self) -> bool:
        return self.soak.small_sample is not None and self.soak.small_sample < MIN_REQUESTS

    @property
    def _needs_no_requests(self) -> bool:
        """Return whether the check may pass without requests, because the step sends the candidate none."""
        return not self.soak.weighted and not self.check.min_requests and self.rules.soak_slices is not None

    @property
    def _has_no_later_tokens(self) -> bool:
        """Return whether `itl` has nothing to compare, as for embeddings or for answers of one token."""
        if self.preset is not Preset.ITL or self.soak.ready is None:
            return False
        if self.check.maximum is not None or self.check.minimum is not None:
            return False

        def serves(counts: Counts | None) -> bool:
            return counts is not None and sum(counts.growth_of(CounterRole.REQUESTS)) >= MIN_REQUESTS

        if not serves(self._candidate):
            return False
        stable = self._stable_now if serves(self._stable_now) else self._stable_before
        return stable is not None and (serves(stable) or self.rules.is_small_sample) and not any(stable.total)

    def _read(self, source: MetricSource, grid: TimeGrid) -> Counts:
        key = source is self.source, grid
        if key not in self._counts:
            self._counts[key] = self._fetch(source, grid)
        return self._counts[key]

    def _fetch(self, source: MetricSource, grid: TimeGrid) -> Counts:
        if self._compares_latency:
            subject = self.soak.subject
            revision = subject if source is self.source else subject.stable or subject
            return read_work(self.query, revision, self.preset, source, grid)
        counters = COUNTERS[self.preset, source.engine]
        if self.preset is not Preset.ERRORS:
            return read_counts(self.query, source, counters, grid)
        counts = read_counts(self.query, source, {**counters, **LOST_REQUESTS[source.engine]}, grid)
        return counts if source is self.source else relabel_mistakes(counts, self._candidate)

    @property
    def _compares_latency(self) -> bool:
        return bool(MEASURES[self.preset].unit and self.check.max_ratio)

    @property
    def _candidate(self) -> Counts:
        return self._read(self.source, self.grid)

    @property
    def _stable_baseline(self) -> tuple[Counts | None, bool]:
        """Return stable's counts, and whether they are concurrent rather than from before this step."""
        if self._stable_now and ran_alongside(self._stable_now.total, self._candidate.total):
            return self._stable_now, True
        if self._has_few_requests and not _is_spread(self._stable_before):
            return None, False
        # Stable has no separate traffic to compare with now, so use the time before this step.
        counts = self._stable_before
        return counts if counts and sum(counts.total) >= MIN_REQUESTS else None, False

    @property
    def _stable_now(self) -> Counts | None:
        if self.soak.began is not None and self.soak.weight == 100:
            return None  # at most, it works off its queue
        source = self._stable_source
        return self._read(source, self.grid) if source and not self.source.shared else None

    @property
    def _stable_before(self) -> Counts | None:
        source = self._stable_source
        return self._read(source, self._grid_before_step) if source else None

    @property
    def _grid_before_step(self) -> TimeGrid:
        if grid := self._find_long_baseline():
            return grid
        if self.soak.began is not None and self._stable_source is not None:
            grid = grid_before(self.soak.began, self.soak)
            counts = self._read(self._stable_source, grid)
            if max(sum(counts.total), sum(counts.growth_of(CounterRole.REQUESTS))) >= MIN_REQUESTS:
                return grid
        return grid_before(self.soak.step_started, self.soak)

    def _find_long_baseline(self) -> TimeGrid | None:
        """Return several hours before the step, if a quiet service has too few requests in the usual time."""
        sides = filter(None, (self._candidate, self._stable_now))
        rate = sum(sum(side.total) for side in sides) / (self.grid.slice_count * self.grid.step)
        if self._stable_source is None or not 0 < rate < _QUIET_RATE:
            return None
        end = self.soak.began or self.soak.step_started
        grid = TimeGrid.between(end - max(LONG_BASELINE, 3 * self.soak.length), end, 4 * SLICE_SECONDS)
        return grid if _is_spread(self._read(self._stable_source, grid)) else None

    @cached_property
    def _stable_source(self) -> MetricSource | None:
        subject = self.soak.subject.stable
        return find_metric_source(subject, self.preset, self.check.engine) if subject else None

    def _decide(self, tally: Tally, limit: Limit, start: int = 0) -> Judgement:
        """Run the statistical test on the slices from `start` on."""
        if self.soak.ready is None:
            # Loading a model outlasts the warm-up, so count that from the first request.
            idle_slices = next((index for index, count in enumerate(self._candidate.total) if count), 0)
            start = max(
                start, idle_slices + self.soak.warmup(self.check) // self.grid.step if idle_slices else 0
            )
        judge = Judge(tally, self._candidate.scraped, limit, self.rules)
        verdict = judge.decide(start)
        if self.soak.is_sequential and verdict.answer is Answer.YES and judge.is_clear():
            return verdict._replace(remark="", is_clear=True)
        within_limit = tally.share() <= limit.allowed_share(0, self.grid.slice_count)
        if verdict.answer is Answer.UNKNOWN and self._needs_no_requests and within_limit:
            return verdict._replace(answer=Answer.YES, remark="this step needs no more requests")
        return verdict

    def _build_finding(self, verdict: Judgement, tally: Tally, value: str, note: str = "") -> Finding:
        requests = tally.total(verdict.start, verdict.end)
        length = format_duration((verdict.end - verdict.start) * self.grid.step)
        end = format_timestamp(self.grid.time(verdict.end))
        parts = (f"{value}, {requests:.0f} requests in {length} until {end}", note, verdict.remark)
        is_measuring = round(requests) > 0 and not verdict.data_stopped
        return Finding(
            verdict.answer,
            "; ".join(filter(None, parts)),
            is_measuring=is_measuring,
            lacks_requests=verdict.lacks_requests,
            is_clear=verdict.is_clear,
            fails_most_requests=self.preset is Preset.ERRORS
            and verdict.answer is Answer.NO
            and tally.share(verdict.start, verdict.end) > MOST,
        )

    def _judge_limits(self, check: Check) -> Iterator[Finding]:
        """Judge `max` and `min`.

        A p95 is at most X exactly when at most 5 % of the requests are slower than X.
        """
        counts, measure = self._candidate, MEASURES[self.preset]
        for bound, is_minimum in ((check.maximum, False), (check.minimum, True)):
            if bound is None:
                continue
            bad, share = (counts.slower_than(bound), 1 - QUANTILE) if measure.unit else (counts.bad, bound)
            tally = Tally(bad, counts.total)
            if is_minimum:
                # A minimum for the bad share is a maximum for the share of all other requests.
                rest = [total - count for count, total in zip(bad, counts.total, strict=True)]
                verdict = self._decide(Tally(rest, counts.total), Limit(1 - share))
            else:
                verdict = self._decide(tally, Limit(share))
                if verdict.answer is not Answer.YES and (limit := self._limit_with_mistakes(share)):
                    yield self._compare(compare_shares(measure.description, tally, limit), _MISTAKES_NOTE)
                    continue
            span = verdict.start, verdict.end
            value = counts.quantile(QUANTILE, *span) if measure.unit else tally.share(*span)
            measured = f"{measure.description} {format_value(check, value)} ({describe_bounds(check)})"
            yield self._build_finding(verdict, tally, measured)

    def _limit_with_mistakes(self, maximum: float) -> Limit | None:
        """Raise the limit of failures by stable's share, if the candidate counts mistakes among them."""
        source = self._stable_source
        if source is None or not self._candidate.mixes_mistakes or not any(self._candidate.bad):
            return None
        stable, is_concurrent = self._stable_baseline
        if stable is not None and sum(stable.total) >= BASELINE_REQUESTS:
            return allow_for_mistakes(maximum, Tally(stable.bad, stable.total), is_concurrent=is_concurrent)
        end = self.soak.step_started if self.source.shared else self.soak.now
        hours = self._read(source, TimeGrid.between(end - LONG_BASELINE, end, 4 * SLICE_SECONDS))
        return allow_for_mistakes(maximum, latest_failures(hours), is_concurrent=False)

    def _judge_ratio(self) -> Iterator[Finding]:
        """Judge `maxRatio` by comparing the candidate with stable."""
        if self.check.max_ratio is None:
            return
        counts, (stable, _) = self._candidate, self._stable_baseline
        if stable is None:
            yield from self._judge_without_stable()
            return
        if self._compares_latency:
            yield from self._judge_latency(stable, self.check.max_ratio)
            return
        ratio, paired = self.check.max_ratio, self._stable_baseline[1]
        if self.preset is Preset.ANSWERS:
            yield from self._judge_answers(stable, ratio)
            return
        limit = Limit(tolerated_share(self.preset), ratio, Tally(stable.bad, stable.total), paired)
        tally = Tally(counts.bad, counts.total)
        yield self._compare(compare_shares(MEASURES[self.preset].description, tally, limit))

    def _judge_answers(self, stable: Counts, ratio: float) -> Iterator[Finding]:
        endings = compare_endings(self._candidate, stable, ratio, is_concurrent=self._stable_baseline[1])
        findings = [*map(self._compare, endings)] or [self._require_requests("no finish reasons")]
        yield _pick_worst(findings)
        if self.rules.soak_slices is not None:
            lengths = judge_lengths(self._candidate, stable, ratio)
            # Short answers end first, so the mean of a young soak is too low.
            if lengths.answer is Answer.YES or self.grid.slice_count >= self.rules.soak_slices:
                yield lengths
            elif self.soak.is_sequential:
                yield Finding(Answer.UNKNOWN, "the lengths differ so far; still soaking", is_measuring=True)

    def _judge_latency(self, stable: Counts, ratio: float) -> Iterator[Finding]:
        """Compare a latency with stable's at equal work."""
        paired, step_before = self._stable_baseline[1], self._grid_before_step.step
        work = EqualWork(
            self.preset,
            WorkLog(self._candidate, self.grid.step),
            WorkLog(stable, self.grid.step if paired else step_before),
            paired,
            lambda: WorkLog(self._stable_before, step_before) if paired and self._stable_before else None,
        )
        note, cold_slices = describe_work(work), 0
        if self.preset is Preset.TTFT:
            if self.grid.slice_count >= (self.rules.soak_slices or inf) and has_lost_cache(work, self.source):
                yield Finding(Answer.NO, f"the candidate's prefix cache is off or has no effect; {note}")
                return
            # The next step gives the candidate more pods, but nothing relieves it after the last.
            if not paired and work.is_overloaded:
                yield Finding(Answer.UNKNOWN, "requests queue up; waiting until that ends", is_measuring=True)
            deadline = self.soak.warmup_ends_at(self.check) + (MAX_INCONCLUSIVE_SOAKS - 1) * self.soak.length
            cold_slices = count_cold_slices(work, (deadline - self.grid.start) // self.grid.step)
        findings = [
            self._compare(comparison, note, cold_slices)
            for comparison in compare_latencies(work, ratio, tolerated_share(self.preset))
        ]
        # They measure the same thing in different ways, so one is enough to show.
        worst = _pick_worst(findings)
        is_cold = (
            self.preset is Preset.TTFT
            and worst.is_clear
            and not self._has_few_requests
            and lacks_cache_hits(work, self.source)
        )
        yield replace(worst, is_clear=False) if is_cold else worst

    def _compare(self, comparison: Comparison, note: str = "", cold_slices: int = 0) -> Finding:
        """Judge a comparison with stable. If it does not pass, judge it again without the `cold_slices`."""
        tally, limit = comparison.tally, comparison.limit
        verdict = self._decide(tally, limit)
        if verdict.answer is not Answer.YES and cold_slices and not self.rules.is_small_sample:
            warm_verdict = self._decide(tally, limit, cold_slices)
            waiting = verdict._replace(
                answer=Answer.UNKNOWN, remark="waiting for a soak with a warm prefix cache"
            )
            verdict = waiting if warm_verdict.answer is Answer.UNKNOWN else warm_verdict
        return self._build_finding(verdict, tally, comparison.describe(verdict.start, verdict.end), note)

    def _judge_without_stable(self) -> Iterator[Finding]:
        """Judge `maxRatio` when stable has too few requests to compare with.

        A broken stable must not block the revision that repairs it, but that revision still has to serve.
        """
        source = self._stable_source
        if self.soak.stable_serves and source and not any(self._read(source, self.grid).scraped):
            yield report_no_baseline(self._name_metric(source))
        if self.preset is Preset.ERRORS and self.check.maximum is None:
            yield from self._judge_limits(
                copy.replace(self.check, maximum=MEASURES[Preset.ERRORS].default_max, minimum=None)
            )
        yield self._require_requests("not compared, because stable served too few requests")

    def _require_requests(self, remark: str) -> Finding:
        """Pass once there are enough requests: no share exceeds a limit of 1."""
        tally = Tally(self._candidate.bad, self._candidate.total)
        verdict = self._decide(tally, Limit(1))
        return self._build_finding(verdict, tally, remark)

    def _judge_outage(self) -> Iterator[Finding]:
        """Detect a model without workers.

        A Dynamo frontend does not count the requests that it then refuses.
        """
        down = self._candidate.growth_of(CounterRole.OUTAGE)
        if down[-1] and self.soak.ready is not None:
            slices = max(2, SHORT_WINDOW // self.grid.step)
            # Reloading a model takes minutes, so a lost worker is left to the health rules.
            failed = sum(down[-slices:]) >= slices and not self.soak.interrupted
            # Under Manual proof, the soak begins while the workers still load.
            failed = failed and (self.soak.is_observed or any(self._candidate.completed))
            answer = Answer.NO if failed else Answer.UNKNOWN
            description = "the frontends refuse requests, because a model has no ready workers"
            yield Finding(answer, description, fails_most_requests=failed)

    def _judge_lost_requests(self) -> Iterator[Finding]:
        """Judge the requests that get no answer although the engine counts no failure."""
        is_in_round = self.soak.began is not None and self.soak.first_soak is not None
        if self.preset is not Preset.ERRORS or (self.soak.ready is None and not is_in_round):
            return
        sides = Sides(
            self._candidate, self._stable_now, lambda: self._stable_before, self._grid_before_step.step
        )
        lost = judge_lost_requests(self.check, self.soak, self.grid, self.rules, sides)
        if self.soak.ready is None:  # earlier replicas serve while a round's load
            yield from (finding for finding in lost if finding.answer is Answer.NO)
            return
        yield from lost
        yield from judge_silence(self.check, self.soak, self.grid, self._candidate, self._stable_now)


def _pick_worst(findings: Iterable[Finding]) -> Finding:
    return min(findings, key=lambda finding: (_WORST_FIRST.index(finding.answer), finding.is_clear))


def _is_spread(counts: Counts | None) -> bool:
    """Return whether requests came at many times, so that they are more than those of a few probes."""
    return counts is not None and sum(map(bool, counts.total)) >= MIN_REQUESTS


def tolerated_share(preset: Preset) -> float:
    """Return the share of bad requests that `maxRatio` allows even if stable has none."""
    return MEASURES[preset].tolerated_share
