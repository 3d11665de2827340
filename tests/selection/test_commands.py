"""Select, measure and list the tests of a small project, with pytest and the commands as processes."""

import os
import re
import subprocess
import sys

import pytest

from tests.project.checkout import ROOT
from tests.selection.ci_list import Entry, read_entries, write_entries

pytestmark = pytest.mark.slow

MIXED = """
import pytest

def test_fast():
    pass

@pytest.mark.slow
@pytest.mark.parametrize("case", "abcdefgh")
def test_long(case):
    pass

@pytest.mark.slow
@pytest.mark.parametrize("file", [])
def test_data(file):
    pass

@pytest.mark.slow
def test_skipped():
    pytest.skip("no program")
"""
WITHOUT_DATA = "import pytest\npytest.skip('no data', allow_module_level=True)\n"


@pytest.fixture
def run(tmp_path):
    (tmp_path / "pytest.ini").write_text(
        "[pytest]\naddopts = -p no:schemathesis -p tests.conftest -rp\nmarkers =\n slow\n real\n"
    )
    (tmp_path / "test_mixed.py").write_text(MIXED)
    (tmp_path / "test_without_data.py").write_text(WITHOUT_DATA)
    (tmp_path / "list").touch()
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("GITOPS_", "PYTEST_"))
    }
    environment["PYTHONPATH"] = str(ROOT)

    def run_module(*arguments):
        command = [sys.executable, "-m", *arguments]
        return subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
        )

    return run_module


def passed(result):
    return [line.partition("::")[2] for line in result.stdout.splitlines() if line.startswith("PASSED")]


def test_the_fast_run_leaves_out_long_tests_and_does_not_import_long_files(run, tmp_path):
    (tmp_path / "test_long.py").write_text("import pytest\npytestmark = pytest.mark.slow\n1 / 0\n")
    result = run("pytest", "--fast")
    assert (result.returncode, passed(result)) == (0, ["test_fast"])


def test_only_listed_tests_run_and_missing_outside_data_is_no_error(run, tmp_path):
    tests = ["test_mixed.py::test_long[b]", "test_mixed.py::test_data[a]", "test_without_data.py::test_a"]
    write_entries([Entry(test, 1, "harm") for test in tests], tmp_path / "list")
    result = run("pytest", "--listed=list")
    assert (result.returncode, passed(result)) == (0, ["test_long[b]"])


@pytest.mark.parametrize("option", ["-n0", "-n2"])
def test_a_list_with_a_lost_file_function_or_case_or_a_fast_test_is_refused(run, tmp_path, option):
    stale = ["test_gone.py::test_a", *(f"test_mixed.py::test_{name}" for name in ("fast", "gone", "long[z]"))]
    write_entries(
        [Entry(test, 1, "harm") for test in [*stale, "test_mixed.py::test_long[a]"]], tmp_path / "list"
    )
    result = run("pytest", "--listed=list", option)
    assert result.returncode != 0
    assert [line for line in result.stdout.splitlines() if re.fullmatch(r"test_\w+\.py::\S+", line)] == stale


def test_shards_hold_each_test_once(run):
    first, second = (passed(run("pytest", "-k=test_long", f"--shard={number}/2")) for number in (1, 2))
    assert first
    assert second
    assert sorted(first + second) == [f"test_long[{case}]" for case in "abcdefgh"]
    assert "must be like 2/8" in run("pytest", "--shard=0/2").stderr


def test_adding_lists_the_long_tests_that_pass(run, tmp_path):
    tests = [f"test_mixed.py::test_{name}" for name in ("long[a]", "fast", "skipped")]
    assert run("tests.selection", "--list=list", "add", "harm", *tests).returncode == 0
    assert [(entry.test, entry.reason) for entry in read_entries(tmp_path / "list")] == [(tests[0], "harm")]


def test_adding_beyond_the_budget_fails(run, tmp_path):
    write_entries([Entry("test_mixed.py::test_long[b]", 1e6, "fix")], tmp_path / "list")
    result = run("tests.selection", "--list=list", "add", "harm", "test_mixed.py::test_long[a]")
    assert (result.returncode, "over the budget" in result.stderr) == (1, True)


def test_updating_changes_the_seconds_of_the_tests_that_passed(run, tmp_path):
    entries = [Entry(f"test_mixed.py::test_{name}", 500, "harm") for name in ("long[a]", "skipped")]
    write_entries(entries, tmp_path / "list")
    run("pytest", "--listed=list", "--measure=records")
    run("tests.selection", "--list=list", "update", "records")
    assert [entry.seconds == 500 for entry in read_entries(tmp_path / "list")] == [False, True]
