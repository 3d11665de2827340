"""Test the version, the hosted workflows, and the publishing of a release with a fake `docker` and `gh`."""

import os
import re
import shlex
import shutil
import subprocess

import pytest
import yaml

from gitops_rollout import __version__
from manifests.generate import render_versioned_files
from tests.programs import program
from tests.project.checkout import ROOT, checkout_files, path_id

WORKFLOWS = [ROOT / f".github/workflows/{name}.yml" for name in ("tests", "nightly", "release")]
AS_ROOT = 'sudo --preserve-env env "PATH=$PATH" '
ASSETS = ("dist/gitops_rollout-1.2.3-py3-none-any.whl", "dist/gitops-rollout-1.2.3.tgz")


def run(folder, *command, **variables):
    environment = {"PATH": os.environ["PATH"], **variables}
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


def test_the_chart_and_the_image_tags_follow_the_package_s_version():
    for path, content in render_versioned_files("99.0.0").items():
        assert "99.0.0" in content
        assert content.replace("99.0.0", __version__) == path.read_text("utf-8"), "run `make manifests`"


def test_the_manual_names_the_current_image_tag():
    tag = re.compile(r"(?:gitops-rollout:|\$IMAGE:|\$IMAGE, newTag: )(\d+\.\d+\.\d+)")
    pages = checkout_files("README.md", "docs/*.md")
    found = [(path_id(page), version) for page in pages for version in tag.findall(page.read_text("utf-8"))]
    assert {version for _, version in found} == {__version__}, found


def test_this_version_can_be_tagged():
    result = run(ROOT, "make", "check-tag", TAG=f"v{__version__}")
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.real
def test_the_workflows_pass_actionlint():
    result = run(ROOT, program("actionlint"), *WORKFLOWS)
    assert (result.returncode, result.stdout) == (0, "")


@pytest.mark.parametrize("path", WORKFLOWS, ids=path_id)
def test_a_workflow_only_calls_make_targets_and_only_publishing_may_write(path):
    workflow = yaml.safe_load(path.read_text("utf-8"))
    for name, job in workflow["jobs"].items():
        assert name == "publish" or job.get("permissions", workflow["permissions"]) == {"contents": "read"}
        targets = job["strategy"]["matrix"]["target"] if "strategy" in job else [""]
        scripts = [step["run"] for step in job.get("steps", []) if "run" in step]
        for line in {
            script.replace("${{ matrix.target }}", target) for script in scripts for target in targets
        }:
            command, *arguments = shlex.split(line.removeprefix(AS_ROOT))
            assert command == "make"
            assert run(ROOT, "make", "--dry-run", *arguments).returncode == 0, line


def test_the_nightly_workflow_has_every_part_of_the_long_suite_and_a_release_waits_for_it():
    _, nightly, release = (yaml.safe_load(path.read_text("utf-8"))["jobs"] for path in WORKFLOWS)
    targets = [
        *nightly["test"]["strategy"]["matrix"]["target"],
        *nightly["as-root"]["strategy"]["matrix"]["target"],
    ]
    assert {target.split()[0] for target in targets} == {"test-slow", "test-oldest", "test-image", "canary"}
    shards = [target.partition("SHARD=")[2] for target in targets if target.startswith("test-slow")]
    assert shards == [f"{number}/{len(shards)}" for number in range(1, len(shards) + 1)]
    awaited = {release[name]["uses"] for name in release["publish"]["needs"]}
    assert awaited == {"./.github/workflows/tests.yml", "./.github/workflows/nightly.yml"}


@pytest.fixture
def publish(tmp_path):
    """Run `make publish` on a built version 1.2.3. Return its result and the calls of docker and gh."""
    shutil.copy(ROOT / "Makefile", tmp_path)
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    fake = '#!/bin/sh\nif [ "$2" = list ]; then echo "$RELEASED"; else echo "${0##*/} $*" >> calls; fi\n'
    files = {
        "gitops_rollout/__init__.py": '__version__ = "1.2.3"\n',
        "CHANGELOG.md": "# Changelog\n## 1.2.3\n### New\n- More.\n## 1.2.2\n- Old.\n",
        "bin/docker": fake,
        "bin/gh": fake,
    }
    for name, content in (files | dict.fromkeys([*ASSETS, "calls"], "")).items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
        (tmp_path / name).chmod(0o755)

    def make(tag="v1.2.3", released="v1.2.2"):
        github = {"GITHUB_REPOSITORY": "Acme/Rollout", "GITHUB_ACTOR": "ada", "GH_TOKEN": "secret"}
        path = f"{tmp_path / 'bin'}:{os.environ['PATH']}"
        result = run(tmp_path, "make", "publish", TAG=tag, RELEASED=released, PATH=path, **github)
        return result, (tmp_path / "calls").read_text().splitlines()

    return make


def test_a_release_has_the_image_the_wheel_the_chart_and_its_changelog_section(publish, tmp_path):
    result, (login, tag, push, release) = publish()
    image = "ghcr.io/acme/rollout:1.2.3"
    assert result.returncode == 0
    assert "secret" not in login + result.stdout + result.stderr
    assert (tag, push) == (f"docker tag gitops-rollout:1.2.3 {image}", f"docker push {image}")
    assert {"v1.2.3", *ASSETS} <= set(release.split())
    assert (tmp_path / "dist/notes.md").read_text() == f"Image: `{image}`\n### New\n- More.\n"


@pytest.mark.parametrize(
    ("options", "removed", "reason"),
    [
        ({"tag": "v1.2.4"}, None, "needs v1.2.3"),
        ({"tag": ""}, None, "needs v1.2.3"),
        ({"released": "v1.2.3"}, None, "already released"),
        ({}, "CHANGELOG.md", "no section"),
        ({}, ASSETS[1], "run make dist"),
    ],
)
def test_a_refused_release_publishes_nothing(publish, tmp_path, options, removed, reason):
    if removed:
        (tmp_path / removed).unlink()
    result, calls = publish(**options)
    assert (result.returncode, calls) == (2, [])
    assert reason in result.stderr
