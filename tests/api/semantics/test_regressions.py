"""Pod template comparison for cases reduced from public bug reports, read from the shared test data."""

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.impact import FieldChange
from gitops_rollout.api.json_values import Json, at, mapping, sequence
from gitops_rollout.api.semantics.canonical import alias_conflict, canonicalize, fold_aliases
from gitops_rollout.api.semantics.changes import find_changes
from gitops_rollout.api.semantics.go_types import POD_TEMPLATE, core_types
from tests.shared import case


def template(folder: str, name: str) -> Json:
    """Return the first pod template in a file of a case."""
    (document, *_) = load(case(folder, f"{name}.yaml").read_bytes(), Limits())
    if mapping(document.value).get("kind") == "ModelServing":
        return at(sequence(at(document.value, "spec", "template", "roles"))[0], "entryTemplate")
    return document.value


def changes_between(folder: str, old: str, new: str) -> list[FieldChange]:
    changes = find_changes(template(folder, old), template(folder, new), POD_TEMPLATE, core_types(), "decode")
    return list(changes)


@pytest.mark.parametrize(
    ("folder", "old", "new"),
    [
        ("01-quantity-respelled", "before", "after"),
        ("03-octal-modes", "before", "after"),
        ("03-octal-modes", "before", "modern"),
        ("05-anchors-merge-keys", "before", "after"),
        ("06-bom-crlf", "before", "after"),
        ("15-empty-vs-missing", "before", "after"),
        ("16-env-order", "before", "map-order"),
    ],
)
def test_equivalent_templates_have_no_changes(folder: str, old: str, new: str) -> None:
    assert changes_between(folder, old, new) == []


@pytest.mark.parametrize(
    ("folder", "new", "paths"),
    [
        ("01-quantity-respelled", "after-negative", ["resources/limits/memory"]),
        ("16-env-order", "after", ["env"]),
        ("17-duplicate-env-name", "after", ["env[2]"]),
    ],
)
def test_container_change_is_reported_at_its_path(folder: str, new: str, paths: list[str]) -> None:
    assert [change.path.partition("]/")[2] for change in changes_between(folder, "before", new)] == paths


def test_notes_show_plain_quantities_and_reordering() -> None:
    (amount,) = changes_between("01-quantity-respelled", "before", "after-negative")
    (move,) = changes_between("16-env-order", "before", "after")
    assert (amount.old, amount.new, amount.note) == ("1Gi", "1G", "1073741824 -> 1000000000")
    assert move.note == "order only"


def test_decimal_file_mode_differs_from_the_octal_one() -> None:
    (change,) = changes_between("03-octal-modes", "before", "after-negative")
    assert (change.old, change.new) == (256, 400)


def test_a_port_by_name_by_number_and_by_text_are_three_values() -> None:
    folder = "18-int-or-string-port"
    assert changes_between(folder, "number", "name") != []
    assert changes_between(folder, "number", "quoted") != []
    assert changes_between(folder, "name", "quoted") != []


def test_yaml_boolean_in_a_string_field_is_refused_with_its_path() -> None:
    typed = canonicalize(template("02-yaml11-booleans", "after-unquoted"), POD_TEMPLATE, core_types())
    (problem,) = typed.problems
    assert problem.path == "spec.containers[0].env[0].value"
    assert problem.message == "expected string, got boolean; quote it"


def test_a_port_in_quotes_is_no_container_port() -> None:
    typed = canonicalize(template("18-int-or-string-port", "bad-container-port"), POD_TEMPLATE, core_types())
    assert [problem.path for problem in typed.problems] == ["spec.containers[0].ports[0].containerPort"]


def test_letters_with_accents_are_compared_as_written() -> None:
    (change,) = changes_between("32-unicode", "before", "after")
    assert change.path.startswith("decode/metadata/annotations")


def test_empty_pointer_fields_differ_from_absent_ones() -> None:
    assert len(changes_between("15-empty-vs-missing", "before", "after-negative")) == 4


def test_the_deprecated_alias_of_a_live_template_is_no_change() -> None:
    folder = "20-deprecated-alias-field"
    git, live = template(folder, "before"), mapping(template(folder, "after"))
    assert find_changes(git, fold_aliases(live), POD_TEMPLATE, core_types(), "decode") == ()
    assert alias_conflict(live) == ()


def test_conflicting_alias_is_reported() -> None:
    live = mapping(template("20-deprecated-alias-field", "after-negative"))
    assert len(alias_conflict(live)) == 1
