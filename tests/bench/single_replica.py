"""Everyday commits to one replica, beside a plain `Recreate` Deployment.

Usage: python -m tests.bench.single_replica [COMMITS [SEED [GATE]]]

The reconciler, Git and the probe are real. The clock, the cluster and the engine are simulated.
The plain Deployment is a calculation, in which each commit restarts the pod at once. The mix of commits
follows five public repositories: of the new templates, 24 % crash and 6 % answer with garbage, which counts
as down. A burst is a series of commits less than 20 minutes apart, measured until an hour after the last. A
load takes 10 minutes, and a merge 10 seconds. Syncs, a pod's shutdown and the probe's requests take no time.
"""

import sys
from copy import replace
from dataclasses import dataclass
from datetime import timedelta
from itertools import islice
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest

from gitops_rollout.planner.state.phase import RolloutPhase
from tests.reconcile.support.single_replica import LOAD, RUNS, fault_of, list_tries, open_owner

POLICY = {"strategy": "Recreate", "renames": None, "steps": ["100%"]}
CHANGES = {"template": 99, "model": 7, "replicas": 10, "nothing": 16}
FAULTS = {"sound": 65, "flag": 11, "crash": 11, "garbage": 6}
QUICK_SHARE = 30 / 78
WAKING_SHARE = 0.3
"""Of the commits to a parked server. It then gets about a sixth of all commits."""
MINUTE = timedelta(minutes=1)
REACTION = timedelta(seconds=10)
"""From a commit of the service to its next pass, and from the opening of a gate to its merge."""
TAIL = timedelta(hours=1)
"""How long a burst is measured after its last commit."""


@dataclass(frozen=True)
class Spec:
    tag: str = "sound"
    replicas: int = 1
    model: str = "chat"

    @property
    def fault(self):
        return self.tag.partition("-")[0]

    @property
    def is_broken(self):
        return self.replicas and self.fault != "sound"


@dataclass
class Outcome:
    down: timedelta = timedelta()
    starts: int = 0
    merges: int = 0
    parked_merges: int = 0
    recovery: timedelta | None = None
    """From the first crash of the last commit until a model answers again."""


def draw_spec(random, spec, number):
    (change,) = random.choices([*CHANGES], CHANGES.values())
    (fault,) = random.choices([*FAULTS], FAULTS.values())
    changed = replace(spec, tag=f"{fault}-{number}")
    if spec.is_broken:
        return changed
    if not spec.replicas and random.random() < WAKING_SHARE:
        return replace(changed if random.random() < 4 / 7 else spec, replicas=1)
    return {
        "template": changed,
        "model": replace(changed, model=f"model-{number}"),
        "replicas": replace(spec, replicas=1 - spec.replicas),
        "nothing": spec,
    }[change]


def draw_bursts(count, seed):
    """Return lists of commits, each with its time since the first of the list."""
    random = Random(seed)
    bursts = []
    spec = Spec()
    for number in range(count):
        spec = draw_spec(random, spec, number)
        if bursts and random.random() < QUICK_SHARE:
            bursts[-1].append((bursts[-1][-1][0] + timedelta(seconds=random.randint(60, 1200)), spec))
        else:
            bursts.append([(timedelta(), spec)])
    return bursts


def run_recreate(before, burst):
    """Each commit is applied at once, and each change restarts the pod."""
    outcome = Outcome()
    ready_at = timedelta()
    ends = [time for time, _ in burst[1:]] + [burst[-1][0] + TAIL]
    for (time, spec), end in zip(burst, ends, strict=True):
        if spec.replicas:
            if spec != before:
                outcome.starts += 1
                ready_at = time + LOAD
            outcome.down += max(timedelta(), (end if spec.is_broken else min(end, ready_at)) - time)
        before = spec
    return outcome


def list_pod_events(owner):
    for pod in owner.cluster().pods:
        began, _ = owner.running[pod["metadata"]["uid"]]
        if run := RUNS.get(fault_of(pod)):
            yield from (time for times in islice(list_tries(began, run), 20) for time in times)
        else:
            yield began + LOAD


