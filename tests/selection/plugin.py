"""Pytest plugins that limit a run to the fast tests, to CI's list, or to one shard."""

import re
from collections.abc import Callable
from pathlib import Path
from zlib import crc32

import pytest

from tests.selection.ci_list import read_entries

_UPSTREAM = Path(__file__).parents[1] / "upstream"
_SLOW_FILE = re.compile(r"^pytestmark = \[?\s*pytest\.mark\.(slow|real)\b", re.MULTILINE)


def is_long(item: pytest.Item) -> bool:
    return any(map(item.get_closest_marker, ("slow", "real")))


class FastTests:
    """Selects the tests of `make test`."""

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        """Skip the files that are long as a whole: importing them would cost each worker many seconds."""
        if collection_path == _UPSTREAM:
            return True
        if _is_test_file(collection_path) and _SLOW_FILE.search(collection_path.read_text("utf-8")):
            return True
        return None

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        _keep(config, items, lambda item: not is_long(item))


class ListedTests:
    """Selects the tests of a list, and refuses a list that names anything but long tests."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._tests = {entry.test for entry in read_entries(path)}
        self._files = {_file_of(test) for test in self._tests}
        self._unimported: list[str] = []

    def pytest_ignore_collect(self, collection_path: Path, config: pytest.Config) -> bool | None:
        if _is_test_file(collection_path):
            return collection_path.relative_to(config.rootpath).as_posix() not in self._files or None
        return None

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        # Without the outside data or a program, a module is skipped and its tests are unknown.
        if not report.passed:
            self._unimported.append(report.nodeid)

    @pytest.hookimpl(wrapper=True)
    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]):
        collected = [*items]  # before `-k` removes some
        yield
        if config.args_source is not pytest.Config.ArgsSource.ARGS:
            self._report_stale_entries(config, collected)
        _keep(config, items, lambda item: item.nodeid in self._tests)

    def _report_stale_entries(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        missing = self._tests - {item.nodeid for item in items if is_long(item)}
        # Without the outside data a matrix may be empty, and pytest then gives it this one case.
        empty = [item.nodeid.removesuffix("NOTSET]") for item in items if item.nodeid.endswith("[NOTSET]")]
        stale = sorted(test for test in missing if not test.startswith((*self._unimported, *empty)))
        if stale:
            # A report reaches the terminal from a worker too, unlike an exception.
            text = "\n".join(["These tests no longer exist, or are not long. Rename or remove them:", *stale])
            report = pytest.CollectReport(str(self._path), "failed", text, result=[])
            config.hook.pytest_collectreport(report=report)


class Shard:
    """Selects one of several parts of about equal size. Together they hold each test once."""

    def __init__(self, text: str) -> None:
        match = re.fullmatch(r"(\d+)/(\d+)", text)
        if not match or not 1 <= int(match[1]) <= int(match[2]):
            raise pytest.UsageError(f"--shard is {text}, but must be like 2/8: the second of eight shards")
        self._index = int(match[1]) - 1
        self._count = int(match[2])

    def pytest_collection_modifyitems(self, config: pytest.Config, items: list[pytest.Item]) -> None:
        _keep(config, items, lambda item: crc32(item.nodeid.encode()) % self._count == self._index)


def _keep(config: pytest.Config, items: list[pytest.Item], is_wanted: Callable[[pytest.Item], bool]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if not is_wanted(item)])
    items[:] = filter(is_wanted, items)


def _is_test_file(path: Path) -> bool:
    return path.name.startswith("test_") and path.suffix == ".py"


def _file_of(test: str) -> str:
    return test.partition("::")[0]
