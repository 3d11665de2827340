"""Edit CI's list of long tests, and find the tests of changed packages. CONTRIBUTING.md has the commands."""

import argparse
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from tests.selection import changes, ci_list
from tests.selection.ci_list import BUDGET_SECONDS, RANKED, REASONS, Entry
from tests.selection.measurements import Measurement, read_measurements
from tests.selection.ranking import Reach, choose_entries

_ROOT = Path(__file__).resolve().parents[2]


def add_tests(path: Path, reason: str, tests: list[str]) -> None:
    """Run tests, and list them with their CPU seconds."""
    with tempfile.TemporaryDirectory() as folder:
        command = [sys.executable, "-m", "pytest", "--quiet", f"--measure={folder}", *tests]
        if subprocess.run(command, check=False).returncode != 0:
            sys.exit(f"pytest failed, so {path} is unchanged.")
        measured = [*read_measurements(Path(folder))]
    entries = {entry.test: entry for entry in ci_list.read_entries(path)}
    for measurement in measured:
        if measurement.outcome != "passed":
            print(f"Not added, because it was skipped: {measurement.test}")
        elif not measurement.is_long:
            print(f"Not added, because `make test` runs it: {measurement.test}")
        else:
            entries[measurement.test] = Entry(measurement.test, measurement.seconds, reason)
    _save(path, [*entries.values()])


def update_seconds(path: Path, folder: Path) -> None:
    """Replace each entry's seconds with those of a run."""
    seconds = {test.test: test.seconds for test in read_measurements(folder) if test.outcome == "passed"}
    entries = ci_list.read_entries(path)
    _save(path, [replace(entry, seconds=seconds.get(entry.test, entry.seconds)) for entry in entries])


def rank_tests(path: Path, folder: Path, budget: float | None) -> None:
    """Choose the ranked entries again, from the measurements in a folder."""
    reach = Reach()
    long_tests: dict[str, Measurement] = {}
    for measurement in read_measurements(folder):
        if measurement.outcome != "passed":
            continue
        if measurement.is_long:
            # Drop what the fast tests reach, or the measurements would take gigabytes.
            long_tests[measurement.test] = replace(measurement, reach=measurement.reach - reach.points)
        else:
            reach.add(measurement)
    if not reach.points or not long_tests:
        sys.exit(f"{folder} lacks the reach of the fast or the long tests: run `make ci-rank`.")
    by_fast_tests = len(reach.points)
    total = len(reach.points.union(*(test.reach for test in long_tests.values())))
    entries = ci_list.read_entries(path)
    if budget is None:
        # Chosen tests share fewer fixtures than in the measured run, and new entries need room.
        named = ci_list.sum_seconds(entry for entry in entries if entry.reason != RANKED)
        budget = named + 0.9 * (BUDGET_SECONDS - named)
    entries = choose_entries(entries, long_tests, reach, budget)
    print(f"The fast tests and {len(long_tests)} long tests reach {total} lines and branches.")
    print(f"Fast tests reach {by_fast_tests / total:.1%}, and with the list {len(reach.points) / total:.1%}.")
    _save(path, entries)


def print_changed_tests(commit: str) -> None:
    try:
        changed = changes.list_changed_files(_ROOT, commit)
    except subprocess.CalledProcessError:
        sys.exit(f"{commit!r} is no commit. Name one, as in `make test-changed SINCE=origin/main`.")
    print(*changes.find_tests(_ROOT, changed))


def _save(path: Path, entries: list[Entry]) -> None:
    ci_list.write_entries(entries, path)
    seconds = ci_list.sum_seconds(ci_list.read_entries(path))
    print(f"{path} has {len(entries)} tests, with {seconds:.0f} of {BUDGET_SECONDS} CPU seconds.")
    if seconds > BUDGET_SECONDS:
        sys.exit(f"That is over the budget: remove some entries whose reason is `{RANKED}`.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.selection", description=__doc__)
    parser.add_argument("--list", type=Path, default=ci_list.PATH, help="another list than CI's")
    commands = parser.add_subparsers(dest="command", required=True)

    add = commands.add_parser("add", help=add_tests.__doc__)
    reasons = {name: meaning for name, meaning in REASONS.items() if name != RANKED}
    add.add_argument("reason", choices=reasons, help="; ".join(map(": ".join, reasons.items())))
    add.add_argument("tests", nargs="+", help="pytest ids")

    commands.add_parser("update", help=update_seconds.__doc__).add_argument("folder", type=Path)

    rank = commands.add_parser("rank", help=rank_tests.__doc__)
    rank.add_argument("folder", type=Path)
    rank.add_argument("--seconds", type=float, help="CPU seconds to fill (default: nearly the budget)")

    commands.add_parser("changed", help="Print the tests for changes since a commit.").add_argument("commit")

    options = parser.parse_args()
    match options.command:
        case "add":
            add_tests(options.list, options.reason, options.tests)
        case "update":
            update_seconds(options.list, options.folder)
        case "rank":
            rank_tests(options.list, options.folder, options.seconds)
        case "changed":
            print_changed_tests(options.commit)


if __name__ == "__main__":
    main()
