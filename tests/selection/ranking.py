"""Rank long tests by what each adds to the tests before it, for each CPU second."""

import heapq
from collections.abc import Iterable, Iterator
from dataclasses import replace

from tests.selection.ci_list import RANKED, Entry, sum_seconds
from tests.selection.measurements import Measurement

# Executing a line is not checking it, so new assertions and new inputs count too, as this many lines.
_NEW_FUNCTION = 3.0
_NEW_CASE = 0.2
_LEAST_SECONDS = 0.02


class Reach:
    """The lines, branches and test functions of a set of tests."""

    def __init__(self) -> None:
        self.points: set[str] = set()
        self._functions: set[str] = set()

    def add(self, measurement: Measurement) -> None:
        self.points |= measurement.reach
        self._functions.add(_function_of(measurement))

    def gain_per_second(self, measurement: Measurement) -> float:
        novelty = _NEW_CASE if _function_of(measurement) in self._functions else _NEW_FUNCTION
        return (len(measurement.reach - self.points) + novelty) / max(measurement.seconds, _LEAST_SECONDS)


def choose_entries(
    entries: list[Entry], long_tests: dict[str, Measurement], reach: Reach, budget: float
) -> list[Entry]:
    """Keep the entries that were added by name, and fill the budget. `reach` starts with the fast tests."""
    candidates = _convert_seconds(long_tests, entries)
    chosen = [entry for entry in entries if entry.reason != RANKED]
    for entry in chosen:
        if measurement := candidates.pop(entry.test, None):
            reach.add(measurement)

    left = budget - sum_seconds(chosen)
    for measurement in _rank(candidates.values(), reach):
        if measurement.seconds <= left:
            left -= measurement.seconds
            reach.add(measurement)
            chosen.append(Entry(measurement.test, measurement.seconds, RANKED))
    return chosen


def _convert_seconds(tests: dict[str, Measurement], entries: list[Entry]) -> dict[str, Measurement]:
    """Give the tests the list's scale of seconds, since they were measured on another Python or machine."""
    recorded = {entry.test: entry.seconds for entry in entries if entry.test in tests}
    measured = sum(tests[test].seconds for test in recorded)
    scale = sum(recorded.values()) / measured if measured else 1
    converted = {}
    for test, measurement in tests.items():
        seconds = recorded.get(test, max(round(measurement.seconds * scale, 2), 0.01))
        converted[test] = replace(measurement, seconds=seconds)
    return converted


def _rank(candidates: Iterable[Measurement], reach: Reach) -> Iterator[Measurement]:
    """Yield the best remaining test each time, as `reach` grows.

    A test's gain can only fall, so only the head of the queue needs to be computed again.
    """
    queue = [(-reach.gain_per_second(candidate), candidate.test, candidate) for candidate in candidates]
    heapq.heapify(queue)
    while queue:
        earlier, test, candidate = heapq.heappop(queue)
        current = -reach.gain_per_second(candidate)
        if current == earlier:
            yield candidate
        else:
            heapq.heappush(queue, (current, test, candidate))


def _function_of(measurement: Measurement) -> str:
    return measurement.test.partition("[")[0]
