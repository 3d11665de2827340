"""Validation of a DynamoGraphDeployment: which specs are refused, at which path, and which only warn."""

import pytest

from gitops_rollout.api.json_values import Json, Object, mapping
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    annotated,
    checked,
    component,
    frontend,
    gpu_pod,
    graph,
    refused,
    service,
    warned,
)
from tests.workloads.dynamograph.role_manifests import OVERRIDE
from tests.workloads.modelserving.manifests import pod

FIRST_COMPONENT = "spec.components[0]"
SERVICE = "spec.services.decode"
MAIN = f"{FIRST_COMPONENT}.podTemplate.spec.containers[0]"
EPP: Object = {"config": {"plugins": [], "schedulingProfiles": []}}
ONE_GPU: Object = {"limits": {"gpu": "1"}}
POLICY = "spec.experimental.kvTransferPolicy"
EPP_CONFIG = f"{FIRST_COMPONENT}.eppConfig.config"
TOPOLOGY = "spec.topologyConstraint"
GPU = f"{SERVICE}.resources.limits.gpu"
MOUNT = f"{SERVICE}.volumeMounts[0].mountPoint"
GMS = f"{FIRST_COMPONENT}.experimental.gpuMemoryService"


def epp(name: str = "picker", **fields: Json) -> Object:
    return component(name, "epp", **{"eppConfig": EPP, **fields})


def experimental_worker(**features: Json) -> Object:
    """Build a worker with one GPU and these experimental features."""
    return component(podTemplate=gpu_pod(1), experimental={**features})


def with_kv_transfer_policy(**fields: Json) -> Object:
    return graph(experimental={"kvTransferPolicy": {"domain": "rack", **fields}})


def with_restart(**fields: Json) -> Object:
    return graph(restart={"id": "1", **fields})


def with_main_container(image: str = "engine:1.4.0", **fields: Json) -> Object:
    return graph(component(podTemplate=pod(image, **fields)))


def labelled(key: str, value: str) -> Object:
    return component(podTemplate={**pod("engine:1.4.0"), "metadata": {"labels": {key: value}}})


