"""Classifying a YAML document as a workload spec, a pass-through object, or invalid."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, mapping
from gitops_rollout.source.classify.classification import ParseOptions, classify_document
from gitops_rollout.source.items import (
    ItemCategory,
    ParsedFile,
    SourceItem,
    decode_parsed_files,
    encode_parsed_files,
)
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.registry import KINDS
from tests.source.source_repo import SourceRepo, codes, config, key, serving, warning_codes

DGD = """apiVersion: nvidia.com/v1beta1
kind: DynamoGraphDeployment
metadata: {name: chat}
spec:
  backendFramework: vllm
  components:
  - name: Frontend
    type: frontend
    podTemplate: {spec: {containers: [{name: main, image: "registry.example.com/dynamo:1.0.0"}]}}
"""
SECRET = "apiVersion: v1\nkind: Secret\nmetadata: {name: token, namespace: serving}\nstringData: {a: hush}\n"
NAMESPACE = "apiVersion: v1\nkind: Namespace\nmetadata: {name: serving}\n"


def classify(text: str) -> SourceItem:
    (document,) = load(text.encode(), Limits())
    return classify_document(document, "specs/a.yaml", ParseOptions(KINDS))[0]


def manifest(api_version: str = "v1", kind: str = "ConfigMap", metadata: str = "{name: a}") -> str:
    return f"apiVersion: {api_version}\nkind: {kind}\nmetadata: {metadata}\n"


def test_every_document_of_a_file_is_found_with_its_place(repo: SourceRepo) -> None:
    repo.write(
        {"specs/all.yaml": f"# first\n---\n{serving('a')}---\n~\n---\n{config('b')}---\n{serving('c')}"}
    )
    source = repo.read()
    assert {(spec.key.name, spec.document) for spec in source.specs.values()} == {("a", 1), ("c", 4)}
    assert [(other.name, other.document) for other in source.passthrough.values()] == [("b", 3)]


def test_a_passthrough_object_keeps_its_bytes(repo: SourceRepo) -> None:
    raw = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name:   a}   # as written\ndata: {b: 'yes'}\n"
    repo.write({"specs/a.yaml": f"{serving('x')}---\n{raw}---\n{config('z')}"})
    (other,) = (candidate for candidate in repo.read().passthrough.values() if candidate.name == "a")
    assert (other.raw, other.namespace, other.group) == (raw.encode(), "serving", "")


def test_a_cluster_scoped_object_has_no_namespace(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": f"{NAMESPACE}---\n{config('serving')}"})
    others = repo.read().passthrough
    assert set(others) == {
        ObjectKey("", "", "Namespace", "serving"),
        ObjectKey("serving", "", "ConfigMap", "serving"),
    }
    assert others[ObjectKey("", "", "Namespace", "serving")].namespace is None


def test_passthrough_can_be_disabled(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a"), "specs/b.yaml": config("b")})
    assert repo.read(repo.reader(others=False)).publishes_passthrough is False


def test_a_graph_is_a_workload_like_any_other(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": DGD})
    source = repo.read()
    assert [(key.kind, spec.text["apiVersion"]) for key, spec in source.specs.items()] == [
        ("DynamoGraphDeployment", "nvidia.com/v1beta1")
    ]


def test_a_plain_secret_is_published_only_where_that_is_allowed(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": SECRET})
    source, allowed = repo.read(), repo.read(repo.reader(secrets=True))
    assert (len(source.passthrough), warning_codes(source)) == (0, [("specs/a.yaml", "SECRET_NOT_PUBLISHED")])
    assert (len(allowed.passthrough), warning_codes(allowed)) == (1, [])


def annotated(annotation: str) -> str:
    return config("notes").replace("metadata: {", f"metadata: {{annotations: {{{annotation}}}, ", 1)


def test_a_local_config_object_is_reported_and_not_published(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": annotated("config.kubernetes.io/local-config: 'true'")})
    source = repo.read()
    assert (len(source.passthrough), warning_codes(source)) == (0, [("specs/a.yaml", "LOCAL_CONFIG")])


def test_annotations_that_kustomize_drops_are_reported(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": annotated("config.kubernetes.io/index: '0'")})
    source = repo.read()
    assert (len(source.passthrough), warning_codes(source)) == (1, [("specs/a.yaml", "ANNOTATION_LOST")])


def test_a_key_that_kustomize_drops_is_refused_and_holds_what_is_published(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": config("notes") + "data: {'<<': lost}\n"})
    source = repo.read()
    assert codes(source) == [("specs/a.yaml", "KEY_LOST")]
    assert [key.name for key in source.refused_objects] == ["notes"]


def test_a_workload_is_published_without_what_only_kustomize_uses(repo: SourceRepo) -> None:
    local = "  annotations: {config.kubernetes.io/local-config: 'true'}\n"
    repo.write({"specs/a.yaml": serving("a", extra=local)})
    (spec,) = repo.read().specs.values()
    assert "annotations" not in mapping(spec.controls.get("metadata"))


def test_a_refused_spec_is_known_by_its_name_and_blocks_no_other(repo: SourceRepo) -> None:
    repo.write(
        {"specs/a.yaml": serving("a").replace("replicas: 2", "replicas: yes"), "specs/b.yaml": serving("b")}
    )
    source = repo.read()
    assert (set(source.specs), set(source.refused), source.partly_unreadable) == (
        {key("b")},
        {key("a")},
        False,
    )
    assert source.problems == source.refused[key("a")]
    assert source.problems[0].file == "specs/a.yaml"


def test_a_spec_of_another_version_is_refused_by_name(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a").replace("v1alpha1", "v9")})
    source = repo.read()
    assert (set(source.refused), codes(source)) == ({key("a")}, [("specs/a.yaml", "UNKNOWN_KIND")])


def test_a_spec_without_a_namespace_belongs_to_the_default_one(repo: SourceRepo) -> None:
    repo.write({"specs/a.yaml": serving("a").replace("  namespace: serving\n", "")})
    assert set(repo.read().specs) == {key("a", "serving")}


@pytest.mark.parametrize(
    ("text", "path", "code"),
    [
        ("just words", "", "NOT_AN_OBJECT"),
        ("- 1", "", "NOT_AN_OBJECT"),
        ("kind: ConfigMap\nmetadata: {name: a}", "apiVersion", "NOT_AN_OBJECT"),
        (manifest(kind="~"), "kind", "NOT_AN_OBJECT"),
        (manifest(kind="1"), "kind", "NOT_AN_OBJECT"),
        (manifest(metadata="{}"), "metadata.name", "NOT_AN_OBJECT"),
        (manifest(metadata="{generateName: a-}"), "metadata.generateName", "NOT_AN_OBJECT"),
        (manifest(metadata="{name: ../a}"), "metadata.name", "NAME"),
        (manifest(metadata="{name: a/b}"), "metadata.name", "NAME"),
        (manifest(metadata="{name: A}"), "metadata.name", "NAME"),
        (manifest(metadata="{name: '..'}"), "metadata.name", "NAME"),
        (manifest(metadata='{name: "a\\n"}'), "metadata.name", "NAME"),
        (manifest(metadata="{name: a, namespace: ../b}"), "metadata.namespace", "NAME"),
        (manifest(metadata="{name: a, namespace: a.b}"), "metadata.namespace", "NAME"),
        (manifest(metadata="{name: a, namespace: 1}"), "metadata.namespace", "NAME"),
        (manifest(metadata="{name: '${NAME}'}"), "metadata.name", "NAME"),
        (manifest(kind="../x"), "kind", "NAME"),
        (manifest(api_version="a/b/v1"), "apiVersion", "NAME"),
        (manifest(api_version="../v1"), "apiVersion", "NAME"),
        (manifest("apps", "Deployment"), "apiVersion", "NAME"),
        (manifest(api_version="example.com/1"), "apiVersion", "NAME"),
        ("apiVersion: v1\nkind: List\nitems: []", "items", "LIST"),
        ("apiVersion: v1\nkind: ConfigMapList\nitems: []\nmetadata: {name: a}", "items", "LIST"),
    ],
)
def test_a_document_without_a_valid_identity_is_refused_as_unknown(text: str, path: str, code: str) -> None:
    classified = classify(text)
    assert (classified.category, classified.content_digest, classified.namespace) == (
        ItemCategory.UNKNOWN,
        "",
        "",
    )
    assert [(problem.path, problem.code) for problem in classified.problems] == [(path, code)]


@pytest.mark.parametrize("version", ["v1alpha", "v2beta3", "v1p1beta1", "v1api20240301", "stable-2"])
def test_a_custom_kind_may_have_any_version_that_a_crd_can_declare(version: str) -> None:
    assert classify(manifest(f"example.com/{version}", "Widget")).category is ItemCategory.OTHER


def test_a_lookalike_letter_is_shown_by_its_code_point() -> None:
    assert "U+0430" in classify(manifest(metadata="{name: \u0430}")).problems[0].message


def test_a_name_with_a_colon_is_only_for_roles() -> None:
    role = manifest("rbac.authorization.k8s.io/v1", "Role", "{name: 'team:reader'}")
    assert (classify(role).category, classify(manifest(metadata="{name: 'a:b'}")).category) == (
        ItemCategory.OTHER,
        ItemCategory.UNKNOWN,
    )


def test_a_rollout_file_in_the_source_is_refused(repo: SourceRepo) -> None:
    repo.write({"specs/rollout.yaml": manifest("gitops-rollout.io/v1alpha1", "Rollout")})
    assert codes(repo.read()) == [("specs/rollout.yaml", "UNKNOWN_KIND")]


json_values = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**53), 2**53) | st.text("ab.-/\u00e9 ", max_size=8),
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.text("ab/.", max_size=4), inner, max_size=3)
    ),
    max_leaves=8,
)
versions = st.sampled_from(["v1", "workload.serving.volcano.sh/v1alpha1", "gitops-rollout.io/v1alpha1"])
kinds = st.sampled_from(["ConfigMap", "ModelServing", "RolloutPolicy", "RevisionRollout", "List"])
metadata = st.fixed_dictionaries(
    {"name": st.just("a") | json_values},
    optional={"namespace": json_values, "annotations": json_values},
)
shapes = st.fixed_dictionaries(
    {"apiVersion": versions | json_values, "kind": kinds | json_values},
    optional={"metadata": metadata | json_values, "spec": json_values, "items": json_values},
)


@given(shapes | json_values)
def test_any_document_is_classified_and_every_refusal_has_a_reason(value: Json) -> None:
    documents = load(emit(value).encode(), Limits())
    items = [classify_document(document, "a.yaml", ParseOptions(KINDS))[0] for document in documents]
    assert len(items) == (value is not None)
    assert all(
        entry.problems
        or entry.category not in (ItemCategory.UNKNOWN, ItemCategory.REFUSED, ItemCategory.NOTHING)
        for entry in items
    )


@given(shapes)
def test_parsed_files_survive_encoding_and_decoding(value: Json) -> None:
    items = tuple(
        classify_document(document, "a.yaml", ParseOptions(KINDS))[0]
        for document in load(emit(value).encode(), Limits())
    )
    assert decode_parsed_files(encode_parsed_files([ParsedFile(items)], ["a.yaml"]), ["a.yaml"]) == [
        ParsedFile(items)
    ]


@pytest.mark.parametrize(
    ("metadata", "told"),
    [
        ("{name: y}", "metadata.name is read as true"),
        ("{name: 12}", "metadata.name is read as 12"),
        ("{name: a, namespace: no}", "metadata.namespace is read as false"),
    ],
)
def test_a_name_that_yaml_takes_for_something_else_is_to_be_quoted(metadata: str, told: str) -> None:
    (problem,) = classify(manifest(metadata=metadata)).problems
    assert problem.message.startswith(told)
    assert problem.message.endswith("; quote it")


@pytest.mark.parametrize("placeholder", ["${NAME}", "$NAME", "<your-ns>", "$(NAME)"])
@pytest.mark.parametrize("place", ["{{name: '{}'}}", "{{name: a, namespace: '{}'}}"])
def test_a_placeholder_in_a_name_is_reported_as_such(placeholder: str, place: str) -> None:
    (problem,) = classify(manifest(metadata=place.format(placeholder))).problems
    expected = f"holds the placeholder `{placeholder}`; commit the rendered text instead"
    assert (problem.code, problem.message) == ("NAME", expected)
