"""Simulated rollouts without a policy are no worse than `kubectl apply`."""

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.phase import RolloutPhase
from tests.defaults.goal import Case, find_faults, play, prepare
from tests.defaults.manifests import GRAPH
from tests.drawn import LONG

pytestmark = pytest.mark.slow
WAITS = pytest.mark.xfail(strict=True, reason="only its autoscaler shrinks a Deployment's stable")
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
}


@pytest.mark.parametrize("name", PINNED)
def test_pinned(name):
    assert not find_faults(PINNED[name])


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(seed, marks=[WAITS] * Case.draw(seed).has_known_fault)
        for seed in range(1, 201 if LONG else 11)
    ],
)
def test_drawn(seed):
    assert not find_faults(Case.draw(seed))


@WAITS
def test_autoscaled_deployment_finishes_on_a_full_cluster():
    assert not find_faults(Case("Deployment", "Service", is_autoscaled=True, spare_gpus=0))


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
