"""The demo's automatic rollback: the real planner and the real `errors` check, on a simulated cluster.

The cluster and its clock are those of `gitops-rollout simulate`. This file adds the model servers' counters.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import dropwhile

import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.metrics.presets import CounterRole
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Fact, FactType, Observation
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.planner.state.metric_window import current_soak
from gitops_rollout.preview.simulate.actors.observer import SimulatedObserver
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.run import prepare_simulation
from gitops_rollout.preview.simulate.snapshots import WorldSnapshot
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.preview.simulate.world import World

REQUESTS_PER_SECOND = 20
UNATTENDED = {
    "proof": "Cluster",
    "gate": "Automatic",
    "soak": "5m",
    "checks": [{"preset": "errors", "max": "1%", "onFailure": "Rollback"}],
}


@dataclass
class MeasuringObserver(SimulatedObserver):
    """Runs the policy's checks on simulated counters. The simulator alone would let them pass."""

    failure_rate: float = 0.0
    """The share of its requests that the candidate fails."""

    def observe(self) -> Observation:
        observation = super().observe()
        location = self.world.location
        published = location.published_state(self.world.branch.head)
        if not isinstance(published, PublishedState):
            return observation
        state = published.file.state
        kind = location.kind.under(state.strategy)
        soak = current_soak(kind, location.key, published.history, state, self.world.now)
        if soak is None:
            return observation
        query = partial(self.read_counters, state.candidate)
        findings = {
            Fact(FactType.PASSED, check.name): evaluate_check(check, soak, query) for check in soak.checks
        }
        answers = {fact: finding.answer for fact, finding in findings.items()}
        return replace(
            observation,
            answers={**observation.answers, **answers},
            findings={**observation.findings, **findings},
        )

    def read_counters(self, candidate: str, query: str, moments: Sequence[datetime]) -> list[Series]:
        """Answer as Prometheus would, with the good and the failed requests between the moments."""
        share = float(self.world.snapshot.traffic_split.plain.get(candidate, 0))
        rate, failing = (share, self.failure_rate) if candidate in query else (1 - share, 0.0)
        seconds = (moments[1] - moments[0]).total_seconds() if len(moments) > 1 else 0
        requests = REQUESTS_PER_SECOND * rate * seconds
        counts = {CounterRole.GOOD: requests * (1 - failing), CounterRole.BAD: requests * failing}
        return [
            Series({"part": role}, tuple((moment.timestamp(), count) for moment in moments))
            for role, count in counts.items()
            if f'"part", "{role}"' in query
        ]


def simulate_update(before: str, after: str, policy: str, failure_rate: float) -> Iterator[WorldSnapshot]:
    """Roll out a changed manifest that fails a share of its requests, with nobody watching."""
    return simulate(before, after, policy, UNATTENDED, partial(MeasuringObserver, failure_rate=failure_rate))


def simulate(
    before: str,
    after: str,
    policy: str,
    fields: Mapping[str, object],
    observe: Callable[[World], SimulatedObserver],
) -> Iterator[WorldSnapshot]:
    """Roll out a changed manifest under a policy with more fields. Yield the cluster after each event."""
    rollout = yaml.safe_load(policy)
    rollout["spec"] |= fields
    source = SimulatedSource(
        {BEFORE: before.encode(), AFTER: after.encode()},
        {BEFORE: "before.yaml", AFTER: "after.yaml"},
        {"policy.yaml": yaml.safe_dump(rollout).encode()},
        Kthena.V1_0,
    )
    simulation = prepare_simulation(source, Faults())
    simulation.actors.observer = observe(simulation.world)
    yield from dropwhile(lambda snapshot: snapshot.actor != "source", simulation.snapshots())
