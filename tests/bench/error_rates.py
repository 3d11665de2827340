"""How often, and how soon, a share of failed requests is stopped: `python -m tests.bench.error_rates [RUNS]`.

Failures are independent, and only users' prompts meet them. Our verdicts are those of the production check
`errors`. Argo Rollouts' are calculated from the rule of tests/peer/argo-analysis.yaml.
"""

import sys
from dataclasses import replace
from random import Random
from statistics import median
from typing import NamedTuple

from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import SUBJECT, parse_check

CHECK = parse_check("{preset: errors, max: 1%, lowTraffic: Pass}")
WEIGHTS = (10, 50, 100)
SCRAPE = 15
START = 1800
_FULL_SOAK = 720
"""With the warm-up of the other checks that `init` writes."""
_GIVE_UP = 7200


class Outcome(NamedTuple):
    is_stopped: bool
    minutes: float
    """Only the time with traffic."""
    description: str = ""


class Traffic:
    """Poisson traffic, of which the candidate fails `failing(weight, seconds since the rollout began)`."""

    def __init__(self, failing, seed=0, rate=2):
        self.failing = failing
        self.rate = rate
        self.random = Random(seed)
        self.counts = {"stable": [], "good": [], "bad": []}
        self.now = 0
        self.serve(START, 0)

    def serve(self, seconds, weight):
        for _ in range(seconds // SCRAPE):
            for values in self.counts.values():
                values.append(0)
            at = 0
            while self.rate and (at := at + self.random.expovariate(self.rate)) < SCRAPE:
                fate = "stable"
                if 100 * self.random.random() < weight:
                    fate = "bad" if self.random.random() < self.failing(weight, self.now - START) else "good"
                self.counts[fate][-1] += 1
            self.now += SCRAPE

    def query(self, text, moments):
        ends = [int(moment.timestamp()) for moment in moments if moment.timestamp() > 0]
        width = ends[1] - ends[0] if len(ends) > 1 else SCRAPE
        parts = {"good": "stable"} if '"old"' in text else {"good": "good", "bad": "bad"}
        return [
            Series(
                {"part": part},
                tuple((end, sum(self.counts[fate][(end - width) // SCRAPE : end // SCRAPE])) for end in ends),
            )
            for part, fate in parts.items()
        ]

    def begin_step(self, weight, check=CHECK, **changes):
        soak = Soak(SUBJECT, (check,), 600, self.now, self.now, self.now, weight=weight, has_probe=True)
        return replace(
            soak, **{"is_sequential": True, "first_soak": START, "is_last": weight == 100, **changes}
        )

    def evaluate_after(self, seconds, soak):
        self.serve(seconds, soak.weight)
        return evaluate_check(soak.checks[0], replace(soak, now=self.now), self.query)

    def roll_out(self, **changes):
        for weight in WEIGHTS:
            soak = self.begin_step(weight, **changes)
            while self.now < START + _GIVE_UP:
                found = self.evaluate_after(30, soak)
                is_over = found.is_clear or self.now >= soak.ready + _FULL_SOAK
                if found.answer is Answer.NO or (found.answer is Answer.YES and is_over):
                    break
            if found.answer is not Answer.YES:
                break
        return Outcome(found.answer is not Answer.YES, (self.now - START) / 60, found.description)

    def roll_out_like_argo(self, pause_minutes):
        """Each minute measures the last five, and the fourth excess aborts."""
        excesses = 0
        for minute in range(len(WEIGHTS) * pause_minutes):
            self.serve(60, WEIGHTS[minute // pause_minutes])
            good, bad = (sum(self.counts[fate][-300 // SCRAPE :]) for fate in ("good", "bad"))
            excesses += bad > CHECK.maximum * (good + bad)
            if excesses > 3:
                break
        return Outcome(excesses > 3, minute + 1)


def main(runs="400"):
    shares = (0, 0.003, 0.02, 0.05)
    tools = {
        "`soak: Auto`": Traffic.roll_out,
        "`soak: 10m`": lambda traffic: traffic.roll_out(is_sequential=False),
        "Argo Rollouts, pauses of 10 minutes": lambda traffic: traffic.roll_out_like_argo(10),
        "Argo Rollouts, pauses of 6 minutes": lambda traffic: traffic.roll_out_like_argo(6),
    }
    print("| stopped; median minutes", *(f"{share:.1%}" for share in shares), "", sep=" | ")
    for name, roll_out in tools.items():
        cells = []
        for share in shares:
            outcomes = [roll_out(Traffic(lambda *_, share=share: share, seed)) for seed in range(int(runs))]
            stopped = sum(outcome.is_stopped for outcome in outcomes) / len(outcomes)
            cells.append(f"{stopped:.1%}; {median(outcome.minutes for outcome in outcomes):g}")
        print(f"| {name}", *cells, "", sep=" | ", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
