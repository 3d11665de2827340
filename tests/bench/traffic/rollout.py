"""Run one rollout under the steps and checks that `init --automatic` proposes for a workload with a route.

The checks are evaluated every 30 seconds, by the production code. New pods are ready at once, and stable
shrinks after each soak. On both revisions, some requests are the client's mistake, and some are cancelled.
"""

from copy import replace
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cache
from itertools import count, islice
from math import inf
from random import Random

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.check_entries import CheckSpec
from gitops_rollout.api.policy.derivation import with_check_defaults
from gitops_rollout.api.policy.policy import BUILT_IN_POLICY
from gitops_rollout.api.policy.probe import Api, Probe
from gitops_rollout.api.policy.soak import FULL_AUTO_SECONDS
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.starvation import has_timed_out
from gitops_rollout.checks.probe.judge import run_probe
from gitops_rollout.checks.probe.load_requests import run_load
from gitops_rollout.checks.probe.replies import Ending, Pair, Reply
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from gitops_rollout.source.derivation.canary import STRICT_PROBE
from gitops_rollout.source.derivation.checks import Checks
from gitops_rollout.source.derivation.steps import weighted_steps
from tests.bench.checks import SUBJECT
from tests.bench.traffic import requests
from tests.bench.traffic.engine import Model, Pod, Speed
from tests.bench.traffic.series import SCRAPE, Recorder
from tests.shared import SHARED

INTERVAL = 30
QUIET_INTERVAL = 240
"""A quiet step can take hours, so it is evaluated less often after its soak."""
BEFORE = 900
"""The seconds for which stable serves alone, before the rollout."""
GIVE_UP_SECONDS = 4 * 3600
"""A rollout that has not ended after this time counts as undecided."""
PROBE = Probe(max_ratio=STRICT_PROBE["maxRatio"])
DEADLINE = BUILT_IN_POLICY.timeouts.progress
MISTAKES, CANCELLED, CLIENT_TIMEOUT = 0.02, 0.03, 120
STEP_SECONDS, PREFILL_SHARE = 0.015, 0.7
"""The fixed time of an engine's step, and the share of stable's work that is prefill."""


class Fault(Enum):
    SERVER_ERROR = auto()
    REFUSAL = auto()
    HANG = auto()
    """The stream gets no token, and its client leaves after a timeout."""
    ENDLESS_HANG = auto()
    """The stream gets no token, and its client waits for ever."""
    CLOSED_PORT = auto()
    """No counter sees the request."""


_SERVED = Reply(seconds=0.5, content="So.")
_PROBE_REPLIES = {
    Fault.SERVER_ERROR: Reply(status=500),
    Fault.REFUSAL: Reply(status=400),
    Fault.HANG: Reply(Ending.TIMED_OUT, 0),
    Fault.ENDLESS_HANG: Reply(Ending.TIMED_OUT, 0),
    Fault.CLOSED_PORT: Reply(Ending.REFUSED, 0),
}


@dataclass(frozen=True)
class Candidate:
    """How the new revision differs from stable."""

    prefill: float = 1
    decode: float = 1
    caches: bool = True
    fault: Fault | None = None
    share: float = 0
    """The share of the requests that meet the fault."""
    stretch: float = 1
    """A factor for all latencies. Unlike `prefill` and `decode`, it adds no load."""
    model: Model | None = None
    """By default that of the service."""


@dataclass(frozen=True)
class Service:
    """The workload and its traffic."""

    traffic: str
    routing: str
    utilisation: float
    replicas: int
    model: Model = field(default=Model(), repr=False)
    per_minute: float | None = field(default=None, repr=False)
    """If set, the same pods get only this many requests a minute."""

    def requests(self, random):
        if self.per_minute == 0:
            return iter([requests.Request(inf, 0, 0, [])])
        if self.per_minute:
            return requests.conversations(random, self.per_minute / 60, 6 if self.traffic == "chat" else 1)
        if self.traffic == "recorded":
            return requests.recorded(SHARED / requests.TRACE, random)
        return requests.conversations(random)

    def choose(self, pods, request, random):
        if self.routing == "random" or len(pods) == 1:
            return random.choice(pods)
        # As in Dynamo's router and llm-d's picker, the cost is the prompt work plus the pod's load.
        for pod in pods:
            pod.advance(request.at)
        return min(
            pods,
            key=lambda pod: (
                pod.speed.token * (pod.backlog - pod.cached_tokens(request))
                + pod.speed.stream * 20 * len(pod.running)
                + random.random() / 1000
            ),
        )


