"""Loading YAML yields the values that Kubernetes reads, with the position and bytes of each document.

A number in a test's name is the prefix of a case's folder in the shared test data.
"""

import json
from collections.abc import Mapping

import pytest
import yaml
from hypothesis import assume, given

from gitops_rollout.api.documents.load import Document, Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, at, mapping, sequence
from tests.api.documents.strategies import json_equal, values
from tests.shared import REPEATS_A_KEY, case, shared, vectors

LIMITS = Limits()
# Where we differ from Kubernetes: inputs that only we refuse, and merges, in which an explicit key wins.
REFUSED = {"custom", "nonspec", "big4", "big5"}
MERGED = {"merge": {"true": 3, "x": 1}, "mergelist": {"x": 1, "z": 3}}


def value(text: str) -> Json:
    documents = load(text.encode(), LIMITS)
    return documents[0].value if documents else None


def test_every_scalar_is_read_as_kubernetes_reads_it() -> None:
    rows = [row for row in vectors("yaml.json")["cases"] if "json" in row and row["name"] not in REFUSED]
    assert [row["name"] for row in rows if not json_equal(value(row["yaml"]), row["json"])] == []


def test_what_kubernetes_refuses_is_refused() -> None:
    rows = [row for row in vectors("yaml.json")["cases"] if row["name"] not in MERGED]
    refused = {row["name"] for row in rows if "json" not in row or row["name"] in REFUSED}
    assert {row["name"] for row in rows if not readable(row)} == refused


def readable(row: Mapping[str, str]) -> bool:
    try:
        load(row["yaml"].encode(), LIMITS)
    except Unreadable:
        return False
    return True


def test_an_explicit_key_wins_over_a_merged_one() -> None:
    texts = {row["name"]: row["yaml"] for row in vectors("yaml.json")["cases"]}
    assert {name: at(value(texts[name]), "a") for name in MERGED} == MERGED


@pytest.mark.parametrize(
    ("text", "number"),
    [("0777", 511), ("0o777", 511), ("0O17", 15), ("-010", -8), ("0B11", 3), ("+0x_f", 15), ("1_0e1", 100)],
)
def test_go_number_literals_are_read_as_numbers(text: str, number: int) -> None:
    assert value(f"a: {text}") == {"a": number}


@pytest.mark.parametrize(
    "word", ["0x", "0b2", "1e", "1_000_", "+", ".5_0", "1:30", "0xFFFFFFFFFFFFFFFFFF", "1٢"]
)
def test_number_like_words_are_read_as_go_reads_them(word: str) -> None:
    expected = 1000 if word == "1_000_" else word
    assert value(f"a: {word}") == {"a": expected}


@given(values)
def test_json_is_yaml(something: Json) -> None:
    text = json.dumps(something)
    assume("\\ud" not in text)  # surrogate escapes, which Kubernetes refuses too
    assert json_equal(value(text), something)


def test_document_numbers_count_empty_documents() -> None:
    text = "# only words\n---\nnull\n---   # second\nb: 2\n...\n---\n---\nc: |\n  x\n   ---\n"
    assert load(text.encode(), LIMITS) == (
        Document(2, 5, {"b": 2}, b"b: 2\n"),
        Document(4, 9, {"c": "x\n ---\n"}, b"c: |\n  x\n   ---\n"),
    )


def test_a_document_may_begin_on_its_separator_line() -> None:
    raws = [document.raw for document in load(b"--- {a: 1}\n--- |\n  t\n", LIMITS)]
    assert raws == [b" {a: 1}\n", b" |\n  t\n"]


@pytest.mark.parametrize("name", ["06-bom-crlf/after", "08-multi-document/multi", "32-unicode/before"])
def test_raw_bytes_read_alone_give_the_same_value(name: str) -> None:
    raw = case(f"{name}.yaml").read_bytes()
    documents = load(raw, LIMITS)
    assert all(document.raw in raw for document in documents)
    assert [load(document.raw, LIMITS)[0].value for document in documents] == [d.value for d in documents]


