"""Verdicts with few GPUs: `python -m tests.bench.traffic.budgets [SEEDS [FIRST_SEED [CANDIDATE...]]]`.

The simulator runs the production planner, with models that load for 40 minutes. Requests follow its route
into its ready pods, and the production checks judge them. So every pod has the load that our sizing gives it.

A client leaves a queue after 10 minutes. Half of the services have 2 replicas and half have 4; with downtime
they have one. Steps and checks are `init`'s. The `max` rows replace each latency's `maxRatio` with 1.5 times
stable's p95 before the rollout.
"""

import json
import sys
from copy import replace
from datetime import timedelta
from itertools import product
from statistics import median

import yaml

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.planner.state.facts import Answer, FactType
from gitops_rollout.preview.simulate.progress import Progress
from gitops_rollout.preview.simulate.world import NOON
from gitops_rollout.source.derivation.capacity import _fit_step
from gitops_rollout.source.derivation.checks import Checks
from gitops_rollout.source.derivation.steps import weighted_steps
from tests.bench.traffic.__main__ import CANDIDATES, FIRST_SEED, list_services
from tests.bench.traffic.rollout import Outcome, Rollout
from tests.preview.simulate.support.full_cluster import DOWNTIME, NO_SURGE, SURGE_ONE, gpu_source, prepare

BUDGETS = {"no spare GPU": (NO_SURGE, 0), "one spare replica": (SURGE_ONE, 1), "downtime": (DOWNTIME, 0)}
_HISTORY = 3600
"""The seconds for which stable serves alone, before the simulation."""
_START = int(NOON.timestamp()) - _HISTORY
PATIENCE = 600
"""The seconds for which a client waits in a queue: the default timeout of OpenAI's library."""
_GIVE_UP = timedelta(hours=12)
_HEADROOM = 1.5
"""A fixed limit is this multiple of stable's p95 before the rollout."""


