"""Lay out `--help` as plain text of at most 80 columns.

Typer's own layout is a table that leaves about 25 columns for a description and keeps the line breaks of a
docstring. Here a command's docstring is wrapped again, except for indented lines, which suit examples.
Options and commands are listed under the heading that their `rich_help_panel` names.
"""

import inspect
import re
import shutil
import textwrap
from collections.abc import Iterator, Sequence
from functools import partial
from itertools import groupby
from typing import Any

import typer

_MAX_WIDTH, _MIN_WIDTH, _MAX_NAME_WIDTH = 80, 50, 22
_OWN_OPTIONS = "Options"

_Entry = tuple[str, str, str]
"""The heading, name and description of a command, argument or option."""


def use_help_page(command: Any) -> Any:
    """Make a command and its subcommands print this layout, and return the command."""
    command.format_help = partial(print_help_page, command)
    for subcommand in getattr(command, "commands", {}).values():
        use_help_page(subcommand)
    return command


def print_help_page(command: Any, context: Any, _formatter: object) -> None:
    """Print a command's help. Like Typer's own, it bypasses the formatter, which a bare group discards."""
    width = max(_MIN_WIDTH, min(_MAX_WIDTH, shutil.get_terminal_size().columns))
    parameters = [parameter for parameter in command.get_params(context) if not parameter.hidden]
    arguments = [parameter for parameter in parameters if parameter.param_type_name == "argument"]
    options = [_option_entry(parameter) for parameter in parameters if parameter not in arguments]
    subcommands = [each for each in getattr(command, "commands", {}).values() if not each.hidden]
    usage = [context.command_path]
    for argument in arguments:
        usage.append(_argument_name(argument) if argument.required else f"[{_argument_name(argument)}]")
    usage.append("COMMAND [OPTIONS]" if subcommands else "[OPTIONS]")
    entries = [
        *map(_command_entry, subcommands),
        *(("Arguments", _argument_name(argument), argument.help or "") for argument in arguments),
        *sorted(options, key=lambda entry: entry[0] != _OWN_OPTIONS),
    ]
    blocks = [
        fill(" ".join(usage), width, "Usage: ", "  "),
        *_paragraphs(command.help, width),
        *_sections(entries, width),
        *_paragraphs(command.epilog, width),
    ]
    typer.echo("\n\n".join(blocks))


def _command_entry(command: Any) -> _Entry:
    summary = " ".join((command.help or "").partition("\n\n")[0].split())
    return _heading(command) or "Commands", command.name, summary


def _argument_name(argument: Any) -> str:
    return str(argument.metavar or argument.name.upper())


def _option_entry(option: Any) -> _Entry:
    names = sorted((*option.opts, *option.secondary_opts), key=len)
    value = "" if option.is_flag else f" {option.metavar or names[-1].rpartition('-')[2].upper()}"
    has_default = not option.is_flag and option.default not in (None, "")
    notes = [
        *(["required"] if option.required else []),
        *([f"default: {option.default}"] if has_default else []),
        *([f"or set {option.envvar}"] if option.envvar else []),
    ]
    description = (option.help or "").removesuffix(".") + (f" ({'; '.join(notes)})" if notes else "")
    return _heading(option) or _OWN_OPTIONS, f"{', '.join(names)}{value}", description


def _heading(item: Any) -> str:
    return item.rich_help_panel if isinstance(item.rich_help_panel, str) else ""


def _sections(entries: Sequence[_Entry], width: int) -> Iterator[str]:
    """Yield a list for each heading. A name that is too long for its column gets a line of its own."""
    column = max(len(name) for _, name, _ in entries if len(name) <= _MAX_NAME_WIDTH)
    indent = " " * (column + 4)
    for heading in dict.fromkeys(heading for heading, _, _ in entries):
        lines = [typer.style(f"{heading}:", bold=True)]
        for _, name, description in (entry for entry in entries if entry[0] == heading):
            text = fill(description, width, indent, indent)
            lines.append(
                f"  {name:{column}}  {text.lstrip()}" if len(name) <= column else f"  {name}\n{text}"
            )
        yield "\n".join(lines)


def _paragraphs(text: str | None, width: int) -> Iterator[str]:
    for paragraph in filter(None, re.split(r"\n\s*\n", inspect.cleandoc(text or ""))):
        runs = groupby(paragraph.splitlines(), lambda line: line.startswith(" "))
        yield "\n".join(
            "\n".join(lines) if is_indented else fill(" ".join(lines), width) for is_indented, lines in runs
        )


def fill(text: str, width: int, first: str = "", following: str = "") -> str:
    """Wrap a text between words. `first` and `following` are the indents of its lines."""
    return textwrap.fill(
        text,
        width,
        initial_indent=first,
        subsequent_indent=following,
        break_on_hyphens=False,
        break_long_words=False,
    )