def test_multi_document_case() -> None:
    names = [
        at(d.value, "metadata", "name")
        for d in load(case("08-multi-document", "multi.yaml").read_bytes(), LIMITS)
    ]
    assert [name for name in names if name in ("aurora-chat", "cedar-embed")] == [
        "aurora-chat",
        "cedar-embed",
    ]
    assert len(load(case("08-multi-document", "directive.yaml").read_bytes(), LIMITS)) == 1


def test_byte_order_mark_and_windows_lines_change_no_value() -> None:
    before, after = (
        load(case("06-bom-crlf", f"{name}.yaml").read_bytes(), LIMITS) for name in ("before", "after")
    )
    assert [document.value for document in before] == [document.value for document in after]


def test_aliases_are_expanded_into_independent_copies() -> None:
    manifest = load(case("05-anchors-merge-keys", "before.yaml").read_bytes(), LIMITS)[0].value
    assert manifest == load(case("05-anchors-merge-keys", "after.yaml").read_bytes(), LIMITS)[0].value
    containers = [
        mapping(sequence(at(role, "entryTemplate", "spec", "containers"))[0])
        for role in sequence(at(manifest, "spec", "template", "roles"))
    ]
    assert len({id(container["args"]) for container in containers}) == len(containers)


def test_octal_modes_are_decimal_numbers() -> None:
    texts = [case("03-octal-modes", f"{name}.yaml").read_bytes() for name in ("before", "after", "modern")]
    assert len({json.dumps(load(text, LIMITS)[0].value) for text in texts}) == 1


@pytest.mark.slow
def test_real_manifests_yield_as_many_documents_as_with_pyyaml() -> None:
    paths = [path for path in sorted(shared("data").rglob("*.yaml")) if path.stat().st_size < 100_000]
    texts = [text for path in paths if b"{{" not in (text := path.read_bytes()) and path != REPEATS_A_KEY]
    assert len(texts) > 50
    for text in texts:
        theirs = [document for document in yaml.load_all(text, yaml.CBaseLoader) if document]
        assert len(load(text, LIMITS)) == len(theirs)


def values_of(text: str) -> list[Json]:
    return [document.value for document in load(text.encode(), Limits())]


def test_75_redefined_anchor_applies_to_later_aliases() -> None:
    assert values_of("a: &x 1\nb: *x\nc: &x 2\nd: *x\n") == [{"a": 1, "b": 1, "c": 2, "d": 2}]


@pytest.mark.parametrize("joined", ["a: 1\n\ufeff---\nb: 2\n", "\ufeffa: 1\n---\n\ufeffb: 2\n"])
def test_75_concatenated_files_with_byte_order_marks_are_read(joined: str) -> None:
    assert values_of(joined) == [{"a": 1}, {"b": 2}]


def test_75_binary_is_the_text_that_it_encodes() -> None:
    assert values_of("a: !!binary aGVsbG8=\n") == [{"a": "hello"}]
    with pytest.raises(Unreadable):
        values_of("a: !!binary AAAA/w==\n")


@pytest.mark.parametrize(
    ("word", "time"),
    [
        ("2026-1-2", "2026-01-02T00:00:00Z"),
        ("!!timestamp 2026-01-01", "2026-01-01T00:00:00Z"),
        ("2026-01-01   10:00:00,5", "2026-01-01T10:00:00.5Z"),
        ("2026-01-01t1:2:3.500+01:00", "2026-01-01T01:02:03.5+01:00"),
        ("2026-01-01T10:00:00+00:00", "2026-01-01T10:00:00Z"),
        ("2026-01-01T10:00:00.1234567891Z", "2026-01-01T10:00:00.123456789Z"),
        ("2026-01-01T10:00:00", "2026-01-01T10:00:00"),
        ("2026-02-30", "2026-02-30"),
        ("'2026-01-01'", "2026-01-01"),
    ],
)
def test_times_are_respelled_as_kustomize_does(word, time):
    (document,) = load(f"a: {word}".encode(), Limits(), respells_times=True)
    assert document.value == {"a": time}
