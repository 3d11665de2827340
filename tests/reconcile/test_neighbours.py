"""A pass withdraws a waiting canary for a workload at rest, although it has planned neither of them."""

from copy import deepcopy

import pytest
import yaml

from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.report.room_wait import find_room_wait
from tests.reconcile.support.cached_passes import chat_of, converge, copy_of, poll
from tests.reconcile.support.deployments import deployment, dump, list_pods
from tests.reconcile.support.observed import ObservedWorld
from tests.reconcile.support.services import SERVING, model_serving, rollout

GPU = "nvidia.com/gpu"
FULL = {
    "type": "PodScheduled",
    "status": "False",
    "reason": "Unschedulable",
    "message": f"1 Insufficient {GPU}",
}


def chat(image):
    value = yaml.safe_load(model_serving(image, replicas=2))
    (container,) = value["spec"]["template"]["roles"][0]["entryTemplate"]["spec"]["containers"]
    container["resources"] = {"limits": {GPU: 1}}
    return {"specs/chat.yaml": dump(value)}


def place_pods(world):
    """Put all of chat's pods on one node, which they fill."""
    for (plural, name), pod in deepcopy(world.cluster.objects).items():
        if plural == "pods" and "chat" in name:
            pod["metadata"].setdefault("creationTimestamp", format_timestamp(world.now))
            pod["spec"]["nodeName"] = "gpu"
            pod["spec"]["containers"][0]["resources"] = {"limits": {GPU: 1}}
            world.cluster.write("pods", pod)
    world.cluster.write("nodes", {"metadata": {"name": "gpu"}, "status": {"allocatable": {GPU: "3"}}})


def add_pending_pod(world, name="resting", gpus=1, **spec):
    (pod,) = list_pods(deployment(name=name, resources={"limits": {GPU: gpus}}))
    pod["metadata"]["creationTimestamp"] = format_timestamp(world.now)
    pod["spec"] |= spec
    world.cluster.write("pods", pod | {"status": {"phase": "Pending", "conditions": [FULL]}})
    world.later(minutes=2)


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    world = ObservedWorld(tmp_path_factory.mktemp("neighbours"))
    files = {
        "specs/policy.yaml": rollout(SERVING, None, proof="Cluster", capacity={"keepStable": True}),
        "specs/resting.yaml": dump(deployment(name="resting")),
        "specs/resting-policy.yaml": rollout("Deployment", None, ["100%"]).replace("chat", "resting"),
    }
    world.commit(files | chat("engine:1"))
    world.poll()
    world.commit(chat("engine:2"))
    converge(world)
    world.merge()
    converge(world)
    place_pods(world)
    world.later(minutes=10)
    converge(world)
    return world


@pytest.fixture
def world(original, tmp_path):
    return copy_of(original, tmp_path)


def test_a_waiting_canary_gives_way_and_names_the_neighbour(world):
    assert poll(world)[1] == set()
    add_pending_pod(world)
    report, planned = poll(world)
    state = chat_of(report).state
    assert (planned, state.is_postponed, state.rejected) == ({"chat"}, True, None)
    assert find_room_wait(chat_of(report)).message == "its pods made room for deploy/resting -n serving"


@pytest.mark.slow
@pytest.mark.parametrize(
    "pods",
    [
        pytest.param([{"name": "unmanaged"}], id="another team's pod"),
        pytest.param([{"gpus": 2}], id="too large"),
        pytest.param([{"nodeSelector": {"gpu": "other"}}], id="other nodes"),
        pytest.param([{"name": "unmanaged"}, {}], id="an outsider is ahead"),
    ],
)
def test_a_canary_stays_if_its_gpu_would_help_no_neighbour(world, pods):
    for pod in pods:
        add_pending_pod(world, **pod)
    assert not chat_of(world.poll()).state.is_postponed
