"""Workloads whose policies are drawn from all fields, so that features meet."""

import json
import re

import yaml

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from gitops_rollout.workloads.values import without
from tests.preview.simulate.support.full_cluster import _manifest
from tests.preview.simulate.support.graph_runs import CONTRACT, MANAGED_ROUTERS, NEW_GRAPH
from tests.preview.simulate.support.policies import PARALLEL_ROUTED, ROUTED
from tests.reconcile.support.services import service

NOT_DRAWN = {
    "suspend": "the fault timed-suspends sets it in mid-rollout; from the start, nothing would happen",
}
_CAPACITIES = (
    {},
    {"keepStable": True},
    {"maxSurge": 1},
    {"maxSurge": 1, "maxUnavailable": 1},
    {"maxSurge": 0, "maxUnavailable": 1},
    {"maxSurge": 0, "maxUnavailable": 1},
    {"maxSurge": 0, "maxUnavailable": "50%"},
    {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"},
    {"maxSurge": 0, "maxUnavailable": 1, "downtime": "Accepted"},
)
_SHORT_NAMES = {"graph": "dgd", "deployment": "deploy"}
_GRAPH = yaml.safe_load(NEW_GRAPH + CONTRACT + MANAGED_ROUTERS)["spec"]
_IN_PLACE = yaml.safe_load(ROUTED)["spec"]
_PARALLEL = yaml.safe_load(PARALLEL_ROUTED)["spec"]


def draw_policy(rng, kind, load_minutes):
    """Return the fields of a RevisionRollout."""
    is_observed = rng.random() < 0.8
    is_parallel = rng.random() < 0.8 or kind == "deployment"
    policy = {"proof": "Cluster" if is_observed else "Manual"}

    def maybe(chance, name, *values):
        if rng.random() < chance:
            policy[name] = rng.choice(values)

    if is_parallel:
        policy |= {"strategy": "Parallel", "renamesGraph": "Accepted", "capacity": rng.choice(_CAPACITIES)}
        maybe(0.15, "retireDelay", "2m", "20m")
        if kind == "graph":
            policy |= {name: _GRAPH[name] for name in ("gateway", "releaseGroups")}
            maybe(0.2, "compatibility", _GRAPH["compatibility"])
            maybe(0.1 * is_observed, "routerPolicy", _GRAPH["routerPolicy"])
        elif kind == "deployment":
            maybe(0.9, "gateway", without(_PARALLEL["gateway"], ("component",)))
        else:
            maybe(0.7, "gateway", _PARALLEL["gateway"])
        maybe(0.5 * ("gateway" in policy and not is_observed), "cleanup", "Deadline")
    elif kind != "graph":
        maybe(0.2, "parking", True)
        maybe(0.2, "replicasFrom", "Cluster")
        if rng.random() < 0.5:
            policy |= {name: _IN_PLACE[name] for name in ("gateway", "adopt")}
    if is_parallel or kind != "graph":
        policy["steps"] = _draw_steps(rng, policy)
    maybe(0.5, "soak", "2m", "10m", "1h")
    maybe(0.6 * is_observed, "gate", "Once", "Automatic")
    maybe(0.6 * is_observed, "checks", _draw_checks(rng))
    maybe(0.2, "onNewRevision", "Wait")
    maybe(0.1, "windows", [{"cron": "0 */2 * * *", "tz": "UTC", "duration": rng.choice(("20m", "1h"))}])
    maybe(0.1, "deletion", "Keep", *["Automatic"] * is_observed)
    maybe(0.1, "failureThreshold", 2, 5)
    maybe(0.1, "revisionHistoryLimit", 3)
    maybe(0.1, "rollbackWindow", 1)
    timeouts = {
        "drain": rng.choice(("1m", "10m", "30m")),
        "rollback": rng.choice(("10m", "1h")),
        "progress": f"{load_minutes + rng.choice((15, 60))}m",
        "settle": rng.choice(("10s", "30s")),
    }
    maybe(0.4, "timeouts", timeouts)
    return policy


def with_service_route(policy, kind):
    """Return the policy with a Service in place of its gateway."""
    policy = without(policy, ("gateway", "routerPolicy", "compatibility", "releaseGroups"))
    if kind == "graph" and "maxSurge" in policy["capacity"]:
        policy["capacity"] = {}  # rounds behind a Service need a frontend for each worker
    steps = [without(step, ("traffic",)) for step in policy["steps"]]
    return policy | {"steps": steps, "route": "Service/chat-frontend" if kind == "graph" else "Service/chat"}


def _draw_steps(rng, policy):
    sizes = rng.choice(([], [1], ["50%"], [1, "50%"], ["25%", "75%"]))
    if "replicasFrom" in policy:
        sizes = [size for size in sizes if size != 1]
    steps = [{"name": f"step-{number}", "replicas": size} for number, size in enumerate([*sizes, "100%"])]
    if sizes and "gateway" in policy and rng.random() < 0.4:
        steps[0]["traffic"] = rng.choice(({"header": True}, {"weight": 10}))
    if rng.random() < 0.2:
        rng.choice(steps)["soak"] = "20m"
    if rng.random() < 0.1:
        rng.choice(steps)["gate"] = "Merge"
    if rng.random() < 0.1 and policy["proof"] == "Cluster":
        rng.choice(steps)["checks"] = _draw_checks(rng)
    return steps


def _draw_checks(rng):
    checks = [
        {"name": "errors", "query": "errors{{pods}}", "max": 1},
        {"name": "evaluation", "external": True},
        {"preset": "probe"},
    ]
    chosen = rng.sample(checks, rng.randint(1, 2))
    return [check | {"onFailure": rng.choice(("Hold", "Rollback"))} for check in chosen]


def sized_manifest(kind, image, replicas, gpus):
    return re.sub(rb'(nvidia.com/gpu"?: )1', rb"\g<1>%d" % gpus, _manifest(kind, image, replicas))


def build_source(name, kind, replicas, policy, *, gpus=(1, 1), new_replicas=None):
    """`gpus` are those of a pod before and after the commit."""
    manifests = {
        BEFORE: sized_manifest(kind, "a", replicas, gpus[0]).replace(b"chat", name.encode()),
        AFTER: sized_manifest(kind, "b", new_replicas or replicas, gpus[1]).replace(b"chat", name.encode()),
    }
    rollout = {
        "apiVersion": "gitops-rollout.io/v1alpha1",
        "kind": "RevisionRollout",
        "metadata": {"name": name, "namespace": "serving"},
        "spec": {"workload": f"{_SHORT_NAMES.get(kind, 'ms')}/{name}", **policy},
    }
    # Kthena v1.0 cannot hold the partition of a single object.
    kthena = Kthena.V1_0 if "strategy" in policy else Kthena.V1_1
    files = {"policy.yaml": json.dumps(rollout).replace("chat", name).encode()}
    if "route" in policy and kind != "graph":
        label = "app" if kind == "deployment" else "modelserving.volcano.sh/name"
        selector = {label: name} | ({"modelserving.volcano.sh/entry": "true"} if kind == "multi-node" else {})
        files["service.yaml"] = service(selector, name).encode()
    return SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), files, kthena)
