"""Static checks of the Dockerfile, which need no container engine."""

import json
import re
from fnmatch import fnmatch

from gitops_rollout import __version__
from tests.project.checkout import ROOT, build_kustomization
from tests.project.dockerfile import PYTHON_RELEASE, instructions

INSTRUCTIONS = instructions()
IGNORED = (ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()


def arguments(instruction: str) -> list[str]:
    return [rest for name, rest in INSTRUCTIONS if name == instruction]


def copied_paths() -> list[str]:
    """Return the paths that COPY takes from the build context."""
    out_of_the_checkout = [rest.split() for rest in arguments("COPY") if not rest.startswith("--from")]
    return [source for words in out_of_the_checkout for source in words[:-1]]


def test_only_known_instructions_are_used() -> None:
    known = {"ARG", "FROM", "WORKDIR", "COPY", "RUN", "ENV", "USER", "ENTRYPOINT", "CMD"}
    assert {name for name, _ in INSTRUCTIONS} == known


def test_copied_paths_exist_and_match_the_dockerignore_allowlist() -> None:
    allowed = {line.removeprefix("!") for line in IGNORED if line.startswith("!")}
    assert "*" in IGNORED
    assert set(copied_paths()) == allowed
    assert [source for source in copied_paths() if not (ROOT / source).exists()] == []


def test_development_files_are_not_copied() -> None:
    assert not [
        s for s in copied_paths() if fnmatch(s, "*.venv*") or fnmatch(s, "*.git") or s in {".", "tests"}
    ]


def test_both_stages_use_one_base_image_pinned_by_digest() -> None:
    (base,) = arguments("ARG")
    assert re.fullmatch(
        rf"PYTHON_IMAGE=python:{PYTHON_RELEASE}\.\d+-slim-bookworm@sha256:[0-9a-f]{{64}}", base
    )
    assert arguments("FROM") == ["${PYTHON_IMAGE} AS build", "${PYTHON_IMAGE}"]


def test_the_image_runs_as_the_user_of_the_deployment() -> None:
    (deployment,) = [o for o in build_kustomization(ROOT / "deploy/base") if o["kind"] == "Deployment"]
    security = deployment["spec"]["template"]["spec"]["securityContext"]
    assert arguments("USER") == [f"{security['runAsUser']}:{security['runAsGroup']}"]
    assert f"--uid {security['runAsUser']} " in arguments("RUN")[-1]
    assert security["runAsUser"] > 0


def test_the_image_starts_what_the_deployment_starts() -> None:
    (deployment,) = [o for o in build_kustomization(ROOT / "deploy/base") if o["kind"] == "Deployment"]
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    assert json.loads(arguments("ENTRYPOINT")[0]) == ["tini", "--", "gitops-rollout"]
    assert json.loads(arguments("CMD")[0]) == container["args"]


def test_pip_installs_only_hashed_requirements_and_this_package() -> None:
    installing = [step for line in arguments("RUN") for step in line.split(" && ") if "pip install" in step]
    assert ["--require-hashes --requirement .ci/image.lock" in step for step in installing] == [True, False]
    assert "--no-index --no-deps" in installing[1]


def test_the_version_in_the_build_command_is_the_package_s() -> None:
    assert f"-t gitops-rollout:{__version__} ." in (ROOT / "Dockerfile").read_text(encoding="utf-8")
