"""Seeded requests to stable and a candidate, counted as vLLM counts them for the `errors` preset."""

from collections import defaultdict
from copy import replace
from dataclasses import dataclass
from itertools import accumulate
from random import Random

from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import SUBJECT, parse_check

STEP, SOAK = 15, 600
CHECK = parse_check("{preset: errors, max: 1%}")


@dataclass(frozen=True)
class Fates:
    """Shares of one revision's requests, and their mean duration in seconds."""

    refused: float = 0.02
    cancelled: float = 0.03
    hung: float = 0
    broken: float = 0
    """Hung after the first token."""
    unreachable: float = 0
    batched: float = 0
    """Requests with four prompts."""
    patience: float = 60
    seconds: float = 10


class Counters:
    """One revision's counts per slice, for requests from `start` to `end`."""

    def __init__(self, random, fates, rate, start, end):
        self.parts = defaultdict(lambda: [0] * (end // STEP + 2))
        self._end = end
        while rate and (start := start + random.expovariate(rate)) < end:
            self._request(random, fates, start)
        self.parts["in_flight"] = list(accumulate(self.parts["in_flight"]))
        self.parts["sampled"] = [1] * len(self.parts["good"])
        self.parts["finished"] = self.parts["good"]

    def _request(self, random, fates, at):
        if random.random() < fates.unreachable:
            return
        if random.random() < fates.refused:
            self._add("refused", at)
            return
        seconds, answers = fates.seconds * random.gammavariate(4, 1 / 4), 0
        is_hung = random.random() < fates.hung
        if is_hung or random.random() < fates.broken:
            seconds = fates.patience
        elif random.random() >= fates.cancelled:
            answers = 4 if random.random() < fates.batched else 1
        self._add("requests", at, not is_hung)
        self._add("in_flight", at)
        for part, count in (("in_flight", -1), ("accepted", 1), ("good", answers)):
            self._add(part, at + seconds, count)

    def _add(self, part, at, count=1):
        if at < self._end:
            self.parts[part][max(0, int(at // STEP) + 1)] += count


@dataclass(frozen=True)
class CanaryStep:
    """A step that begins at second 0. `rate` is the workload's requests per second."""

    candidate: Fates = Fates()
    stable: Fates = Fates()
    rate: float = 1
    weight: int = 10
    minutes: int = 30

    def counters(self, seed):
        random, share, end = Random(seed), self.weight / 100, self.minutes * 60
        return (
            Counters(random, self.candidate, self.rate * share, 0, end),
            Counters(random, self.stable, self.rate * (1 - share), -3 * self.stable.seconds, end),
        )

    def findings(self, seed, every=30, check=CHECK, **changes):
        """Yield the seconds since the start, and the check's finding then."""
        candidate, stable = self.counters(seed)

        def query(text, moments):
            seconds = [int(moment.timestamp()) for moment in moments if moment.timestamp() > 0]
            return [
                Series({"part": part}, tuple((second, values[second // STEP]) for second in seconds))
                for part, values in (stable if '"old"' in text else candidate).parts.items()
            ]

        soak = replace(Soak(SUBJECT, (check,), SOAK, 0, 0, 0, weight=self.weight), **changes)
        for now in range(every, self.minutes * 60 + 1, every):
            yield now, evaluate_check(check, replace(soak, now=now), query)

    def play(self, seed, every=30, **changes):
        """Return the first verdict that the planner would act on, and its time."""
        for now, finding in self.findings(seed, every, **changes):
            if finding.answer is Answer.NO or (finding.answer is Answer.YES and now >= SOAK):
                return finding.answer, now
        return Answer.UNKNOWN, now
