"""Validation and update impact of graphs, for cases reduced from public bug reports.

A number in a test's name is the prefix of the case's folder in the shared test data.
"""

import pytest

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.impact import Verdict
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH as KIND
from gitops_rollout.workloads.dynamograph.kind import DynamoGraphKind
from gitops_rollout.workloads.dynamograph.revision.canonical_form import source_text
from gitops_rollout.workloads.rendering.injection import Injection
from tests.shared import case
from tests.workloads.dynamograph.manifests import (
    accepted,
    affected_components,
    annotated,
    case_impact,
    checked,
    component,
    frontend,
    graph,
    refused,
    update,
    warned,
)
from tests.workloads.modelserving.manifests import (
    case_manifest,
    changed_paths,
    pod,
    read_manifest,
    warning_codes,
)

DECODE = "spec.components[1]"
PARTITION = "spec.rollout.components[0].partition"


def test_13_a_graph_may_have_the_name_of_a_model_serving() -> None:
    key = accepted(read_manifest(case("13-same-name-twice", "repo", "specs", "d.yaml"))).key
    assert (key.kind, key.namespace, key.name) == ("DynamoGraphDeployment", "serving", "aurora-chat")
    assert KIND.filename != "modelserving.yaml"


def test_15_meaningful_empty_values_are_kept() -> None:
    volumes: Json = [{"name": "cache", "emptyDir": {}}]
    template: Object = {"spec": {**mapping(pod("engine:1.4.0")["spec"]), "volumes": volumes}}
    spec = accepted(graph(component(podTemplate=template, scalingAdapter={}, replicas=0)))
    rendered = KIND.render(spec.text, spec.controls, Injection({}), None)
    (written,) = map(mapping, sequence(at(rendered, "spec", "components")))
    assert written["podTemplate"] == template
    assert (written["scalingAdapter"], written["replicas"]) == ({}, 0)


def test_15_no_components_at_all_is_refused() -> None:
    empty = graph()
    mapping(empty["spec"])["components"] = []
    assert refused(empty) == [("spec.components", "REQUIRED")]


def test_21_annotations_of_the_object_restart_nothing() -> None:
    impact = case_impact("21", "dgd-before", "dgd-meta")
    assert impact.verdict is Verdict.CONTROL_ONLY
    assert changed_paths(impact) == ["metadata/annotations/note"]


def test_21_annotations_of_the_spec_restart_every_worker() -> None:
    impact = case_impact("21", "dgd-before", "dgd-spec-annotations")
    assert impact.verdict is Verdict.RESTART
    assert changed_paths(impact) == ["annotations/note"]
    restarts = affected_components(impact)
    assert {name: restarts[name] for name in ("prefill", "decode")} == {
        "prefill": ("RESTART", 4, 0),
        "decode": ("RESTART", 8, 0),
    }


def test_29_the_order_of_components_is_no_change() -> None:
    impact = case_impact("29", "dgd-before", "dgd-after")
    assert impact.verdict is Verdict.NO_CHANGE
    assert not impact.changes


def test_30_names_that_differ_only_in_case_are_refused() -> None:
    (problem,) = checked(case_manifest("30", "dgd-case")).problems
    assert (problem.path, problem.code) == (f"{DECODE}.name", "DUPLICATE_NAME")
    assert "spec.components[0]" in problem.message


def test_31_multinode_components_have_a_shorter_name_limit() -> None:
    (problem,) = checked(case_manifest("31", "dgd-multinode-over")).problems
    assert (problem.path, problem.code) == (f"{DECODE}.name", "NAME_TOO_LONG")
    assert "trtllmdecodeworker-ldr" in problem.message
    assert "54 characters" in problem.message


@pytest.mark.parametrize(("letters", "fits"), [(16, True), (17, False)])
def test_31_multinode_name_may_have_16_letters_once_the_graph_name_is_shortened(
    letters: int, fits: bool
) -> None:
    value = graph(component("d" * letters, multinode={"nodeCount": 2}))
    mapping(value["metadata"])["name"] = "kimi-large-chat"
    assert (checked(value).spec is not None) is fits


def test_31_grove_name_limit_does_not_apply_under_lws() -> None:
    value = annotated(graph(component("d" * 40, multinode={"nodeCount": 2})), enable_grove="false")
    assert accepted(value)


def test_31_single_node_name_too_long_for_grove_warns() -> None:
    value = graph(component("d" * 42))
    assert ("spec.components[0].name", "GROVE_ONLY") in warned(value)


