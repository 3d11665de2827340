"""Run the shell scenarios of the shared test data against real repositories and `gitops-rollout once`."""

import os
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests import gitrepo
from tests.shared import case

pytestmark = pytest.mark.slow

SCENARIOS = (
    "12-symlink-escape",
    "14-deleted-and-moved-spec",
    "58-output-commit-loop",
    "59-concurrent-push",
    "60-source-force-push",
    "61-never-rewrite-output-history",
    "71-json-manifests",
    "73-policy-never-readable",
    "74-output-deleted-gates-remain",
)


SEPARATE_SCENARIOS = ("65-pr-squash-or-rebase-merge", "70-config-of-stable-removed")
"""Scenarios that have tests of their own."""


type RunScenario = Callable[..., subprocess.CompletedProcess[str]]


@pytest.fixture
def played(program: Path, tmp_path: Path) -> RunScenario:
    """A function that runs a scenario's script in `tmp_path`."""

    def plays(name: str, **more: str) -> subprocess.CompletedProcess[str]:
        once = shlex.join(["gitops-rollout", "once", "--cache", str(tmp_path / "cache")])
        variables = {"W": str(tmp_path), "PRODUCT_CMD": f'{once} --source "$SRC" --output "$OUT"', **more}
        environment = {"PATH": f"{program}:{os.environ['PATH']}", **variables}
        # The scripts take every ref for a branch, but the marker of a published output is none.
        file = case(name, "scenario.sh")
        script = file.read_text(encoding="utf-8").replace("for-each-ref ", "for-each-ref refs/heads ")
        command = ["bash", "-c", script, str(file)]
        return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)

    return plays


def assert_passed(done: subprocess.CompletedProcess[str]) -> str:
    """Assert that every check of a scenario passed, and return its output."""
    assert "PASS" in done.stdout
    assert (done.returncode, "FAIL" in done.stdout) == (0, False), done.stdout + done.stderr
    return done.stdout


@pytest.mark.parametrize("name", SCENARIOS)
def test_scenario(name: str, played: RunScenario) -> None:
    assert_passed(played(name))


def test_every_shared_scenario_has_a_test() -> None:
    present = {path.parent.name for path in case(".").glob("*/scenario.sh")}
    assert present == {*SCENARIOS, *SEPARATE_SCENARIOS}


def test_a_config_that_stable_uses_stays_published_after_leaving_the_source(
    played: RunScenario, tmp_path: Path
) -> None:
    # The script's own check fails on a match: `grep -q` exits early, and git dies of SIGPIPE under pipefail.
    ran = played("70-config-of-stable-removed")
    assert "STILL_NEEDED" in ran.stderr
    present = gitrepo.paths(tmp_path / "out.git")
    assert {f"rollouts/serving/_others/configmap-settings-v{version}.yaml" for version in (1, 2)} <= {
        *present
    }


@pytest.mark.parametrize("mode", ["merge", "squash", "rebase"])
def test_a_gate_merged_in_any_way_leads_to_exactly_the_next(
    played: RunScenario, tmp_path: Path, mode: str
) -> None:
    printed = assert_passed(played("65-pr-squash-or-rebase-merge", MODE=mode))
    merged = next(line.split()[-1] for line in printed.splitlines() if line.startswith("gate branch:"))
    output = tmp_path / "out.git"
    (left,) = [name for name in gitrepo.branches(output) if name != "main"]
    published = gitrepo.git(output, "grep", "image:", "main", "--", "rollouts/*/capacity/modelserving*")
    assert merged.split("/")[-1].startswith("1-half-")
    assert left.split("/")[-1].startswith("1-all-")
    assert "engine:1.5.0" in published
    assert "engine:1.4.0" in published
