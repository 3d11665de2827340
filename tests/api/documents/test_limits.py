"""Input that multiplies its size is refused by a limit, in a process that could not hold it."""

import json
import subprocess
import sys

import pytest

from gitops_rollout.api.documents.alias_limits import find_alias_overflow
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
from gitops_rollout.api.policy.parsing import read_policy
from tests.api.documents.oversized import ALIAS_BOMB
from tests.cli.shell import run
from tests.source.source_repo import policy

_LOAD_WITHIN_ONE_GIBIBYTE = """
import resource, sys
resource.setrlimit(resource.RLIMIT_AS, (2**30, 2**30))
from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.documents.load_errors import Unreadable
try:
    load(sys.stdin.buffer.read(), Limits())
except Unreadable as error:
    print(error.problem.message)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the memory limit")
@pytest.mark.parametrize(
    ("anchor", "word", "times"),
    [("!!binary ", "eHh4", 500_000), ("", "1x", 1_000_000)],
    ids=["binary", "plain"],
)
def test_aliases_of_a_long_scalar_are_refused_before_they_are_converted(anchor, word, times):
    text = f"a: &a {anchor}{word * times}\nb: [{'*a,' * 20_000}]"
    command = [sys.executable, "-c", _LOAD_WITHIN_ONE_GIBIBYTE]
    result = subprocess.run(command, input=text, capture_output=True, text=True, check=True)
    assert result.stdout == "more bytes, after expanding aliases, than 4194304\n"


def test_documents_keep_their_bytes_when_an_anchor_is_redefined():
    first, second = "a: &x größer\nb: &x 2\nc: *x\n", "d: ü\n"
    documents = load(f"{first}---\n{second}".encode(), Limits())
    assert [document.raw.decode() for document in documents] == [first, second]
    assert documents[0].value["c"] == 2


@pytest.mark.parametrize(
    ("text", "overflows"), [(ALIAS_BOMB, True), ("a: &a 1\nb: *a", False), ("run &job; ls *: {", False)]
)
def test_only_an_exceeded_limit_counts_as_an_alias_overflow(text, overflows):
    assert bool(find_alias_overflow(text.encode(), Limits(nodes=1000))) is overflows


@pytest.mark.parametrize(("terms", "is_refused"), [(251, False), (999, True)])
def test_a_deeply_nested_query_is_linted_or_refused(tmp_path, terms, is_refused):
    spec = {"checks": [{"name": "deep", "max": 1, "query": "+".join("a" * terms)}]}
    (tmp_path / "policy.yaml").write_text(policy("deep", json.dumps(spec)))
    result = run("validate", tmp_path / "policy.yaml")
    assert (result.code, "250 operators" in result.out + result.err) == (3 if is_refused else 0, is_refused)


def test_a_raised_depth_limit_cannot_overflow_the_stack():
    with pytest.raises(Unreadable, match="nested deeper than 300"):
        load(b"[" * 900 + b"]" * 900, Limits(depth=5000))


def test_a_flood_of_unknown_fields_is_cut_short():
    _, problems = read_policy({"spec": {f"field{i}": 1 for i in range(1000)}})
    assert (len(problems), problems[-1].message) == (101, "900 more problems are not shown")
