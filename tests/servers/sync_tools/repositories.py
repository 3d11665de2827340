"""Fetch Git repositories and build their folders, for the stand-ins of the sync tools."""

import base64
import os
import subprocess
from collections.abc import Mapping
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

import yaml

from tests.programs import program
from tests.servers.sync_tools.objects import SyncError

_KUSTOMIZATION = "kustomization.yaml"


class Repositories:
    """Keeps a checkout of each fetched commit."""

    def __init__(self, folder: Path, authority: bytes) -> None:
        self._folder, self._authority = folder, authority
        self._run(["git", "init", "--quiet", "--bare", "objects.git"])

    def fetch(self, url: str, branch: str, secret: Mapping[str, str]) -> str:
        """Return the branch's commit. `secret` may hold `username`, `password` and `ca.crt`."""
        git = ["git", "--git-dir=objects.git"]
        if "password" in secret:
            basic = base64.b64encode(f"{secret.get('username', '')}:{secret['password']}".encode()).decode()
            git += ["-c", f"http.extraHeader=Authorization: Basic {basic}"]
        if authority := secret.get("ca.crt", "").encode() or self._authority:
            (self._folder / "ca.crt").write_bytes(authority)
            git += ["-c", f"http.sslCAInfo={self._folder / 'ca.crt'}"]
        self._run([*git, "fetch", "--quiet", "--no-auto-gc", url, branch])
        commit = (self._folder / "objects.git/FETCH_HEAD").read_text().split()[0]
        if not (self._folder / commit).exists():
            (self._folder / commit).mkdir()
            self._run([*git, f"--work-tree={commit}", "checkout", "--quiet", commit, "--", "."])
        return commit

    def checkout(self, commit: str) -> Path:
        return self._folder / commit

    def build(
        self, folder: Path, overlay: Mapping[str, Any], *, recurse: bool, is_confined: bool = False
    ) -> list[Any]:
        """Return a folder's objects, after the kustomize fields in `overlay`. Namespaces come first.

        A kustomization that `is_confined` may read no file outside its folder.
        """
        if (folder / _KUSTOMIZATION).exists():
            fields = yaml.safe_load((folder / _KUSTOMIZATION).read_bytes())
            files = [folder / name for name in fields.get("resources") or ()]
            is_plain = fields.keys() <= {"apiVersion", "kind", "resources"} and all(map(Path.is_file, files))
            files = files if is_plain else [folder]
        else:
            files, is_plain = sorted(folder.glob("**/*.y*ml" if recurse else "*.y*ml")), True
        if is_plain and not overlay:  # saves starting kustomize
            texts = [file.read_text() for file in files]
        else:
            scratch = Path(mkdtemp(dir=self._folder))
            resources = [os.path.relpath(file, scratch) for file in files]
            (scratch / _KUSTOMIZATION).write_text(yaml.safe_dump({"resources": resources, **overlay}))
            restrictor = "RootOnly" if is_confined and files == [folder] else "None"
            command = [
                program("kustomize"),
                "build",
                f"--load-restrictor=LoadRestrictions{restrictor}",
                str(scratch),
            ]
            texts = [self._run(command)]
        objects = [value for text in texts for value in yaml.load_all(text, yaml.CSafeLoader) if value]
        return sorted(objects, key=lambda value: value["kind"] != "Namespace")

    def render_chart(self, folder: Path, files: Mapping[str, str]) -> list[Any]:
        """`files` has a path from the chart's folder for each value."""
        options = [f"--set-file={name}={folder / path}" for name, path in files.items()]
        rendered = self._run([program("helm"), "template", str(folder), *options])
        return [value for value in yaml.load_all(rendered, yaml.CSafeLoader) if value]

    def _run(self, command: list[str]) -> str:
        variables = {"PATH": os.environ["PATH"], "HOME": str(self._folder), "GIT_TERMINAL_PROMPT": "0"}
        variables |= {name: os.environ[name] for name in ("GIT_SSL_CAPATH", "GOGC") if name in os.environ}
        done = subprocess.run(
            command, cwd=self._folder, env=variables, capture_output=True, text=True, check=False
        )
        if done.returncode:
            raise SyncError(done.stderr.strip())
        return done.stdout
