"""Format semantic diffs and traffic splits as text, for gate descriptions, the CLI and the dashboard."""

import json
from collections.abc import Iterable, Iterator

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.impact import ComponentImpact, FieldChange, Impact, Verdict
from gitops_rollout.api.json_values import Json, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.text.changed_lines import list_changed_lines
from gitops_rollout.api.text.controls import single_line
from gitops_rollout.api.text.markdown import code_span, escape_markdown
from gitops_rollout.api.text.masking import mask_text
from gitops_rollout.api.workload import WHOLE
from gitops_rollout.workloads.registry import kind_named

_CURRENT_SPELLINGS = {"policy/renamesGraph": "policy/renames"}
"""Paths that keep an older spelling in JSON output."""
BLOCK_INDENT = "    "
"""The indentation of a value that is shown as a multi-line YAML block."""
_MAX_INLINE_WIDTH = 80
"""The longest list or mapping, in characters, that is still shown on one line."""


def value_text(value: Json) -> str:
    """Format a value on one line, however long. None means that the value is absent."""
    if value is None:
        return "(none)"
    shown = value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)
    return shown if shown.isprintable() else json.dumps(shown, ensure_ascii=False)


def change_line(change: FieldChange) -> str:
    """Format a change as `path: old → new (note)`."""
    note = f" ({change.note})" if change.note else ""
    path = _CURRENT_SPELLINGS.get(change.path, change.path)
    return single_line(f"{path}: {value_text(change.old)} → {value_text(change.new)}{note}")


def change_lines(change: FieldChange) -> list[str]:
    """Format a change on one line. A large value, or the changed lines of a script, go below its path."""
    if change.lines:
        return [f"{change.path}: {change.note}", *(f"{BLOCK_INDENT}{line}" for line in change.lines)]
    old, new = (_split_options(side) for side in (change.old, change.new))
    if old and new and old != new and "\n" in (old + new).strip():
        return [f"{change.path}: changed", *(BLOCK_INDENT + line for line in list_changed_lines(old, new))]
    if not any(_needs_block(side) for side in (change.old, change.new)):
        return [change_line(change)]
    note = f" ({change.note})" if change.note else ""
    if change.old is None or change.new is None:
        action, value = ("added", change.new) if change.old is None else ("removed", change.old)
        return [f"{change.path}: {action}{note}", *_block(value)]
    return [f"{change.path}: was{note}", *_block(change.old), f"{change.path}: is", *_block(change.new)]


def _split_options(value: Json) -> str:
    """Put each option of a long command on its own line. The result is empty for anything but a string."""
    command = text(value)
    is_long_line = len(command) > _MAX_INLINE_WIDTH and "\n" not in command.strip()
    return command.replace(" --", "\n--") if is_long_line else command


def _needs_block(value: Json) -> bool:
    return isinstance(value, dict | list) and len(value_text(value)) > _MAX_INLINE_WIDTH


def _block(value: Json) -> list[str]:
    return [f"{BLOCK_INDENT}{line}" for line in emit(value).splitlines()]


def component_line(component: ComponentImpact) -> str:
    """Format a component's impact, such as `decode: RESTART, 4 pods, 8 GPUs (entry and worker)`."""
    parts = [str(component.verdict)]
    sign = "+" if component.verdict is Verdict.SCALE_ONLY else ""
    for count, unit in ((component.pods, "pods"), (component.gpus, "GPUs")):
        if count:
            parts.append(f"{count:{sign}} {unit if abs(count) != 1 else unit[:-1]}")
    where = f" ({component.part})" if component.part else ""
    return f"{component.name}: {', '.join(parts)}{where}"


def impact_lines(impact: Impact) -> list[str]:
    """Format one workload's diff as Markdown lines that also read well as plain text."""
    lines = [
        f"- {component_line(component)}"
        for component in impact.components
        if impact.verdict is not Verdict.NO_CHANGE
    ]
    lines += [line for change in impact.changes for line in _as_list_items(change_lines(change))]
    lines += [f"- {note.message}" for note in impact.notes]
    lines += [f"- WARN {warning.code}: {mask_text(warning.message)}" for warning in impact.warnings]
    return [*map(single_line, lines)]


def problem_item(problem: Problem, line: int = 0) -> str:
    """Format a problem as an item of a Markdown list. `line` is its line in the file, if known."""
    message = escape_markdown(single_line(mask_text(problem.message)))
    file_and_line = f"{problem.file}:{line}" if line else problem.file
    where = " ".join(code_span(part) for part in (file_and_line, problem.path) if part)
    return f"- {where}: {message} ({problem.code})" if where else f"- {message}"


def _as_list_items(lines: list[str]) -> Iterator[str]:
    """Yield a change's lines as Markdown list items. A YAML block follows its item after an empty line."""
    previous = ""
    for line in lines:
        if not line.startswith(BLOCK_INDENT):
            yield f"- {code_span(line, len(line))}"
        else:
            yield from () if previous.startswith(BLOCK_INDENT) else ("",)
            yield f"  {line}"
        previous = line


def join_lines(lines: Iterable[str]) -> str:
    """Join lines into a text that ends with a line break, and has no other control characters."""
    return "".join(f"{single_line(line)}\n" for line in lines)


def component_display_name(component: str, kind_name: str = "") -> str:
    """Return a component's display name, such as `groups` for the workload as a whole."""
    if component != WHOLE:
        return component
    kind = kind_named(kind_name)
    return kind.unit_noun if kind is not None else "groups"
