"""Graph revisions agree with Kubernetes' semantic equality of pod templates.

Also checks real Dynamo manifests, and that a live object equals the manifest it was applied from.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH as KIND
from gitops_rollout.workloads.dynamograph.observation.live_object import read_live
from gitops_rollout.workloads.dynamograph.revision.canonical_form import source_text
from gitops_rollout.workloads.dynamograph.schema import BETA, OBJECTS, type_table
from gitops_rollout.workloads.rendering.injection import Injection
from tests.shared import shared, vectors
from tests.workloads.dynamograph.manifests import (
    accepted,
    alpha_graph,
    checked,
    component,
    graph,
    service,
    update,
)
from tests.workloads.modelserving.manifests import pod


def graph_with_template(template: Json) -> Object:
    return {**graph(), "spec": {"components": [{"name": "decode", "podTemplate": template}]}}


def same_revision(left: Json, right: Json) -> bool | None:
    """Compare the revisions of two pod templates. Return None if either has a type error."""
    values = graph_with_template(left), graph_with_template(right)
    if any(canonicalize(value, OBJECTS[BETA], type_table()).problems for value in values):
        return None
    forms = [canonical_bytes(KIND.canonical(source_text(value))) for value in values]
    return forms[0] == forms[1]


def with_main_container(template: Json) -> Object:
    """Prepend a container `main`, because the operator would fill in a template that has no containers."""
    written = mapping(template)
    spec = mapping(written.get("spec"))
    containers: list[Json] = [{"name": "main"}, *sequence(spec.get("containers"))]
    return {**written, "spec": {**spec, "containers": containers}}


def test_handwritten_template_pairs_compare_as_in_kubernetes() -> None:
    rows = [
        row for row in vectors("podtemplate-equality-named.json")["cases"] if "unknown" not in row["name"]
    ]
    read = {
        row["name"]: [load(row[side].encode(), Limits())[0].value for side in ("a_yaml", "b_yaml")]
        for row in rows
    }
    wrong = [row["name"] for row in rows if same_revision(*read[row["name"]]) is not row["equal"]]
    assert len(rows) > 60
    # The CRD defaults the protocol, so these two are equal in a graph but not as bare pod templates.
    assert wrong == ["protocol TCP vs absent (default)"]


def _identity_fields(template: Json) -> list[Json]:
    return [at(template, "metadata", name) for name in ("name", "namespace", "finalizers")]


def test_fuzzed_template_pairs_compare_as_in_kubernetes() -> None:
    rows = vectors("podtemplate-equality-fuzz.json")["cases"]
    # A name in a pod template's metadata has no effect on pods, so skip pairs that differ in it.
    rows = [row for row in rows if _identity_fields(row["a"]) == _identity_fields(row["b"])]
    assert len(rows) > 100
    assert [
        row
        for row in rows
        if same_revision(with_main_container(row["a"]), with_main_container(row["b"])) is not row["equal"]
    ] == []


def real_graphs() -> Iterator[tuple[Path, Object]]:
    for path in sorted(shared("data", "dynamo").rglob("*.yaml")):
        if path.parent.name == "crd":
            continue
        try:
            documents = load(path.read_bytes(), Limits())
        except Unreadable:
            continue
        for document in documents:
            if isinstance(document.value, dict) and document.value.get("kind") == "DynamoGraphDeployment":
                yield path, document.value


@pytest.mark.slow
def test_real_graphs_are_accepted_except_for_known_defects() -> None:
    results = {path.name: checked(value) for path, value in real_graphs()}
    refusals = {name: result for name, result in results.items() if result.spec is None}
    assert len(results) > 150
    # Expected refusals: one sample is empty, one omits its images, one name is too long for Grove, and some
    # recipes have a placeholder for the namespace.
    assert len(refusals) <= 8
    codes = {problem.code for result in refusals.values() for problem in result.problems}
    assert codes <= {"REQUIRED", "NAME", "NAME_TOO_LONG"}


@pytest.mark.slow
def test_every_real_graph_is_rendered_as_it_was_written() -> None:
    for path, value in real_graphs():
        spec = checked(value).spec
        if spec is not None:
            assert source_text(KIND.render(spec.text, spec.controls, Injection({}), None)) == spec.text, path


def test_real_graph_has_equal_components_in_both_api_versions() -> None:
    folder = shared("data", "dynamo", "dgd")
    names = (
        "deploy__utils__tests__fixtures__v1alpha1__disagg.yaml",
        "examples__backends__vllm__deploy__disagg.yaml",
    )
    alpha_, beta = (
        accepted(value) for path, value in real_graphs() if path in [folder / name for name in names]
    )
    alpha_components, beta_components = KIND.components(alpha_.text), KIND.components(beta.text)
    same = {
        name
        for name in alpha_components
        if canonical_bytes(alpha_components[name]) == canonical_bytes(beta_components[name])
    }
    # The example passes one more option to its decode worker than the fixture does.
    assert same == {"Frontend", "VllmPrefillWorker"}
    paths = [change.path for change in KIND.impact(alpha_, beta).changes]
    assert paths == ["VllmDecodeWorker/containers[main]/args[4]"]


@pytest.mark.parametrize(
    "value",
    [
        graph(component(podTemplate={**pod("engine:1.4.0"), "metadata": {"labels": {"a": "b"}}})),
        alpha_graph({"decode": service(extraPodMetadata={"labels": {"a": "b"}})}),
    ],
)
def test_a_live_object_equals_its_file(value: Object) -> None:
    spec = accepted(value)
    published = KIND.render(
        spec.text, spec.controls, Injection({"*": {"gitops-rollout.io/revision": "r1"}}), None
    )
    noted: Object = {
        "name": "chat",
        "namespace": "serving",
        "uid": "1",
        "annotations": {
            "nvidia.com/workload-provider": "component",
            "nvidia.com/current-worker-hash": "01234567",
        },
    }
    live = read_live({**published, "metadata": noted, "status": {"state": "successful"}}).spec
    assert live is not None
    assert KIND.impact(as_stored(spec), as_stored(live)).verdict is Verdict.NO_CHANGE
    assert live.controls == spec.controls


def test_a_deprecated_alias_is_folded_in_live_objects_only() -> None:
    template = pod("engine:1.4.0")
    named, both = (
        graph(component(podTemplate={"spec": {**mapping(template["spec"]), **accounts}}))
        for accounts in (
            {"serviceAccountName": "a"},
            {"serviceAccountName": "a", "serviceAccount": "a"},
        )
    )
    live = read_live(both).spec
    assert live is not None
    assert KIND.impact(accepted(named), live).verdict is Verdict.NO_CHANGE
    assert update(named, both).verdict is Verdict.RESTART


def as_stored(spec: Spec) -> Spec:
    """Default absent replicas to 1, as the API server does.

    This is only for comparing a file with a live object. The published object sets replicas only if the file
    does.
    """
    components: Object = {
        name: {"replicas": 1, **mapping(component)}
        for name, component in mapping(spec.controls.get("components")).items()
    }
    return replace(spec, controls={**spec.controls, "components": components})
