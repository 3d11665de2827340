"""Build every commit of an output branch with kustomize."""

import subprocess
from pathlib import Path
from typing import Any

from tests import gitrepo
from tests.project.checkout import build_kustomization


def build_every_commit(output: Path, folder: Path) -> list[list[dict[str, Any]]]:
    """Build every commit of the output branch with `kubectl kustomize`, newest first."""
    commits = []
    for commit in gitrepo.git(output, "rev-list", "--first-parent", "main").split():
        place = folder / commit
        place.mkdir()
        archive = ["git", "-C", str(output), "archive", commit]
        packed = subprocess.run(archive, capture_output=True, check=True).stdout
        subprocess.run(["tar", "-x", "-C", str(place)], input=packed, check=True)
        commits.append(build_kustomization(place / "rollouts"))
    return commits
