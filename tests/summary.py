"""A pytest plugin that ends a run with its slowest files, and with the tests that it left out."""

from collections import Counter
from pathlib import Path

import pytest

_SLOWEST_FILES = 10
_SKIP_REASONS = 4


class Summary:
    """Adds up each test's set-up, call and teardown. Under xdist, only the controlling process has one."""

    def __init__(self, record: Path) -> None:
        self._record = record
        self._seconds: Counter[str] = Counter()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._seconds[report.nodeid] += report.duration

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        self._write_record()
        terminalreporter.section("slowest files")
        for line in self._describe_slowest():
            terminalreporter.write_line(line)
        if skipped := terminalreporter.stats.get("skipped"):
            terminalreporter.section("skipped")
            for line in _describe_skips(skipped):
                terminalreporter.write_line(line)

    def _write_record(self) -> None:
        self._record.parent.mkdir(parents=True, exist_ok=True)
        lines = (f"{seconds:.3f}\t{test}\n" for test, seconds in self._seconds.most_common())
        self._record.write_text("".join(lines), encoding="utf-8")

    def _describe_slowest(self) -> list[str]:
        files: Counter[str] = Counter()
        for test, seconds in self._seconds.items():
            files[test.partition("::")[0]] += seconds
        lines = [f"{seconds:6.1f} s  {file}" for file, seconds in files.most_common(_SLOWEST_FILES)]
        return [*lines, f"Each test's duration is in {self._record}"]


def _describe_skips(reports: list[pytest.TestReport]) -> list[str]:
    reasons = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in reports)
    commonest = reasons.most_common(_SKIP_REASONS)
    lines = [f"{count:6}  {reason}" for reason, count in commonest]
    if others := reasons.total() - sum(count for _, count in commonest):
        lines.append(f"{others:6}  for other reasons: PYTEST_ADDOPTS=-rs lists them")
    return lines
