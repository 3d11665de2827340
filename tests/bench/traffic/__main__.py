"""Report how rollouts end on realistic traffic: `python -m tests.bench.traffic [SEEDS [CANDIDATE...]]`.

Each seed runs every combination of traffic, routing and utilisation. Misses are printed in full.

- The traffic is the conversation trace of Mooncake (Moonshot AI, Apache 2.0), or seeded conversations of six
  turns on average. On both revisions, clients make a mistake in 2 % of their requests and cancel 3 %.
- Routing is random or cache-aware.
- Before the rollout, the pods are busy for 30 % or 80 % of the time. Seeds alternate between 2, 4 and 10
  replicas. The rows with longer latencies alternate between five base latencies.
- Quiet services get single requests in place of the recording, and are evaluated every 4 minutes after a full
  soak. Their probe is not repeated, and their bad candidates are taken to have passed it.

The engine is a model, not a measured one: its cache never evicts, and scrapes have no delay. Report only
seeds that were not used to develop the rules.
"""

import os
import sys
from dataclasses import replace
from itertools import product
from statistics import median

from gitops_rollout.planner.state.facts import Answer
from tests.bench.traffic.engine import Model
from tests.bench.traffic.rollout import Candidate, Fault, Rollout, Service

FIRST_SEED = 5000
"""The rules were developed on lower seeds."""
IS_AUTO = not os.environ.get("FIXED_SOAK")
REPLICAS = (4, 2, 10)
_FAULTS = {
    "5xx": Fault.SERVER_ERROR,
    "4xx": Fault.REFUSAL,
    "hang": Fault.HANG,
    "endless-hang": Fault.ENDLESS_HANG,
}
_SPECULATION = Model(step_cost=1.6, tokens_per_step=3)
_BASE_LATENCIES = (0.5, 0.8, 1, 1.4, 2.5)
_QUIET = {"idle": 0, "1-a-minute": 1, "10-a-minute": 10, "quiet-half-5xx": 1, "quiet-half-4xx": 1}
_QUIET |= dict.fromkeys(("quiet-fifth-4xx", "quiet-slow", "quiet-endless"), 1)
"""The requests a minute. Their traffic is single requests in place of the recording, and conversations."""
_STABLE_MODELS = {
    "lost-speculation": _SPECULATION,
    **dict.fromkeys(("batches", "batches-4xx", "batches-5xx"), Model(inputs=32)),
}
GOOD = {
    **dict.fromkeys(("identical", "idle", "1-a-minute", "10-a-minute", "batches"), Candidate()),
    **{f"{factor}-times": Candidate(stretch=factor) for factor in (1.1, 1.25)},
    "speculation": Candidate(model=_SPECULATION),
}
CANDIDATES = {
    **GOOD,
    "endless-under-load": Candidate(model=Model(broken_answer=4096)),
    "empty-under-load": Candidate(model=Model(broken_answer=1)),
    "lost-speculation": Candidate(model=replace(_SPECULATION, tokens_per_step=1)),
    "batches-4xx": Candidate(model=Model(inputs=32, refused=0.05)),
    "batches-5xx": Candidate(model=Model(inputs=32, failed=0.05)),
    **{f"quiet-half-{name}": Candidate(fault=_FAULTS[name], share=0.5) for name in ("5xx", "4xx")},
    "quiet-fifth-4xx": Candidate(fault=Fault.REFUSAL, share=0.2),
    "quiet-slow": Candidate(stretch=2.5),
    "quiet-endless": Candidate(model=Model(broken_answer=4096, breaks_beside=0)),
    "slow-prefill": Candidate(prefill=2),
    "slow-decode": Candidate(decode=2),
    "no-cache": Candidate(caches=False),
    **{f"some-{name}": Candidate(fault=fault, share=0.05) for name, fault in _FAULTS.items()},
    **{f"all-{name}": Candidate(fault=fault, share=1) for name, fault in _FAULTS.items()},
    "closed-port": Candidate(fault=Fault.CLOSED_PORT, share=1),
}


def list_services(seed, name=""):
    model = _STABLE_MODELS.get(name, Model())
    if name.endswith("-times"):
        model = Model(base_latency=_BASE_LATENCIES[seed % len(_BASE_LATENCIES)])
    combinations = product(("recorded", "chat"), ("random", "cache-aware"), (0.3, 0.8))
    return [
        Service(*combination, REPLICAS[seed % len(REPLICAS)], model, _QUIET.get(name))
        for combination in combinations
    ]


def report(name, seeds, *, has_probe):
    outcomes, goal = [], Answer.YES if name in GOOD else Answer.NO
    for seed in seeds:
        for service in list_services(seed, name):
            outcomes.append(
                Rollout(service, CANDIDATES[name], seed).run(has_probe=has_probe, is_auto=IS_AUTO)
            )
            if outcomes[-1].verdict is not goal:
                print(f"{name}, seed {seed}, {service}: {outcomes[-1]}", file=sys.stderr, flush=True)
    verdicts = [outcome.verdict for outcome in outcomes]
    counts = [len(verdicts), *map(verdicts.count, (Answer.YES, Answer.NO, Answer.UNKNOWN))]
    counts.append(sum(outcome.verdict is Answer.NO and outcome.step == "canary" for outcome in outcomes))
    minutes = [outcome.total_seconds / 60 for outcome in outcomes]
    cells = (name if has_probe else f"{name}, no probe", *counts, f"{median(minutes):g}, {max(minutes):g}")
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def main(seed_count="25", *names):
    seeds = range(FIRST_SEED, FIRST_SEED + int(seed_count))
    print("| candidate | runs | promoted | rolled back | undecided | stopped at the first step | minutes |")
    print("|---" * 7 + "|")
    for name in names or CANDIDATES:
        # The probe would stop many of these, and the row is about the requests of users.
        report(name, seeds, has_probe=not name.startswith("quiet-"))
        if CANDIDATES[name].share == 1:
            report(name, seeds, has_probe=False)


if __name__ == "__main__":
    main(*sys.argv[1:])
