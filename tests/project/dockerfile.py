"""Build the Dockerfile without a container engine: each stage is a folder, and each RUN is a command in a
chroot.

Debian bookworm with conda-forge's Python substitutes for the base image. `make base` creates it with
debootstrap and micromamba, as root. This cannot verify that the base image's digest exists.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from tests.programs import cached, create_conda_prefix
from tests.project.checkout import ROOT

COMMAND = "make base"
PYTHON_RELEASE = (ROOT / ".python-version").read_text(encoding="ascii").strip()
_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
_MOUNTS = "mount --rbind /dev {0}/dev; mount -t proc proc {0}/proc"
_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def instructions() -> list[tuple[str, str]]:
    """Parse the Dockerfile into pairs of instruction and arguments, joining continuation lines."""
    text = re.sub(r"^\s*#.*\n", "", (ROOT / "Dockerfile").read_text(encoding="utf-8"), flags=re.MULTILINE)
    lines = (line.split(maxsplit=1) for line in text.replace("\\\n", " ").splitlines() if line.strip())
    return [(name, " ".join(rest.split())) for name, rest in lines]


def base_folder() -> Path:
    """Return the folder that `make base` fills."""
    return cached(f"bookworm-python-{PYTHON_RELEASE}")


@dataclass
class Stage:
    """A build stage: its root folder and its current ENV, WORKDIR and USER."""

    root: Path
    environment: dict[str, str] = field(default_factory=lambda: {"PATH": _PATH})
    folder: str = "/"
    user: str = "0:0"

    def inside(self, path: str) -> Path:
        """Translate a path in the image to a path on this machine."""
        return self.root / (Path(self.folder) / path).relative_to("/")

    def run(self, command: str) -> None:
        """Execute a RUN instruction with this machine's DNS, proxy settings and CA certificates."""
        for name, file in (("/etc/resolv.conf", "etc/resolv.conf"), (_BUNDLE, "run/trusted.crt")):
            shutil.copy(name, self.root / file)
        proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
        variables = {
            **proxies,
            "PIP_CERT": "/run/trusted.crt",
            "CURL_CA_BUNDLE": "/run/trusted.crt",
            "DEBIAN_FRONTEND": "noninteractive",
        }
        result = self._jailed(_MOUNTS, ["/bin/sh", "-ec", command], variables)
        assert result.returncode == 0, f"{command}\n{result.stdout[-3000:]}\n{result.stderr[-3000:]}"

    def start(
        self, command: Sequence[str], shared: Path, told: Mapping[str, str] | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Run a command as the Deployment does, with only the cache and /tmp writable.

        `shared` is mounted at /srv.
        """
        uid, _, gid = self.user.partition(":")
        mounts = (
            f"mount --bind {{0}} {{0}}; mount -o remount,bind,ro {{0}}; {_MOUNTS}; "
            f"mount -t tmpfs -o uid={uid},gid={gid} tmpfs {{0}}{self.folder}; "
            f"mount -t tmpfs tmpfs {{0}}/tmp; mount --bind {shared} {{0}}/srv"
        )
        return self._jailed(mounts, command, told or {})

    def _jailed(
        self, mounts: str, command: Sequence[str], variables: Mapping[str, str]
    ) -> subprocess.CompletedProcess[str]:
        """Run a command in a chroot with a private mount namespace, so that its mounts end with it."""
        script = f'set -e; {mounts.format(self.root)}; exec chroot --userspec={self.user} {self.root} "$@"'
        assignments = [f"{name}={value}" for name, value in {**self.environment, **variables}.items()]
        inner = ["/usr/bin/env", "--ignore-environment", f"--chdir={self.folder}", *assignments, *command]
        outer = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "/bin/sh", "-c", script, "sh"]
        return subprocess.run([*outer, *inner], capture_output=True, text=True, check=False)


def can_mount() -> bool:
    """Check whether mounting is permitted. A surrounding container may forbid it."""
    probe = ["unshare", "--mount", "--pid", "--fork", "mount", "-t", "tmpfs", "tmpfs", "/mnt"]
    if shutil.which("unshare") is None:
        return False
    return subprocess.run(probe, check=False, capture_output=True).returncode == 0


@contextmanager
def build_image() -> Iterator[Stage]:
    """Execute the Dockerfile and yield its last stage, the image.

    Skip the test if that is impossible here.
    """
    if not can_mount():
        pytest.skip("nothing can be mounted on this machine, not even by root")
    if not base_folder().is_dir():
        pytest.skip(f"a base is needed: {COMMAND}")
    with tempfile.TemporaryDirectory(dir=base_folder().parent) as folder:
        yield _build_stages(Path(folder))


def _build_stages(folder: Path) -> Stage:
    stages: dict[str, Stage] = {}
    for name, rest in instructions():
        if name == "FROM":
            alias = rest.partition(" AS ")[2]
            stage = stages[alias] = Stage(folder / (alias or "image"))
            subprocess.run(["cp", "--archive", "--reflink=auto", base_folder(), stage.root], check=True)
        elif name == "RUN":
            stage.run(rest)
        elif name == "COPY":
            _copy(stages, stage, rest.split())
        elif name == "WORKDIR":
            stage.folder = rest
            stage.inside(".").mkdir(parents=True, exist_ok=True)
        elif name == "ENV":
            stage.environment |= dict(assignment.split("=", 1) for assignment in rest.split())
        elif name == "USER":
            stage.user = rest
    return stage


def _copy(stages: Mapping[str, Stage], stage: Stage, words: list[str]) -> None:
    """Execute a COPY instruction: copy a folder's contents, and several files each under its own name."""
    source = stages[words.pop(0).removeprefix("--from=")].root if words[0].startswith("--from=") else ROOT
    target = stage.inside(words.pop())
    for word in words:
        path = source / word.lstrip("/")
        if path.is_dir():
            ignored = _IGNORED if source == ROOT else None  # .dockerignore applies to the context alone
            shutil.copytree(path, target, symlinks=True, dirs_exist_ok=True, ignore=ignored)
        else:
            into = target / path.name if len(words) > 1 else target
            into.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(path, into)


_IGNORED = shutil.ignore_patterns("__pycache__")


def main() -> None:
    """Create the base system unless it exists."""
    if base_folder().is_dir():
        print(base_folder())
        return
    if not can_mount():
        print("nothing can be mounted here: the image is not tried")
        return
    if shutil.which("debootstrap") is None:
        sys.exit("the base is made by root with debootstrap: apt-get install debootstrap")
    base_folder().parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=base_folder().parent) as folder:
        staging = Path(folder) / "new"
        subprocess.run(
            ["debootstrap", "--variant=minbase", "--include=ca-certificates", "bookworm", staging], check=True
        )
        # In /usr/local, the libraries that come with Python would hide Debian's.
        create_conda_prefix(
            staging / "opt/python", f"python={PYTHON_RELEASE}", "--relocate-prefix=/opt/python"
        )
        for name in ("python", "python3"):
            (staging / "usr/local/bin" / name).symlink_to("/opt/python/bin/python")
        staging.rename(base_folder())
    print(base_folder())


if __name__ == "__main__":
    main()
