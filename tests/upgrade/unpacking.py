"""Unpack an earlier release from this project's history, and run its passes."""

import io
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.project.checkout import ROOT


def unpack_release(release, folder):
    """Write a release's package into a folder and return that, or skip the test in a shallow clone."""
    command = ["git", "archive", release, "gitops_rollout"]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this clone lacks the commit {release}")
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(folder, filter="data")
    if release == "f067b3e":
        # It ran on Python 3.11. With today's, pydantic does not take an enum for a function.
        file = folder / "gitops_rollout/api/notify_document.py"
        source = file.read_text(encoding="utf-8")
        file.write_text(source.replace("(NewsForm)]", "(lambda form: NewsForm(form))]"), encoding="utf-8")
    return folder


def start_passes(checkout):
    """Start `old_release.py` with the package in `checkout`."""
    command = [sys.executable, "-B", "-Wignore", str(Path(__file__).with_name("old_release.py"))]
    environment = os.environ | {"PYTHONPATH": str(checkout)}
    return subprocess.Popen(
        command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    )
