"""A second instance or a user pushes during a pass: no change is lost, and none is committed twice."""

import threading

import pytest

from gitops_rollout.api.errors import PushRejected
from tests import gitrepo
from tests.reconcile.support.crashes import count_moments, select_moments, settled_refs
from tests.reconcile.support.moments import Moments, crash
from tests.reconcile.support.scenarios import SCENARIOS, parametrize_scenarios, two_changes
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image

pytestmark = pytest.mark.slow


@parametrize_scenarios("first_publication", "merged_gate", "removal")
def test_a_second_writer_at_any_moment_changes_nothing(world: World, scenario: str) -> None:
    SCENARIOS[scenario](world)
    world.keep()
    count = count_moments(world)
    other = world.replica()  # it copies the clock, which settling may advance
    expected = settled_refs(world)
    for at in select_moments(scenario, count):
        world.back()
        world.poll(around=Moments(other.poll, at))
        assert settled_refs(world) == expected, f"moment {at}"


def test_a_user_commit_at_any_moment_is_kept_and_the_pass_still_publishes(world: World) -> None:
    two_changes(world)
    world.keep()
    count = count_moments(world)
    for at in range(count):
        world.back()
        world.poll(around=Moments(lambda: world.edit({"RIVAL.txt": "theirs"}), at))
        assert world.read("RIVAL.txt") == "theirs"
        assert len(world.gates()) == 2
        assert world.log().count("Update 2 workloads and 1 other object") == 1


def test_a_source_commit_in_the_middle_of_an_idle_looking_pass_is_not_overlooked(world: World) -> None:
    two_changes(world)
    world.settle()
    next(world.cache.glob("*/memory.json")).unlink()
    world.poll(around=Moments(lambda: world.commit({"specs/c.yaml": serving("c", replicas=7)}), 0))
    world.poll()
    assert "replicas: 7" in world.read("rollouts/serving/c/capacity/modelserving.yaml")


def test_a_race_that_is_always_lost_ends_in_an_error_after_a_few_attempts(world: World) -> None:
    two_changes(world)
    rival = Rival(world)
    with pytest.raises(PushRejected, match="refs/heads/main moved since it was read"):
        world.poll(around=rival)
    assert 3 <= rival.pushes <= 10
    assert world.gates() == []
    world.settle()
    assert len(world.gates()) == 2


class Rival(Moments):
    """Commits to the output before every push of the pass, so that the pass always loses the race."""

    def __init__(self, world: World) -> None:
        super().__init__(crash)
        self.world, self.pushes = world, 0

    def before_push(self) -> None:
        self.pushes += 1
        self.world.edit({"RIVAL.txt": f"number {self.pushes}"})


def test_two_writers_at_the_same_time_make_one_commit_of_each_change(world: World) -> None:
    two_changes(world)
    world.keep()
    expected = settled_refs(world)
    for _ in range(3):
        world.back()
        threads = [threading.Thread(target=writer.poll) for writer in (world, world.replica())]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        assert settled_refs(world) == expected


def test_the_output_may_be_rewound_by_force_and_is_written_again(world: World) -> None:
    two_changes(world)
    world.settle()
    gitrepo.point(world.output, "main", gitrepo.git(world.output, "rev-parse", "main~1"))
    world.settle()
    assert image(world) == "engine:1"
    assert len(world.gates()) == 2
