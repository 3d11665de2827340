"""After a crash at any point of a pass, the next passes reach the same refs as without the crash."""

import shutil
from contextlib import suppress

import pytest

from tests.reconcile.support.crashes import count_moments, select_moments, settled_refs
from tests.reconcile.support.moments import Crash, Moments, crash
from tests.reconcile.support.scenarios import SCENARIOS, parametrize_scenarios
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow


@parametrize_scenarios("two_changes", "merged_gate", "requests_leave", "removal")
def test_a_pass_that_dies_at_any_moment_is_finished_by_the_next(world: World, scenario: str) -> None:
    SCENARIOS[scenario](world)
    world.keep()
    count = count_moments(world)
    assert count >= 3
    expected = settled_refs(world)
    for at in select_moments(scenario, count):
        world.back()
        with suppress(Crash):
            world.poll(around=Moments(crash, at))
        assert settled_refs(world) == expected, f"moment {at}"


@parametrize_scenarios("two_changes", "merged_gate", "requests_leave", "removal")
def test_losing_the_cache_after_a_pass_changes_nothing(world: World, scenario: str) -> None:
    SCENARIOS[scenario](world)
    world.keep()
    expected = settled_refs(world)
    world.back()
    world.poll()
    shutil.rmtree(world.cache)
    assert settled_refs(world) == expected


@pytest.mark.parametrize("scenario", ["two_changes", "merged_gate"])
def test_two_crashes_in_a_row_are_recovered_from(world: World, scenario: str) -> None:
    SCENARIOS[scenario](world)
    world.keep()
    count = count_moments(world)
    expected = settled_refs(world)
    for at in range(count):
        world.back()
        for second in (at, max(0, at - 1)):
            with suppress(Crash):
                world.poll(around=Moments(crash, second))
        assert settled_refs(world) == expected, f"moment {at}"