REFUSALS: list[tuple[Object, str, str]] = [
    ({**graph(), "metadata": {"generateName": "chat-"}}, "metadata.name", "REQUIRED"),
    ({**graph(), "metadata": {"name": "Chat"}}, "metadata.name", "NAME"),
    ({**graph(), "metadata": {"name": "c", "namespace": "a_b"}}, "metadata.namespace", "NAME"),
    ({**graph(), "metadata": {"name": "c", "labels": {"a": "b c"}}}, "metadata.labels[a]", "LABEL"),
    ({**graph(), "apiVersion": "nvidia.com/v2"}, "apiVersion", "KIND"),
    (alpha_graph({}), "spec.services", "REQUIRED"),
    (graph(*[component(f"c{i}") for i in range(26)]), "spec.components", "RANGE"),
    (graph(component("")), f"{FIRST_COMPONENT}.name", "REQUIRED"),
    (graph(component("a_b")), f"{FIRST_COMPONENT}.name", "NAME"),
    (graph(component("-a")), f"{FIRST_COMPONENT}.name", "NAME"),
    (alpha_graph({"a b": service()}), "spec.services.a b", "NAME"),
    (graph(component(type_="router")), f"{FIRST_COMPONENT}.type", "ENUM"),
    (graph(epp(), epp("other")), "spec.components[1].type", "DUPLICATE_TYPE"),
    (graph(component(replicas=-1)), f"{FIRST_COMPONENT}.replicas", "RANGE"),
    (graph(component(replicas="2")), f"{FIRST_COMPONENT}.replicas", "TYPE"),
    (graph(component(minAvailable=0)), f"{FIRST_COMPONENT}.minAvailable", "RANGE"),
    (graph(component(minAvailable=3, replicas=2)), f"{FIRST_COMPONENT}.minAvailable", "RANGE"),
    (graph(component(multinode={"nodeCount": 1})), f"{FIRST_COMPONENT}.multinode.nodeCount", "RANGE"),
    (graph(component(eppConfig=EPP)), f"{FIRST_COMPONENT}.eppConfig", "STRATEGY"),
    (graph(epp(eppConfig=None)), f"{FIRST_COMPONENT}.eppConfig", "REQUIRED"),
    (graph(epp(eppConfig={})), f"{FIRST_COMPONENT}.eppConfig", "REQUIRED"),
    (graph(epp(eppConfig={"config": {"plugins": []}})), f"{EPP_CONFIG}.schedulingProfiles", "REQUIRED"),
    (
        graph(epp(eppConfig={"configMapRef": {"key": "k"}})),
        f"{FIRST_COMPONENT}.eppConfig.configMapRef.name",
        "REQUIRED",
    ),
    (graph(epp(replicas=2)), f"{FIRST_COMPONENT}.replicas", "RANGE"),
    (graph(epp(multinode={"nodeCount": 2})), f"{FIRST_COMPONENT}.multinode", "STRATEGY"),
    (graph(component(modelRef={"name": ""})), f"{FIRST_COMPONENT}.modelRef.name", "REQUIRED"),
    (graph(component(compilationCache={})), f"{FIRST_COMPONENT}.compilationCache.pvcName", "REQUIRED"),
    (graph(component(frontendSidecar="ghost")), f"{FIRST_COMPONENT}.frontendSidecar", "REQUIRED"),
    (graph(component(runtimeVersionOverride="1.4")), f"{FIRST_COMPONENT}.runtimeVersionOverride", "RANGE"),
    (graph(component(sharedMemorySize="-1Gi")), f"{FIRST_COMPONENT}.sharedMemorySize", "RANGE"),
    (
        graph(component(providerOverride={"value": {}})),
        f"{FIRST_COMPONENT}.providerOverride.apiVersion",
        "REQUIRED",
    ),
    (graph(component(podTemplate={})), f"{FIRST_COMPONENT}.podTemplate.spec.containers", "REQUIRED"),
    (with_main_container(""), f"{MAIN}.image", "REQUIRED"),
    (with_main_container("engine: 1"), f"{MAIN}.image", "IMAGE"),
    (with_main_container(args=[True]), f"{MAIN}.args[0]", "TYPE"),
    (with_main_container(ports=[{"containerPort": 0}]), f"{MAIN}.ports[0].containerPort", "PORT"),
    (
        with_main_container(readinessProbe={"httpGet": {"port": "80"}}),
        f"{MAIN}.readinessProbe.httpGet.port",
        "PORT",
    ),
    (graph(labelled("app", "a b")), f"{FIRST_COMPONENT}.podTemplate.metadata.labels[app]", "LABEL"),
    (
        graph(labelled("gitops-rollout.io/r", "x")),
        f"{FIRST_COMPONENT}.podTemplate.metadata.labels[gitops-rollout.io/r]",
        "RESERVED_KEY",
    ),
    (graph(labels={"gitops-rollout.io/r": "x"}), "spec.labels[gitops-rollout.io/r]", "RESERVED_KEY"),
    (graph(backendFramework="torch"), "spec.backendFramework", "ENUM"),
    (graph(restart={}), "spec.restart.id", "REQUIRED"),
    (with_restart(strategy={"type": "Any"}), "spec.restart.strategy.type", "ENUM"),
    (with_restart(strategy={"order": ["router"]}), "spec.restart.strategy.order", "REQUIRED"),
    (
        with_restart(strategy={"order": ["router", "decode", "ghost"]}),
        "spec.restart.strategy.order[2]",
        "UNKNOWN_COMPONENT",
    ),
    (
        with_restart(strategy={"type": "Parallel", "order": ["router", "decode"]}),
        "spec.restart.strategy.order",
        "STRATEGY",
    ),
    (graph(component(topologyConstraint={"packDomain": "rack"})), "spec.topologyConstraint", "REQUIRED"),
    (graph(topologyConstraint={"clusterTopologyName": "t"}), f"{TOPOLOGY}.packDomain", "REQUIRED"),
    (
        alpha_graph(topologyConstraint={"packDomain": "rack"}),
        "spec.topologyConstraint.topologyProfile",
        "REQUIRED",
    ),
    (with_kv_transfer_policy(), POLICY, "REQUIRED"),
    (with_kv_transfer_policy(labelKey="rack", clusterTopologyName="t"), POLICY, "REQUIRED"),
    (
        with_kv_transfer_policy(labelKey="rack", enforcement="preferred"),
        f"{POLICY}.preferredWeight",
        "STRATEGY",
    ),
    (
        with_kv_transfer_policy(labelKey="rack", enforcement="preferred", preferredWeight=2),
        f"{POLICY}.preferredWeight",
        "RANGE",
    ),
    (graph(experimental_worker(gpuMemoryService={"mode": "intraPod"})), f"{GMS}.mode", "ENUM"),
    (graph(experimental_worker(gpuMemoryService={"mode": "InterPod"})), f"{GMS}.mode", "STRATEGY"),
    (graph(component(experimental={"gpuMemoryService": {}})), GMS, "REQUIRED"),
    (graph(frontend(podTemplate=gpu_pod(1), experimental={"gpuMemoryService": {}})), GMS, "STRATEGY"),
    (
        graph(experimental_worker(gpuMemoryService={"extraClientContainers": ["ghost"]})),
        f"{GMS}.extraClientContainers[0]",
        "REQUIRED",
    ),
    (
        graph(experimental_worker(checkpoint={})),
        f"{FIRST_COMPONENT}.experimental.checkpoint.enabled",
        "REQUIRED",
    ),
    (
        graph(experimental_worker(checkpoint={"enabled": True, "checkpointRef": "c", "job": {}})),
        f"{FIRST_COMPONENT}.experimental.checkpoint.job",
        "STRATEGY",
    ),
    (
        annotated(graph(), grove_update_strategy="Now"),
        "metadata.annotations[nvidia.com/grove-update-strategy]",
        "ENUM",
    ),
    (alpha_graph({"decode": service(sharedMemory={})}), f"{SERVICE}.sharedMemory.size", "REQUIRED"),
    (alpha_graph({"decode": service(volumeMounts=[{"name": "m"}])}), MOUNT, "REQUIRED"),
    (alpha_graph({"decode": service(ingress={"enabled": True})}), f"{SERVICE}.ingress.host", "REQUIRED"),
    (alpha_graph({"decode": service(resources={"limits": {"gpu": 1}})}), GPU, "TYPE"),
    (alpha_graph({"decode": service(resources={"limits": {"gpu": "x"}})}), GPU, "TYPE"),
    (alpha_graph({"decode": service(image="")}), f"{SERVICE}.extraPodSpec.mainContainer.image", "REQUIRED"),
    (alpha_graph({"decode": {}}), f"{SERVICE}.extraPodSpec.mainContainer", "REQUIRED"),
    (alpha_graph({"decode": service(frontendSidecar={})}), f"{SERVICE}.frontendSidecar.image", "REQUIRED"),
    (
        alpha_graph({"decode": service(readinessProbe={"httpGet": {"port": 0}})}),
        f"{SERVICE}.readinessProbe.httpGet.port",
        "PORT",
    ),
    (
        alpha_graph(
            {"decode": service(gpuMemoryService={"enabled": True, "mode": "IntraPod"}, resources=ONE_GPU)}
        ),
        f"{SERVICE}.gpuMemoryService.mode",
        "ENUM",
    ),
    (alpha_graph(pvcs=[{}]), "spec.pvcs[0].name", "REQUIRED"),
    (
        graph(frontend(compilationCache={"pvcName": "cache"})),
        f"{FIRST_COMPONENT}.compilationCache.mountPath",
        "REQUIRED",
    ),
    (
        alpha_graph(pvcs=[{"name": "m", "create": True, "size": "1Gi", "storageClass": "fast"}]),
        "spec.pvcs[0].volumeAccessMode",
        "REQUIRED",
    ),
]


