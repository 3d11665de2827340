"""Writing out a default that the API server would fill in from the CRD is not a change, for either kind."""

import json
from copy import deepcopy

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.api.semantics.crd_schema import Schema
from gitops_rollout.api.semantics.go_types import CRD_DEFAULTED_FIELDS
from gitops_rollout.workloads.dynamograph import schema as graph_fields
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.modelserving import schema as serving_fields
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from gitops_rollout.workloads.modelserving.kind import MODEL_SERVING, ModelServingKind
from gitops_rollout.workloads.revisions.history import History
from gitops_rollout.workloads.revisions.record import NO_INJECTION, Revision
from manifests.schemas import KINDS, SOURCES, render_schema
from tests.shared import shared
from tests.workloads.checker import KindChecker
from tests.workloads.dynamograph import manifests as dgd
from tests.workloads.modelserving import manifests as ms

PROBE: Object = {"grpc": {"port": 9000}}
VOLUMES: list[Json] = [
    {"name": "disk", "azureDisk": {"diskName": "d", "diskURI": "u"}},
    {"name": "ceph", "rbd": {"image": "i", "monitors": ["m"]}},
    {"name": "block", "iscsi": {"iqn": "q", "lun": 0, "targetPortal": "p"}},
    {"name": "scale", "scaleIO": {"gateway": "g", "system": "s", "secretRef": {}}},
]
ENV: list[Json] = [
    {"name": "A", "valueFrom": {"fileKeyRef": {"key": "k", "path": "p", "volumeName": "disk"}}},
    {"name": "B", "valueFrom": {"configMapKeyRef": {"name": "settings", "key": "k"}}},
]


def full_pod() -> Object:
    """Build a pod template that contains every struct with a CRD default."""
    container: Object = {"ports": [{"containerPort": 8000}], "livenessProbe": PROBE, "env": ENV}
    container["resources"] = {"limits": {"nvidia.com/gpu": 1}}
    template = ms.pod("engine:1.4.0", **deepcopy(container))
    mapping(template["spec"])["volumes"] = deepcopy(VOLUMES)
    return template


SERVING = ms.serving(ms.role(entry=full_pod(), replicas=1), plugins=[{"name": "p", "scope": {}}])
FEATURES: Object = {"gpuMemoryService": {}}
BETA = dgd.graph(dgd.component(podTemplate=full_pod(), replicas=1, experimental=FEATURES))
ALPHA = dgd.alpha_graph(
    {
        "decode": dgd.service(
            replicas=1,
            extraPodSpec={
                "mainContainer": at(full_pod(), "spec", "containers")[0],  # type: ignore[index]
                "volumes": VOLUMES,
            },
        )
    }
)
PROPOSED = ModelServingKind(CONTROLLERS[Kthena.V1_1])
EVERY = [
    pytest.param(KindChecker(PROPOSED), SERVING, serving_fields.crd_schema(), id="ModelServing"),
    pytest.param(KindChecker(DYNAMO_GRAPH), BETA, graph_fields.crd_schema(dgd.BETA), id="v1beta1"),
    pytest.param(KindChecker(DYNAMO_GRAPH), ALPHA, graph_fields.crd_schema(dgd.ALPHA), id="v1alpha1"),
]


def with_all_defaults(value: Json, schema: Schema) -> Json:
    """Fill in every default, as the API server does when it stores a value."""
    if isinstance(value, list) and schema.items is not None:
        return [with_all_defaults(item, schema.items) for item in value]
    if not isinstance(value, dict):
        return value
    named: Object = {key: field.default for key, field in schema.fields.items() if field.default is not None}
    whole: Object = {**named, **value}
    parts = {key: (schema.fields.get(key) or schema.values, item) for key, item in whole.items()}
    return {
        key: item if field_schema is None else with_all_defaults(item, field_schema)
        for key, (field_schema, item) in parts.items()
    }


@pytest.mark.slow
@pytest.mark.parametrize("name", SOURCES)
def test_the_schemas_are_those_of_the_crds(name: str) -> None:
    assert (KINDS / name).read_text(encoding="utf-8") == render_schema(shared(), name)


@pytest.mark.parametrize(("checker", "value", "schema"), EVERY)
def test_a_default_that_is_written_out_is_no_change(
    checker: KindChecker, value: Object, schema: Schema
) -> None:
    written = {**value, "spec": with_all_defaults(value["spec"], schema)}
    assert json.dumps(written) != json.dumps(value)
    for old, new in ((value, written), (written, value)):
        impact = checker.update(old, new)
        assert impact.verdict is Verdict.NO_CHANGE
        assert {effect.verdict for effect in impact.components} == {Verdict.NO_CHANGE}
        assert impact.changes == ()


def test_empty_string_differs_from_the_crd_default() -> None:
    value = ms.serving(ms.role(entry=ms.pod(ports=[{"containerPort": 80}])))
    empty = ms.serving(ms.role(entry=ms.pod(ports=[{"containerPort": 80, "protocol": ""}])))
    assert KindChecker(MODEL_SERVING).update(value, empty).verdict is Verdict.RESTART


def test_every_defaulted_field_distinguishes_empty_from_absent() -> None:
    pointer_fields = {
        struct: [name for name in sorted(names) if serving_fields.type_table()[struct][name][0] == "*"]
        for struct, names in CRD_DEFAULTED_FIELDS.items()
    }
    assert pointer_fields == {struct: sorted(names) for struct, names in CRD_DEFAULTED_FIELDS.items()}


def recorded(number: int, value: Object) -> Revision:
    return Revision(f"r{number}", f"d{number}", number, ms.accepted(value).text, NO_INJECTION, "")


def test_active_revision_is_preferred_among_revisions_that_are_now_equal() -> None:
    plain = ms.serving(ms.role(entry=ms.pod(ports=[{"containerPort": 80}])))
    written = ms.serving(ms.role(entry=ms.pod(ports=[{"containerPort": 80, "protocol": "TCP"}])))
    history = History((recorded(1, plain), recorded(2, written)))
    for text in (ms.accepted(plain).text, ms.accepted(written).text):
        for force in ("r1", "r2"):
            known = history.find_equal(MODEL_SERVING, text, (None, None, force))
            assert known is not None
            assert known.id == force