@dataclass(frozen=True)
class Outcome:
    verdict: Answer
    step: str
    seconds: int
    """From the start of that step."""
    findings: tuple[str, ...]
    total_seconds: int = 0


@cache
def calibrate(service):
    """Return the speed at which tokens take the given share of stable's time, before a rollout."""
    if service.per_minute is not None:
        return calibrate(replace(service, per_minute=None))
    random, speed = Random(0), Speed(STEP_SECONDS, 1e-4, 1e-5)
    for _ in range(2):  # Under cache-aware routing the hits depend on the speed.
        recorder, answers = Recorder(), 0
        pods = [Pod(speed, recorder, 0) for _ in range(service.replicas)]
        for request in islice(service.requests(Random(0)), 6000):
            service.choose(pods, request, random).accept(request)
            answers += request.answer
        budget = service.utilisation * service.replicas * request.at
        uncached = recorder.counts["prompt_tokens"] - recorder.counts["cached_tokens"]
        speed = Speed(STEP_SECONDS, budget * (1 - PREFILL_SHARE) / answers, budget * PREFILL_SHARE / uncached)
    return speed


class Rollout:
    def __init__(self, service, candidate, seed):
        self.service, self.candidate = service, candidate
        self.random = Random(f"{service} {seed}")
        self.requests = service.requests(Random(self.random.random()))
        self.next_request, self.now, self.weight = next(self.requests), 0, 0
        self.old, self.new = Recorder(), Recorder()
        self.speed = calibrate(replace(service, model=Model()))
        if service.model.inputs:  # without a prefix cache, prompts take several times the work
            self.speed = replace(self.speed, token=self.speed.token / 6)
        self.stable_pods = [
            Pod(self.speed, self.old, 0, model=service.model) for _ in range(service.replicas)
        ]
        self.candidate_pods = []
        self._batches = count()

    def run(self, *, has_probe=True, is_auto=True):
        """Without `has_probe`, the candidate has passed it: only users' prompts meet its fault."""
        self.is_auto = is_auto
        proposed = Checks(Engine.VLLM).to_json()
        checks = [with_check_defaults(CheckSpec.model_validate(check).resolve()) for check in proposed]
        self._serve(BEFORE if self.service.per_minute is None else GIVE_UP_SECONDS)
        self.began = self.now
        for step in weighted_steps():
            self._grow(step.replicas(self.service.replicas))
            if has_probe and (probed := self._probe()).answer is Answer.NO:
                outcome = Outcome(probed.answer, step.name, 0, (f"probe: {probed.description}",))
                break
            has_probe, self.weight = False, step.weight
            outcome = self._soak(step.name, checks)
            if outcome.verdict is not Answer.YES:
                break
            del self.stable_pods[self.service.replicas - self.service.replicas * step.weight // 100 :]
        return replace(outcome, total_seconds=self.now - self.began)

    def _grow(self, replicas):
        stable, candidate = self.speed, self.candidate
        speed = Speed(
            stable.step * candidate.decode, stable.stream * candidate.decode, stable.token * candidate.prefill
        )
        while len(self.candidate_pods) < replicas:
            model = candidate.model or replace(self.service.model, stretch=candidate.stretch)
            self.candidate_pods.append(
                Pod(speed, self.new, self.now, caches=candidate.caches, model=model, random=self.random)
            )

    def _probe(self):
        """A new pod fails only if it does so three times."""
        for _ in range(3):
            found = run_probe(PROBE, self._send_probe)
            if found.answer is Answer.YES and self.is_auto:
                found = run_load(Api.COMPLETIONS, self._send_load, timeout=PROBE.timeout, limit=0.01)
            if found.answer is not Answer.NO:
                break
        return found

    def _send_load(self, calls):
        random = Random(
            f"{self.random.getstate()[1][:4]} {next(self._batches)}"
        )  # the traffic stays the same
        fails = (random.random() < self.candidate.share for _ in calls)
        return [_PROBE_REPLIES[self.candidate.fault] if failed else _SERVED for failed in fails]

    def _send_probe(self, call, _):
        if call.api is Api.MODELS:
            return Pair(*[Reply(models=("chat",))] * 2)
        fault = self._draw_fault()
        stable, candidate = (
            Reply(
                first_token=(first := pod.speed.step + pod.speed.token * pod.backlog),
                seconds=first + 15 * pod.speed.step,
                tokens=16,
            )
            for pod in (self.stable_pods[0], self.candidate_pods[0])
        )
        return Pair(stable, _PROBE_REPLIES[fault] if fault else candidate)

    def _draw_fault(self):
        return self.candidate.fault if self.random.random() < self.candidate.share else None

    def _soak(self, name, checks):
        start, length = self.now, FULL_AUTO_SECONDS
        end = start + length + max(check.warmup or 0 for check in checks)
        while True:
            is_late = self.service.per_minute is not None and self.now >= end
            self._serve(QUIET_INTERVAL if is_late else INTERVAL)
            soak = Soak(SUBJECT, tuple(checks), length, start, start, self.now)
            soak = replace(
                soak,
                stable_serves=bool(self.stable_pods),
                weight=self.weight,
                weight_since=start,
                has_probe=True,
                is_sequential=self.is_auto,
                is_last=self.weight == 100,
                first_soak=self.began,
                test_requests=300,
            )
            findings = {check.name: evaluate_check(check, soak, self._query) for check in checks}
            answers = {finding.answer for finding in findings.values()}
            if Answer.NO in answers or (self.now >= end + DEADLINE and self._has_timed_out(soak, findings)):
                verdict = Answer.NO
            elif answers == {Answer.YES} and (
                self.now >= end or all(found.is_clear for found in findings.values())
            ):
                verdict = Answer.YES
            elif self.now >= self.began + GIVE_UP_SECONDS:
                verdict = Answer.UNKNOWN
            else:
                continue
            texts = [
                f"{name}: {found.description}"
                for name, found in findings.items()
                if found.answer is verdict or (verdict not in answers and found.answer is Answer.UNKNOWN)
            ]
            return Outcome(verdict, name, self.now - start, tuple(texts))

    def _has_timed_out(self, soak, findings):
        undecided = [check for check in soak.checks if findings[check.name].answer is Answer.UNKNOWN]
        return any(has_timed_out(check, soak, DEADLINE, self._query) for check in undecided)

    def _query(self, query, moments):
        return (self.old if '"old"' in query else self.new).answer(query, moments)

    def _serve(self, seconds):
        for _ in range(seconds // SCRAPE):
            self.now += SCRAPE
            while self.next_request.at < self.now:
                self._route(self.next_request)
                self.next_request = next(self.requests)
            for recorder, pods in ((self.old, self.stable_pods), (self.new, self.candidate_pods)):
                for pod in pods:
                    pod.advance(self.now)
                recorder.scrape(self.now, pods)

    def _route(self, request):
        to_candidate = 100 * self.random.random() < self.weight
        pod = self.service.choose(
            self.candidate_pods if to_candidate else self.stable_pods, request, self.random
        )
        fault = self._draw_fault() if to_candidate else None
        if fault is Fault.CLOSED_PORT:
            return
        if fault is Fault.REFUSAL or self.random.random() < MISTAKES:
            pod.recorder.counts["refused"] += 1
        elif fault is Fault.SERVER_ERROR:
            pod.recorder.counts["http_bad"] += 1
        elif fault is not None:
            pod.hung.append(request.at + CLIENT_TIMEOUT if fault is Fault.HANG else inf)
        elif self.random.random() < CANCELLED:
            pod.accept(request._replace(answer=self.random.randint(1, request.answer), is_cancelled=True))
        else:
            pod.accept(request)
