"""Test the Makefile's targets, the CI script and the dependency pins."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from tests.project.checkout import ROOT
from tests.upstream.missing import VARIABLES

PINS = dict(line.split("==") for line in (ROOT / ".ci/constraints.txt").read_text().split())
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
RUNTIME = [*PROJECT["dependencies"], *PROJECT["optional-dependencies"]["otel"]]
DIRECT = [*RUNTIME, *PROJECT["optional-dependencies"]["test"]]


# Do not inherit the location of the outside test data, or the flags of the make that runs these tests.
ENVIRONMENT = {
    k: v for k, v in os.environ.items() if not k.startswith(("GITOPS_", "MAKE", "MFLAGS", "SEED", "WORKERS"))
}


def run(folder: Path, *command: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, check=False, cwd=folder, capture_output=True, text=True, env=ENVIRONMENT)


def normalize_name(name: str) -> str:
    """Normalize a distribution name according to PEP 503."""
    return re.sub(r"[-_.]+", "-", name).lower()


@pytest.mark.parametrize(
    "target",
    [
        "demo",
        "test",
        "test-ci",
        "test-changed",
        "test-slow",
        "test-image",
        "test-release",
        "test-wheel",
        "test-oldest",
        "programs",
        "canary",
        "check",
        "apiserver",
        "prometheus",
        "forge",
        "gateway",
        "actionlint",
        "browser",
        "base",
        "bench",
        "manifests",
        "codes",
        "docs",
        "lock",
        "sbom",
        "audit",
        "fuzz",
        "clean",
    ],
)
def test_make_knows_the_target(target: str) -> None:
    result = run(ROOT, "make", "--dry-run", target)
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.parametrize("has_outside_data", [True, False])
def test_ci_runs_the_readme_s_tests_the_wheel_and_the_list_with_or_without_outside_data(
    tmp_path, has_outside_data
):
    checkout = tmp_path / "checkout"
    (checkout / ".ci").mkdir(parents=True)
    shutil.copy(ROOT / ".ci/run", checkout / ".ci/run")
    (checkout / "Makefile").write_text("%:\n\t@echo $@\n")
    if has_outside_data:
        (tmp_path / "shared").mkdir()
    result = run(checkout, ".ci/run")
    assert result.returncode == 0
    tests = {word for word in result.stdout.split() if word.startswith(("test", "canary"))}
    assert tests == {"test", "test-wheel", "test-ci"}


def test_a_release_is_tested_with_real_controllers_and_names_the_missing_ones():
    commands = run(ROOT, "make", "--dry-run", "test-release").stdout
    assert re.search(r"(?s)pytest +tests/upstream .*real-flux.*tests.upstream.missing", commands)

    def report(**unset):
        environment = {name: "set" for names in VARIABLES.values() for name in names.split()} | unset
        command = [sys.executable, "-m", "tests.upstream.missing"]
        result = subprocess.run(
            command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False
        )
        return result.returncode, result.stdout.strip()

    assert report() == (0, "No program was missing.")
    assert report(GROVE_SOURCE="") == (0, "Not tested with Grove: set GROVE_SOURCE.")
    assert report(ARGOCD_CRDS="") == (1, "Not tested with Argo CD: set ARGOCD_CRDS.")


def test_the_trial_takes_its_context_only_from_the_command_line():
    assert "--context='mine'" in run(ROOT, "make", "--dry-run", "trial", "CONTEXT=mine").stdout
    assert "--context=''" in run(ROOT, "env", "CONTEXT=production", "make", "--dry-run", "trial").stdout


def test_the_fast_tests_use_every_core_unless_told_otherwise():
    assert "pytest -n 9 " in run(ROOT, "make", "--dry-run", "test", "CORES=8").stdout
    assert "pytest -n 2 " in run(ROOT, "make", "--dry-run", "test", "CORES=8", "WORKERS=2").stdout


@pytest.mark.slow
def test_examples_are_fixed_unless_a_seed_is_given_and_a_fresh_seed_can_be_repeated(tmp_path):
    (tmp_path / "test_draw.py").write_text(
        "from hypothesis import given, strategies\n"
        "@given(strategies.integers())\n"
        "def test_draw(number): print('drew', number)\n"
    )
    # Hypothesis has other defaults where CI is set.
    recipe = f"CI=true {sys.executable} -m pytest -s -p no:schemathesis -p tests.conftest {tmp_path}"
    (tmp_path / "Makefile").write_text(f"include Makefile\ndraw:\n\t@{recipe}\n")

    def draw(*options):
        output = run(ROOT, "make", "--file", str(tmp_path / "Makefile"), "draw", *options).stdout
        return re.findall(r"drew \S+", output), set(re.findall(r"SEED=\d+", output))

    fresh, (seed,) = draw("SEED=fresh")
    assert draw()[0] == draw()[0] != fresh
    assert draw(seed)[0] == fresh


def test_a_failing_check_fails_ci(tmp_path: Path) -> None:
    (tmp_path / ".ci").mkdir()
    (tmp_path / ".ci/run").write_bytes((ROOT / ".ci/run").read_bytes())
    (tmp_path / "Makefile").write_text(
        '%:\n\t@true\ntest:\n\t@echo "== 1 failed, 2 passed in 1s =="; exit 1\n'
    )
    result = run(tmp_path, "bash", ".ci/run")
    assert result.returncode != 0
    assert result.stdout.splitlines()[-1] == "== 1 failed, 2 passed in 1s =="


@pytest.mark.parametrize("failing", ["browser", "programs", "test-wheel", "test-ci"])
def test_a_failure_beside_another_stage_fails_ci(tmp_path, failing):
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    recipe = f'[ "$@" != "{failing}" ] || {{ echo "== 1 failed in $@ =="; exit 1; }}'
    (tmp_path / "Makefile").write_text(f"%:\n\t@{recipe}\n")
    result = run(tmp_path, ".ci/run")
    assert result.returncode != 0
    assert result.stdout.splitlines()[-1] == f"== 1 failed in {failing} =="


def test_the_pinned_version_of_each_direct_dependency_is_within_its_range():
    pinned = {normalize_name(name): version for name, version in PINS.items()}
    direct = map(Requirement, DIRECT)
    assert [
        str(wanted) for wanted in direct if pinned[normalize_name(wanted.name)] not in wanted.specifier
    ] == []


def test_runtime_dependencies_are_ranges_with_a_lowest_version():
    for requirement in map(Requirement, RUNTIME):
        assert {bound.operator for bound in requirement.specifier} - {"<", "!="} == {">="}, requirement


def test_all_that_is_installed_is_pinned() -> None:
    unpinned = {"pip", "setuptools", "gitops-rollout"}
    installed = {normalize_name(d.metadata["Name"]): d.version for d in metadata.distributions()}
    pinned = {normalize_name(name): version for name, version in PINS.items()}
    assert {name: v for name, v in installed.items() if name not in unpinned} == pinned
