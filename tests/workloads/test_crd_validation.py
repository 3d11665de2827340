"""Validation refuses manifests that server-side apply would reject against the CRD, for both kinds."""

from typing import Any

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.json_values import Json, Object
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import ModelServingKind
from gitops_rollout.workloads.registry import known_kinds
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph import manifests as dgd
from tests.workloads.modelserving import manifests as ms

ROLE = "spec.template.roles[0]"
ENTRY = f"{ROLE}.entryTemplate"
PART = "spec.components[0]"
TEMPLATE = f"{PART}.podTemplate"
TWICE: Json = [{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]
PORTS: Json = [{"containerPort": 80, "name": "a"}, {"containerPort": 80, "protocol": "TCP", "name": "b"}]
BOTH: Json = [{"containerPort": 80}, {"containerPort": 80, "protocol": "UDP"}]
MOUNTS: Json = [{"name": "v", "mountPath": "/m"}, {"name": "v", "mountPath": "/m"}]
SPREAD: Json = [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}] * 2

IN_CONTAINER: list[tuple[Object, str, str]] = [
    ({"env": TWICE}, "env[1]", "DUPLICATE_ENTRY"),
    ({"ports": PORTS}, "ports[1]", "DUPLICATE_ENTRY"),
    ({"volumeMounts": MOUNTS}, "volumeMounts[1]", "DUPLICATE_ENTRY"),
    ({"imagePullPolcy": "Always"}, "imagePullPolcy", "UNKNOWN_FIELD"),
    ({"command": None}, "command", "TYPE"),
    ({"args": ["--port", 80]}, "args[1]", "TYPE"),
    ({"env": [{"name": "A", "value": 1}]}, "env[0].value", "TYPE"),
    ({"resources": {"limits": {"memory": "16GB"}}}, "resources.limits.memory", "TYPE"),
    ({"resources": {"limits": {"cpu": 0.5}}}, "resources.limits.cpu", "TYPE"),
    ({"resources": None}, "resources", "TYPE"),
]  # fmt: skip
IN_POD: list[tuple[Object, str, str]] = [
    ({"nodeselector": {"a": "b"}}, "nodeselector", "UNKNOWN_FIELD"),
    ({"topologySpreadConstraints": SPREAD}, "topologySpreadConstraints[1]", "DUPLICATE_ENTRY"),
    ({"imagePullSecrets": [{"name": "a"}, {"name": "a"}]}, "imagePullSecrets[1]", "DUPLICATE_ENTRY"),
    ({"nodeSelector": {"a": None}}, "nodeSelector.a", "TYPE"),
    ({"volumes": [{"name": "v", "hostPath": {}}]}, "volumes[0].hostPath.path", "REQUIRED"),
    ({"hostNetwork": "yes"}, "hostNetwork", "TYPE"),
]  # fmt: skip


def with_volume(spec: Any) -> Object:
    return {"spec": {"volumes": [{"name": "v", "emptyDir": {}}], **spec}}


@pytest.mark.parametrize(("fields", "path", "code"), IN_CONTAINER)
def test_container_that_violates_the_crd_is_refused(fields: Object, path: str, code: str) -> None:
    template = with_volume(ms.pod("engine:1.4.0", **fields)["spec"])
    place = f"spec.containers[0].{path}"
    assert ms.refused(ms.serving(ms.role(entry=template))) == [(f"{ENTRY}.{place}", code)]
    assert dgd.refused(dgd.graph(dgd.component(podTemplate=template))) == [(f"{TEMPLATE}.{place}", code)]


@pytest.mark.parametrize(("fields", "path", "code"), IN_POD)
def test_pod_spec_that_violates_the_crd_is_refused(fields: Object, path: str, code: str) -> None:
    template: Object = {"spec": {**ms.pod("engine:1.4.0")["spec"], **fields}}  # type: ignore[dict-item]
    assert ms.refused(ms.serving(ms.role(entry=template))) == [(f"{ENTRY}.spec.{path}", code)]
    refusals = dgd.refused(dgd.graph(dgd.component(podTemplate=template)))
    assert refusals == [(f"{TEMPLATE}.spec.{path}", code)]


