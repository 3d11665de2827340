"""Build the image from the Dockerfile and run a pass in it, under the restrictions of the Deployment."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from gitops_rollout import __version__
from tests import gitrepo
from tests.project.checkout import ROOT
from tests.project.dockerfile import Stage, build_image, instructions

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


@pytest.fixture(scope="module")
def image() -> Iterator[Stage]:
    with build_image() as image:
        yield image


def test_everything_that_a_pass_needs_is_inside(image: Stage, tmp_path: Path) -> None:
    results = {
        name: image.start(command.split(), tmp_path)
        for name, command in {
            "gitops-rollout": "gitops-rollout --version",
            "git": "git --version",
            "ssh": "ssh -V",
            "kubectl": "kubectl version --client",
            "kustomize": "kustomize version",
            "helm": "helm version",
        }.items()
    }
    assert {name: result.returncode for name, result in results.items()} == dict.fromkeys(results, 0)
    assert results["gitops-rollout"].stdout.split() == ["gitops-rollout", __version__]


def test_threads_share_one_memory_arena(image: Stage, tmp_path: Path) -> None:
    script = "import ctypes, threading; threading.Thread(target=ctypes.CDLL(None).malloc_stats).start()"
    assert image.start(["python", "-c", script], tmp_path).stderr.count("Arena") == 1


def test_a_start_compiles_no_source(image: Stage, tmp_path: Path) -> None:
    log = image.start(["python", "-v", "-c", "import gitops_rollout.cli.app"], tmp_path).stderr
    loaded = [line for line in log.splitlines() if line.startswith("# code object from")]
    assert any("gitops_rollout" in line for line in loaded)
    assert [line for line in loaded if line.endswith(".py")] == []


def test_entrypoint_runs_the_command_below_process_1(image: Stage, tmp_path: Path) -> None:
    *init, command = json.loads(dict(instructions())["ENTRYPOINT"])
    assert __version__ in image.start([*init, command, "--version"], tmp_path).stdout
    assert image.start([*init, "sh", "-c", "kill -TERM 1; exec sleep 30"], tmp_path).returncode == 143


def test_image_has_no_pip_and_its_installation_is_read_only(image: Stage, tmp_path: Path) -> None:
    assert image.start(["python", "-m", "pip", "--version"], tmp_path).returncode == 1
    assert image.start(["touch", "/opt/gitops-rollout/new"], tmp_path).returncode == 1


def test_pass_succeeds_under_the_restrictions_of_the_deployment(image: Stage, tmp_path: Path) -> None:
    source, output = tmp_path / "specs.git", tmp_path / "rollouts.git"
    for repository in (source, output):
        gitrepo.make_bare(repository)
    example = ROOT / "examples/03-kustomize-overlay/specs"
    files = {f"specs/{p.relative_to(example)}": p.read_text("utf-8") for p in example.rglob("*.yaml")}
    gitrepo.commit_files(source, "main", files)
    settings = {"pipelines": [{"source": {"url": "/srv/specs.git"}, "output": {"url": "/srv/rollouts.git"}}]}
    (tmp_path / "settings.yaml").write_text(yaml.safe_dump(settings), encoding="utf-8")
    subprocess.run(["chown", "-R", image.user, tmp_path], check=True)
    result = image.start(["gitops-rollout", "once", "--config", "/srv/settings.yaml"], tmp_path)
    assert result.returncode == 0, result.stderr
    subprocess.run(["chown", "-R", "0:0", tmp_path], check=True)
    assert any("/embed/" in path for path in gitrepo.paths(output))
