"""The room check of a graph that its operator updates in place follows the spec's update strategy."""

import json

import pytest
import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.room_use import RoomCheck
from gitops_rollout.preview.simulate.cluster.nodes import UNMATCHED_LABEL
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.support.full_cluster import prepare
from tests.preview.simulate.support.graph_runs import CLUSTER, WHOLE, beta

pytestmark = pytest.mark.slow

RECREATE = {"nvidia.com/deployment-strategy": "Recreate"}
SURGE = "nvidia.com/deployment-rolling-update-max-surge"
UNAVAILABLE = "nvidia.com/deployment-rolling-update-max-unavailable"
GROVE = {"nvidia.com/enable-grove": "true"}


def plan_update(replicas, *, changed="Decode", metadata=None, spec=None, pod=None, nodes=1, selector=None):
    """Change one component's image on a full cluster, and return the plan of the gate."""
    manifests = {}
    for side in (BEFORE, AFTER):
        graph = yaml.safe_load(beta("a", {"Frontend": 4, "Prefill": 1, "Decode": replicas}))
        graph["metadata"]["annotations"] = metadata or {}
        graph["spec"]["annotations"] = spec or {}
        components = {component["name"]: component for component in graph["spec"]["components"]}
        decode = components["Decode"]
        decode["podTemplate"]["metadata"] = {"annotations": pod or {}}
        decode["podTemplate"]["spec"]["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": 1}}
        if nodes > 1:
            decode["multinode"] = {"nodeCount": nodes}
        if side == AFTER:
            pod_spec = components[changed]["podTemplate"]["spec"]
            pod_spec["containers"][0]["image"] = "engine:b"
            pod_spec["nodeSelector"] = selector or {}
        manifests[side] = json.dumps(graph).encode()
    files = {"policy.yaml": (WHOLE + CLUSTER).encode()}
    source = SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), files, Kthena.V1_0)
    simulation = prepare(source, 0)
    service = simulation.world.services[0]
    for _ in simulation.snapshots():
        if service.last_rendered and service.last_rendered.plan.gate_to_open:
            break
    assert service.last_rendered.plan.gate.step == "all"
    return service.last_rendered.plan


@pytest.mark.parametrize(
    ("replicas", "written", "stopped"),
    [
        (4, {}, {"Decode": 1}),
        (3, {}, {}),
        (4, {"pod": {UNAVAILABLE: "0"}}, {}),
        (4, {"pod": {UNAVAILABLE: "0", SURGE: "0"}}, {}),
        (2, {"pod": {UNAVAILABLE: "9", SURGE: "0"}}, {"Decode": 2}),
        (4, {"spec": {UNAVAILABLE: "1"}, "pod": {UNAVAILABLE: "75%"}}, {"Prefill": 1, "Decode": 3}),
        (2, {"pod": RECREATE}, {"Decode": 2}),
        (4, {"pod": RECREATE, "changed": "Frontend"}, {"Frontend": 1}),
        (4, {"spec": {UNAVAILABLE: "0", SURGE: "10%"}, "changed": "Frontend"}, {}),
        (2, {"metadata": GROVE, "pod": RECREATE}, {"Prefill": 1, "Decode": 1}),
        (4, {"metadata": GROVE | {"nvidia.com/grove-update-strategy": "OnDelete"}}, {}),
        (4, {"metadata": {"nvidia.com/enable-grove": "false"}, "nodes": 2}, {"Decode": 1}),
        (2, {"nodes": 2}, {"Prefill": 1, "Decode": 1}),
    ],
)
def test_replicas_that_stop_first(replicas, written, stopped):
    assert plan_update(replicas, **written).room.replaced == stopped


@pytest.mark.parametrize("written", [{"pod": RECREATE}, {"metadata": GROVE}], ids=["recreate", "grove"])
def test_the_only_worker_stops_only_if_its_successor_gets_its_gpu(written):
    fitting = plan_update(1, **written)
    assert (fitting.room.check, fitting.hold) == (RoomCheck.CLEAR, None)
    misspelt = plan_update(1, selector={UNMATCHED_LABEL: "true"}, **written)
    assert misspelt.gate_to_open is None
    assert "no node matches" in misspelt.closed