def find_next_pass(owner, report):
    """The service watches Git and pods. Polls that could find nothing new are left out."""
    if report and (report.change_summary or report.gate_branch):
        return owner.now + REACTION
    if events := [time for time in list_pod_events(owner) if time > owner.now]:
        return min(events)
    if not report or report.state.phase is RolloutPhase.IDLE or not owner.running:
        return owner.now + TAIL
    return owner.now + (report.state.limits.drain if owner.served else MINUTE)


def run_service(owner, burst):
    outcome = Outcome()
    owner.started.clear()
    began = owner.now
    ends = [time for time, _ in burst[1:]] + [burst[-1][0] + TAIL]
    for (_, spec), end in zip(burst, ends, strict=True):
        owner.write(spec.tag, spec.replicas, spec.model)
        owner.commit({"README.md": str(owner.now)})
        crashed_at = None
        outcome.recovery = None
        while owner.now < began + end:
            report = owner.turn(seconds=0)  # None if the pass had nothing to do
            is_serving = owner.served.startswith("sound")
            if crashed_at is None and spec.fault in RUNS and spec.tag in owner.started:
                crashed_at = owner.now + RUNS[spec.fault]
            if crashed_at and is_serving and outcome.recovery is None:
                outcome.recovery = owner.now - crashed_at
            following = min(find_next_pass(owner, report), began + end)
            if spec.replicas and not is_serving:
                outcome.down += following - owner.now
            owner.now = following
            if report and report.gate_branch and following < began + end:
                owner.merge()
                outcome.merges += 1
                outcome.parked_merges += not spec.replicas
    outcome.starts = len(owner.started)
    is_right = (
        owner.served.startswith("sound") if spec.is_broken else owner.served == spec.tag * spec.replicas
    )
    assert is_right, (burst, owner.served)
    return outcome


def print_results(results):
    """Each result has a burst, our outcome and that of Recreate."""
    print("| bursts | number | minutes down | under `Recreate` | over the goal |\n|---|---|---|---|---|")
    groups = {}
    misses = []
    for burst, ours, plain in results:
        name = (
            "one sound start" if plain.starts == 1 else "several sound starts" if plain.starts else "no start"
        )
        if any(spec.is_broken for _, spec in burst):
            name = "a bad commit that nobody fixes" if burst[-1][1].is_broken else "a bad commit and its fix"
        is_miss = ours.down > plain.down + plain.starts * MINUTE
        groups.setdefault(name, []).append((1, ours.down / MINUTE, plain.down / MINUTE, is_miss))
        if is_miss:
            commits = "; ".join(f"{time} {spec}" for time, spec in burst)
            misses.append(f"missed: down for {ours.down} against {plain.down}: {commits}")
    for name, rows in sorted(groups.items()):
        print("|", " | ".join([name, *(f"{sum(column):.0f}" for column in zip(*rows, strict=True))]), "|")
    print(*misses, sep="\n")
    _, ours, plain = zip(*results, strict=True)
    delays = [(outcome.recovery - LOAD) / MINUTE for outcome in ours if outcome.recovery]
    print(f"unfixed crashes: {len(delays)}; most minutes beyond one load: {max(delays, default=0):.1f}")
    print("starts:", sum(each.starts for each in ours), "against", sum(each.starts for each in plain))
    print("merges:", sum(each.merges for each in ours), "parked:", sum(each.parked_merges for each in ours))
    print("bursts with more merges than restarts:", sum(new.merges > old.starts for _, new, old in results))


def main(count=200, seed=0, gate="Merge"):
    results = []
    before = Spec()
    with (
        TemporaryDirectory() as folder,
        pytest.MonkeyPatch.context() as patch,
        open_owner(Path(folder), patch) as owner,
    ):
        owner.adopt(tag=before.tag, gate=gate, **POLICY)
        try:
            for burst in draw_bursts(int(count), int(seed)):
                results.append((burst, run_service(owner, burst), run_recreate(before, burst)))
                before = burst[-1][1]
        finally:  # an interrupted run still has figures
            print("commits:", sum(len(burst) for burst, _, _ in results))
            print_results(results)


if __name__ == "__main__":
    main(*sys.argv[1:])
