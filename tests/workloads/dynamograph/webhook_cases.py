"""Graphs that the webhook refuses or accepts, as read in the operator's source.

`REFUSED` also has the minor number of the first release that refuses each.
"""

from gitops_rollout.api.json_values import with_at
from tests.workloads.dynamograph.manifests import alpha_graph, annotated, component, frontend, graph, service
from tests.workloads.dynamograph.role_manifests import OVERRIDE, by_role, lpx, role, shared, with_sidecar
from tests.workloads.modelserving.manifests import pod

IMAGE = "engine:1.8.0"
GPU = {"limits": {"nvidia.com/gpu": 1}}
RETUNE = {"enabled": True, "traceStorage": {"claimName": "traces"}}
CHECKPOINT = {"enabled": True, "startupPolicy": "WaitForCheckpoint"}
ELASTIC = ["--enable-elastic-ep", "-dpb=ray"]
LOG = {"name": "LOG", "value": "info"}


def worker(engine="vllm", name="decode", **fields):
    template = pod(IMAGE, command=["sh", "-c"], args=[f"cd /; python3 -m dynamo.{engine}"], resources=GPU)
    return component(name, podTemplate=template, replicas=2, **fields)


def override(**value):
    return OVERRIDE | {"value": value}


def with_failover(engine, checkpoint=CHECKPOINT):
    features = {"gpuMemoryService": {}, "failover": {}, "checkpoint": checkpoint}
    return annotated(graph(worker(engine, experimental=features)), dynamo_kube_discovery_mode="container")


def with_agent(**fields):
    agent = {"spec": pod(IMAGE)["spec"] | fields}
    return graph(lpx(roles=[role("conductor"), role("agent", agent)]))


def with_budget(strategy, budget, **value):
    part = worker(providerOverride=override(rollingUpdate={"maxUnavailable": budget}, **value))
    return annotated(graph(part), grove_update_strategy=strategy)


