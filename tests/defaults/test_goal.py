"""Simulated rollouts without a policy are no worse than `kubectl apply`."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.planner.state.phase import RolloutPhase
from gitops_rollout.planner.strategies.graphs import replicas_of
from tests.defaults.goal import Case, find_faults, play, prepare
from tests.defaults.manifests import GRAPH
from tests.drawn import LONG

pytestmark = pytest.mark.slow
PINNED = {
    "garbled-groups": Case("ModelServing", "ModelRoute", revision="garbled", has_metrics=False),
    "failing-deployment": Case("Deployment", "HTTPRoute", revision="failing"),
    "crashing-graph": Case(GRAPH, "Service", revision="crashing"),
    "idle-service": Case("ModelServing", "Service", has_requests=False),
    "one-replica-no-gpu": Case("ModelServing", "none", replicas=1, spare_gpus=0),
    "recreate-no-gpu": Case("Deployment", "Service", replicas=1, strategy="Recreate", spare_gpus=0),
    "full-cluster": Case("ModelServing", "HTTPRoute", kthena=Kthena.V1_0, spare_gpus=0),
    "whole-graph-has-no-autoscaler": Case(GRAPH, "Service", spare_gpus=0, has_metrics=False),
    "autoscaled-groups-few-gpus": Case(
        "ModelServing", "ModelRoute", kthena=Kthena.V1_0, is_autoscaled=True, spare_gpus=2
    ),
    "autoscaled-with-count": Case("Deployment", "Service", is_autoscaled=True),
    "autoscaled-no-gpu": Case("Deployment", "Service", is_autoscaled=True, spare_gpus=0),
    "autoscaled-one-gpu": Case("Deployment", "HTTPRoute", is_autoscaled=True, spare_gpus=1),
    "autoscaled-no-gpu-no-route": Case("Deployment", "none", is_autoscaled=True, spare_gpus=0),
    "autoscaled-no-gpu-failing": Case(
        "Deployment", "HTTPRoute", revision="failing", is_autoscaled=True, spare_gpus=0
    ),
    "autoscaled-groups-no-gpu": Case(
        "ModelServing", "ModelRoute", kthena=Kthena.V1_0, is_autoscaled=True, spare_gpus=0
    ),
    "autoscaled-single-replica": Case(
        "Deployment", "Service", 1, strategy="Recreate", is_autoscaled=True, spare_gpus=0
    ),
}


@pytest.mark.parametrize("name", PINNED)
def test_pinned(name):
    assert not find_faults(PINNED[name])


@pytest.mark.parametrize("seed", range(1, 201 if LONG else 11))
def test_drawn(seed):
    assert not find_faults(Case.draw(seed))


def test_surge_is_given_up_if_another_team_takes_the_gpus():
    case = Case("ModelServing", "HTTPRoute", kthena=Kthena.V1_0)
    simulation, capacities = prepare(case), []
    for snapshot in play(case, simulation):
        derived = snapshot.state.accepted.derived
        if snapshot.state.offered and not capacities:
            simulation.pool.free = 0
        if snapshot.state.offered and capacities[-1:] != [derived.fields.get("capacity")]:
            capacities.append(derived.fields.get("capacity"))
    assert capacities == [None, {"maxSurge": 0, "maxUnavailable": 1}]
    assert snapshot.state.phase is RolloutPhase.IDLE
    assert not simulation.world.monitor.violations


@pytest.mark.parametrize("way", ["HTTPRoute", "none"])
@pytest.mark.parametrize("replaced", [1, 2, 3, 4])
def test_abort_in_any_round_gives_an_autoscaled_stable_its_gpus_back(way, replaced):
    case = Case("Deployment", way, is_autoscaled=True, spare_gpus=0)
    simulation = prepare(case)
    world = simulation.world
    for snapshot in play(case, simulation):
        if replicas_of(snapshot.state, snapshot.state.candidate).get(WHOLE) == replaced:
            break
    stable = snapshot.state.stable
    world.step("command", simulation.actors._ordered(Command.ABORT))
    *_, last = simulation._calm()
    assert last.state.phase is RolloutPhase.IDLE
    assert [last.revision_of(pod) for pod in last.pods if pod.ready] == [stable] * 4
    assert not any(graph.isCapped for graph in last.state.graphs)
    assert not world.monitor.violations