class BudgetRollout(Rollout):
    def run_within(self, budget, *, has_fixed_limits=False):
        self._serve(_HISTORY)
        capacity, spare = BUDGETS[budget]
        simulation = prepare(self._source(capacity, has_fixed_limits), spare)
        self.world = simulation.world
        self.findings = {}
        self._evaluated = None
        simulation.actors.observer._with_check_results = self._with_check_results
        stable = None
        step = ""
        for snapshot in self._simulate(simulation):
            state = snapshot.state
            if state is None or not (stable or state.candidate):
                continue
            stable = stable or state.stable
            if state.rejected or state.stable != stable:
                break
            step = f"{state.published.step} at {state.published.traffic_percent} %"
            self._catch_up()
            self.weight = int(100 * snapshot.traffic_split.plain.get(state.candidate, 0))
            self._grow(snapshot.count(state.candidate).ready)
            del self.stable_pods[snapshot.count(stable).ready :]
        verdict = Answer.NO if state.rejected else Answer.UNKNOWN if state.stable == stable else Answer.YES
        texts = [
            f"{fact.subject}: {found}" for fact, found in self.findings.items() if found.answer is verdict
        ]
        texts = texts or [str(state.rejected)]
        return Outcome(verdict, step, 0, tuple(texts), self.now - _HISTORY)

    def _simulate(self, simulation):
        """Yield the snapshots. The simulator's own bound on time does not allow for an extended soak."""
        yield from simulation.begin()
        world = self.world
        progress = Progress(world)
        while world.now < NOON + _GIVE_UP:
            tick = world.tick
            yield from simulation.take_turns(progress)
            if world.tick == tick:
                poll = timedelta(minutes=5 if world.loading.ready_at else 2)
                world.now = min([world.now + poll, *simulation.list_due_times()])

    def _source(self, capacity, has_fixed_limits):
        source = gpu_source("serving", capacity, self.service.replicas)
        checks = Checks(Engine.VLLM, names_engine=True).to_json()
        for check in checks:
            check |= {"lowTraffic": "Pass", "onFailure": "Rollback"}
            if has_fixed_limits and check["preset"] in ("ttft", "itl"):
                del check["maxRatio"]
                check["max"] = round(_HEADROOM * self.old.p95(check["preset"]), 3)
        replicas = self.service.replicas
        surge = yaml.safe_load(capacity)["maxSurge"]
        steps = [_fit_step(step, {"": replicas}, surge).to_json() for step in weighted_steps()]
        policy = yaml.safe_load(source.attachments["policy.yaml"])
        policy["spec"] |= {"steps": steps, "soak": "Auto", "checks": checks}
        return replace(source, attachments={"policy.yaml": json.dumps(policy).encode()}, states={})

    def _catch_up(self):
        self._serve(int(self.world.now.timestamp()) - _START - self.now)

    def _route(self, request):
        for pod in (*self.stable_pods, *self.candidate_pods):
            pod.abandon(self.now - PATIENCE)
        if self.stable_pods or self.weight:  # otherwise this is the downtime
            super()._route(request)

    def _with_check_results(self, observation, _against=None):
        world = self.world
        if world.snapshot.state is None or world.snapshot.state.candidate is None:
            return observation
        self._catch_up()
        moment = (
            world.branch.head,
            self.now // 60,
            observation.answers,
        )
        if moment != self._evaluated:
            self._evaluated = moment
            inputs = world.services[0]._plan_input(world.source_state, world.now, None, observation)
            published = world.location.published_state(world.branch.head)
            findings = MetricsObserver(self).add_check_results(inputs, published).observation.findings
            self.findings = {fact: found for fact, found in findings.items() if fact.type is FactType.PASSED}
        answers = {fact: found.answer for fact, found in self.findings.items()}
        return replace(
            observation,
            answers={**observation.answers, **answers},
            findings={**observation.findings, **self.findings},
        )

    def at(self, query, moments):
        """Answer a range query, as the `Metrics` port does."""
        if query.startswith("max_over_time(up{"):
            return []  # it looks for the pods of other clusters, and there is only one
        state = self.world.snapshot.state
        prefix = state.graph(state.candidate).name.partition("-")[0]  # of its pods' names
        is_candidate = state.candidate in query or prefix in query
        return (self.new if is_candidate else self.old).answer(query, moments, _START)


def report(name, budget, seeds, *, has_fixed_limits):
    row = (name, budget, "max" if has_fixed_limits else "maxRatio")
    goal = Answer.YES if name == "identical" else Answer.NO
    outcomes = []
    for seed in seeds:
        for index, service in enumerate(list_services(seed)):
            replicas = (4, 2)[(seed + index // 2 + index // 4) % 2]
            sized = replace(service, replicas=1 if budget == "downtime" else replicas)
            outcome = BudgetRollout(sized, CANDIDATES[name], seed).run_within(
                budget, has_fixed_limits=has_fixed_limits
            )
            outcomes.append(outcome)
            if outcome.verdict is not goal:
                print(f"{row}, seed {seed}, {sized}: {outcome}", file=sys.stderr, flush=True)
    verdicts = [outcome.verdict for outcome in outcomes]
    minutes = [outcome.total_seconds // 60 for outcome in outcomes]
    counts = map(verdicts.count, (Answer.YES, Answer.NO, Answer.UNKNOWN))
    print("", *row, *counts, f"{median(minutes):.0f}, {max(minutes)}", "", sep=" | ", flush=True)


def main(seed_count="1", first_seed=FIRST_SEED + 1, *names):
    seeds = range(int(first_seed), int(first_seed) + int(seed_count))
    print("| candidate | budget | limits | promoted | rolled back | undecided | minutes |")
    print("|---" * 7 + "|")
    for name, budget in product(names or ("identical", "slow-prefill", "slow-decode", "some-5xx"), BUDGETS):
        report(name, budget, seeds, has_fixed_limits=False)
        if name == "identical":
            report(name, budget, seeds, has_fixed_limits=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