@pytest.mark.parametrize(("value", "path", "code"), REFUSALS, ids=[f"{r[1]}:{r[2]}" for r in REFUSALS])
def test_spec_invalid_for_the_operator_is_refused_with_its_path(value: Object, path: str, code: str) -> None:
    assert refused(value) == [(path, code)]


@pytest.mark.parametrize(
    "value",
    [
        graph(component("local-router", None)),
        graph(component("epp", "epp", podTemplate=pod("picker:1.5.0"))),
        graph(component(multinode={}, replicas=0, minAvailable=3)),
        graph(experimental_worker(gpuMemoryService={"extraClientContainers": ["main"]})),
        graph(component(sharedMemorySize="0")),
        with_restart(strategy={"order": ["decode", "router"]}),
        with_kv_transfer_policy(labelKey="rack", enforcement="preferred", preferredWeight=0.5),
        alpha_graph({"decode": service("main")}),
        alpha_graph({"decode": service(volumeMounts=[{"name": "m", "useAsCompilationCache": True}])}),
        alpha_graph({"decode": service(sharedMemory={"disabled": True})}),
        {**graph(), "metadata": {"name": "qwen-0.6b"}},
    ],
)
def test_spec_valid_for_the_operator_is_accepted(value: Object) -> None:
    assert accepted(value)


