"""Record each test's CPU seconds, in one file for each test process, and read the records."""

import os
import pickle
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import psutil
import pytest

from tests.selection.plugin import is_long


@dataclass(frozen=True)
class Measurement:
    test: str
    seconds: float
    outcome: str
    """One of passed, skipped and failed. A known fault that fails as expected has passed."""
    is_long: bool


class Recorder:
    """A pytest plugin. A shared fixture or server is charged to the first test that uses it."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self._records = folder.resolve() / f"{time.time_ns()}-{os.getpid()}.pickle"
        self._outcome = "passed"

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Iterator[None]:
        self._outcome = "passed"
        children = _count_child_seconds()
        own = time.process_time()
        result = yield
        own = time.process_time() - own
        children = max(0.0, _count_child_seconds() - children)
        with self._records.open("ab") as file:
            pickle.dump(Measurement(item.nodeid, own + children, self._outcome, is_long(item)), file)
        return result

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.failed or (report.skipped and not hasattr(report, "wasxfail")):
            self._outcome = report.outcome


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
        with path.open("rb") as file:
            while file.peek():
                yield pickle.load(file)
