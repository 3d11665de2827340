"""The prediction of Kthena's revision hashes matches Go's output, and publishing leaves the hashes
unchanged.
"""

import json
from importlib.resources import files

import pytest
from hypothesis import given

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.semantics.go_types import ADDED_FIELDS
from gitops_rollout.workloads.modelserving.schema import POD_SPEC, type_table
from gitops_rollout.workloads.rendering.injection import Injection
from tests.shared import vectors
from tests.workloads.kthena_hash import foretell
from tests.workloads.kthena_hash.gojson import go_bytes, go_value
from tests.workloads.kthena_hash.goquantity import format_quantity
from tests.workloads.modelserving.manifests import KIND, accepted, pod, role, serving
from tests.workloads.modelserving.strategies import servings

GOLDEN = serving(role(entry=pod("image:v1"), replicas=2), schedulerName="")


def test_hashes_match_the_reference_vectors() -> None:
    for row in vectors("kthena-revision.json")["cases"]:
        assert foretell.revision_hash(row["bytes"].encode(), row["salt"]) == row["hash"], row["of"]


def test_snapshots_match_the_reference_vectors() -> None:
    whole, single_role, legacy = vectors("kthena-revision.json")["cases"][:3]
    only = role(entry=pod("image:v1"), replicas=2)
    assert foretell.snapshot(GOLDEN).decode() == whole["bytes"]
    assert foretell.role_snapshot(GOLDEN, only).decode() == single_role["bytes"]
    assert foretell.revision(GOLDEN) == whole["hash"]
    assert foretell.role_revisions(GOLDEN) == {"decode": single_role["hash"]}
    assert foretell.legacy_role_revision(only) == legacy["hash"]


def test_a_collision_gives_another_name() -> None:
    assert foretell.revision(GOLDEN, 1) != foretell.revision(GOLDEN, 0)


def test_the_snapshot_sorts_roles_and_normalises_plugins() -> None:
    plugin: Object = {"name": "a", "config": {"z": 1, "b": "<&>"}, "scope": {"roles": ["p", "d", "p"]}}
    value = serving(role("p"), role("d"), plugins=[plugin, {"name": "b", "config": None, "scope": {}}])
    text = foretell.snapshot(value).decode()
    assert text.index('"name":"d"') < text.index('"name":"p"')
    assert (
        '"plugins":[{"name":"a","type":"BuiltIn","config":{"b":"\\u003c\\u0026\\u003e","z":1},'
        '"scope":{"roles":["d","p"],"target":"All"}},{"name":"b","type":"BuiltIn"}]'
    ) in text


# The expected strings were produced by Go from the same values.
PRINTED: list[tuple[Object, str]] = [
    ({}, '{"containers":null}'),
    ({"containers": []}, '{"containers":[]}'),
    (
        {"hostNetwork": False, "securityContext": {}, "containers": [{"name": "m", "env": []}]},
        '{"containers":[{"name":"m","resources":{}}],"securityContext":{}}',
    ),
    (
        {"containers": [{"image": "i", "name": "m", "readinessProbe": {"httpGet": {"path": "/"}}}]},
        '{"containers":[{"name":"m","image":"i","resources":{},'
        '"readinessProbe":{"httpGet":{"path":"/","port":0}}}]}',
    ),
    (
        {"containers": [{"name": "<m>", "resources": {"limits": {"b": "1000m", "a": 0.5}}}]},
        '{"containers":[{"name":"\\u003cm\\u003e","resources":{"limits":{"a":"500m","b":"1"}}}]}',
    ),
    (
        {"tolerations": [None], "terminationGracePeriodSeconds": 0, "volumes": [{"emptyDir": {}}]},
        '{"volumes":[{"name":"","emptyDir":{}}],"containers":null,'
        '"terminationGracePeriodSeconds":0,"tolerations":[{}]}',
    ),
]  # fmt: skip


@pytest.mark.parametrize(("value", "text"), PRINTED)
def test_values_are_printed_as_go_prints_them(value: Json, text: str) -> None:
    assert go_bytes(go_value(value, POD_SPEC)).decode() == text


def test_amounts_are_printed_as_kubernetes_prints_them() -> None:
    rows = [row for row in vectors("quantity.json")["cases"] if row["valid"]]
    wrong = [
        row["in"]
        for row in rows
        if _is_parseable(row["in"]) and format_quantity(row["in"]) != row["canonical"]
    ]
    assert not wrong
    assert sum(_is_parseable(row["in"]) for row in rows) > 700


def _is_parseable(text: str) -> bool:
    try:
        return bool(format_quantity(text))
    except ValueError:
        return False  # our parser is stricter than Kubernetes: it refuses no digits, or an exponent beyond 64


@given(value=servings())
def test_rendered_object_has_the_hashes_of_its_source(value: Object) -> None:
    spec = accepted(value)
    rendered = KIND.render(spec.text, spec.controls, Injection({}), None)
    assert foretell.revision(rendered) == foretell.revision(value)
    assert foretell.role_revisions(rendered) == foretell.role_revisions(value)


@given(value=servings())
def test_a_role_keeps_its_hash_whatever_other_roles_do(value: Object) -> None:
    before = foretell.role_revisions(value)
    alone = [
        entry for entry in sequence(at(value, "spec", "template", "roles")) if at(entry, "name") == "prefill"
    ]
    spec: Object = {**mapping(value["spec"]), "template": {"roles": alone}}
    assert foretell.role_revisions({**value, "spec": spec}) == {"prefill": before["prefill"]}


def test_go_field_order_file_and_type_table_list_the_same_fields() -> None:
    raw = files("tests.workloads.kthena_hash").joinpath("go-order-1.36.json").read_text(encoding="utf-8")
    for struct, marked in json.loads(raw).items():
        later = [field for added in ADDED_FIELDS.values() for field in added.get(struct, ())]
        listed = [field.removesuffix("!") for field in marked]
        assert sorted([*listed, *later]) == sorted(type_table()[struct]), struct
