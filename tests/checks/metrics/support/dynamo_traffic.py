"""Seeded requests to two revisions of a graph, labelled as each runtime's frontend labels them."""

from collections import defaultdict
from dataclasses import dataclass, replace
from random import Random

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check

CHECK = parse_check("{preset: errors, max: 1%, lowTraffic: Pass, onFailure: Rollback}")
"""As `init` writes it."""
STEP, SOAK, START = 15, 600, 18_000
WEIGHTS = (10, 50, 100)
SUBJECT = QuerySubject(
    "serving", "chat", "new", Engine.DYNAMO, stable=QuerySubject("serving", "chat", "old", Engine.DYNAMO)
)
MISLABELLED = {"1.3": 0.9, "1.5": 0.5, "1.6": 0}
"""The part of the mistakes that counts as `internal`."""


@dataclass(frozen=True)
class Runtime:
    version: str
    failing: float = 0
    mistakes: float = 0.03

    def label(self, random):
        if random.random() < self.mistakes:
            return "bad" if random.random() < MISLABELLED[self.version] else "refused"
        return "bad" if random.random() < self.failing else "good"


class Rollout:
    """Poisson traffic at `rate` requests a second, through the steps of `init`."""

    def __init__(self, stable, candidate, rate, seed, check=CHECK):
        self.runtimes = {"old": stable, "new": candidate}
        self.rate, self.random, self.check = rate, Random(seed), check
        self.counts = {side: defaultdict(lambda: defaultdict(int)) for side in self.runtimes}
        self.now = START - min(START, int(4000 / rate) // SOAK * SOAK + 3 * SOAK)
        self.advance(START - self.now, 0)

    def advance(self, seconds, weight):
        at, self.now = self.now, self.now + seconds
        while (at := at + self.random.expovariate(self.rate)) < self.now:
            side = "new" if self.random.random() < weight / 100 else "old"
            self.counts[side][self.runtimes[side].label(self.random)][int(at // STEP) + 1] += 1

    def query(self, text, moments):
        side = "old" if '"old"' in text else "new"
        ends = [int(moment.timestamp()) for moment in moments]
        width = (ends[1] - ends[0]) // STEP if len(ends) > 1 else 1
        parts = {
            part: [sum(counts.get(end // STEP - back, 0) for back in range(width)) for end in ends]
            for part, counts in self.counts[side].items()
        }
        parts["sampled"] = [1] * len(ends)
        if self.runtimes[side].version == "1.6" and parts.keys() & {"bad", "refused"}:
            parts["classified"] = parts["sampled"]
        return [
            Series({"part": part}, tuple(zip(ends, values, strict=True))) for part, values in parts.items()
        ]

    def play(self, every=120):
        """Return the finding that ends the rollout, or the last one of a step that stays undecided."""
        for weight in WEIGHTS:
            soak = Soak(SUBJECT, (self.check,), SOAK, self.now, self.now, 0, weight=weight, has_probe=True)
            for _ in range(24 * SOAK // every):
                self.advance(every, weight)
                finding = evaluate_check(self.check, replace(soak, now=self.now), self.query)
                if finding.answer is Answer.NO or (
                    finding.answer is Answer.YES and self.now >= soak.ends_at(self.check)
                ):
                    break
            if finding.answer is not Answer.YES:
                break
        return finding
