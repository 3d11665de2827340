"""The semantic diff in a gate: the "Change" line, the short diff and the "What changes" section."""

import re
from dataclasses import replace

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.impact import Impact
from gitops_rollout.api.json_values import Json
from gitops_rollout.api.text.changed_lines import list_changed_lines
from gitops_rollout.api.text.markdown import break_autolinks, code_span
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.gates.text.context import GateContext
from gitops_rollout.output.gates.text.step_phrases import (
    format_pods_and_gpus,
    restarting_components,
    version_names,
)
from gitops_rollout.output.render.diff_text import BLOCK_INDENT, impact_lines, value_text
from gitops_rollout.planner.state.gate import Gate, unconfirmed_candidate
from gitops_rollout.planner.strategies.own_sizes import controls_of
from gitops_rollout.workloads.config_map_diff import compare_specs

DIFF_HEADING = "The change:"
_MAX_DIFF_LINES = 12
_FOLDED_WARNING = "SECOND_OBJECT"
_MENTION = re.compile(r"(?<!\w)@\w|[#!]\d")


def describe_change(context: GateContext, gate: Gate) -> str:
    """Summarize the revision's change: the old and new image, or else the first changed fields."""
    paths = [change.path for change in context.impact.changes] if context.impact is not None else []
    other_paths = [*dict.fromkeys(path for path in paths if not path.endswith("/image"))]
    if paths and not any(path.endswith("/image") for path in paths):
        return first_few([_inert(code_span(path)) for path in other_paths], 2)
    revisions = (context.state.stable, context.state.offered or gate.revision)
    old, new = (version_names(context, revision)[0] for revision in revisions)
    return f"{old} → {new}" + (f", and {plural(len(other_paths), 'other field')}" if other_paths else "")


def short_diff(impact: Impact) -> list[str]:
    """Return the start of the change as an indented diff. Fields with the same change share one hunk."""
    paths_by_hunk: dict[tuple[str, ...], list[str]] = {}
    for change in impact.changes:
        hunk = change.lines or tuple(list_changed_lines(_diff_side(change.old), _diff_side(change.new)))
        path = f"{change.path} ({change.note})" if change.note else change.path
        paths_by_hunk.setdefault(hunk, []).append(" ".join(path.split()))
    lines = []
    for hunk, paths in paths_by_hunk.items():
        lines += [f"  {first_few(paths, 2)}:", *hunk]
    if len(lines) > _MAX_DIFF_LINES + 1:
        lines[_MAX_DIFF_LINES:] = [f"  … {len(lines) - _MAX_DIFF_LINES} more lines: see Details"]
    return ["", DIFF_HEADING, "", *(BLOCK_INDENT + _inert(line) for line in lines)] if lines else []


def _diff_side(value: Json) -> str | None:
    if value is None or isinstance(value, str):
        return value
    return emit(value).rstrip("\n") if isinstance(value, dict | list) else value_text(value)


def warning_lines(impact: Impact) -> list[str]:
    """Return the warnings about a change, except the one on downtime, which the summary covers."""
    warnings = tuple(warning for warning in impact.warnings if warning.code != _FOLDED_WARNING)
    lines = _inert_lines(Impact(impact.verdict, warnings=warnings))
    return ["", "Warnings:", *lines] if lines else []


def what_changes_section(key: WorkloadKey, context: GateContext, impact: Impact) -> list[str]:
    """Return the "What changes" section.

    If the gate interrupts another revision's whole-graph update, it lists the changes from that revision
    first, and then those from stable.
    """
    state, history = context.state, context.history
    folded = tuple(warning for warning in impact.warnings if warning.code == _FOLDED_WARNING)
    impact = replace(impact, warnings=folded)
    interrupted = unconfirmed_candidate(context.kind, state)
    stable, new_revision = history.get(state.stable), history.get(state.offered)
    if not interrupted or stable is None or new_revision is None:
        return _section("over the whole rollout", impact)
    specs = (
        history.spec(key, revision.text, controls_of(context.kind, state, revision.id), revision.config_maps)
        for revision in (stable, new_revision)
    )
    from_stable = compare_specs(context.kind, *specs)
    from_published = _section(f"from {interrupted}, which is published now", impact)
    return [*from_published, *_section(f"from {state.stable}, which is stable", from_stable)]


def _section(scope: str, impact: Impact) -> list[str]:
    return ["", f"What changes {scope}:", "", *_inert_lines(impact)]


def change_items(context: GateContext, gate: Gate) -> list[str]:
    """Return the list items of the "What changes" section, without the YAML blocks below them."""
    if context.impact is None or gate.partition is None:
        return []
    return [line for line in _inert_lines(context.impact) if line.startswith("- ")]


def _inert_lines(impact: Impact) -> list[str]:
    started = []
    if impact.surge is not None:  # no pod restarts, whatever the verdict is called
        started = [
            f"- {part.name}: {format_pods_and_gpus(part.pods, part.gpus)}, {part.part}"
            for part in restarting_components(impact)
        ]
        impact = replace(impact, components=())
    return [_inert(line) for line in (*started, *impact_lines(impact))]


def _inert(line: str) -> str:
    """Escape a line for a commit message, where `@name` and `#1` take effect even inside code."""
    return break_autolinks(line) if _MENTION.search(line) else line
