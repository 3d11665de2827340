"""Test that good revisions finish and bad ones roll back, for every pair of features or a sample."""

import pytest

from tests.drawn import LONG
from tests.journeys.cases import select_pairwise
from tests.journeys.checks import check_journey, expected_failure
from tests.journeys.journey import Journey


def traits(case):
    """Return the combinations that choose the short suite's cases. The simulator runs them all."""
    fails, family = bool(expected_failure(case)), (case.is_graph, case.is_parallel)
    return {
        ("strategy", case.strategy),
        ("outcome", family, fails),
        ("route", family, case.route),
        ("fate", case.fate, fails),
        *((name, getattr(case, name), fails) for name in ("route", "soak", "checks", "automatic")),
    }


def select_sample(cases):
    uncovered = set().union(*map(traits, cases))
    while uncovered:
        best = max(cases, key=lambda case: len(traits(case) & uncovered))
        uncovered.difference_update(traits(best))
        yield best


CASES = list(select_pairwise())


@pytest.mark.parametrize("case", CASES if LONG else list(select_sample(CASES))[:6], ids=str)
def test_journey(case, server, tmp_path):
    check_journey(case, server, tmp_path, Journey)
