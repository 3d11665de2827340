"""Print one line per workload, failures first, within the width of the output."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from rich.cells import cell_len
from rich.text import Text

from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cli.printing.console import out
from gitops_rollout.cli.printing.layout import (
    HEALTH_MARKS,
    cut,
    cut_middle,
    plain,
    show_wrapped,
    width,
    wrap,
)
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.reconcile.report.workload_view import WorkloadView, split_image
from gitops_rollout.workloads.registry import workload_ref

_GAP = "  "
_USUAL_CAUSE, _LEAST_CAUSE = 34, 18
"""The columns that are kept for the cause: in all lines, and in a line with an overlong name."""
_MOST_SCOPE = 12
"""The columns for a pipeline or a namespace, if the names leave no more."""


@dataclass(frozen=True, slots=True)
class Line:
    """The line of one workload."""

    pipeline: str
    view: WorkloadView
    text: str
    extras: tuple[str, ...] = ()
    """Additions to the text. Each is shown only if it fits as a whole."""
    below: str = ""
    """A second line."""
    is_observed: bool = True
    """Whether its pods were read."""
    group: tuple[Line, ...] = ()
    """The lines of the same workload in all connected pipelines, in rollout order."""

    @property
    def health_label(self) -> str:
        """As on the dashboard, a workload counts as healthy only if its pods were read."""
        health = self.view.health
        return "not observed" if health is Health.HEALTHY and not self.is_observed else health.label.lower()

    @property
    def name(self) -> str:
        return workload_ref(self.view.key).partition(" ")[0]


def describe_briefly(view: WorkloadView) -> tuple[str, ...]:
    """Return the extras of a workload's line: its change, or at rest its ready pods and images."""
    if view.change is not None:
        return (view.change.summary,)
    stable = view.revisions[0] if view.revisions else None
    if stable is None or view.health is not Health.HEALTHY:
        return ()
    images = first_few([*dict.fromkeys(" ".join(split_image(image)) for image in stable.images)], 1)
    return (images,) if stable.ready_pods is None else (f"{stable.ready_pods}/{stable.pods} ready", images)


def sort_lines(lines: Sequence[Line]) -> list[Line]:
    """Sort by health, then by name. The pipelines of one workload stay together, in their order."""

    def position(line: Line) -> tuple[int, str, str, str, int]:
        group = line.group or (line,)
        first = group[0].view.key
        worst = min(member.view.health.rank for member in group)
        index = [(member.pipeline, member.view.key) for member in group].index((line.pipeline, line.view.key))
        return worst, first.namespace, first.name, group[0].pipeline if line.group else "", index

    return sorted(lines, key=position)


def describe_revisions(view: WorkloadView) -> str:
    """Name stable, the revision that the rollout heads for, and the number of queued ones."""
    if view.state is None:
        return ""
    text = view.state.stable
    if view.change is not None:
        text += f" → {view.change.revision} ({view.change.summary})"
    return f"{text}; {len(view.queued)} queued" if view.queued else text


def show_lines(lines: Sequence[Line], *, as_table: bool = False) -> None:
    """Print the lines: as a table with a heading, or indented. A long cause continues on the next line."""
    if not lines:
        return
    indent = "" if as_table else _GAP
    scopes = {
        "PIPELINE": [line.pipeline for line in lines],
        "NAMESPACE": [line.view.key.namespace for line in lines],
    }
    columns = {heading: cells for heading, cells in scopes.items() if len(set(cells)) > 1}
    prefix = "" if as_table else "step "
    steps = [f"{prefix}{line.view.position}" if line.view.position else "" for line in lines]
    columns |= {"WORKLOAD": [line.name for line in lines], **({"STEP": steps} if any(steps) else {})}
    room = width() - len(indent) - 2 - len(_GAP) * len(columns)
    widths = _column_widths(columns, room, with_headings=as_table)
    if as_table:
        headings = _GAP.join(cut(heading, widths[heading]).ljust(widths[heading]) for heading in columns)
        out.print(Text(f"  {headings}{_GAP}STATUS", "bold"))
    for index, line in enumerate(lines):
        # An overlong name takes its columns from its own cause, and leaves the other lines alone.
        spare = max(0, room - sum(widths.values()) - _LEAST_CAUSE)
        cells = (
            cut_middle(cells[index], widths[heading] + spare * (heading == "WORKLOAD")).ljust(widths[heading])
            for heading, cells in columns.items()
        )
        _show_line(line, indent, _GAP.join(cells))


def _column_widths(columns: dict[str, list[str]], room: int, *, with_headings: bool) -> dict[str, int]:
    widths = {name: max(len(name) * with_headings, *map(len, cells)) for name, cells in columns.items()}
    for name in ("NAMESPACE", "PIPELINE"):
        excess = sum(widths.values()) + _USUAL_CAUSE - room
        if name in widths and excess > 0:
            widths[name] = max(min(widths[name], _MOST_SCOPE), widths[name] - excess)
    limit = room - _USUAL_CAUSE - sum(widths.values()) + widths["WORKLOAD"]
    fitting = (len(name) for name in columns["WORKLOAD"] if len(name) <= limit)
    return {**widths, "WORKLOAD": max((len("WORKLOAD") * with_headings, *fitting)) or len("WORKLOAD")}


def _show_line(line: Line, indent: str, cells: str) -> None:
    mark, colour = HEALTH_MARKS[line.view.health]
    room = width() - len(indent) - 2 - len(cells) - len(_GAP)
    first, *rest = wrap(line.text, room)
    if cell_len(first) > room:
        first, rest = "", [first, *rest]
    extras = ""
    for extra in map(plain, filter(None, () if rest else line.extras)):
        if cell_len(f"{first}{extras}; {extra}") <= room:
            extras += f"; {extra}"
    out.print(Text.assemble(indent, (plain(mark), colour), f" {cells}{_GAP}", (first, colour), extras))
    for text, style in ((" ".join(rest), colour), (line.below, "dim")):
        if text:
            show_wrapped(text, style, f"{indent}    ")


def show_totals(lines: Sequence[Line]) -> None:
    """Print the number of workloads of each health. This also explains the symbols."""
    totals = []
    for health, (mark, colour) in HEALTH_MARKS.items():
        counts = Counter(line.health_label for line in lines if line.view.health is health)
        totals += [Text(plain(f"{mark} {count} {label}"), colour) for label, count in sorted(counts.items())]
    line = Text()
    for total in totals:
        if line and len(line) + len(_GAP) + len(total) > width():
            out.print(line)
            line = Text()
        line = Text(_GAP).join([line, total]) if line else total
    out.print(line)
