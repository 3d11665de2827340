"""Validation refuses pod templates from which the API server would not create a pod, for both kinds."""

from collections.abc import Callable
from dataclasses import dataclass

import pytest
import yaml

from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING
from tests.shared import case
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph import manifests as dgd
from tests.workloads.modelserving import manifests as ms

IN_CONTAINER: list[tuple[str, Json, str, str]] = [
    ("image", "", "image", "REQUIRED"),
    ("imagePullPolicy", "Sometimes", "imagePullPolicy", "ENUM"),
    ("terminationMessagePolicy", "Log", "terminationMessagePolicy", "ENUM"),
    ("ports", [{"containerPort": 1, "protocol": "HTTP"}], "ports[0].protocol", "ENUM"),
    ("volumeMounts", [{"name": "gone", "mountPath": "/m"}], "volumeMounts[0].name", "VOLUME"),
    ("volumeDevices", [{"name": "gone", "devicePath": "/d"}], "volumeDevices[0].name", "VOLUME"),
    ("env", [{"name": "1=2", "value": "x"}], "env[0].name", "NAME"),
    ("env", [{"name": "Ä"}], "env[0].name", "NAME"),
    ("env", [{"name": "A", "valueFrom": {}}], "env[0].valueFrom", "STRATEGY"),
    ("envFrom", [{"prefix": "A_"}], "envFrom[0]", "STRATEGY"),
    (
        "env",
        [{"name": "A", "value": "x", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        "env[0].valueFrom",
        "STRATEGY",
    ),
    (
        "livenessProbe",
        {"exec": {"command": ["a"]}, "tcpSocket": {"port": 1}},
        "livenessProbe",
        "STRATEGY",
    ),
    (
        "readinessProbe",
        {"tcpSocket": {"port": 1}, "periodSeconds": -1},
        "readinessProbe.periodSeconds",
        "RANGE",
    ),
    (
        "livenessProbe",
        {"tcpSocket": {"port": 1}, "successThreshold": 2},
        "livenessProbe.successThreshold",
        "RANGE",
    ),
    ("resources", {"limits": {"memory": "-1Gi"}}, "resources.limits.memory", "RESOURCES"),
    ("resources", {"limits": {"gpu": 1}}, "resources.limits.gpu", "RESOURCES"),
    (
        "resources",
        {"requests": {"memory": "2Gi"}, "limits": {"memory": "1Gi"}},
        "resources.requests.memory",
        "RESOURCES",
    ),
    ("resources", {"limits": {"nvidia.com/gpu": "500m"}}, "resources.limits.nvidia.com/gpu", "RESOURCES"),
    ("resources", {"requests": {"nvidia.com/gpu": 1}}, "resources.requests.nvidia.com/gpu", "RESOURCES"),
    (
        "resources",
        {"requests": {"nvidia.com/gpu": 1}, "limits": {"nvidia.com/gpu": 2}},
        "resources.requests.nvidia.com/gpu",
        "RESOURCES",
    ),
    ("resources", {"claims": [{"name": "gpu"}]}, "resources.claims[0].name", "RESOURCES"),
]  # fmt: skip

IN_POD: list[tuple[str, Json, str, str]] = [
    ("restartPolicy", "Sometimes", "restartPolicy", "ENUM"),
    ("dnsPolicy", "None of them", "dnsPolicy", "ENUM"),
    ("terminationGracePeriodSeconds", -1, "terminationGracePeriodSeconds", "RANGE"),
    ("volumes", [{"name": "v", "emptyDir": {}, "hostPath": {"path": "/x"}}], "volumes[0]", "VOLUME"),
    ("volumes", [{"name": "V", "emptyDir": {}}], "volumes[0].name", "NAME"),
    ("tolerations", [{"key": "gpu", "effect": "Never"}], "tolerations[0].effect", "ENUM"),
    ("tolerations", [{"effect": "NoSchedule"}], "tolerations[0].operator", "ENUM"),
    ("ephemeralContainers", [{"name": "debug", "image": "sh:1"}], "ephemeralContainers", "STRATEGY"),
]  # fmt: skip

VALID_IN_CONTAINER: list[tuple[str, Json]] = [
    ("env", [{"name": "my.var-1 x", "value": "ok"}, {"name": "B", "value": ""}]),
    ("imagePullPolicy", ""),
    ("resources", {"limits": {"cpu": "1500m", "nvidia.com/gpu": 1}, "requests": {"cpu": 0}}),
    ("resources", {"limits": {"nvidia.com/gpu": "1"}, "requests": {"nvidia.com/gpu": 1.0}}),
    ("resources", {"requests": {"memory": "1Gi"}}),
]


def serving(container: Object, pod: Object) -> Object:
    template = ms.pod(**{"image": "engine:1.4.0", **container})  # type: ignore[arg-type]
    return ms.serving(ms.role(entry={"spec": {**template["spec"], **pod}}))  # type: ignore[dict-item]


def graph(container: Object, pod: Object) -> Object:
    template = ms.pod(**{"image": "engine:1.4.0", **container})  # type: ignore[arg-type]
    return dgd.graph(dgd.component(podTemplate={"spec": {**template["spec"], **pod}}))  # type: ignore[dict-item]


@dataclass(frozen=True)
class PodLocation:
    """A kind's checker, a builder for its manifests, and the path of the pod spec in them."""

    checker: KindChecker
    write: Callable[[Object, Object], Object]
    spec: str


PLACES = [
    pytest.param(
        PodLocation(KindChecker(MODEL_SERVING), serving, "spec.template.roles[0].entryTemplate.spec"), id="ms"
    ),
    pytest.param(
        PodLocation(KindChecker(DYNAMO_GRAPH), graph, "spec.components[0].podTemplate.spec"), id="dgd"
    ),
]


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("row", IN_CONTAINER, ids=lambda row: row[2])
def test_invalid_container_is_refused(place: PodLocation, row: tuple[str, Json, str, str]) -> None:
    field, value, path, code = row
    assert place.checker.refused(place.write({field: value}, {})) == [
        (f"{place.spec}.containers[0].{path}", code)
    ]


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("row", IN_POD, ids=lambda row: row[2])
def test_invalid_pod_spec_is_refused(place: PodLocation, row: tuple[str, Json, str, str]) -> None:
    field, value, path, code = row
    assert place.checker.refused(place.write({}, {field: value})) == [(f"{place.spec}.{path}", code)]


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(("field", "value"), VALID_IN_CONTAINER)
def test_container_valid_for_the_api_server_is_accepted(place: PodLocation, field: str, value: Json) -> None:
    assert place.checker.accepted(place.write({field: value}, {}))


@pytest.mark.parametrize("place", PLACES)
def test_79_every_row_of_the_public_case_is_refused(place: PodLocation) -> None:
    rows = yaml.safe_load(case("79-pod-that-cannot-be-created", "table.yaml").read_text(encoding="utf-8"))
    assert len(rows) == 9
    for row in rows:
        problems = place.checker.refused(place.write(row.get("container", {}), row.get("pod", {})))
        assert all(path.startswith(place.spec) for path, _ in problems), row["name"]


def test_missing_volume_is_allowed_in_unused_worker_templates_and_with_plugins() -> None:
    broken = ms.pod("engine:1", volumeMounts=[{"name": "cache", "mountPath": "/c"}])
    assert ms.accepted(ms.serving(ms.role(workerTemplate=broken)))
    assert ms.accepted(ms.serving(ms.role(entry=broken), plugins=[{"name": "lws-labels"}]))
    assert ms.refused(ms.serving(ms.role(entry=broken)))


@pytest.mark.parametrize(("claim", "codes"), [("intrapod-shared-gpu", []), ("other", ["RESOURCES"])])
def test_a_sidecar_may_use_the_claim_that_dynamo_adds(claim, codes):
    template = ms.pod("engine:1.6.1", resources={"limits": {"nvidia.com/gpu": 1}})
    sidecar = {"name": "weights", "image": "engine:1.6.1", "resources": {"claims": [{"name": claim}]}}
    template["spec"]["initContainers"] = [sidecar]
    worker = dgd.component(podTemplate=template, experimental={"gpuMemoryService": {"mode": "IntraPod"}})
    checker = KindChecker(DYNAMO_GRAPH)
    if codes:
        assert [code for _, code in checker.refused(dgd.graph(worker))] == codes
    else:
        assert checker.accepted(dgd.graph(worker))
    assert checker.refused(dgd.graph(dgd.component(podTemplate=template)))
