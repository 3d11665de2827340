"""Run gitops-rollout commands in this process or as a subprocess, against a local source and output
repository.
"""

import io
import json
import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from gitops_rollout.__main__ import main
from tests import gitrepo

BIN = Path(sys.executable).parent
PREFIX = "gitops-rollout/gate/serving"


@dataclass(frozen=True)
class CommandResult:
    """The exit code, standard output and standard error of a command."""

    code: int
    out: str
    err: str

    @property
    def json(self) -> Any:
        return json.loads(self.out)

    @property
    def last(self) -> str:
        """The last line of standard output."""
        return self.out.rstrip("\n").rpartition("\n")[2]


def run(*arguments: object) -> CommandResult:
    """Run one command line in this process, exactly as the console script does."""
    out, err, before = io.StringIO(), io.StringIO(), sys.argv
    sys.argv = ["gitops-rollout", *map(str, arguments)]
    try:
        with redirect_stdout(out), redirect_stderr(err):
            main()
    except SystemExit as exit_request:
        code = exit_request.code if isinstance(exit_request.code, int) else 0
    else:
        code = 0
    finally:
        sys.argv = before
    return CommandResult(code, out.getvalue(), err.getvalue())


def start_process(*arguments: object, **environment: str) -> subprocess.Popen[str]:
    """Start a command as a subprocess, with its standard output and standard error piped."""
    command = [sys.executable, "-m", "gitops_rollout", *map(str, arguments)]
    variables = {**os.environ, **environment}
    return subprocess.Popen(
        command,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=variables,
        # A shell's background jobs ignore SIGINT and their children inherit that, so restore the default
        # handler.
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
    )


@dataclass(frozen=True)
class Team:
    """One team's source and output repository below `folder`. Calling it runs a command against them."""

    folder: Path

    @property
    def source(self) -> Path:
        return self.folder / "specs.git"

    @property
    def output(self) -> Path:
        return self.folder / "output.git"

    @property
    def settings(self) -> Path:
        return self.folder / "team-settings.yaml"

    def configure(self, fields: str) -> None:
        """Use a settings file from now on, whose pipeline also has these fields, written in flow style."""
        repositories = f"source: {{url: {self.source}}}, output: {{url: {self.output}}}"
        self.settings.write_text(f"pipelines: [{{{repositories}, kthena: v1.1, {fields}}}]\n")

    @property
    def where(self) -> tuple[str, ...]:
        """The command-line options that select both repositories and the cache."""
        cache = str(self.folder / "cache")
        if self.settings.exists():
            return ("--config", str(self.settings), "--cache", cache)
        return (
            "--source",
            str(self.source),
            "--output",
            str(self.output),
            "--cache",
            cache,
            "--kthena",
            "v1.1",
        )

    def __call__(self, *arguments: object) -> CommandResult:
        """Run a command on this pipeline."""
        return run(*arguments, *self.where)

    def json(self, *arguments: object) -> Any:
        """Run a command on this pipeline and read its JSON."""
        return self(*arguments, "-o", "json").json

    def settle(self) -> None:
        """Run one pass and assert that it succeeds."""
        assert self("once").code == 0

    def commit(self, files: Mapping[str, str | None]) -> str:
        """Commit files below specs/ in the source. A value of None deletes the file."""
        return gitrepo.commit_files(
            self.source, "main", {f"specs/{path}": text for path, text in files.items()}
        )

    def copy(self, folder: Path) -> None:
        """Commit the contents of a local folder as specs/."""
        files = (path for path in sorted(folder.rglob("*")) if path.is_file())
        self.commit({str(path.relative_to(folder)): path.read_text(encoding="utf-8") for path in files})

    def gates(self) -> list[str]:
        """List the gate branches."""
        return [name for name in gitrepo.branches(self.output) if name.startswith(f"{PREFIX}/")]

    def published(self, name: str = "chat", file: str = "capacity/modelserving.yaml") -> str:
        """Read a published file of a workload."""
        return gitrepo.read(self.output, "main", f"rollouts/serving/{name}/{file}")


def create_team(folder: Path) -> Team:
    """Create an empty source and output repository in `folder`."""
    team = Team(folder)
    gitrepo.make_bare(team.source)
    gitrepo.make_bare(team.output)
    return team
