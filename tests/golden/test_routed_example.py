"""The traffic example, gate by gate: golden output trees, and the pods, weights and pools after each gate."""

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests.golden.routed_example import (
    ROLLOUT_GATES,
    ROUTE,
    TEAM_ROUTE,
    Checkpoint,
    commit_revision,
    merge_steps,
    open_step,
    read_checkpoint,
    start_example,
)
from tests.golden.worked_example import FOLDER, OBJECT, output_tree
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

Golden = Callable[[str, Mapping[str, bytes]], None]

ATTACH_CHECKPOINTS = {
    "attach": Checkpoint("rA", "", "rA 100", "rA"),
    "attach-traffic": Checkpoint("rA", "", "rA 100", "rA"),
}
ROLLOUT_CHECKPOINTS = {
    "canary": Checkpoint("rB 3", "", "rA 100", "rA rB"),
    "canary-traffic": Checkpoint("rB 3", "rB 1", "rA 100", "rA rB"),
    "tenth-traffic": Checkpoint("rB 3", "rB 1", "rA 90, rB 10", "rA rB"),
    "half": Checkpoint("rB 2", "rB 1", "rA 90, rB 10", "rA rB"),
    "half-traffic": Checkpoint("rB 2", "", "rA 50, rB 50", "rA rB"),
    "all": Checkpoint("rB 1", "", "rA 50, rB 50", "rA rB"),
    "all-traffic": Checkpoint("rB 1", "", "rB 100", "rA rB"),
    "drained": Checkpoint("rB 0", "", "rB 100", "rA rB"),
    "complete": Checkpoint("rB", "", "rB 100", "(rA) rB"),
}


@pytest.fixture(scope="module")
def half(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with repositories in which rB has half of the replicas and half of the traffic."""
    world = start_example(tmp_path_factory.mktemp("half"))
    merge_steps(world, *ATTACH_CHECKPOINTS)
    commit_revision(world, "rB")
    world.settle()
    merge_steps(world, *list(ROLLOUT_CHECKPOINTS)[:5])
    shutil.rmtree(world.cache)
    return world.folder


@pytest.fixture
def halfway(half: Path, tmp_path: Path) -> World:
    """A private copy of `half`: the state after the `half-traffic` gate."""
    shutil.copytree(half, tmp_path / "new")
    return World(tmp_path / "new")


def test_a_full_rollout_matches_the_golden_trees(tmp_path: Path, golden: Golden) -> None:
    world = start_example(tmp_path)
    assert read_checkpoint(world) == Checkpoint("rA", "", "", "rA")
    golden("routed-example/00-published", output_tree(world))
    for number, (step, row) in enumerate(ATTACH_CHECKPOINTS.items(), start=1):
        merge_steps(world, step)
        assert read_checkpoint(world) == row
        golden(f"routed-example/{number:02}-{step}", output_tree(world))
    commit_revision(world, "rB")
    world.settle()
    assert read_checkpoint(world) == ATTACH_CHECKPOINTS["attach-traffic"]
    golden("routed-example/03-offered", output_tree(world))
    for number, (step, row) in enumerate(ROLLOUT_CHECKPOINTS.items(), start=4):
        merge_steps(world, step)
        assert read_checkpoint(world) == row
        golden(f"routed-example/{number:02}-{step}", output_tree(world))
    assert world.gates() == []


def test_the_checkpoints_cover_every_gate() -> None:
    assert (*ATTACH_CHECKPOINTS, *ROLLOUT_CHECKPOINTS) == ROLLOUT_GATES


def test_the_team_route_stays_until_attach_traffic_is_merged(tmp_path: Path) -> None:
    world = start_example(tmp_path)
    merge_steps(world, "attach")
    assert TEAM_ROUTE in world.tree()
    merge_steps(world, "attach-traffic")
    assert TEAM_ROUTE not in world.tree()


def test_an_abort_removes_traffic_first_and_pods_after_the_drain(halfway: World, golden: Golden) -> None:
    before = halfway.head()
    halfway.poll(Command.ABORT)
    assert read_checkpoint(halfway) == Checkpoint("rB 2", "", "rA 100", "rA rB")
    assert halfway.changed(before) == [f"{FOLDER}/rollout.yaml", ROUTE]
    assert len(halfway.log(f"{before}..main")) == 1
    golden("routed-example/20-abort", output_tree(halfway))
    merge_steps(halfway, "drained")
    assert read_checkpoint(halfway) == Checkpoint("rA", "", "rA 100", "rA rB")
    golden("routed-example/21-abort-drained", output_tree(halfway))
    merge_steps(halfway, "complete")
    assert read_checkpoint(halfway) == Checkpoint("rA", "", "rA 100", "rA (rB)")
    golden("routed-example/22-abort-complete", output_tree(halfway))
    assert halfway.gates() == []


def test_a_traffic_gate_changes_only_the_rollout_file(halfway: World) -> None:
    merge_steps(halfway, "all")
    assert open_step(halfway) == "all-traffic"
    before = halfway.head()
    halfway.merge()
    assert halfway.changed(before) == [f"{FOLDER}/rollout.yaml"]


def test_the_gate_of_replicas_changes_no_route(halfway: World) -> None:
    before = halfway.head()
    halfway.merge()
    assert halfway.changed(before) == [OBJECT, f"{FOLDER}/rollout.yaml"]


def test_an_unprotected_pool_is_removed_with_the_next_merged_gate(halfway: World) -> None:
    halfway.poll(Command.ABORT)
    merge_steps(halfway, "drained", "complete")
    commit_revision(halfway, "rC")
    halfway.settle()
    assert read_checkpoint(halfway).pools == "rA (rB)"
    merge_steps(halfway, "canary")
    assert read_checkpoint(halfway).pools == "rA rC"
