"""The list of long tests that CI runs, and its budget."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

PATH = Path(__file__).parents[1] / "ci.tsv"
BUDGET_SECONDS = 1500
"""CPU seconds. Two slow cores take about 17 minutes for that, and about 25 for all of CI."""

REASONS = {
    "seed": "a seed that once found a fault",
    "harm": "a reproducer of a harm to clients or data",
    "fix": "a guard of another fix, or of the tests themselves",
    "format": "a released format",
    "journey": "a journey for a workload kind, a sync tool or a real server",
    "manual": "a page of the manual",
}
_HEADER = "cpu_seconds\treason\ttest"


@dataclass(frozen=True)
class Entry:
    test: str
    seconds: float
    reason: str


def read_entries(path: Path = PATH) -> list[Entry]:
    entries = []
    for number, line in enumerate(path.read_text("utf-8").splitlines(), start=1):
        if line in ("", _HEADER):
            continue
        try:
            seconds, reason, test = line.split(maxsplit=2)
            entry = Entry(test, float(seconds), reason)
        except ValueError:
            entry = None
        if entry is None or not entry.seconds > 0 or entry.reason not in REASONS:
            reasons = ", ".join(REASONS)
            raise ValueError(f"{path}:{number}: expected CPU seconds above 0, a reason ({reasons}) and an id")
        entries.append(entry)
    return entries


def write_entries(entries: Iterable[Entry], path: Path = PATH) -> None:
    ordered = sorted(entries, key=lambda entry: entry.test)
    lines = [f"{max(entry.seconds, 0.01):.2f}\t{entry.reason}\t{entry.test}" for entry in ordered]
    path.write_text("\n".join([_HEADER, *lines, ""]), encoding="utf-8")


def sum_seconds(entries: Iterable[Entry]) -> float:
    return sum(entry.seconds for entry in entries)
