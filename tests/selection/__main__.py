"""Edit CI's list of long tests, and find the tests of changed packages. CONTRIBUTING.md has the commands."""

import argparse
import subprocess
import sys
import tempfile
from dataclasses import replace
from pathlib import Path

from tests.selection import changes, ci_list
from tests.selection.ci_list import BUDGET_SECONDS, REASONS, Entry
from tests.selection.measurements import read_measurements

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
        sys.exit("That is over the budget: remove some entries.")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m tests.selection", description=__doc__)
    parser.add_argument("--list", type=Path, default=ci_list.PATH, help="another list than CI's")
    commands = parser.add_subparsers(dest="command", required=True)

    add = commands.add_parser("add", help=add_tests.__doc__)
    add.add_argument("reason", choices=REASONS, help="; ".join(map(": ".join, REASONS.items())))
    add.add_argument("tests", nargs="+", help="pytest ids")

    commands.add_parser("update", help=update_seconds.__doc__).add_argument("folder", type=Path)

    commands.add_parser("changed", help="Print the tests for changes since a commit.").add_argument("commit")

    options = parser.parse_args()
    match options.command:
        case "add":
            add_tests(options.list, options.reason, options.tests)
        case "update":
            update_seconds(options.list, options.folder)
        case "changed":
            print_changed_tests(options.commit)


if __name__ == "__main__":
    main()
