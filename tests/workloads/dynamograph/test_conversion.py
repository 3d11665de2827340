"""Conversion from v1alpha1 to v1beta1, including precedence where two fields set the same thing."""

import pytest

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.dynamograph.conversion import (
    main_container,
    service_to_component,
    to_container_resources,
)
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH as KIND
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    component,
    gpu_pod,
    graph,
    service,
    update,
)


def merged_main_container(main: Object, **dedicated: Json) -> Object:
    """Convert a service that sets values both in `mainContainer` and in its dedicated fields."""
    return main_container({**dedicated, "extraPodSpec": {"mainContainer": main}})


@pytest.mark.parametrize(
    ("written", "kind", "sub"),
    [
        ({"componentType": "worker", "subComponentType": "prefill"}, "prefill", None),
        ({"componentType": "worker", "subComponentType": "decode"}, "decode", None),
        ({"componentType": "worker", "subComponentType": "encode"}, "worker", "encode"),
        ({"componentType": "prefill", "subComponentType": "prefill"}, "prefill", "prefill"),
        ({"componentType": "main"}, "main", None),
        ({}, None, None),
    ],
)
def test_prefill_and_decode_subtypes_become_component_types(
    written: Object, kind: str | None, sub: str | None
) -> None:
    converted = service_to_component("x", written)
    assert (converted.get("type"), converted.get("subComponentType")) == (kind, sub)


def test_the_key_of_a_service_is_its_name() -> None:
    assert service_to_component("decode", {"serviceName": "other"})["name"] == "decode"


def test_main_container_is_named_main_and_comes_first() -> None:
    extra: Object = {"mainContainer": {"name": "x"}, "containers": [{"name": "a"}, {"name": "main"}]}
    template = service_to_component("x", {"extraPodSpec": extra, "frontendSidecar": {"image": "r"}})[
        "podTemplate"
    ]
    assert template == {
        "spec": {"containers": [{"name": "main"}, {"name": "a"}, {"name": "sidecar-frontend", "image": "r"}]}
    }


def test_env_lists_are_merged_and_the_main_container_wins() -> None:
    container = merged_main_container(
        {"env": [{"name": "B", "value": "2"}, {"name": "C"}]},
        envs=[{"name": "B", "value": "1"}, {"name": "A"}],
    )
    assert container["env"] == [{"name": "B", "value": "2"}, {"name": "A"}, {"name": "C"}]


def test_mounts_are_concatenated_with_the_main_containers_first() -> None:
    container = merged_main_container(
        {"volumeMounts": [{"name": "b", "mountPath": "/b"}]}, volumeMounts=[{"name": "a", "mountPoint": "/a"}]
    )
    assert container["volumeMounts"] == [{"name": "b", "mountPath": "/b"}, {"name": "a", "mountPath": "/a"}]


def test_env_from_secret_follows_env_from_of_the_main_container() -> None:
    own = [{"configMapRef": {"name": "c"}}]
    assert merged_main_container({"envFrom": own}, envFromSecret="s")["envFrom"] == [
        *own,
        {"secretRef": {"name": "s"}},
    ]
    assert merged_main_container({"envFrom": []}, envFromSecret="s")["envFrom"] == [
        {"secretRef": {"name": "s"}}
    ]


def test_resources_and_probes_are_merged_by_field() -> None:
    container = merged_main_container(
        {
            "resources": {"limits": {"cpu": 0, "memory": "2Gi"}},
            "readinessProbe": {"periodSeconds": 5, "timeoutSeconds": 0},
        },
        resources={"limits": {"cpu": "1", "gpu": "2"}},
        readinessProbe={"periodSeconds": 9, "timeoutSeconds": 3},
    )
    assert container["resources"] == {"limits": {"cpu": 0, "memory": "2Gi", "nvidia.com/gpu": "2"}}
    assert container["readinessProbe"] == {"periodSeconds": 5, "timeoutSeconds": 3}


def test_gpu_type_becomes_the_resource_name() -> None:
    item: Object = {"gpu": "1", "gpuType": "gpu.intel.com/xe", "custom": {"example.com/nic": "2"}}
    assert to_container_resources({"requests": item}) == {
        "requests": {"gpu.intel.com/xe": "1", "example.com/nic": "2"}
    }


def test_first_compilation_cache_is_used_and_stays_mounted() -> None:
    mounts: Json = [
        {"name": name, "mountPoint": f"/{name}", "useAsCompilationCache": name != "a"} for name in "abc"
    ]
    converted = service_to_component("x", {"volumeMounts": mounts})
    assert converted["compilationCache"] == {"pvcName": "b", "mountPath": "/b"}
    assert len(main_container({"volumeMounts": mounts})["volumeMounts"]) == 3  # type: ignore[arg-type]


def test_features_are_absent_until_they_are_enabled() -> None:
    off: Object = {"gpuMemoryService": {"enabled": False}, "failover": {"enabled": False, "mode": "interPod"}}
    assert "experimental" not in service_to_component("x", off)
    on = service_to_component("x", {"gpuMemoryService": {"enabled": True, "mode": "interPod"}})
    assert on["experimental"] == {"gpuMemoryService": {"mode": "InterPod"}}


def test_shared_memory_that_is_disabled_has_no_size() -> None:
    off = alpha_graph({"decode": service(sharedMemory={"disabled": True, "size": "1Gi"})})
    zero = graph(component(type_="worker", sharedMemorySize="0"))
    assert canonical_bytes(KIND.canonical(accepted(off).text)) == canonical_bytes(
        KIND.canonical(accepted(zero).text)
    )


def test_omitted_fields_equal_the_operators_defaults() -> None:
    explicit = component(sharedMemorySize="8Gi", podTemplate=gpu_pod(1), multinode={"nodeCount": 2})
    implicit = component(podTemplate=gpu_pod(1), multinode={})
    assert update(graph(explicit), graph(implicit)).changes == ()