WARNINGS: list[tuple[Object, list[tuple[str, str]]]] = [
    (alpha_graph(envs=[{"name": "A"}, {"name": "A"}]), [("spec.envs[1]", "DUPLICATE_ENV")]),
    (
        graph(env=[{"name": "A"}, {"name": "A"}]),
        [("spec.env[1].name", "DUPLICATE_ENTRY"), ("spec.env[1]", "DUPLICATE_ENV")],
    ),
    (
        alpha_graph({"decode": service(envs=[{"name": "A"}, {"name": "A"}])}),
        [(f"{SERVICE}.envs[1]", "DUPLICATE_ENV")],
    ),
    (
        with_main_container("engine:latest"),
        [(f"{FIRST_COMPONENT}.runtimeVersionOverride", "RUNTIME_VERSION")],
    ),
    (graph(epp(podTemplate=pod("e:1.5.0"))), [(f"{FIRST_COMPONENT}.eppConfig", "RUNTIME_VERSION")]),
    (with_restart(), [("spec.restart", "RESTART_ON_CREATE")]),
    (graph(priorityClassName="high"), [("spec.priorityClassName", "GROVE_ONLY")]),
    (
        graph(providerOverride=OVERRIDE | {"value": {"spec": {"template": OVERRIDE["value"]}}}),
        [("spec.providerOverride", "GROVE_ONLY")],
    ),
    (alpha_graph({"decode": service(dynamoNamespace="x")}), [(f"{SERVICE}.dynamoNamespace", "NO_EFFECT")]),
    ({**graph(), "metadata": {"name": "c", "finalizers": ["x"]}}, [("metadata.finalizers", "NOT_PUBLISHED")]),
    (graph(), []),
    (alpha_graph(), []),
]


@pytest.mark.parametrize(("value", "warnings"), WARNINGS)
def test_accepted_spec_gets_the_expected_warnings(value: Object, warnings: list[tuple[str, str]]) -> None:
    assert warned(value) == warnings


def test_all_problems_are_reported_at_once() -> None:
    value = graph(component("a_b", replicas="4"), component("A", "x"), component("a"), backendFramework="y")
    assert {code for _, code in refused(value)} == {"NAME", "TYPE", "ENUM", "DUPLICATE_NAME"}


@pytest.mark.parametrize(
    "value",
    [
        {},
        {"spec": []},
        {"spec": {"components": "x"}},
        {"metadata": 7, "spec": None},
        alpha_graph({"decode": None}),
        {**alpha_graph(), "spec": {"services": [1]}},
        graph("x"),  # type: ignore[arg-type]
    ],
)
def test_malformed_document_is_refused_without_crashing(value: Object) -> None:
    assert checked(value).problems


def test_a_document_without_namespace_is_in_the_default_one() -> None:
    spec = accepted({**graph(), "metadata": {"name": "chat"}})
    assert (spec.key.namespace, spec.key.kind, spec.key.name) == (
        "default",
        "DynamoGraphDeployment",
        "chat",
    )


def test_api_version_belongs_to_the_revision_text_not_the_controls() -> None:
    assert accepted(alpha_graph()).controls == accepted(graph(component(type_="worker"))).controls
    assert mapping(accepted(alpha_graph()).text)["apiVersion"] == "nvidia.com/v1alpha1"
