"""The table of a status: one line a workload, what needs somebody last, next to the closing line."""

from collections.abc import Sequence

import typer
from rich.console import Console
from rich.markup import escape
from rich.measure import Measurement
from rich.table import Table

from gitops_rollout.cli.rollouts import COLOURS
from gitops_rollout.cli.screen import out
from gitops_rollout.kinds.registry import typed
from gitops_rollout.reconcile.report import Report, WorkloadReport
from gitops_rollout.reconcile.status import published_for
from gitops_rollout.reconcile.voice import Voice
from gitops_rollout.rollout.state.record import State

_WIDE = 10_000
_COLUMNS = ("WORKLOAD", "STATE", "STABLE", "CANDIDATE", "PUBLISHED", "REQUESTS", "CLUSTER", "WAITS FOR")
_RARE = ("REQUESTS", "CLUSTER")
"""What stands in the table only where there is any."""


def show_table(report: Report, voice: Voice) -> None:
    """Print all workloads: a table, or below each other on a terminal that is too narrow for it."""
    rows = [_row(one, voice) for one in sorted(report.workloads, key=lambda one: _order(one, voice))]
    show_rows(rows, [name for name in _COLUMNS if name not in _RARE or any(row[name] for row in rows)])


def show_rows(rows: Sequence[dict[str, str]], columns: Sequence[str]) -> None:
    """Print rows as a table, or each below the other where a terminal is too narrow for it."""
    if not rows:
        return
    table = _table(rows, columns)
    if not out.is_terminal:
        typer.echo(_plain(table))
    elif _width(table) <= out.width:
        out.print(table)
    else:
        for row in rows:
            _show_below(row, columns)


def _show_below(row: dict[str, str], columns: Sequence[str]) -> None:
    """Print a workload in lines: nothing of it is left out."""
    first, second, *rest = columns
    out.print(f"{row[first]}: {row[second]}")
    for name in rest:
        if row[name]:
            out.print(f"  {name.lower()}: {row[name]}")


def _plain(table: Table) -> str:
    """Give the text of a table that nothing limits, without blanks at the ends of lines."""
    wide = Console(width=_WIDE, color_system=None)
    with wide.capture() as captured:
        wide.print(table)
    return "\n".join(line.rstrip() for line in captured.get().splitlines())


def _order(report: WorkloadReport, voice: Voice) -> tuple[bool, str, str]:
    status = voice(report)
    return status.waiting is not None, report.key.namespace, report.key.name


def _row(report: WorkloadReport, voice: Voice) -> dict[str, str]:
    status = voice(report)
    colour = COLOURS.get(status.reason, "cyan")
    state = report.previous if status.reason == "PassDue" else report.state
    codes = sorted({one.code for one in (*report.problems, *report.blocked)})
    what = [escape(status.waiting.what)] if status.waiting else []
    return {
        "WORKLOAD": typed(report.key),
        "STATE": f"[{colour}]{status.reason}[/]",
        "STABLE": state.stable if state else "",
        "CANDIDATE": (state.candidate or state.offered or "") if state else "",
        "PUBLISHED": "" if state is None else escape(published_for(report.key, state)),
        "REQUESTS": "" if state is None else _requests(state),
        "CLUSTER": report.applied.reason if report.applied is not None else "",
        "WAITS FOR": ": ".join([*what, *([", ".join(codes)] if codes else [])]),
    }


def _requests(state: State) -> str:
    """Say what reaches the candidate."""
    weight = f"{state.published.weight} %" if state.published.weight else ""
    return " + ".join(part for part in (weight, "header" if state.published.header else "") if part)


def _table(rows: Sequence[dict[str, str]], columns: Sequence[str]) -> Table:
    table = Table(box=None, pad_edge=False)
    for name in columns:
        table.add_column(name, no_wrap=True)
    for row in rows:
        table.add_row(*(row[name] for name in columns))
    return table


def _width(table: Table) -> int:
    return Measurement.get(out, out.options.update(max_width=_WIDE), table).maximum
