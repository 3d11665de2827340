"""Follow the installation page. pip is real, and needs a package index; pipx is a stand-in."""

import shutil
from pathlib import Path

import pytest

from gitops_rollout import __version__
from tests.manual.guide import follows
from tests.project.checkout import ROOT


@pytest.mark.slow
@follows("start/install.md")
def test_installed_command_runs_without_the_clone(guide):
    shutil.copytree(
        ROOT / "gitops_rollout", guide.folder / "gitops_rollout", ignore=shutil.ignore_patterns("__pycache__")
    )
    for name in ("pyproject.toml", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, guide.folder)
    guide.environment.pop("PYTHONPATH", None)
    guide.environment["XDG_CONFIG_HOME"] = str(Path.home() / ".config")  # pip's index may be configured there
    guide.environment["PIP_COMPILE"] = "0"  # saves compiling the modules that no command imports
    pipx = guide.stand_in("pipx")

    guide.run()

    assert pipx.read_text(encoding="utf-8") == "install .\n"
    shutil.rmtree(guide.folder / "gitops_rollout")
    assert "/.venvs/" in guide.shell("command -v gitops-rollout")
    assert __version__ in guide.shell("gitops-rollout --version")
    assert "Stable" in guide.shell("gitops-rollout explain Stable")
