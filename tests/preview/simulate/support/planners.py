"""A prefill/decode graph with a Dynamo planner, and by default one GPU for each worker."""

import json
from copy import deepcopy

import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.support.graph_runs import CLUSTER, beta

WORKERS = ("Prefill", "Decode")
POLICY = """\
apiVersion: gitops-rollout.io/v1alpha1
kind: RevisionRollout
metadata: {name: chat, namespace: serving}
spec:
  workload: DynamoGraphDeployment/chat
"""
PARALLEL = """\
  strategy: Parallel
  renames: Accepted
  gateway: {parentRefs: [{name: inference}], hostnames: [chat.example.com], backend: Service}
  steps:
  - {name: first, replicas: 25%, traffic: {weight: 25}, soak: 10m}
  - {name: half, replicas: 50%, traffic: {weight: 50}, soak: 10m}
  - {name: all, replicas: 100%, traffic: {weight: 100}, soak: 10m}
"""


def planned_graph(image, replicas, *, has_adapter=False, has_planner=True, arguments=(), gpus=1):
    graph = yaml.safe_load(beta(image, {"Frontend": 1, "Prefill": replicas, "Decode": replicas}))
    frontend, *workers = graph["spec"]["components"]
    for worker in workers:
        worker["podTemplate"]["spec"]["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": gpus}}
        if has_adapter:
            worker["scalingAdapter"] = {}
    if has_planner:
        planner = deepcopy(frontend) | {"name": "Planner", "type": "planner"}
        planner["podTemplate"]["spec"]["containers"][0]["args"] = list(arguments)
        graph["spec"]["components"].append(planner)
    return graph


def planned_source(
    replicas=4, policy=PARALLEL + CLUSTER, *, planners=(BEFORE, AFTER), gpus=(1, 1), **options
):
    graphs = {
        state: planned_graph(image, replicas, has_planner=state in planners, gpus=size, **options)
        for state, image, size in zip((BEFORE, AFTER), "ab", gpus, strict=True)
    }
    manifests = {state: json.dumps(graph).encode() for state, graph in graphs.items()}
    files = {"policy.yaml": (POLICY + policy).encode()}
    return SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), files, Kthena.V1_0)


def count_workers(snapshot, revision):
    """Return the ready replicas of a revision's scarcer worker."""
    counts = snapshot.serving_counts.get(revision, {})
    return min(counts[name].ready if name in counts else 0 for name in WORKERS)


def settle_at(simulation, load):
    """Publish the old spec, and let its scaler size it for another load."""
    list(simulation._calm())
    simulation.world.set_load(load)
    list(simulation._calm())


def run_until(simulation, condition):
    return next(snapshot for snapshot in simulation._calm() if condition(snapshot.state))
