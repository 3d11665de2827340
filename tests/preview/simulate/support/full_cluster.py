"""Routed workloads with one GPU per worker, on a cluster with few spare GPUs."""

import json
from datetime import timedelta

import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.planner.state.inputs import Command
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.judge.runs import prepare_simulation
from tests.preview.simulate.support.graph_runs import CLUSTER, NEW_GRAPH, beta
from tests.preview.simulate.support.policies import PARALLEL_ROUTED
from tests.preview.simulate.support.runs import workload
from tests.reconcile.support.deployments import deployment, dump

KINDS = ("serving", "graph")
NO_SURGE = "{maxSurge: 0, maxUnavailable: 1}"
SURGE_ONE = "{maxSurge: 1}"
DOWNTIME = "{maxSurge: 0, maxUnavailable: 1, downtime: Accepted}"
KEEP_STABLE = "{keepStable: true}"
LOAD_TIME = timedelta(minutes=40)


def _manifest(kind, image, replicas):
    gpu = b"name: main, resources: {limits: {nvidia.com/gpu: 1}},"
    if kind == "serving":
        return workload(image, replicas).replace(b"name: main,", gpu)
    if kind == "deployment":
        return dump(deployment(f"engine:{image}", replicas=replicas)).encode()
    if kind == "multi-node":
        value = yaml.safe_load(_manifest("serving", image, replicas))
        for role in value["spec"]["template"]["roles"]:
            role |= {"workerReplicas": 1, "workerTemplate": role["entryTemplate"]}
        return json.dumps(value).encode()
    graph = beta(image, {"Frontend": 1, "Prefill": replicas, "Decode": replicas})
    return graph.replace(b"name: main,", gpu).replace(gpu, b"name: main,", 1)


def gpu_source(kind, capacity="", replicas=4, more_policy=CLUSTER, name="chat"):
    policy = (NEW_GRAPH if kind == "graph" else PARALLEL_ROUTED) + more_policy
    if capacity:
        policy += f"  capacity: {capacity}\n"
    manifests = {
        state: _manifest(kind, image, replicas).replace(b"chat", name.encode())
        for state, image in ((BEFORE, "a"), (AFTER, "b"))
    }
    files = {"policy.yaml": policy.replace("chat", name).encode()}
    return SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), files, Kthena.V1_0)


def prepare(source, spare_gpus, faults="none", seed=0):
    return prepare_simulation(source, Faults.parse(faults), seed, spare_gpus=spare_gpus, load_time=LOAD_TIME)


def play(simulation, abort_at=None):
    """Run to the end and return the snapshots since the change. Abort once the live weight is `abort_at`."""
    snapshots = []
    for snapshot in simulation.snapshots():
        if snapshots or snapshot.actor == "source":
            snapshots.append(snapshot)
        candidate = snapshot.state and snapshot.state.candidate
        share = snapshot.traffic_split.plain.get(candidate, 0)
        if abort_at is not None and candidate and share * 100 >= abort_at:
            assert simulation.actors._ordered(Command.ABORT)
            snapshots.append(simulation.world.step("command", "abort"))
            abort_at = None
    return snapshots


def assert_ends_on(simulation, revision):
    simulation.conclude()
    world = simulation.world
    assert not world.monitor.violations, [
        (found.invariant.id, found.description) for found in world.monitor.violations
    ]
    assert world.snapshot.state.stable == revision
    assert world.snapshot.are_pods_ready
