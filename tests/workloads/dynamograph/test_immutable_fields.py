"""Updates of a graph that the operator would reject, such as changes to immutable fields."""

import pytest

from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    component,
    frontend,
    gpu_pod,
    graph,
    service,
    update,
)

FIRST_COMPONENT = "spec.components[0]"
NODES: Object = {"nodeCount": 2}
EXPERIMENTAL = f"{FIRST_COMPONENT}.experimental"


def update_refusals(old: Object, new: Object) -> list[tuple[str, str]]:
    """Return the path and code of each refusal, and assert that the impact's verdict agrees."""
    before = accepted(old)
    problems = DYNAMO_GRAPH.check_update(before.text, before.controls, accepted(new))
    assert (update(old, new).verdict is Verdict.REJECT) is bool(problems)
    return [(problem.path, problem.code) for problem in problems]


def with_power_limit(watts: str | None = "350", gpus: int = 1, **fields: Json) -> Object:
    """Build a graph whose worker has a GPU power limit."""
    named: Object = {} if watts is None else {"dynamo.nvidia.com/gpu-power-limit": watts}
    template: Object = {**gpu_pod(gpus), "metadata": {"annotations": named}}
    return graph({**component(podTemplate=template), **fields})


def with_kv_transfer_policy(**fields: Json) -> Object:
    return graph(experimental={"kvTransferPolicy": {"domain": "rack", "labelKey": "rack", **fields}})


def with_failover(mode: str) -> Object:
    """Build a graph whose worker fails over within its pod or to another pod, depending on `mode`."""
    features: Object = {"gpuMemoryService": {"mode": mode}, "failover": {"mode": mode}}
    value = graph(component(podTemplate=gpu_pod(1), experimental=features), backendFramework="vllm")
    return annotated(value, dynamo_kube_discovery_mode="container")


ADAPTED = component(scalingAdapter={}, replicas=2)
TOPOLOGY: Object = {"clusterTopologyName": "t", "packDomain": "rack"}
LIMIT = f"{FIRST_COMPONENT}.podTemplate.metadata.annotations[dynamo.nvidia.com/gpu-power-limit]"
PROVIDER = "metadata.annotations[nvidia.com/workload-provider]"

REFUSALS: list[tuple[Object, Object, str, str]] = [
    (graph(), graph(component()), "spec.components", "COMPONENT_SET"),
    (graph(), graph(frontend(), component("Decode")), "spec.components", "COMPONENT_SET"),
    (alpha_graph(), alpha_graph({"decode": service(), "b": service()}), "spec.services", "COMPONENT_SET"),
    (graph(backendFramework="vllm"), graph(backendFramework="sglang"), "spec.backendFramework", "IMMUTABLE"),
    (graph(), graph(backendFramework="vllm"), "spec.backendFramework", "IMMUTABLE"),
    (graph(topologyConstraint=TOPOLOGY), graph(), "spec.topologyConstraint", "IMMUTABLE"),
    (
        graph(component(topologyConstraint={"packDomain": "rack"}), topologyConstraint=TOPOLOGY),
        graph(component(topologyConstraint={"packDomain": "host"}), topologyConstraint=TOPOLOGY),
        f"{FIRST_COMPONENT}.topologyConstraint",
        "IMMUTABLE",
    ),
    (with_kv_transfer_policy(), graph(), "spec.experimental.kvTransferPolicy", "IMMUTABLE"),
    (
        with_kv_transfer_policy(),
        with_kv_transfer_policy(domain="host"),
        "spec.experimental.kvTransferPolicy",
        "IMMUTABLE",
    ),
    (graph(component()), graph(component(multinode=NODES)), f"{FIRST_COMPONENT}.multinode", "IMMUTABLE"),
    (
        with_failover("IntraPod"),
        with_failover("InterPod"),
        f"{EXPERIMENTAL}.gpuMemoryService.mode",
        "IMMUTABLE",
    ),
    (
        graph(component()),
        graph(component(experimental={"grove": {"forceScalingGroup": True}})),
        f"{EXPERIMENTAL}.grove.forceScalingGroup",
        "IMMUTABLE",
    ),
    (
        graph(component(minAvailable=2, replicas=3)),
        graph(component(replicas=3)),
        f"{FIRST_COMPONENT}.minAvailable",
        "IMMUTABLE",
    ),
    (with_power_limit(), with_power_limit("400"), LIMIT, "IMMUTABLE"),
    (with_power_limit(), with_power_limit(None), LIMIT, "IMMUTABLE"),
    (with_power_limit(), with_power_limit(gpus=2), FIRST_COMPONENT, "IMMUTABLE"),
    (
        with_power_limit(multinode=NODES),
        with_power_limit(multinode={"nodeCount": 3}),
        FIRST_COMPONENT,
        "IMMUTABLE",
    ),
    (graph(), annotated(graph(), workload_provider="grove"), PROVIDER, "IMMUTABLE"),
    (
        graph(component(providerOverride={"apiVersion": "v1", "value": {"a": 1}})),
        graph(component(providerOverride={"apiVersion": "v2", "value": {"a": 1}})),
        f"{FIRST_COMPONENT}.providerOverride.apiVersion",
        "IMMUTABLE",
    ),
    (graph(ADAPTED), graph({**ADAPTED, "replicas": 3}), f"{FIRST_COMPONENT}.replicas", "SCALING_ADAPTER"),
    (graph(ADAPTED), graph(component()), f"{FIRST_COMPONENT}.replicas", "SCALING_ADAPTER"),
]


@pytest.mark.parametrize(("old", "new", "path", "code"), REFUSALS, ids=[f"{r[2]}:{r[3]}" for r in REFUSALS])
def test_update_forbidden_by_the_operator_is_refused(old: Object, new: Object, path: str, code: str) -> None:
    refusals = update_refusals(old, new)
    assert (path, code) in refusals
    assert {actual_code for _, actual_code in refusals} == {code}


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (with_kv_transfer_policy(), with_kv_transfer_policy(enforcement="required")),
        (graph(topologyConstraint=TOPOLOGY), graph(topologyConstraint={**TOPOLOGY})),
        (graph(component(multinode=NODES)), graph(component(multinode={"nodeCount": 3}))),
        (graph(component()), graph(component(type_="prefill"))),
        (graph(component()), graph(component(minAvailable=1))),
        (graph(component(minAvailable=1)), graph(component())),
        (graph(component(replicas=2)), graph(ADAPTED)),
        (with_power_limit(), with_power_limit(replicas=2)),
        (alpha_graph(), graph(component(type_="worker"))),
        (
            graph(component(experimental={"grove": {}})),
            graph(component(experimental={"grove": {"forceScalingGroup": False}})),
        ),
    ],
)
def test_update_allowed_by_the_operator_is_accepted(old: Object, new: Object) -> None:
    assert update_refusals(old, new) == []


def test_the_message_names_both_sets_of_components() -> None:
    (problem,) = update(graph(), graph(component())).rejections
    assert "decode, router -> decode" in problem.message


def test_refused_update_affects_no_component() -> None:
    assert update(graph(), graph(component())).components == ()
