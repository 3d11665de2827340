"""`maxConcurrent` limits how many workloads roll out at once; the others queue."""

from pathlib import Path

import pytest

from gitops_rollout.planner.state.inputs import Command, CommandKind
from gitops_rollout.reconcile.report.pass_report import Report
from gitops_rollout.reconcile.report.workload_status import status_of
from tests.reconcile.support.specs import serving
from tests.reconcile.support.world import World, image, key

pytestmark = pytest.mark.slow

NAMES = ("a", "b", "c", "d")


@pytest.fixture
def fleet(tmp_path: Path) -> World:
    """Four published workloads, of which two may roll out at once."""
    world = World(tmp_path)
    world.configure(max_concurrent=2)
    offer(world, "vllm:1", *NAMES)
    return world


def offer(world: World, image: str, *names: str) -> Report:
    world.commit({f"specs/{name}.yaml": serving(name, image) for name in names})
    return world.poll()


def with_open_gates(world: World) -> str:
    """Return the one-letter names of the workloads that have an open gate."""
    return "".join(name for name in NAMES if world.gates(f"{name}/"))


def merge(world: World, name: str, times: int = 1) -> None:
    for _ in range(times):
        world.merge(world.gate(name))
        world.poll()
        world.later(minutes=1)


def test_queued_workloads_name_the_rollouts_they_wait_for(fleet: World) -> None:
    report = offer(fleet, "vllm:2", *NAMES)
    assert with_open_gates(fleet) == "ab"
    waits = status_of(next(workload for workload in report.workloads if workload.key == key("d"))).message
    assert (
        "waits: ms/a -n serving or ms/b -n serving has to complete first: at most 2 roll out at once" in waits
    )
    merge(fleet, "a")
    assert with_open_gates(fleet) == "ab"  # a rollout in progress keeps its slot
    merge(fleet, "a")
    assert with_open_gates(fleet) == "bc"


def test_the_workload_that_has_waited_longest_is_next(fleet: World) -> None:
    offer(fleet, "vllm:2", "c", "d")
    fleet.later(minutes=1)
    offer(fleet, "vllm:2", "b")
    fleet.later(minutes=1)
    offer(fleet, "vllm:2", "a")
    assert with_open_gates(fleet) == "cd"
    merge(fleet, "c", 2)
    assert with_open_gates(fleet) == "bd"


def test_an_abort_is_not_queued_and_frees_its_slot(fleet: World) -> None:
    offer(fleet, "vllm:2", *NAMES)
    merge(fleet, "a")
    merge(fleet, "b")
    fleet.workload = key("b")
    fleet.poll(Command(CommandKind.ABORT, by="Ada"))
    assert image(fleet, name="b") == "vllm:1"
    assert with_open_gates(fleet) == "abc"  # b's gate only completes its abort
