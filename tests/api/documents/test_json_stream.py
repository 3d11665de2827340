"""JSON manifests are read as kubectl reads them, and mean what the same YAML means."""

import json

import pytest
from hypothesis import given

from gitops_rollout.api.documents.json_stream import load_json
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json
from tests.api.documents.strategies import values
from tests.drawn import drawn


def read(text: str, limits: Limits | None = None) -> list[Json]:
    return [loaded.value for loaded in load_json(text.encode(), limits or Limits())]


@drawn(60)
@given(values)
def test_json_document_equals_its_yaml_form(value: Json) -> None:
    (document,) = load_json(json.dumps(value).encode(), Limits()) or (None,)
    if document is not None:
        assert [loaded.value for loaded in load(document.raw, Limits())] == [document.value]


def test_concatenated_objects_are_read_with_or_without_whitespace() -> None:
    assert read('{"a": 1}{"b": 2}\n\n {"c": 3}\n') == [{"a": 1}, {"b": 2}, {"c": 3}]


def test_a_surrogate_pair_is_one_character() -> None:
    assert read('{"a": "\\ud83d\\ude00"}') == [{"a": "\U0001f600"}]


BROKEN = [
    ('{"a": "\\ud83d"}', "NOT_TEXT"),
    ('{"a": 1, "a": 2}', "DUPLICATE_KEY"),
    ('{"a": NaN}', "BAD_NUMBER"),
    ('{"a": 1e999}', "BAD_NUMBER"),
    ('{"a": 1,}', "UNREADABLE"),
    ('{"a": 1} rest', "UNREADABLE"),
    ("[" * 100 + "]" * 100, "LIMIT"),
    ("[" * 100_000, "LIMIT"),
]


@pytest.mark.parametrize(("text", "code"), BROKEN)
def test_invalid_json_is_refused_with_its_code(text: str, code: str) -> None:
    with pytest.raises(Unreadable) as refused:
        read(text)
    assert refused.value.problem.code == code


@pytest.mark.parametrize("limits", [Limits(nodes=3), Limits(documents=1), Limits(file_bytes=8)])
def test_limits_apply_to_json(limits: Limits) -> None:
    with pytest.raises(Unreadable) as refused:
        read('{"a": [1, 2, 3, 4]} {}', limits)
    assert refused.value.problem.code == "LIMIT"
