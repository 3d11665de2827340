"""Print each measured figure beside its limit, as Markdown tables (`make bench`). Fail if one is exceeded."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.bench import abort, age, builds, cluster, commands, memory, peak_memory, run, soak, stops
from tests.bench.measuring import misses, print_comparison_header, print_row


@contextmanager
def unless_missing(part: str) -> Iterator[None]:
    """Report a part whose program is not installed, and go on."""
    try:
        yield
    except pytest.skip.Exception as skipped:
        print_row(part, "", "", "", "", f"not measured: {skipped}")


print_comparison_header()
run.print_rows()
peak_memory.print_rows()
memory.print_rows()
age.print_rows()
abort.print_rows()
for name, layout in builds.LAYOUTS.items():
    with unless_missing(name):
        builds.print_rows(layout)
with unless_missing("soaking rollouts"):
    soak.print_rows()
with unless_missing("observed rollouts"):
    cluster.print_watched_rows()
    cluster.print_passes(*cluster.print_rows())
with unless_missing("stops beside a hanging system"):
    stops.print_rows()
with unless_missing("commands"):
    commands.print_table()
sys.exit(f"limits exceeded: {len(misses)}" if misses else 0)