DRAFT = lpx(name="draft", roles=[role("agent")])
REFUSED = {
    "unversioned tag": (4, graph(frontend(podTemplate=pod("engine:latest")))),
    "tag that is no semantic version": (4, graph(frontend(podTemplate=pod("engine:1.8.0.post1")))),
    "frontend's checkpoint": (5, graph(frontend(experimental={"checkpoint": CHECKPOINT}))),
    "picker's obsolete config": (
        5,
        graph(
            component(
                "epp", "epp", podTemplate=pod(IMAGE), eppConfig={"configMapRef": {"name": "a", "key": "b"}}
            )
        ),
    ),
    "elastic without command": (
        5,
        graph(component(podTemplate=pod(IMAGE, args=ELASTIC)), backendFramework="vllm"),
    ),
    "override of another API": (5, graph(worker(providerOverride=OVERRIDE | {"apiVersion": "v1"}))),
    "override of another type": (5, graph(worker(providerOverride=OVERRIDE | {"target": "PodCliqueSet"}))),
    "override of the replicas": (5, graph(worker(providerOverride=override(spec={"replicas": 3})))),
    "empty override": (5, graph(worker(providerOverride=override()))),
    "minimum in the wrong place": (5, graph(worker(providerOverride=override(minAvailable=2)))),
    "both kinds of topology": (
        5,
        graph(
            worker(providerOverride=OVERRIDE),
            topologyConstraint={"clusterTopologyName": "a", "packDomain": "rack"},
        ),
    ),
    "checkpoint with inter-pod memory": (
        5,
        graph(
            worker(experimental={"checkpoint": CHECKPOINT, "gpuMemoryService": {"mode": "InterPod"}}),
            backendFramework="vllm",
        ),
    ),
    "checkpoint failover of TensorRT-LLM": (6, with_failover("trtllm")),
    "checkpoint failover without waiting": (6, with_failover("vllm", {"enabled": True})),
    "checkpoint beside the sidecar": (
        6,
        graph(component(podTemplate=with_sidecar(pod(IMAGE)), experimental={"checkpoint": CHECKPOINT})),
    ),
    "variable twice": (8, graph(env=[LOG, LOG])),
    "other engine than declared": (8, graph(worker("sglang"), backendFramework="vllm")),
    "two engines": (8, graph(worker(), worker("sglang", "other"))),
    "cache without path": (8, graph(worker("sglang", compilationCache={"pvcName": "cache"}))),
    "group restart on one node": (8, annotated(graph(), grove_recreate_group_on_pod_restart="true")),
    "group restart misspelt": (8, annotated(graph(shared()), grove_recreate_group_on_pod_restart="True")),
}
ALWAYS_REFUSED = {
    "both kinds of minimum": graph(
        frontend(minAvailable=1), worker(providerOverride=override(spec={"minAvailable": 2}))
    ),
    "minimum of zero": graph(worker(providerOverride=override(spec={"minAvailable": 0}))),
    "budget under OnDelete": with_budget("OnDelete", 2),
    "budget below the minimum": with_budget("Coherent", 1, spec={"minAvailable": 2}),
    "role's budget": graph(
        shared(
            roles=[
                {"name": "leader", "providerOverride": override(rollingUpdate={"maxUnavailable": 1})},
                {"name": "worker"},
            ]
        )
    ),
    "sidecar only in the worker role": graph(by_role(worker=with_sidecar(pod(IMAGE)))),
    "old planner beside role templates": graph(by_role(), component("planner", "planner")),
    "retune of a frontend": graph(frontend(retune={"enabled": False})),
    "retune without claim": graph(frontend(), component("planner", "planner", retune={"enabled": True})),
    "retune without frontend": graph(component("planner", "planner", retune=RETUNE)),
    "LPX at zero": graph(lpx(replicas=0)),
    "LPX agent's node selector": with_agent(nodeSelector={"a": "b"}),
    "LPX agent's scheduler": with_agent(schedulerName="volcano"),
    "LPX with sequential restart": graph(lpx(), restart={"id": "1"}),
    "LPX target of a draft scaled": graph(lpx(replicas=2), DRAFT),
    "LPX draft with a model": graph(lpx(), DRAFT | {"modelRef": {"name": "chat"}}),
}
ACCEPTED = {
    "override of an unversioned tag": graph(
        frontend(podTemplate=pod("a:latest"), runtimeVersionOverride="1.8.0")
    ),
    "unversioned tag of an untyped component": graph(component(type_=None, podTemplate=pod("a:latest"))),
    "tag that Flux substitutes": graph(frontend(podTemplate=pod("engine:${VERSION}"))),
    "pre-release tag": graph(frontend(podTemplate=pod("engine:V1.8.0-cuda13.1"))),
    "variable twice in v1alpha1": alpha_graph({"decode": service()}, envs=[LOG, LOG]),
    "cache of vLLM": graph(worker(compilationCache={"pvcName": "cache"})),
    "cache of an inherited vLLM": graph(
        component(compilationCache={"pvcName": "cache"}), backendFramework="vllm"
    ),
    "engine named in another command": graph(
        with_at(
            worker(),
            ("podTemplate", "spec", "containers", 0, "args"),
            ["python -m pip list; echo dynamo.sglang"],
        ),
        backendFramework="vllm",
    ),
    "group restart": annotated(graph(shared()), grove_recreate_group_on_pod_restart="true"),
    "disabled checkpoint of a frontend": graph(frontend(experimental={"checkpoint": {"enabled": False}})),
    "checkpoint failover": with_failover("sglang"),
    "budget of the minimum": with_budget("Coherent", 2, spec={"minAvailable": 2}),
    "minimum of a group": graph(shared(providerOverride=override(minAvailable=2))),
    "speculative pair": graph(lpx(), DRAFT | {"replicas": 8}),
    "two LPX engines": graph(lpx(replicas=2), lpx(name="other")),
}
