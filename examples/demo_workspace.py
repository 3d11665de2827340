"""The demo's two Git repositories, and the commands that a team would run on them."""

import io
import json
import os
import shlex
import shutil
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from gitops_rollout.cli.app import app

SETTINGS_FILE = "gitops-rollout.yaml"
_IDENTITY = {
    **dict.fromkeys(("GIT_AUTHOR_NAME", "GIT_COMMITTER_NAME"), "Demo"),
    **dict.fromkeys(("GIT_AUTHOR_EMAIL", "GIT_COMMITTER_EMAIL"), "demo@example.com"),
}
# The user's own Git configuration could require signatures or run hooks.
_GIT_ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1", **_IDENTITY}


@dataclass(frozen=True)
class Workspace:
    """Runs commands in the working directory. With `verbose`, it prints each command and its output."""

    verbose: bool

    def create(self, port: int) -> None:
        """Create the source and output repositories, a clone of each, and the settings."""
        os.environ.update(_IDENTITY)  # `abort` records who ran it
        for name in ("source", "output"):
            self.git("init", "--quiet", "--bare", "--initial-branch=main", f"{name}.git")
            self.git("init", "--quiet", "--initial-branch=main", name)
            self.git("-C", name, "remote", "add", "origin", f"../{name}.git")
        pipeline = {
            "source": {"url": str(Path("source.git").absolute()), "paths": ["specs"]},
            "output": {"url": str(Path("output.git").absolute())},
            "kthena": "v1.0",
        }
        cache = str(Path(".cache").absolute())
        settings = {"listen": f"127.0.0.1:{port}", "cache": cache, "pipelines": [pipeline]}
        Path(SETTINGS_FILE).write_text(yaml.safe_dump(settings), encoding="utf-8")
        Path("source/specs").mkdir()

    def add_specs(self, *files: Path, message: str) -> None:
        """Commit copies of the files to the source."""
        for file in files:
            self._show("cp", os.path.relpath(file), "source/specs")
            shutil.copy(file, "source/specs")
        self._push_source(message)

    def edit_spec(self, name: str, old: str, new: str, message: str) -> None:
        """Replace a text in a spec, and commit that to the source."""
        file = Path("source/specs", name)
        file.write_text(file.read_text(encoding="utf-8").replace(old, new), encoding="utf-8")
        self.git("-C", "source", "diff", "--unified=0")
        self._push_source(message)

    def _push_source(self, message: str) -> None:
        self.git("-C", "source", "add", "--all")
        self.git("-C", "source", "commit", "--quiet", "--message", message)
        self.git("-C", "source", "push", "--quiet", "origin", "main")
        self.rollout("once")

    def merge(self, branch: str) -> None:
        """Approve a gate as a forge's merge button does, and run the next pass."""
        self.git("-C", "output", "pull", "--quiet", "origin", "main")
        self.git("-C", "output", "pull", "--quiet", "--no-ff", "--no-edit", "origin", branch)
        self.git("-C", "output", "push", "--quiet", "origin", "main")
        self.rollout("once")

    def git(self, *arguments: str) -> str:
        """Run git and return its output. A failure ends the demo."""
        self._show("git", *arguments)
        output = read_git(*arguments)
        if self.verbose and output:
            print(output)
        return output

    def rollout(self, *arguments: str) -> None:
        """Run gitops-rollout. A failure ends the demo."""
        self._show("gitops-rollout", *arguments)
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(output):
            code = app([*arguments], standalone_mode=False)
        if self.verbose or code:
            print(output.getvalue(), end="")
        if code:
            sys.exit(f"gitops-rollout {shlex.join(arguments)} exited with {code}")

    def _show(self, *words: str) -> None:
        if self.verbose:
            print(f"$ {shlex.join(words)}")


def read_git(*arguments: str) -> str:
    """Run git without showing it, and return its output."""
    done = subprocess.run(
        ["git", *arguments], env=_GIT_ENVIRONMENT, capture_output=True, text=True, check=False
    )
    if done.returncode:
        sys.exit(f"git {shlex.join(arguments)}: {done.stderr}")
    return done.stdout.strip()


def read_json(*arguments: str) -> Any:
    """Run gitops-rollout without showing it, and return its JSON output."""
    with redirect_stdout(io.StringIO()) as output:
        app([*arguments, "-o", "json"], standalone_mode=False)
    return json.loads(output.getvalue())
