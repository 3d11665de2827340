"""Print the tables of `adopt` and `doctor`.

A cell is never truncated. A pipe gets a table of unlimited width, and a terminal that is too narrow gets one
block of lines per row.
"""

from collections.abc import Sequence

import typer
from rich.console import Console
from rich.measure import Measurement
from rich.table import Table

from gitops_rollout.api.text.controls import single_line
from gitops_rollout.cli.printing.console import out

_UNLIMITED_WIDTH = 10_000


def show_rows(rows: Sequence[dict[str, str]], columns: Sequence[str]) -> None:
    """Print rows as a table, or as blocks of lines if the terminal is too narrow."""
    if not rows:
        return
    table = Table(box=None, pad_edge=False)
    for name in columns:
        table.add_column(name, no_wrap=True)
    for row in rows:
        table.add_row(*(row[name] for name in columns))
    if not out.is_terminal:
        wide = Console(width=_UNLIMITED_WIDTH, color_system=None)
        with wide.capture() as captured:
            wide.print(table)
        typer.echo("\n".join(single_line(line).rstrip() for line in captured.get().splitlines()))
    elif Measurement.get(out, out.options.update(max_width=_UNLIMITED_WIDTH), table).maximum <= out.width:
        out.print(table)
    else:
        first, second, *rest = columns
        for row in rows:
            out.print(f"{row[first]}: {row[second]}")
            for name in filter(row.get, rest):
                out.print(f"  {name.lower()}: {row[name]}")
