"""Test that the CLI starts quickly: each command, run in a fresh interpreter, imports only the modules that
it needs.
"""

import inspect
import pkgutil
import re
import subprocess
import sys
from graphlib import TopologicalSorter
from importlib import import_module
from pathlib import Path

import grimp
import pytest

from gitops_rollout.cli import commands
from gitops_rollout.cli.app import COMMANDS, CommandEntry
from gitops_rollout.infra.git.local_trees import DiskTree
from gitops_rollout.infra.ports import Entry
from tests.cli.shell import run
from tests.reconcile.support.specs import serving

COMMAND_MODULES = {f"gitops_rollout.cli.commands.{entry.import_path.partition(':')[0]}" for entry in COMMANDS}
HEAVY = {
    "apscheduler",
    "git",
    "gitops_rollout.preview.simulate",
    "jsonpatch",
    "pydantic",
    "rich.table",
    "yaml",
}


def imported_modules(*arguments: object) -> set[str]:
    """Run a command in a new interpreter and return the names of the modules that it imports."""
    command = [sys.executable, "-v", "-m", "gitops_rollout", *map(str, arguments)]
    result = subprocess.run(command, check=True, capture_output=True, text=True)
    return set(re.findall(r"^import '([\w.]+)'", result.stderr, re.M))


def test_the_cli_has_no_import_circle_even_through_lazy_imports() -> None:
    graph = grimp.build_graph("gitops_rollout", cache_dir=None)
    modules = graph.find_descendants("gitops_rollout.cli")
    imports = {module: graph.find_modules_directly_imported_by(module) & modules for module in modules}
    assert set(TopologicalSorter(imports).static_order()) == modules


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_registry_entry_matches_the_imported_command(command: CommandEntry) -> None:
    real, listed = command.real_command, command.placeholder
    assert (real.name, real.hidden) == (listed.name, listed.hidden)


def test_the_version_imports_no_command() -> None:
    modules = imported_modules("--version")
    assert "gitops_rollout.cli.app" in modules
    assert modules & (COMMAND_MODULES | HEAVY | {"rich"}) == set()


def test_the_help_imports_no_command() -> None:
    modules = imported_modules("--help")
    assert "gitops_rollout.cli.help_page" in modules
    assert modules & (COMMAND_MODULES | HEAVY - {"rich.table"}) == set()


def test_the_help_of_commands_imports_no_handler_and_no_large_library() -> None:
    """Typer itself loads pydantic."""
    script = "from gitops_rollout.cli.app import COMMANDS; [each.real_command for each in COMMANDS]"
    script += "; import sys; print(*sys.modules)"
    modules = subprocess.run(
        [sys.executable, "-c", script], check=True, capture_output=True, text=True
    ).stdout.split()
    assert {*modules} & (
        HEAVY - {"gitops_rollout.preview.simulate", "pydantic"} | {"gitops_rollout.cli.handlers"}
    ) == set()


@pytest.mark.parametrize("name", [module.name for module in pkgutil.iter_modules(commands.__path__)])
def test_each_handler_takes_the_parameters_of_its_command(name: str) -> None:
    module = import_module(f"gitops_rollout.cli.commands.{name}")
    declared = [inspect.unwrap(each) for each in vars(module).values() if hasattr(each, "__wrapped__")]
    assert declared
    for command in declared:
        handler = getattr(import_module(command.__module__.replace("commands", "handlers")), command.__name__)
        assert inspect.signature(handler).parameters.keys() == inspect.signature(command).parameters.keys()


@pytest.mark.slow
def test_validate_does_not_import_the_reconciler(tmp_path: Path) -> None:
    (tmp_path / "chat.yaml").write_text(serving())
    modules = imported_modules("validate", tmp_path / "chat.yaml")
    planning = {
        "gitops_rollout.cluster.observe.observer",
        "gitops_rollout.planner.plan",
        "gitops_rollout.reconcile.reconciler",
        "gitops_rollout.reconcile.report.pass_report",
        "gitops_rollout.service.pipeline.runner",
    }
    assert "gitops_rollout.cli.handlers.diff_and_validate" in modules
    assert modules & (HEAVY - {"pydantic", "yaml"} | planning | {"rich.progress"}) == set()


def test_walking_one_file_does_not_list_sibling_folders(tmp_path: Path) -> None:
    (tmp_path / "chat.yaml").write_text(serving())
    (tmp_path / "deep").mkdir()
    listed_paths: list[str] = []

    class Watched(DiskTree):
        def folder(self, commit: str, path: str = "") -> tuple[Entry, ...]:
            listed_paths.append(path)
            return super().folder(commit, path)

    assert [entry.path for entry in Watched(tmp_path, "chat.yaml").walk("")] == ["chat.yaml"]
    assert listed_paths == [""]


def test_unknown_command_suggests_the_closest() -> None:
    result = run("statsu")
    assert result.code == 2
    assert "Did you mean 'status'?" in " ".join(result.err.split())
