"""CI's list stays within its budget, names only tests that exist, and has what CI must never lose."""

import os
import subprocess
import sys

import pytest

from tests.preview.simulate.support.pinned_seeds import FOUND_FAULTS
from tests.project.checkout import ROOT
from tests.selection.ci_list import (
    BUDGET_SECONDS,
    PATH,
    Entry,
    read_entries,
    sum_seconds,
    write_entries,
)

ENTRIES = read_entries()
NAMED = [entry.test for entry in ENTRIES]


def test_the_list_is_within_its_budget():
    assert sum_seconds(ENTRIES) <= BUDGET_SECONDS, "remove some entries from tests/ci.tsv"


def test_no_test_is_listed_twice():
    assert len({entry.test for entry in ENTRIES}) == len(ENTRIES)


def test_every_entry_is_an_existing_long_test():
    # Another seed or size changes the ids of some cases.
    sizing = ("GITOPS_ROLLOUT_SEED", "GITOPS_ROLLOUT_LONG", "GITOPS_ROLLOUT_ALL_SNAPSHOTS", "PYTEST_")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(sizing)}
    command = [sys.executable, "-m", "pytest", f"--listed={PATH}", "--collect-only", "-qq", "--assert=plain"]
    result = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr + result.stdout.partition("= ERRORS =")[2]


def test_every_pinned_seed_of_the_random_rollouts_is_listed():
    listed = {test.partition("[")[2].removesuffix("]") for test in NAMED if "/test_outages.py::" in test}
    assert {str(seed) for seed in FOUND_FAULTS.values()} <= listed


@pytest.mark.parametrize("release", sorted(path.name for path in (ROOT / "tests/upgrade/releases").iterdir()))
@pytest.mark.parametrize("file", ["test_upgrade.py", "test_old_copies.py"])
def test_every_release_is_listed(file, release):
    assert any(test.startswith(f"tests/upgrade/{file}") and f"[{release}-" in test for test in NAMED)


@pytest.mark.parametrize("folder", sorted(path.name for path in (ROOT / "tests/corpus").glob("format-*")))
def test_every_format_is_listed(folder):
    assert any(test.startswith("tests/corpus/") and f"[{folder}-" in test for test in NAMED)


def test_entries_survive_writing_and_reading(tmp_path):
    entries = [
        Entry("tests/a.py::test_a[soak: 0s,  two spaces]", 1.5, "harm"),
        Entry("tests/b.py::b", 2, "fix"),
    ]
    write_entries(reversed(entries), tmp_path / "list")
    assert read_entries(tmp_path / "list") == entries


@pytest.mark.parametrize(
    "line", ["a.py::a", "1\ta.py::a", "0\tharm\ta", "-9\tharm\ta", "nan\tharm\ta", "1\twhy\ta"]
)
def test_an_entry_without_seconds_or_a_reason_is_refused(tmp_path, line):
    (tmp_path / "list").write_text(f"1.0 harm a.py::spaces_are_fine\n{line}\n")
    with pytest.raises(ValueError, match="list:2: expected CPU seconds"):
        read_entries(tmp_path / "list")
