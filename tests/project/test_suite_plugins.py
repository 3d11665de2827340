"""The samples of large matrices, and the summary of a run."""

import os
import subprocess
import sys
from collections import Counter

import pytest

from tests.project.checkout import ROOT
from tests.sampling import choose_cases

MATRIX = [f"{kind}-{fault}" for kind in ("graph", "serving", "deployment") for fault in "abcd"]
TESTS = """
import pytest

@pytest.mark.sampled(2)
@pytest.mark.parametrize("case", [*"abcde", "real-flux", pytest.param("known", marks=pytest.mark.xfail)])
def test_matrix(case):
    assert case != "known"

@pytest.mark.repeats("test_matrix")
def test_again():
    pass

@pytest.mark.parametrize("number", range(60))
def test_needs_a_program(number):
    pytest.skip(f"program {number % 6} is missing")
"""


def test_sample_has_every_value():
    chosen = choose_cases(MATRIX, 4, Counter())
    assert len(chosen) == 4
    assert set("-".join(chosen).split("-")) == set("-".join(MATRIX).split("-"))


def test_tests_of_one_file_share_out_their_matrix():
    used = Counter()
    assert sorted(case for _ in range(3) for case in choose_cases("abcdef", 2, used)) == [*"abcdef"]


@pytest.mark.slow
@pytest.mark.parametrize(("long", "passed"), [("0", 3), ("1", 7)])
def test_run_records_each_duration_and_sums_up_its_skips(tmp_path, long, passed):
    (tmp_path / "test_cases.py").write_text(TESTS)
    record = tmp_path / "durations.tsv"
    options = ["-p", "no:schemathesis", "-p", "tests.conftest", f"--record-durations={record}", tmp_path]
    environment = os.environ | {"GITOPS_ROLLOUT_LONG": long}
    command = [sys.executable, "-m", "pytest", *options]
    output = subprocess.check_output(command, cwd=ROOT, env=environment, text=True)
    assert f"{passed} passed, 60 skipped" in output
    assert "1 xfailed" in output
    assert len(record.read_text().splitlines()) == passed + 61
    assert "test_cases.py" in output.partition("slowest files")[2]
    assert (output.count("is missing"), "20  for other reasons" in output) == (4, True)
