"""Draw manifests without a policy, simulate a new revision, and compare the result with `kubectl apply`.

`python -m tests.defaults.goal FIRST LAST` prints the faults of these seeds.
"""

import sys
from dataclasses import dataclass
from datetime import timedelta
from fractions import Fraction
from random import Random

from gitops_rollout.api.controllers import Dynamo, Kthena
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.defaults.manifests import GRAPH, autoscaler, others, workload
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.reconcile.support.deployments import dump

STRATEGIES = {
    "default": {},
    "no surge": {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}},
    "Recreate": {"strategy": {"type": "Recreate"}},
}
FAULTS = {
    "good": {},
    "crashing": {"crash_loop": 1},
    "garbled": {"bad_answers": 1},
    "failing": {"failing_requests": 1},
}


@dataclass(frozen=True)
class Case:
    kind: str
    way: str
    replicas: int = 4
    revision: str = "good"
    kthena: Kthena = Kthena.V1_1
    dynamo: Dynamo = Dynamo.MANAGED
    strategy: str = "default"
    is_autoscaled: bool = False
    writes_count: bool = True
    spare_gpus: int = 16
    has_metrics: bool = True
    has_requests: bool = True

    @classmethod
    def draw(cls, seed):
        rng = Random(seed)
        kind = rng.choice(["Deployment", "ModelServing", "ModelServing", GRAPH])
        is_autoscaled = kind != GRAPH and rng.random() < 0.25
        has_metrics = rng.random() < 0.5
        return cls(
            kind,
            rng.choice(["none", "Service", "HTTPRoute", *([] if kind == GRAPH else ["ModelRoute"])]),
            rng.choice([2, 4] if is_autoscaled else [1, 2, 4, 6]),
            rng.choice(
                ["good", "good", "good", "crashing", "garbled", *(["failing"] if has_metrics else [])]
            ),
            rng.choice([Kthena.V1_0, Kthena.V1_1]),
            rng.choice([Dynamo.MANAGED, Dynamo.GROVE]),
            rng.choice([*STRATEGIES]) if kind == "Deployment" else "default",
            is_autoscaled,
            not is_autoscaled or rng.random() < 0.5,
            rng.choice([0, 0, 2, 16]),
            has_metrics,
            rng.random() < 0.7,
        )

    @property
    def stopped_by_kubectl(self):
        """The replicas of each worker that the controller's own update stops first."""
        if self.kind == "ModelServing" or (self.kind == GRAPH and self.dynamo is Dynamo.GROVE):
            return 1
        return {"default": self.replicas // 4, "no surge": 1, "Recreate": self.replicas}[self.strategy]

    def source(self):
        count = self.replicas if self.writes_count else None
        manifests = {
            name: dump(workload(self.kind, tag, count, **STRATEGIES[self.strategy])).encode()
            for name, tag in ((BEFORE, "a"), (AFTER, "b"))
        }
        autoscalers = [autoscaler(self.kind, min(2, self.replicas))] if self.is_autoscaled else []
        text = others(self.kind, self.way, *autoscalers)
        return SimulatedSource(
            manifests,
            dict.fromkeys(manifests, "workload.yaml"),
            {"others.yaml": text.encode()} if text else {},
            self.kthena,
            dynamo=self.dynamo,
            observes=True,
            has_metrics=self.has_metrics,
        )


def prepare(case):
    return prepare_simulation(
        case.source(), Faults(), spare_gpus=case.spare_gpus, load_time=timedelta(minutes=5)
    )


def play(case, simulation):
    """Yield the snapshots since the change. The revision stays as bad as it is, and nobody retries it."""
    world = simulation.world
    world.load = case.replicas if case.is_autoscaled else world.load
    for snapshot in simulation.begin():
        if snapshot.actor == "source":
            yield snapshot
        elif not case.writes_count:
            world.controller.scale(case.replicas)
    world.faults = Faults(**FAULTS[case.revision], low_traffic=int(not case.has_requests))
    yield from simulation._calm()
    simulation.conclude()


def find_faults(case):
    simulation = prepare(case)
    snapshots = list(play(case, simulation))
    world, first, last = simulation.world, snapshots[0].state, snapshots[-1].state
    must_end = case.revision == "good" and (case.spare_gpus or case.stopped_by_kubectl)
    found = [
        f"{each.invariant.id}: {each.description}"
        for each in dict.fromkeys(world.monitor.violations)
        if each.invariant.id != "rollout-ends"
    ]
    if case.revision != "good":
        is_promoted = any(snapshot.state.stable != first.stable for snapshot in snapshots)
        return found + (["it has become stable"] if is_promoted else [])
    merges = [snapshot.description for snapshot in snapshots if snapshot.description.startswith("merges")]
    if must_end and (last.stable == first.stable or last.phase is not RolloutPhase.IDLE):
        found.append(f"it does not finish: {simulation.unfinished_reason}")
    if len(merges) > 1:
        found.append(f"it takes {merges}")
    if world.meter.lowest < 1 - Fraction(case.stopped_by_kubectl, case.replicas):
        found.append(f"its capacity falls to {world.meter.lowest}")
    return found


if __name__ == "__main__":
    for seed in range(int(sys.argv[1]), int(sys.argv[2]) + 1):
        for fault in find_faults(case := Case.draw(seed))[:3]:
            print(seed, *vars(case).values(), "|", fault[:300], flush=True)
