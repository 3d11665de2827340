"""Kustomize reads a published pass-through object as kubectl reads its source.

Unambiguous YAML is published byte for byte. YAML that parsers disagree on is emitted again.
"""

import subprocess
from pathlib import Path
from random import Random

import pytest

from gitops_rollout.api.documents.ambiguity import find_merge_keys, is_unambiguous
from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.json_values import Json, at
from tests.programs import program

AMBIGUOUS_WORDS = [
    "yes",
    "No",
    "on",
    "OFF",
    "y",
    "n",
    "012",
    "0x1F",
    "1_000",
    "+1",
    "1:30",
    "2024-01-01",
    "=",
]
WORDS = [
    *AMBIGUOUS_WORDS,
    *("true", "True", "null", "~", "0o14", "0b11", ".5", "5.", "1e3", "1E3", "-0", "-7", "1.0", ".inf", "-"),
    *("word", "a-b", "1.2.3.4", "0.10.1", "1Gi", "100m", "2024-01-01T00:00:00Z"),
]
STYLES = ["{0}", "'{0}'", '"{0}"', ">-\n      {0}\n        {0}\n      {0}", "|\n      {0}\n       {0}\n"]


def document(data: str, name: str = "c") -> str:
    return f"apiVersion: example.com/v1\nkind: Anything\nmetadata: {{name: {name}, namespace: ns}}\n{data}"


def value_of(text: str) -> Json:
    (loaded,) = load(text.encode(), Limits())
    return loaded.value


def published_bytes(text: str) -> bytes:
    return text.encode() if is_unambiguous(text.encode()) else emit(value_of(text)).encode()


@pytest.mark.parametrize(
    "data",
    [
        "data:\n  a: word\n  b: 'yes'\n  c: |\n    yes\n      no\n",
        "data: {a: x, b: 1, c: true, d: null, e: -2.5e+3}\n",
        "x: &x {a: b}\ndata:\n  <<: *x\n  c: d\n",
        "data:\n  a: >-\n    folded\n    text\n",
        "data: {a.b/c: x, size: 10Gi, cpu: 500m, ip: 10.0.0.1, tag: 0.10.1, flag: --x}\n",
    ],
)
def test_unambiguous_yaml_is_published_byte_for_byte(data: str) -> None:
    assert published_bytes(document(data)) == document(data).encode()


@pytest.mark.parametrize("word", AMBIGUOUS_WORDS)
def test_scalars_that_parsers_disagree_on_are_ambiguous_unless_quoted(word: str) -> None:
    assert not is_unambiguous(document(f"data: {{a: {word}}}\n").encode())
    assert not is_unambiguous(document(f"data: {{{word}: a}}\n").encode())
    assert is_unambiguous(document(f"data: {{a: '{word}', '{word}b': x}}\n").encode())


@pytest.mark.parametrize(
    "data",
    [
        "x: &x {a: b}\ny: &y {c: d}\ndata:\n  <<: *x\n  <<: *y\n",
        "data:\n  a: >-\n    text\n      more\n    end\n",
        "data:\n  a: !!str 1\n",
        "data:\n  a: !!binary aGVsbG8=\n",
        "x: &x a\ny: &x b\ndata:\n  c: *x\n",
        "data:\n  8080: x\n",
        "data:\n  a: 'b\u2028c'\n",
    ],
)
def test_constructs_that_parsers_disagree_on_are_ambiguous(data: str) -> None:
    assert not is_unambiguous(document(data).encode())


def test_literal_merge_key_is_found_at_any_depth() -> None:
    assert [*find_merge_keys({"data": {"<<": "x"}, "list": [{"a": {"<<": 1}}]})] == [
        "data[<<]",
        "list[0].a[<<]",
    ]


def random_ambiguous_document(random: Random, name: str) -> str:
    """Generate a document that kubectl accepts, with tricky keys and values in every scalar style."""
    while True:
        lines = []
        for number, key in enumerate(random.sample(WORDS, 12)):
            text = random.choice([*WORDS, ""])
            chosen = random.choice([key, f"'{key}'", f"k{number}"])
            lines.append(f"    {chosen}: {random.choice(STYLES).format(text)}\n")
        source = document("spec:\n  values:\n" + "".join(lines), name)
        try:
            value_of(source)
        except Unreadable:
            continue  # duplicate keys, or a number that JSON cannot represent
        return source


def test_kustomize_builds_what_kubectl_reads(tmp_path: Path) -> None:
    random = Random(72)  # fixed seed, for reproducible runs
    sources = {f"o{number}": random_ambiguous_document(random, f"o{number}") for number in range(80)}
    for name, text in sources.items():
        (tmp_path / f"{name}.yaml").write_bytes(published_bytes(text))
    listed = "".join(f"- {name}.yaml\n" for name in sources)
    (tmp_path / "kustomization.yaml").write_text(f"resources:\n{listed}", encoding="utf-8")
    kubectl = program("kubectl")
    built = subprocess.run([kubectl, "kustomize", tmp_path], capture_output=True, check=False)
    assert built.returncode == 0, built.stderr.decode()
    objects = [loaded.value for loaded in load(built.stdout, Limits())]
    by_name = {str(at(value, "metadata", "name")): value for value in objects if isinstance(value, dict)}
    assert by_name == {name: value_of(text) for name, text in sources.items()}