def test_same_port_with_two_protocols_is_not_a_duplicate() -> None:
    template = ms.pod("engine:1.4.0", ports=BOTH)
    assert ms.accepted(ms.serving(ms.role(entry=template)))
    assert dgd.accepted(dgd.graph(dgd.component(podTemplate=template)))


@pytest.mark.parametrize(
    ("value", "path"),
    [
        (ms.serving(foo=1), "spec.foo"),
        (ms.serving(ms.role(colour="red")), f"{ROLE}.colour"),
        (ms.serving(status={}), "spec.status"),
    ],
)
def test_a_field_that_kthenas_crd_does_not_know_is_refused(value: Object, path: str) -> None:
    assert ms.refused(value) == [(path, "UNKNOWN_FIELD")]


@pytest.mark.parametrize(
    ("value", "path"),
    [
        (dgd.graph(foo=1), "spec.foo"),
        (dgd.graph(dgd.component(envs=[])), f"{PART}.envs"),
        (dgd.alpha_graph({"decode": dgd.service(podTemplate={})}), "spec.services.decode.podTemplate"),
    ],
)
def test_a_field_that_dynamos_crd_does_not_know_is_refused(value: Object, path: str) -> None:
    assert dgd.refused(value) == [(path, "UNKNOWN_FIELD")]


def test_misspelt_field_gets_a_suggestion() -> None:
    (problem,) = ms.checked(ms.serving(ms.role(entry=ms.pod(imagePullPolcy="Always")))).problems
    assert "did you mean imagePullPolicy?" in problem.message


def test_annotations_that_are_too_large_are_refused() -> None:
    noted: Object = {"name": "chat", "annotations": {"note": "x" * 262_144}}
    assert ms.refused({**ms.serving(), "metadata": noted}) == [("metadata.annotations", "RANGE")]


@pytest.mark.parametrize(
    ("value", "path", "takes"),
    [
        (ms.serving(revisionHistoryLimit=3), "spec.revisionHistoryLimit", {"v1.1", "proposal"}),
        (
            ms.serving(rolloutStrategy=ms.rolling(maxSurge=1)),
            "spec.rolloutStrategy.rollingUpdateConfiguration.maxSurge",
            {"main", "v1.1", "proposal"},
        ),
    ],
)
def test_a_field_of_a_newer_crd_is_refused_under_an_older_one(
    value: Object, path: str, takes: set[str]
) -> None:
    for version, controller in CONTROLLERS.items():
        problems = KindChecker(ModelServingKind(controller)).checked(value).problems
        assert [(problem.path, problem.code) for problem in problems] == (
            [] if version.value in takes else [(path, "UNKNOWN_FIELD")]
        )


@pytest.mark.parametrize("path", ["spec.template.roles[0].fancy", "spec.template.roles[].fancy"])
def test_extra_field_declared_in_the_settings_is_accepted_and_makes_a_revision(path: str) -> None:
    kind = known_kinds(Kthena.V1_1, known_fields=[path])[
        ms.KIND.api_versions[0].partition("/")[0], "ModelServing"
    ]
    fancy = KindChecker(kind).checked(ms.serving(ms.role(fancy=1), ms.role("prefill", plain=1)))
    assert [problem.path for problem in fancy.problems] == ["spec.template.roles[1].plain"]
    spec = KindChecker(kind).accepted(ms.serving(ms.role(fancy=1)))
    assert kind.canonical(spec.text) != kind.canonical(KindChecker(kind).accepted(ms.serving()).text)


def test_free_form_json_is_not_validated() -> None:
    assert ms.accepted(ms.serving(plugins=[{"name": "lws-labels", "config": {"a": None, "b": [None]}}]))
