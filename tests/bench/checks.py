"""How often checks decide wrongly on seeded traffic: `python -m tests.bench.checks [RUNS]`.

Each run calls the production evaluation every 30 seconds, as the service does. Only Prometheus is replaced.
"""

import re
import sys
from dataclasses import dataclass
from itertools import product
from random import Random
from statistics import median

import yaml
from pydantic import TypeAdapter

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.check_entries import CheckEntry
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak

SUBJECT = QuerySubject(
    "serving", "chat", "new", Engine.VLLM, stable=QuerySubject("serving", "chat", "old", Engine.VLLM)
)
RATES = (0.2, 1, 10)
COMPARISON = "{preset: ttft, maxRatio: 1.5}"
_CHECK = TypeAdapter(CheckEntry)


def parse_check(text):
    return _CHECK.validate_python(yaml.safe_load(text))


class Requests:
    """Simulated Poisson traffic on some replicas, in which `share` of the requests fail on average.

    - steady: requests fail independently.
    - bursts: each replica's share is scaled by an exponential draw every minute.
    - outages: all failures fall into total outages of five seconds.
    """

    def __init__(self, random, rate, share, pattern, replicas=1):
        self._random, self._rate, self._share = random, rate * replicas, share
        self._pattern, self._replicas = pattern, replicas
        self._counts, self._scale = [(0, 0)], 1

    def between(self, start, end):
        """Count the bad requests and all requests."""
        while len(self._counts) <= end // 5:
            self._add_five_seconds()
        before, after = self._counts[max(0, start // 5)], self._counts[max(0, end // 5)]
        return after[0] - before[0], after[1] - before[1]

    def _add_five_seconds(self):
        if self._pattern == "bursts" and len(self._counts) % 12 == 1:
            self._scale = self._random.gammavariate(self._replicas, 1 / self._replicas)
        share = min(1, self._share * self._scale)
        if self._pattern == "outages":
            share = float(self._random.random() < share)
        bad, good = (self._poisson(5 * self._rate * part) for part in (share, 1 - share))
        self._counts.append((self._counts[-1][0] + bad, self._counts[-1][1] + bad + good))

    def _poisson(self, mean):
        if mean > 30:
            return max(0, round(self._random.gauss(mean, mean**0.5)))
        count = 0
        while (mean := mean - self._random.expovariate(1)) > 0:
            count += 1
        return count


@dataclass(frozen=True)
class Scenario:
    check: str
    share: float
    rate: float
    pattern: str = "steady"
    soak: int = 1800
    unmerged: int = 0
    """The number of seconds after the soak for which the gate stays unmerged."""

    def play(self, seed):
        """Return the outcome, and the seconds from the candidate's readiness to it."""
        random, check = Random(f"{self} {seed}"), parse_check(self.check)
        candidate = Requests(random, self.rate, self.share, self.pattern)
        stable = Requests(random, self.rate, 0.05, self.pattern, replicas=9)

        def query(text, moments):
            return answer_query(stable if '"old"' in text else candidate, text, moments)

        ready = random.randrange(60)
        for elapsed in range(30, 5 * self.soak + self.unmerged + 1, 30):
            soak = Soak(SUBJECT, (check,), self.soak, ready, ready, ready + elapsed)
            verdict = evaluate_check(check, soak, query).answer
            if verdict is Answer.NO or (verdict is Answer.YES and elapsed >= self.soak + self.unmerged):
                return verdict, elapsed
        return Answer.UNKNOWN, elapsed


def answer_query(requests, query, moments):
    step = int(re.search(r"offset (\d+)s", query)[1])
    first = int(moments[0].timestamp())
    seconds = range(first, first + step * len(moments), step)
    bad, total = zip(*(requests.between(second - step, second) for second in seconds), strict=True)
    good = [count - failed for failed, count in zip(bad, total, strict=True)]
    if '"part", "buckets"' in query:
        rows = [({"part": "buckets", "le": edge}, good) for edge in ("1", "2.5")]
        rows.append(({"part": "buckets", "le": "+Inf"}, total))
    else:
        rows = [({"part": "good"}, good), ({"part": "bad"}, bad)]
    return [Series(labels, tuple(zip(seconds, values, strict=True))) for labels, values in rows]


def report(title, scenario, runs):
    outcomes, times = zip(*map(scenario.play, range(runs)), strict=True)
    extended = sum(time > scenario.soak + scenario.unmerged for time in times)
    counts = (outcomes.count(Answer.YES), outcomes.count(Answer.NO), extended, outcomes.count(Answer.UNKNOWN))
    shares = " | ".join(f"{100 * count / runs:.1f}" for count in counts)
    minutes = f"{median(times) / 60:.3g}, {max(times) / 60:.3g}"
    print(f"| {title} | {scenario.pattern} | {scenario.rate} | {runs} | {shares} | {minutes} |", flush=True)


def main(runs=500):
    runs = max(5, runs)
    print("| candidate | pattern | rate | runs | promoted | rolled back | extended | undecided | minutes |")
    print("|---" * 9 + "|")
    for share, pattern, rate in product((0.003, 0.05), ("steady", "bursts", "outages"), RATES):
        report(f"{100 * share:g} % errors", Scenario("errors", share, rate, pattern), runs)
    for title, soak in (("100 % errors", 1800), ("100 % errors, 24h soak", 86_400)):
        report(title, Scenario("errors", 1, 1, soak=soak), runs)
    report(
        "0.3 % errors, gate open for 2h", Scenario("errors", 0.003, 0.2, "bursts", unmerged=7200), runs // 5
    )
    for (title, share), rate in product((("as slow as stable", 0.05), ("3 times as many slow", 0.15)), RATES):
        report(title, Scenario(COMPARISON, share, rate, "bursts"), runs * 2 // 5)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
