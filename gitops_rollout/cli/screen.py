"""What people see: colours and tables on a terminal, plain text in a pipe."""

import json
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

import typer
from rich.console import Console
from rich.markup import escape

from gitops_rollout.api.problems import Problem
from gitops_rollout.api.values import Json
from gitops_rollout.api.verdict import Impact, Verdict
from gitops_rollout.render.text import BLOCK, change_lines, component_line

out = Console(highlight=False, soft_wrap=True)
err = Console(stderr=True, highlight=False, soft_wrap=True)

_TALL = 20
"""So many lines of one changed value are shown on a terminal; a pipe gets all."""

_VERDICTS = {
    Verdict.NO_CHANGE: "green",
    Verdict.CONTROL_ONLY: "green",
    Verdict.SCALE_ONLY: "cyan",
    Verdict.NEW: "cyan",
    Verdict.RESTART: "yellow",
    Verdict.TOPOLOGY: "magenta",
    Verdict.DELETED: "magenta",
    Verdict.REJECT: "red",
    Verdict.BLOCK: "red",
}


def show_json(value: Json) -> None:
    """Print a value as JSON."""
    typer.echo(json.dumps(value, indent=2, ensure_ascii=False))


@contextmanager
def working(on: str) -> Iterator[None]:
    """Show on a terminal that something is being done, and for how long; elsewhere say nothing."""
    if not err.is_terminal:
        yield
        return
    # It takes long to import, and only a terminal sees it.
    from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn  # noqa: PLC0415

    columns = (SpinnerColumn(), TextColumn("{task.description}"), TimeElapsedColumn())
    with Progress(*columns, console=err, transient=True) as progress:
        progress.add_task(on, total=None)
        yield


def show_impact(impact: Impact) -> None:
    """Print what a change does: components, values old → new, warnings."""
    for one in impact.components:
        if one.verdict is not Verdict.NO_CHANGE:
            out.print(f"  [{_VERDICTS[one.verdict]}]{escape(component_line(one))}[/]")
    for change in impact.changes:
        for line in _fitting(change_lines(change)):
            out.print(f"  {escape(line)}")
    for warning in impact.warnings:
        out.print(f"  [yellow]warning[/] {escape(str(warning))}")


def _fitting(lines: list[str]) -> list[str]:
    """Cut on a terminal what takes too many lines; a pipe gets all."""
    if not out.is_terminal or len(lines) <= _TALL:
        return lines
    return [*lines[:_TALL], f"{BLOCK}… {len(lines) - _TALL} more lines; -o json has all"]


def verdict_words(verdict: Verdict) -> str:
    """Give a verdict in its colour."""
    return f"[{_VERDICTS[verdict]}]{verdict}[/]"


def show_problems(
    problems: Iterable[Problem],
    warnings: Iterable[Problem],
    *,
    shown: frozenset[Problem] = frozenset(),
    fold: bool = False,
) -> None:
    """Print warnings and refusals to standard error, each once.

    `fold`: what files say that rest, at every command, is said of one of them.
    """
    listed, more = _folded(warnings) if fold else (list(dict.fromkeys(warnings)), {})
    for warning in listed:
        count = more.get(warning.code, 0)
        again = f" (and {count} more; all of them: gitops-rollout validate)" if count else ""
        err.print(f"[yellow]warning[/] {escape(str(warning))}{again}")
    refused = [problem for problem in dict.fromkeys(problems) if problem not in shown]
    for problem in refused:
        err.print(f"[red]refused[/] {escape(str(problem))}")
    if err.is_terminal and (listed or refused):
        err.print(f"[dim]More about it: gitops-rollout explain {(refused or listed)[0].code}[/]")


_AT_REST = {"RUNTIME_VERSION"}
"""What stays true of a file until somebody edits it, and changes nothing that runs."""


def _folded(warnings: Iterable[Problem]) -> tuple[list[Problem], dict[str, int]]:
    """Give what is told, and how many more there are of the codes that are told once."""
    listed, more = [], dict[str, int]()
    for one in dict.fromkeys(warnings):
        if one.code in _AT_REST and one.code in more:
            more[one.code] += 1
        else:
            listed.append(one)
            more.setdefault(one.code, 0)
    return listed, more
