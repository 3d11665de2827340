"""Describe the metric checks of the current step and the time range that they cover.

A step soaks for a set time before the next gate opens, and its metric checks must pass during that time.
`Soak` holds everything that `checks.metrics` needs to query Prometheus. No query is run here.
"""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.policy.policy import Proof, Step
from gitops_rollout.api.policy.soak import SHORTEST_AUTO_SECONDS
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.clocks import step_started
from gitops_rollout.planner.state.external_checks import (
    find_inconclusive,
    has_probe,
    reached_probes,
    verdict_of,
)
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.gate import current_step, everything_approved, rollout_steps
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.load_test_record import LoadTest
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.model import State
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.state.timestamps import parse_timestamp
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.revisions.history import History

DEFAULT_SOAK_SECONDS = 300
"""The soak, in seconds, of a step that has metric checks but no soak of its own."""
_WARMUP = 60
"""The longest default warm-up, in seconds, of a preset (built-in) check."""
_QUERY_INTERVAL, _MAX_EVALUATIONS = 30, 120
"""The usual interval in seconds between evaluations of a custom query, and their maximum number."""
_SCRAPE_DELAY = 60
_SHORTEST_MEASUREMENT = 60
_USUAL_PROBE = 180
_LONGEST_PROBE = 900
"""A probe that stays undecided must not blind the metric checks for more seconds than this."""


@dataclass(frozen=True, slots=True)
class QuerySchedule:
    """The times at which a custom query is evaluated: every `interval` seconds, up to `until`.

    Each evaluation looks back over `window` seconds, but never before `since`.
    """

    subject: QuerySubject
    checks: tuple[Check, ...]
    since: datetime
    until: datetime
    window: int
    interval: int

    @property
    def evaluation_times(self) -> tuple[datetime, ...]:
        """Return the evaluation times, or none if it is too early.

        They are multiples of `interval`, because Thanos and Mimir query frontends may shift other times.
        """
        first = self.since + timedelta(seconds=self.window)
        count = (self.until - first) // timedelta(seconds=self.interval)
        return tuple(self.until - timedelta(seconds=self.interval * index) for index in range(count, -1, -1))


