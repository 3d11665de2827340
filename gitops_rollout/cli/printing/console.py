"""Basic console output: JSON, the progress spinner, the impact of a change, and problems.

A terminal gets colours and shortened output; a pipe gets plain, complete text. Results go to `out` (standard
output), warnings and errors to `err`. Nearly every command imports this module, so keep its imports light.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

import typer
from rich.console import Console, ConsoleOptions, RenderableType
from rich.markup import escape
from rich.segment import Segment
from rich.text import Text

from gitops_rollout.api.impact import Impact, Verdict
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.controls import printable_json, replace_controls, single_line
from gitops_rollout.cli.help_page import fill
from gitops_rollout.infra.net.progress import listening
from gitops_rollout.output.render.diff_text import BLOCK_INDENT, change_lines, component_line


class _FilteringConsole(Console):
    """A console on which only styles and the spinner write control characters, and never a printed text."""

    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        for segment in super().render(renderable, options):
            yield segment if segment.control else Segment(replace_controls(segment.text), segment.style)


out = _FilteringConsole(highlight=False, emoji=False, soft_wrap=True)
err = _FilteringConsole(stderr=True, highlight=False, emoji=False, soft_wrap=True)

_COMMAND_START = re.compile(r" (?=`?(?:gitops-rollout|kubectl|git) )")
_MAX_VALUE_LINES = 20
"""The maximum number of lines of one changed value on a terminal. Piped output has all."""

_VERDICT_COLOURS = {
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
    typer.echo(printable_json(value, indent=2))


@contextmanager
def spinner(message: str) -> Iterator[None]:
    """Show a spinner with the current activity and the elapsed time, if standard error is a terminal."""
    if not err.is_terminal or err.is_dumb_terminal:
        yield
        return
    # Imported lazily: it is slow to load, and only terminals need it.
    from rich.progress import Progress, SpinnerColumn, TextColumn, TimeElapsedColumn  # noqa: PLC0415

    spinner_name = "dots" if err.encoding.startswith("utf") else "line"
    columns = (
        SpinnerColumn(spinner_name),
        TextColumn("{task.description}", markup=False),
        TimeElapsedColumn(),
    )
    # Without `redirect_stdout=False`, a result that is printed meanwhile would go to standard error.
    with Progress(*columns, console=err, transient=True, redirect_stdout=False) as progress:
        task = progress.add_task(message, total=None)
        with listening(lambda activity: progress.update(task, description=f"{message}: {activity}")):
            yield


def show_impact(impact: Impact, fit: Callable[[str], str] = str) -> None:
    """Print the impact of a change: the affected components, the old and new values, and the warnings.

    `fit` adapts each changed value to the output's encoding.
    """
    for component in impact.components:
        if component.verdict is not Verdict.NO_CHANGE:
            out.print(f"  [{_VERDICT_COLOURS[component.verdict]}]{escape(component_line(component))}[/]")
    for change in impact.changes:
        lines = change_lines(change)
        if out.is_terminal and (rest := lines[_MAX_VALUE_LINES:]):
            lines = [*lines[:_MAX_VALUE_LINES], f"{BLOCK_INDENT}… {len(rest)} more lines; -o json has all"]
        for line in lines:
            out.print(f"  {fit(line)}", markup=False, emoji=False)
    for note in impact.notes:
        out.print(f"  {single_line(note.message)}", markup=False, emoji=False)
    for warning in impact.warnings:
        out.print(f"  [yellow]warning[/] {escape(single_line(str(warning)))}")


def verdict_markup(verdict: Verdict) -> str:
    """Return a verdict as Rich markup in its colour."""
    return f"[{_VERDICT_COLOURS[verdict]}]{verdict}[/]"


def show_warning(message: str) -> None:
    show_message("warning", single_line(message))


def show_message(level: str, message: str) -> None:
    """Print `level message` to standard error, without the control characters that users' text may have."""
    colour = {"note": "cyan", "to do:": "cyan", "warning": "yellow"}.get(level, "red")
    printable = "".join(letter if letter.isprintable() or letter in "\n\t" else "?" for letter in message)
    lines = f"{level} {printable}".split("\n")
    text = Text("\n".join(map(_wrap_message, lines) if err.is_terminal else lines))
    text.stylize(colour, 0, len(level))
    err.print(text)


def _wrap_message(line: str) -> str:
    """Wrap a line between words. A command and the text after it stay on one line, so it can be copied."""
    prose, *command = _COMMAND_START.split(line, maxsplit=1)
    wrapped = fill(prose, err.width, following="  ")
    return line if len(line) <= err.width else "\n  ".join(filter(None, [wrapped, *command]))


def show_problems(
    problems: Iterable[Problem],
    warnings: Iterable[Problem],
    *,
    fold: bool = False,
) -> None:
    """Print warnings and refusals to standard error, without duplicates.

    With `fold`, a persistent warning that many files share is printed for one file, with a count of the
    others.
    """
    listed, omitted = [], dict[str, int]()
    for warning in dict.fromkeys(warnings):
        if fold and warning.code in _PERSISTENT_CODES and warning.code in omitted:
            omitted[warning.code] += 1
        else:
            listed.append(warning)
            omitted[warning.code] = 0
    for warning in listed:
        count = omitted[warning.code]
        suffix = f" (and {count} more; all of them: gitops-rollout validate)" if count else ""
        # `validate` reads no output, so it cannot know whether this one still applies.
        label = "note" if warning.code == "ROUTE_NEEDS_CLUSTER" else "warning"
        show_message(label, single_line(f"{warning}{suffix}"))
    refused = list(dict.fromkeys(problems))
    for problem in refused:
        show_message("refused", single_line(str(problem)))
    if err.is_terminal and (listed or refused):
        err.print(f"[dim]More about it: gitops-rollout explain {(refused or listed)[0].code}[/]")


_PERSISTENT_CODES = {"RUNTIME_VERSION"}
"""Codes of warnings that recur at every command until the file is edited, and affect nothing that runs."""
