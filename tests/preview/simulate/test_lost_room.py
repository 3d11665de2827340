"""Neither a newer commit nor a lost GPU costs further serving pods, and neither blocks a good revision."""

from datetime import timedelta

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD, SimulatedSource
from tests.preview.simulate.support.full_cluster import _manifest, prepare
from tests.preview.simulate.support.graph_runs import CLUSTER, NEW_GRAPH

pytestmark = pytest.mark.slow

QUARTERS = "  steps: [25%, 50%, 75%, 100%]\n"
IN_PLACE = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec: {workload: ModelServing/chat, proof: Cluster, steps: [50%, 100%]}
"""


def source(kind, policy):
    manifests = {BEFORE: _manifest(kind, "a", 4), AFTER: _manifest(kind, "b", 4)}
    names = dict.fromkeys(manifests, "workload.yaml")
    return SimulatedSource(manifests, names, {"policy.yaml": policy.encode()}, Kthena.V1_1)


def test_newer_commit_finishes_although_one_kind_of_worker_takes_all_spare_gpus():
    simulation = prepare(source("graph", NEW_GRAPH.partition("  steps:")[0] + QUARTERS + CLUSTER), 2)
    world = simulation.world
    for snapshot in simulation.snapshots():
        state = snapshot.state
        if state and state.published.weight == 50 and state.graph(state.stable).replicas["Decode"] == 2:
            world.source_state = world.source.state(THIRD)
            break
    else:
        raise AssertionError("stable never shrank to half")
    list(simulation._calm())
    assert (world.monitor.violations, simulation.unfinished_reason) == ([], "")
    assert world.snapshot.state.stable not in (state.stable, state.candidate)


def test_update_in_place_keeps_its_serving_pods_when_a_freed_gpu_is_lost():
    simulation = prepare(source("serving", IN_PLACE), 0)
    world = simulation.world
    serving = []
    for snapshot in simulation.snapshots():
        state = snapshot.state
        if not serving and state and state.published.partition == 0:
            simulation.pool.queue_foreign_pod(world.now - timedelta(minutes=1), timedelta(hours=5))
            simulation.pool.queue_foreign_pod(world.now - timedelta(minutes=1), timedelta(hours=5))
        if serving or (state and state.published.partition == 0):
            serving.append(sum(pod.ready for pod in snapshot.pods))
            assert state.postponed is None
    assert min(serving) == 3
    assert world.snapshot.state.stables
