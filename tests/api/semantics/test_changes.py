"""The semantic diff lists every real difference, by name and with the original values, and nothing else."""

import random

import pytest
from hypothesis import given

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.semantics.canonical import canonical_bytes, canonicalize
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types, with_core_types
from tests.api.semantics.typed_values import mutated, pod_templates, randoms, respelled
from tests.shared import vectors


def changes_between(old: Json, new: Json) -> tuple[FieldChange, ...]:
    return find_changes(old, new, POD_TEMPLATE, core_types(), "decode")


def container(text: str) -> Json:
    (document,) = load(f"spec: {{containers: [{{name: main, {text}}}]}}".encode(), Limits())
    return document.value


def same_form(old: Json, new: Json) -> bool:
    forms = [canonicalize(value, POD_TEMPLATE, core_types()).form for value in (old, new)]
    return canonical_bytes(forms[0]) == canonical_bytes(forms[1])


def test_fuzzed_pairs_change_iff_kubernetes_says_they_differ() -> None:
    rows = vectors("podtemplate-equality-fuzz.json")["cases"]
    assert [row for row in rows if (changes_between(row["a"], row["b"]) == ()) is not row["equal"]] == []


@given(pod_templates, randoms)
def test_no_change_iff_the_forms_are_equal(old: Json, chance: random.Random) -> None:
    new = respelled(mutated(old, POD_TEMPLATE, chance), POD_TEMPLATE, chance)
    assert (changes_between(old, new) == ()) is same_form(old, new)


@given(pod_templates, randoms)
def test_a_respelling_is_no_change(value: Json, chance: random.Random) -> None:
    assert changes_between(value, respelled(value, POD_TEMPLATE, chance)) == ()


@given(pod_templates, pod_templates)
def test_reverse_diff_has_the_same_paths_with_swapped_values(old: Json, new: Json) -> None:
    there = {
        (change.path, repr(change.old), repr(change.new))
        for change in changes_between(old, new)
        if change.note != "order"
    }
    back = {
        (change.path, repr(change.new), repr(change.old))
        for change in changes_between(new, old)
        if change.note != "order"
    }
    assert there == back


@given(pod_templates, pod_templates)
def test_every_change_has_an_old_or_a_new_value(old: Json, new: Json) -> None:
    assert all(change.old is not None or change.new is not None for change in changes_between(old, new))


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("image: a", "image: b", FieldChange("image", "a", "b")),
        ("args: [a, b, c]", "args: [a, x, c]", FieldChange("args[1]", "b", "x")),
        ("args: [a, c]", "args: [a, b, c]", FieldChange("args[1]", None, "b")),
        ("args: [a, b]", "args: [a]", FieldChange("args[1]", "b", None)),
        ("args: ['']", "args: []", FieldChange("args[0]", "", None)),
        ("env: [{name: T, value: a}]", "env: [{name: T, value: b}]", FieldChange("env[T]/value", "a", "b")),
        ("env: []", "env: [{name: T}]", FieldChange("env[T]", None, {"name": "T"})),
        ("env: [{name: A}, {name: B}]", "env: [{name: B}]", FieldChange("env[A]", {"name": "A"}, None)),
        ("stdin: false", "stdin: true", FieldChange("stdin", False, True)),
        ("tty: true", "tty: null", FieldChange("tty", True, None)),
        ("securityContext: {}", "stdin: false", FieldChange("securityContext", {}, None)),
        ("newField: true", "newField: 1", FieldChange("newField", True, 1)),
        ("lifecycle: {preStop: {sleep: {seconds: 1}}}", "lifecycle: {preStop: {sleep: {seconds: 2}}}",
         FieldChange("lifecycle/preStop/sleep/seconds", 1, 2)),
        ("volumeMounts: [{name: v, mountPath: /a}]", "volumeMounts: [{name: w, mountPath: /a}]",
         FieldChange("volumeMounts[/a]/name", "v", "w")),
        ("resources: {limits: {memory: 1Gi}}", "resources: {limits: {memory: 1G}}",
         FieldChange("resources/limits/memory", "1Gi", "1G", "1073741824 -> 1000000000")),
        ("resources: {limits: {nvidia.com/gpu: 1}}", "resources: {}",
         FieldChange("resources/limits[nvidia.com/gpu]", 1, None)),
        ("resources: {limits: {cpu: null}}", "resources: {}", FieldChange("resources/limits/cpu", "0", None)),
    ],
)  # fmt: skip
def test_single_edit_yields_a_single_change(old: str, new: str, expected: FieldChange) -> None:
    (change,) = changes_between(container(old), container(new))
    path = f"decode/containers[main]/{expected.path}"
    assert change == FieldChange(path, expected.old, expected.new, expected.note)


def test_paths_include_metadata_but_omit_spec() -> None:
    new: Json = {"metadata": {"labels": {"app": "x"}}, "spec": {"hostname": "h"}}
    assert [change.path for change in changes_between(None, new)] == [
        "decode/metadata/labels/app",
        "decode/hostname",
    ]


def test_pure_reordering_is_one_change_of_the_list() -> None:
    (change,) = changes_between(
        container("env: [{name: A}, {name: B}]"), container("env: [{name: B}, {name: A}]")
    )
    assert (change.path, change.note) == ("decode/containers[main]/env", "order only")
    assert change.old == [{"name": "A"}, {"name": "B"}]


def test_reordering_with_an_edit_lists_the_order_by_name() -> None:
    old, new = container("env: [{name: A}, {name: B}]"), container("env: [{name: B, value: x}, {name: A}]")
    assert changes_between(old, new) == (
        FieldChange("decode/containers[main]/env[B]/value", None, "x"),
        FieldChange("decode/containers[main]/env", ["A", "B"], ["B", "A"], "order"),
    )


def test_list_with_duplicate_names_is_compared_by_position() -> None:
    twice = "env: [{name: T, value: '1'}, {name: O}, {name: T, value: '1'}]"
    (change,) = changes_between(container(twice), container("env: [{name: T, value: '1'}, {name: O}]"))
    assert change == FieldChange("decode/containers[main]/env[2]", {"name": "T", "value": "1"}, None)


def test_elements_without_names_go_by_position() -> None:
    old: Json = {"spec": {"tolerations": [{"key": "a"}, {"key": "b"}]}}
    new: Json = {"spec": {"tolerations": [{"key": "a"}, {"key": "c"}]}}
    assert changes_between(old, new) == (FieldChange("decode/tolerations[1]/key", "b", "c"),)


def test_structs_of_a_kind_are_walked_too() -> None:
    table = with_core_types({"x.Role": {"name": "s", "entryTemplate": POD_TEMPLATE}})
    old: Json = [{"name": "decode", "entryTemplate": {"spec": {"hostname": "a"}}}]
    new: Json = [{"name": "decode", "entryTemplate": {"spec": {"hostname": "b"}}}]
    changes = find_changes(old, new, ("[]", ("struct", "x.Role")), table, "")
    assert changes == (FieldChange("[decode]/entryTemplate/hostname", "a", "b"),)
