"""Find the commands that the program prints, and run them in a setup with two pipelines."""

import re
import shlex
import shutil
from pathlib import Path

import pytest
import yaml

from tests.cli.shell import CommandResult, Team, create_team, run
from tests.reconcile.support.specs import policy, serving

_COMMAND = re.compile(r"gitops-rollout [a-z][^`;,\n)]*?(?=[`;,\n)]|\. | \[|$)")
SETTINGS = ("--config", "two pipelines.yaml")


def configure(folder: Path) -> None:
    """Write settings for the pipelines staging and prod. Only staging has the workload `lab`."""
    pipelines = [
        {
            "name": name,
            "kthena": "v1.1",
            "source": {"url": str(folder / "specs.git"), "paths": paths},
            "output": {"url": str(folder / "output.git"), "branch": name},
        }
        for name, paths in (("staging", ["specs/all", "specs/lab"]), ("prod", ["specs/all"]))
    ]
    (folder / SETTINGS[1]).write_text(
        yaml.safe_dump({"cache": str(folder / "cache"), "pipelines": pipelines})
    )


@pytest.fixture(scope="module")
def prepared(tmp_path_factory: pytest.TempPathFactory) -> Path:
    team = create_team(tmp_path_factory.mktemp("two"))
    configure(team.folder)
    for image in ("engine:1", "engine:2"):
        chat = serving(image=image, policy="steps")
        team.commit(
            {"all/policy.yaml": policy(), "all/chat.yaml": chat, "lab/lab.yaml": serving("lab", image)}
        )
        for name in ("staging", "prod"):
            assert run("once", "--config", team.folder / SETTINGS[1], "--pipeline", name).code == 0
    return team.folder


@pytest.fixture
def two(prepared: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Team:
    """Two pipelines, each with an open gate for chat."""
    for name in ("specs.git", "output.git"):
        shutil.copytree(prepared / name, tmp_path / name)
    configure(tmp_path)
    monkeypatch.chdir(tmp_path)
    return Team(tmp_path)


def commands_in(text: str) -> list[str]:
    return list(dict.fromkeys(_COMMAND.findall(text)))


def paste(command: str) -> CommandResult:
    return run(*shlex.split(command)[1:])
