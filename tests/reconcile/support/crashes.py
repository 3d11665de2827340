"""Choose the moments at which a pass crashes, and read the refs after recovery."""

from tests.drawn import LONG
from tests.reconcile.support.moments import Moments, crash
from tests.reconcile.support.scenarios import SCENARIOS
from tests.reconcile.support.world import World


def settled_refs(world: World) -> dict[str, str]:
    """Run passes until nothing changes, and return the output's refs."""
    world.settle()
    return world.refs()


def count_moments(world: World) -> int:
    """Run one pass and return the number of points at which it can be interrupted."""
    counted = Moments(crash)
    world.poll(around=counted)
    return counted.passed


def select_moments(scenario: str, count: int) -> range:
    """The short suite takes every second moment of the scenarios that run only with the slow tests."""
    if LONG or scenario in ("first_publication", "two_changes", "merged_gate", "requests_leave", "removal"):
        return range(count)
    return range(list(SCENARIOS).index(scenario) % 2, count, 2)
