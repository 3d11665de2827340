"""Choose the cases that a test marked `sampled(N)` runs outside the long suite.

A case's id, such as `parallel-routed-Manual`, is a list of values. Each next case is the one that adds the
most values, and then the most pairs of values. A value counts for less if the file's earlier samples have it,
so tests that share a matrix take different parts of it.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from itertools import combinations
from zlib import crc32

import pytest


def find_unsampled(items: Sequence[pytest.Item]) -> set[pytest.Item]:
    """Return the cases that are left to the long suite."""
    tests: dict[str, dict[str, pytest.Item]] = defaultdict(dict)
    for item in filter(_is_optional, items):
        tests[item.nodeid.partition("[")[0]][item.callspec.id] = item
    used: dict[object, Counter] = defaultdict(Counter)
    unsampled = {item for item in items if item.get_closest_marker("repeats")}
    for cases in tests.values():
        first = next(iter(cases.values()))
        (size,) = first.get_closest_marker("sampled").args
        chosen = choose_cases([*cases], size, used[first.path])
        unsampled.update(item for case, item in cases.items() if case not in chosen)
    return unsampled


def _is_optional(item: pytest.Item) -> bool:
    """Known faults always run. Cases with a real sync tool usually skip, so they cannot stand for others."""
    if not item.get_closest_marker("sampled") or item.get_closest_marker("xfail"):
        return False
    return not item.callspec.id.startswith("real-")


def choose_cases(cases: Sequence[str], size: int, used: Counter) -> list[str]:
    """Choose `size` ids, and count their values and pairs in `used`."""
    values = {case: sorted(set(case.split("-"))) for case in cases}
    covered: set[str] = set()

    def rank(case: str) -> tuple[float, ...]:
        own = values[case]
        new = [value for value in own if value not in covered]
        novelty = sum(1 / (1 + used[value]) for value in new)
        new_pairs = sum(not used[pair] for pair in combinations(own, 2))
        return novelty, new_pairs / len(own), crc32(case.encode())

    chosen = []
    while values and len(chosen) < size:
        best = max(values, key=rank)
        own = values.pop(best)
        covered.update(own)
        used.update([*own, *combinations(own, 2)])
        chosen.append(best)
    return chosen
