"""Record each test's CPU seconds and reach, and read the records.

Each test process writes one file. A record names a line or branch only the first time, and by number later.
"""

import os
import pickle
import sys
import time
from array import array
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest

from tests.selection.plugin import is_long
from tests.selection.reach import watch


@dataclass(frozen=True)
class Measurement:
    test: str
    seconds: float
    outcome: str
    """One of passed, skipped and failed. A known fault that fails as expected has passed."""
    is_long: bool
    reach: frozenset[str]
    """The lines and branches that the test executed; empty unless they were recorded."""


class Recorder:
    """A pytest plugin. A shared fixture or server is charged to the first test that uses it."""

    def __init__(self, folder: Path, with_reach: bool) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._records = folder.resolve() / f"{time.time_ns()}-{os.getpid()}.pickle"
        self._command_log = self._records.with_suffix(".log")
        self._with_reach = with_reach
        self._numbers: dict[str, int] = {}
        self._reach: set[str] = set()
        self._outcome = "passed"

    def pytest_collection_finish(self) -> None:
        if self._with_reach:
            watch(self._reach.add)
            self._command_log.touch()
            folders = [str(Path(__file__).parent / "startup"), os.environ.get("PYTHONPATH")]
            os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, folders))
            os.environ["GITOPS_ROLLOUT_REACH"] = str(self._command_log)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        self._outcome = "passed"
        self._reach.clear()
        if self._with_reach:
            sys.monitoring.restart_events()
        children = _count_child_seconds()
        own = time.process_time()
        result = yield
        own = time.process_time() - own
        children = max(0.0, _count_child_seconds() - children)
        self._write(item, own + children)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed or (report.skipped and not hasattr(report, "wasxfail")):
            self._outcome = report.outcome

    def _write(self, item: pytest.Item, seconds: float) -> None:
        reach = set(self._reach)
        if self._with_reach:
            reach.update(self._command_log.read_text("utf-8").splitlines())
            os.truncate(self._command_log, 0)
        new = [point for point in reach if point not in self._numbers]
        for point in new:
            self._numbers[point] = len(self._numbers)
        numbers = array("I", map(self._numbers.__getitem__, reach))
        with self._records.open("ab") as file:
            pickle.dump((item.nodeid, seconds, self._outcome, is_long(item), new, numbers), file)


def _count_child_seconds() -> float:
    """Add up the CPU time of all commands and servers that this process has started, running or ended."""
    own = os.times()
    seconds = own.children_user + own.children_system
    for child in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            times = child.cpu_times()
            seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


def read_measurements(folder: Path) -> Iterator[Measurement]:
    """Yield the records in a folder, those of earlier runs first."""
    for path in sorted(folder.glob("*.pickle")):
        points: list[str] = []
        with path.open("rb") as file:
            while file.peek():
                test, seconds, outcome, long, new, numbers = pickle.load(file)
                points += map(sys.intern, new)
                yield Measurement(test, seconds, outcome, long, frozenset(map(points.__getitem__, numbers)))
