"""A program that the settings name runs only if the user names the settings."""

import pytest

from tests import gitrepo
from tests.cli.shell import run

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("command", [("validate", "specs"), ("plan",)], ids=lambda words: words[0])
def test_a_script_in_a_sibling_folder_runs_only_with_config(command, tmp_path, monkeypatch):
    files = {
        "deploy/specs/kustomization.yaml": "resources: [map.yaml]",
        "deploy/specs/map.yaml": "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: b}}",
    }
    origin = gitrepo.make_bare(tmp_path / "specs.git")
    gitrepo.commit_files(origin, "main", files)
    gitrepo.git(tmp_path, "clone", "-q", "-b", "main", str(origin), "checkout")
    script = tmp_path / "checkout/tool"
    script.write_text(f"#!/bin/sh\n: > {tmp_path}/ran\nexit 9\n")
    script.chmod(0o755)
    (tmp_path / "checkout/deploy/gitops-rollout.yaml").write_text(
        f"kustomize: ../tool\ncache: {tmp_path}/cache\npipelines:\n"
        f"- source: {{url: {origin}, paths: [deploy/specs]}}\n  output: {{url: {origin}, branch: rollouts}}\n"
    )
    monkeypatch.chdir(tmp_path / "checkout/deploy")

    assert "runs only with --config" in run(*command).err
    assert not (tmp_path / "ran").exists()
    run(*command, "--config", "gitops-rollout.yaml")
    assert (tmp_path / "ran").exists()