@dataclass(frozen=True, slots=True)
class Soak:
    """A step with metric checks, seen at `now`. Times are seconds since 1970."""

    subject: QuerySubject
    checks: tuple[Check, ...]
    length: int
    """The duration of the soak, in seconds."""
    step_started: int
    ready: int | None
    """When the candidate was first fully ready at this step. Until then a check can fail but not pass."""
    now: int
    weighted: bool = True
    """False if the step gives the candidate no share of the traffic."""
    splits: bool = True
    """False if the controller replaces stable at its own pace, so that new frontends use old workers."""
    stable_serves: bool = False
    """The cluster shows that stable has replicas, and that all of them serve."""
    interrupted: bool = False
    """The candidate has lost a pod, or regained it too recently for the metrics to show that."""
    weight: int = 0
    """The percentage of the traffic that the live route gives a serving candidate; 0 if that is not known."""
    weight_since: int = 0
    """A time since which neither the weight nor the policy has changed."""
    began: int | None = None
    """When the rollout began, if `maxSurge` limits its replicas."""
    is_partial: bool = False
    """The candidate has only a part of the workload's replicas."""
    is_overloaded: bool = False
    """The rollout's sizing makes requests queue up at the candidate, so that clients may give up."""
    replica_share: float = 1
    """The candidate's share of the replicas. Without a route, that is about its share of the traffic."""
    has_probe: bool = False
    probe_spans: tuple[tuple[int, int], ...] = ()
    """The starts and ends of the times in which the engines counted the requests of probes and load tests."""
    was_extended: bool = False
    """An earlier round of this step has had the longer soak for low traffic."""
    small_sample: int | None = None
    """If set, the candidate had only this many requests, and they are judged without waiting for more."""
    by_connection: bool = False
    """A Service spreads connections, not requests. So no request is due to the candidate until it arrives."""
    is_sequential: bool = False
    """The soak is `Auto`, so a check may pass or fail as soon as its evidence suffices."""
    has_ended_early: bool = False
    is_last: bool = False
    """No later step will judge the candidate before stable stops."""
    first_soak: int | None = None
    """When the candidate first served a step of this rollout."""
    test_requests: int = 0
    """The size of the load test that the candidate has passed."""
    is_observed: bool = True
    """The cluster has shown that the candidate serves. Otherwise `ready` is the time of the merge."""

    def warmup_ends_at(self, check: Check) -> int:
        """Return when the warm-up ends."""
        return (self.step_started if self.ready is None else self.ready) + self.warmup(check)

    def ends_at(self, check: Check) -> int:
        """Return when the soak ends. A configured warm-up precedes it; the default one is part of it."""
        return self.warmup_ends_at(check) + self.length - (self.warmup(check) if check.warmup is None else 0)

    def may_be_clear(self, check: Check, measured: int = _SHORTEST_MEASUREMENT) -> bool:
        """Return whether a check may pass early: after `measured` seconds, or twice that at the end."""
        if (
            not self.is_sequential
            or self.ready is None
            or not self.weighted
            or self.interrupted
            or self.is_overloaded
        ):
            return False
        measured_at = self.warmup_ends_at(check) + measured * (2 if self.is_last else 1)
        return self.now >= max(measured_at, self.ready + SHORTEST_AUTO_SECONDS)

    def warmup(self, check: Check) -> int:
        """Return the seconds for which a check ignores the metrics of newly started pods."""
        default = min(_WARMUP, self.length // 10) if check.preset else 0
        return default if check.warmup is None else check.warmup

    def query_schedule(self, start: int, window: int) -> QuerySchedule:
        """Return the evaluation times that cover the most recent `length` seconds, but none before `start`.

        Each evaluation looks back over `window` seconds. For example, a soak of 1800 seconds with a window of
        300 is evaluated every 30 seconds, from about 300 seconds after `start`.
        """
        shortest = -(-self.length // _MAX_EVALUATIONS)  # rounded up
        longest = max(1, self.length // 10)  # even a short soak gets about ten evaluations
        interval = min(max(_QUERY_INTERVAL, shortest), longest)
        until = self.now // interval * interval
        since = max(start, until - max(self.length, window))
        # `until` is rounded down, so the elapsed time may fall short of the window by less than one interval.
        # Shrink the window then, or a soak as long as its window would have no result at its end.
        window = until - since if window - interval < until - since < window else window
        first, last = (datetime.fromtimestamp(second, UTC) for second in (since, until))
        return QuerySchedule(self.subject, self.checks, first, last, window, interval)


def current_soak(kind: Kind, key: WorkloadKey, history: History, state: State, now: datetime) -> Soak | None:
    """Describe the current step; None if it has no metric checks, or its candidate is no longer wanted."""
    step, soak_start = current_step(kind, state), state.since.proven
    still_offered = state.phase is RolloutPhase.ROLLING_OUT and state.withdraw is None
    if step is None or not metric_checks(step) or not still_offered or history.get(state.candidate) is None:
        return None
    return Soak(
        subject_of(key, history, state, kind=kind),
        metric_checks(step),
        length=step.soak or DEFAULT_SOAK_SECONDS,
        step_started=int(step_started(state).timestamp()),
        ready=int(parse_timestamp(soak_start).timestamp()) if soak_start else None,
        now=int(now.timestamp()),
        weighted=_has_share(state, step),
        by_connection=state.has_service_route,
        splits=kind.splits,
        began=int(parse_timestamp(state.since.began).timestamp()) if state.since.began else None,
        is_partial=any((state.partition or {}).values()),
        replica_share=_replica_share(kind, state),
        has_probe=has_probe(state),
        probe_spans=(*probe_spans(state), *map(_span_of, state.loadTests)),
        is_sequential=step.has_auto_soak,
        has_ended_early=step.has_auto_soak and state.since.clearSeconds > 0,
        is_last=is_last_soak(kind, state),
        first_soak=_seconds(state.health.firstSoak) if state.health and state.health.firstSoak else None,
        test_requests=state.test_requests,
        is_observed=state.accepted.parsed_policy.proof is Proof.CLUSTER,
        was_extended=any(
            quiet.step == state.published.step and quiet.soak != soak_start
            for quiet in state.current_quiet_steps
        ),
    )


def is_last_soak(kind: Kind, state: State) -> bool:
    return everything_approved(kind, state) or state.published.traffic_percent == 100


def _has_share(state: State, step: Step) -> bool:
    """Return whether a step gives the candidate traffic. A Service may be unable to give it a small share."""
    if state.has_service_route:
        return state.selects_candidate or bool(state.health and state.health.loweredFrom)
    return step.traffic is None or step.traffic.weight != 0


def _replica_share(kind: Kind, state: State) -> float:
    counts = kind.counts(state.accepted.controls)
    kept = state.partition or {}
    return min(
        (1 - kept.get(name, 0) / count for name, count in counts.items() if count > kept.get(name, 0)),
        default=1,
    )


def probe_spans(state: State) -> tuple[tuple[int, int], ...]:
    """Return the times in which engines counted a probe beside their clients' requests."""
    recordings = (_seconds(answers.at) for answers in state.stableAnswers if answers.at and answers.replies)
    spans = [(end - _USUAL_PROBE, end + _SCRAPE_DELAY) for end in recordings]
    for name in () if state.has_route else reached_probes(state):
        verdict = verdict_of(state, name)
        if verdict is not None and verdict.at:
            spans.append((_seconds(verdict.at) - _USUAL_PROBE, _seconds(verdict.at) + _SCRAPE_DELAY))
        elif not state.current_quiet_steps and not find_inconclusive(state, name):
            ready = _seconds(state.since.proven or state.since.changed)
            spans.append((ready - _USUAL_PROBE, ready + _LONGEST_PROBE))
    for quiet in state.current_quiet_steps:
        due = _seconds(quiet.at)
        if quiet.probed:  # under `once`, it may have begun long after it was due
            end = _seconds(quiet.probed)
            spans.append((max(due, end - _USUAL_PROBE), end + _SCRAPE_DELAY))
        elif quiet.repeatsProbe:
            spans.append((due, due + _LONGEST_PROBE))
    return tuple(spans)


def _span_of(test: LoadTest) -> tuple[int, int]:
    return _seconds(test.start), _seconds(test.end) + _SCRAPE_DELAY


def _seconds(timestamp: str) -> int:
    return int(parse_timestamp(timestamp).timestamp())


def metric_checks(step: Step) -> tuple[Check, ...]:
    """Return the checks of a step that Prometheus answers."""
    return tuple(check for check in step.checks if not check.external)


def rollout_metric_checks(kind: Kind, state: State) -> tuple[Check, ...]:
    """Return the metric checks of all steps of the rollout, one for each name."""
    steps = rollout_steps(kind, state)
    return tuple({check.name: check for step in steps for check in metric_checks(step)}.values())


def is_left_to_person(state: State, name: str, finding: Finding | None) -> bool:
    """Return whether a metric check is undecided for a cause that a merge has accepted, or will accept."""
    if finding is None or finding.answer is not Answer.UNKNOWN:
        return False
    cause = finding.inconclusive or (
        Inconclusive.SUSPECTED_FAULT if finding.is_measuring else Inconclusive.NO_VERDICT
    )
    subjects = [(name, state.offered, cause, step) for step in ("", state.published.step)]
    return any(record.subject in subjects for record in state.inconclusive)


def soak_seconds(step: Step, proof: Proof) -> int:
    """Return how many seconds a step soaks, including its longest configured warm-up."""
    checks = metric_checks(step)
    soak = step.soak or (DEFAULT_SOAK_SECONDS if proof is Proof.CLUSTER and checks else 0)
    return soak + max((check.warmup or 0 for check in checks), default=0)


def needed_soak_seconds(state: State, step: Step) -> int:
    """Return how many seconds the current step soaks, which is less once its checks were clear."""
    proof = state.accepted.parsed_policy.proof
    is_cut_short = step.may_end_early(proof) and state.since.clearSeconds
    return state.since.clearSeconds if is_cut_short else soak_seconds(step, proof)


def query_window_seconds(soak_length: int) -> int:
    """Return the `{window}` of a custom query in seconds: a sixth of a long soak."""
    return min(soak_length, max(DEFAULT_SOAK_SECONDS, soak_length // 6))
