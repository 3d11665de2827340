"""Check that the CRDs in manifests/crds match the policy models and have structural schemas."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.policy.crds import build_crds
from gitops_rollout.api.policy.parsing import RolloutSpec
from gitops_rollout.api.policy.policy import PolicySpec
from tests.api.policy.crd_schemas import BY_KIND, schema, valid

FOLDER = Path(__file__).parents[3] / "manifests" / "crds"


def nodes(node: Object) -> Iterator[Object]:
    yield node
    for below in mapping(node.get("properties")).values():
        yield from nodes(mapping(below))
    if "items" in node:
        yield from nodes(mapping(node["items"]))


def test_crd_files_match_the_models() -> None:
    expected = {f"{at(crd, 'metadata', 'name')}.yaml": emit(crd) for crd in build_crds()}
    assert {path.name: path.read_text(encoding="utf-8") for path in FOLDER.iterdir()} == expected


@pytest.mark.parametrize("kind", BY_KIND)
def test_a_schema_is_structural(kind: str) -> None:
    for node in nodes(schema(kind)):
        typed = {"type", "x-kubernetes-int-or-string", "x-kubernetes-preserve-unknown-fields"} & node.keys()
        assert len(typed) == 1
        assert not {"$ref", "anyOf", "additionalProperties", "title", "default", "const"} & node.keys()


@pytest.mark.parametrize("kind", BY_KIND)
def test_every_field_has_a_description(kind: str) -> None:
    fields = mapping(at(schema(kind), "properties", "spec", "properties"))
    assert all(text(at(field, "description")) for field in fields.values())


@pytest.mark.parametrize(("kind", "model"), [("RolloutPolicy", PolicySpec), ("RevisionRollout", RolloutSpec)])
def test_a_definition_has_every_field_that_is_read(kind: str, model: type[PolicySpec]) -> None:
    fields = mapping(at(schema(kind), "properties", "spec", "properties"))
    assert len(fields) == len(model.model_fields)


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ("{steps: [1, 25%, {name: all, replicas: 100%}], soak: 1h30m}", True),
        ("{deletion: Keep, suspend: false, revisionHistoryLimit: 0}", True),
        ("{soak: 30}", False),
        ("{soak: soon}", False),
        ("{deletion: Never}", False),
        ("{suspend: 'yes'}", False),
    ],
)
def test_schema_accepts_valid_specs_and_rejects_invalid_ones(spec: str, expected: bool) -> None:
    assert valid("RolloutPolicy", spec) is expected


def test_a_rollout_needs_a_workload() -> None:
    assert (valid("RevisionRollout", "{workload: ms/chat}"), valid("RevisionRollout", "{}")) == (True, False)