def test_31_name_that_the_operator_shortens_warns() -> None:
    value = graph(component("vllmdecodeworker", multinode={"nodeCount": 2}))
    mapping(value["metadata"])["name"] = "kimi-large-chat"
    assert warned(value) == [("spec.components[0].name", "NAME_SHORTENED")]


@pytest.mark.parametrize(("type_", "longest"), [("decode", 63 - 10), ("frontend", 63 - 1)])
def test_31_generated_names_must_fit_into_a_label(type_: str, longest: int) -> None:
    def named(length: int) -> Object:
        value = graph(component("c", type_))
        mapping(value["metadata"])["name"] = "g" * length
        return value

    assert accepted(named(longest - 1))
    (problem,) = DynamoGraphKind(Dynamo.MANAGED).check(named(longest), "serving").problems
    assert problem.code == "NAME_TOO_LONG"
    assert "64 characters" in problem.message


def test_37_reverted_spec_has_its_original_revision() -> None:
    impact = case_impact("37", "a", "b")
    assert affected_components(impact) == {"prefill": ("RESTART", 4, 0), "decode": ("RESTART", 8, 0)}
    assert changed_paths(impact) == ["prefill/containers[main]/image", "decode/containers[main]/image"]
    forms = [KIND.canonical(accepted(case_manifest("37", name)).text) for name in ("a", "b", "a")]
    assert canonical_bytes(forms[0]) == canonical_bytes(forms[2]) != canonical_bytes(forms[1])


def test_38_three_versions_are_three_revisions() -> None:
    values = [graph(component(podTemplate=pod(f"engine:1.{version}.0"))) for version in (4, 5, 6)]
    assert len({canonical_bytes(KIND.canonical(accepted(value).text)) for value in values}) == 3


@pytest.mark.parametrize(
    ("number", "name", "path", "code"),
    [
        ("42", "dgd-above", PARTITION, "RANGE"),
        ("42", "dgd-unknown", "spec.rollout.components[0].name", "UNKNOWN_COMPONENT"),
        ("42", "dgd-recreate", PARTITION, "STRATEGY"),
        ("43", "bad-dgd-percent", PARTITION, "TYPE"),
    ],
)
def test_invalid_partitions_are_refused(number: str, name: str, path: str, code: str) -> None:
    assert refused(case_manifest(number, name)) == [(path, code)]


def test_42_scaling_below_a_partition_names_both_numbers() -> None:
    rollout: Object = {"components": [{"name": "decode", "partition": 3}]}
    assert accepted(graph(component(replicas=3), rollout=rollout))
    (problem,) = checked(graph(component(replicas=2), rollout=rollout)).problems
    assert "3 is not between 0 and the 2 replicas" in problem.message


def test_43_only_whole_numbers_are_partitions() -> None:
    (problem,) = checked(case_manifest("43", "bad-dgd-percent")).problems
    assert "whole number" in problem.message


def test_44_scaling_while_paused_scales() -> None:
    rollout: Object = {"components": [{"name": "decode", "paused": True}]}
    old, new = (graph(component(replicas=count), rollout=rollout) for count in (8, 10))
    impact = update(old, new)
    assert impact.verdict is Verdict.SCALE_ONLY
    assert affected_components(impact) == {"decode": ("SCALE_ONLY", 2, 0)}
    assert changed_paths(impact) == ["decode/replicas"]


def test_44_spec_rollout_is_read_but_not_published() -> None:
    rollout: Object = {
        "components": [{"name": "decode", "paused": True, "partition": 2}],
        "releaseGroups": [{"name": "all", "components": ["router", "decode"]}],
    }
    spec = accepted(graph(frontend(), component(replicas=4), rollout=rollout))
    assert (spec.controls["floor"], spec.controls["paused"]) == ({"decode": 2}, {"decode": True})
    assert "rollout" not in mapping(KIND.render(spec.text, spec.controls, Injection({}), None)["spec"])
    assert {warning.code for warning in spec.warnings} == {"HOLDS_WHOLE_GRAPH"}


def test_47_scaling_and_template_change_are_reported_separately() -> None:
    old = graph(component(replicas=1))
    impact = update(old, graph(component(replicas=2, podTemplate=pod("engine:1.5.0"))))
    assert [effect.verdict for effect in impact.components] == [Verdict.SCALE_ONLY, Verdict.RESTART]
    assert "COMBINED_CHANGE" in warning_codes(impact)


def test_revision_text_keeps_its_api_version() -> None:
    value = case_manifest("37", "a")
    assert source_text(value)["apiVersion"] == value["apiVersion"]
