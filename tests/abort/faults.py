"""A full disk for one folder, simulated or real."""

import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

import pytest

_GIT = """#!/bin/sh
case "$GIT_DIR" in {folder}/*)
  case " $* " in *" fetch "*|*" fast-import "*)
    echo "fatal: write error: No space left on device" >&2; exit 128 ;;
  esac ;;
esac
exec {git} "$@"
"""


def fill_disk(patch: pytest.MonkeyPatch, folder: Path, programs: Path) -> None:
    """Make git fail as on a full disk whenever it stores objects below `folder`."""
    programs.mkdir(exist_ok=True)
    script = _GIT.format(folder=str(folder).rstrip("/"), git=shutil.which("git"))
    (programs / "git").write_text(script)
    (programs / "git").chmod(0o700)
    patch.setenv("PATH", str(programs), prepend=":")


@contextmanager
def small_disk(folder: Path):
    """Mount a file system of 4 MB on an empty folder."""
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", "size=4m,mode=700", "none", folder], capture_output=True, check=False
    )
    if mounted.returncode:
        pytest.skip(f"no file system can be mounted on this machine: {mounted.stderr.decode().strip()}")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)
