"""The summary of a test run."""

import subprocess
import sys

import pytest

from tests.project.checkout import ROOT

TESTS = """
import pytest

@pytest.mark.parametrize("case", [*"abc", pytest.param("known", marks=pytest.mark.xfail)])
def test_matrix(case):
    assert case != "known"

@pytest.mark.parametrize("number", range(60))
def test_needs_a_program(number):
    pytest.skip(f"program {number % 6} is missing")
"""


@pytest.mark.slow
def test_run_records_each_duration_and_sums_up_its_skips(tmp_path):
    (tmp_path / "test_cases.py").write_text(TESTS)
    record = tmp_path / "durations.tsv"
    options = ["-p", "no:schemathesis", "-p", "tests.conftest", f"--record-durations={record}", tmp_path]
    output = subprocess.check_output([sys.executable, "-m", "pytest", *options], cwd=ROOT, text=True)
    assert "3 passed, 60 skipped, 1 xfailed" in output
    assert len(record.read_text().splitlines()) == 64
    assert "test_cases.py" in output.partition("slowest files")[2]
    assert (output.count("is missing"), "20  for other reasons" in output) == (4, True)
