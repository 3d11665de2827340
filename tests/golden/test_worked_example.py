"""The basic example, gate by gate: golden output trees, and the rollout file's numbers after each commit."""

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.golden.worked_example import OBJECT, Row, commit_revision, output_tree, read_row, start_example
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

Golden = Callable[[str, Mapping[str, bytes]], None]


def candidate_row(fence: int, seq: int, partition: int, lowest: int, shown: str) -> Row:
    """Return the expected row while rB is the candidate, in its first attempt."""
    return Row(fence, seq, "rA", "rB", "rB", 1, partition, lowest, shown)


ROLLOUT_ROWS: dict[str, list[Row]] = {
    "1": [
        Row(3, 2, "rA", "", "rB", 1, None, None, "rB labelled 3"),
        candidate_row(4, 4, 3, 3, "rB labelled 3"),
    ],
    "50pct": [
        candidate_row(5, 4, 3, 3, "rB labelled 2"),
        candidate_row(6, 6, 2, 2, "rB labelled 2"),
    ],
    "100pct": [
        candidate_row(7, 6, 2, 2, "rB labelled 0"),
        candidate_row(8, 8, 0, 0, "rB labelled 0"),
    ],
    "complete": [
        candidate_row(9, 8, 0, 0, "rB labelled 0"),
        Row(10, 10, "rB", "", "", 1, None, None, "rB labelled None"),
    ],
}  # fmt: skip
"""For each gate, the expected rows after its merge and after the following pass."""


@pytest.fixture(scope="module")
def half(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with repositories in which steps 1 and 50pct are published."""
    world = start_example(tmp_path_factory.mktemp("half"))
    for _ in range(2):
        world.merge()
        world.settle()
    shutil.rmtree(world.cache)
    return world.folder


@pytest.fixture
def halfway(half: Path, tmp_path: Path) -> World:
    """A private copy of `half`: seq is 6 and the gate 100pct is open."""
    world = World(tmp_path / "new")
    for name in ("source.git", "output.git"):
        shutil.rmtree(world.folder / name)
        shutil.copytree(half / name, world.folder / name)
    return world


def gate_name(world: World) -> str:
    return world.gate().rpartition("/")[2]


def test_a_full_rollout_matches_the_golden_trees(tmp_path: Path, golden: Golden) -> None:
    world = start_example(tmp_path)
    assert read_row(world) == Row(2, 2, "rA", "", "rB", 1, None, None, "rA plain None")
    golden("worked-example/00-offered", output_tree(world))
    for number, (step, rows) in enumerate(ROLLOUT_ROWS.items(), start=1):
        assert gate_name(world).startswith(f"1-{step}-")
        world.merge()
        assert read_row(world) == rows[0]
        golden(f"worked-example/{number:02}-{step}-merged", output_tree(world))
        world.settle()
        assert read_row(world) == rows[1]
        golden(f"worked-example/{number:02}-{step}-published", output_tree(world))
    assert world.gates() == []


def test_a_gate_changes_fence_and_approval_and_at_most_the_workload(halfway: World) -> None:
    gate = halfway.gate()
    changed = gitrepo.git(halfway.output, "diff", "--name-only", "main", gate).splitlines()
    assert changed == [OBJECT, OBJECT.replace("capacity/modelserving", "rollout")]
    assert len(gitrepo.git(halfway.output, "rev-list", f"main..{gate}").split()) == 1


@pytest.mark.parametrize("how", ["source", "abort"])
def test_back_to_stable(halfway: World, golden: Golden, how: str) -> None:
    if how == "source":
        commit_revision(halfway, "rA")
        halfway.poll()
    else:
        halfway.poll(Command.ABORT)
    assert read_row(halfway) == Row(7, 7, "rA", "rB", "", 2, {}, 2, "rA plain None")
    golden(f"worked-example/20-{how}", output_tree(halfway))
    assert gate_name(halfway).startswith("2-complete-")
    halfway.merge()
    halfway.settle()
    assert read_row(halfway) == Row(9, 9, "rA", "", "", 2, None, None, "rA plain None")
    golden(f"worked-example/21-{how}-complete", output_tree(halfway))
    assert halfway.gates() == []


def test_a_stale_gate_conflicts_and_is_reverted_if_forced_in(halfway: World, golden: Golden) -> None:
    late = gitrepo.head(halfway.output, halfway.gate())
    commit_revision(halfway, "rA")
    halfway.settle()
    gitrepo.point(halfway.output, "late", late)
    assert gitrepo.conflicts(halfway.output, "main", "late")
    halfway.edit({path: gitrepo.read(halfway.output, "late", path) for path in (OBJECT,)})
    fence = gitrepo.read(halfway.output, "late", "rollouts/serving/chat/rollout.yaml").splitlines()
    ours = halfway.read("rollouts/serving/chat/rollout.yaml").splitlines()
    until = [line.partition(":")[0] for line in fence].index("state")
    forced = [*fence[:until], *ours[[line.partition(":")[0] for line in ours].index("state") :]]
    halfway.edit({"rollouts/serving/chat/rollout.yaml": "\n".join(forced) + "\n"})
    assert "GATE_STALE" in codes(halfway.poll())
    assert read_row(halfway) == Row(8, 8, "rA", "rB", "", 2, {}, 2, "rA plain None")
    golden("worked-example/22-late-merge", output_tree(halfway))


def test_scaling_up_raises_the_partition_to_cover_every_replica(halfway: World, golden: Golden) -> None:
    commit_revision(halfway, "rB", replicas=6)
    halfway.poll()
    assert read_row(halfway) == candidate_row(7, 7, 6, 2, "rB labelled 6")
    assert gate_name(halfway).startswith("1-100pct-")
    golden("worked-example/23-six-replicas", output_tree(halfway))
    halfway.merge()
    assert read_row(halfway).shown == "rB labelled 0"


def test_a_third_revision_takes_over_the_replicas_of_the_candidate(halfway: World, golden: Golden) -> None:
    commit_revision(halfway, "rC")
    halfway.poll()
    assert read_row(halfway) == Row(7, 7, "rA", "rB", "rC", 2, 2, 2, "rB labelled 2")
    assert gate_name(halfway).startswith("2-50pct-")
    golden("worked-example/24-third-offered", output_tree(halfway))
    halfway.merge()
    assert read_row(halfway).shown == "rC labelled 2"
    halfway.settle()
    assert read_row(halfway) == Row(9, 9, "rA", "rC", "rC", 2, 2, 2, "rC labelled 2")
    golden("worked-example/25-third-candidate", output_tree(halfway))


def test_a_declined_gate_goes_and_nothing_moves(halfway: World, golden: Golden) -> None:
    before = halfway.read(OBJECT)
    halfway.poll(Command.DECLINE)
    assert read_row(halfway) == candidate_row(7, 7, 2, 2, "rB labelled 2")
    assert (halfway.read(OBJECT), halfway.gates()) == (before, [])
    golden("worked-example/26-declined", output_tree(halfway))


def edit_partition(world: World, partition: int) -> list[str]:
    text = world.read(OBJECT).replace("partition: 2", f"partition: {partition}")
    world.edit({OBJECT: text})
    return codes(world.poll())


def test_a_lower_partition_by_hand_approves_its_step(halfway: World, golden: Golden) -> None:
    assert "STEP_SKIPPED" in edit_partition(halfway, 0)
    assert read_row(halfway) == candidate_row(7, 7, 0, 0, "rB labelled 0")
    assert gate_name(halfway).startswith("1-complete-")
    golden("worked-example/27-lowered-by-hand", output_tree(halfway))


def test_raising_the_partition_by_hand_aborts_the_rollout(halfway: World, golden: Golden) -> None:
    assert "ABORTED_BY_HAND" in edit_partition(halfway, 3)
    assert read_row(halfway) == Row(7, 7, "rA", "rB", "", 2, {}, 2, "rA plain None")
    assert halfway.log()[0].startswith("serving/chat: take ")
    golden("worked-example/28-raised-by-hand", output_tree(halfway))


def test_a_respelling_writes_nothing(halfway: World) -> None:
    halfway.settle()
    before = (halfway.head(), halfway.refs())
    commit_revision(halfway, "rB", cpu="1000m")
    assert halfway.poll().had_nothing_to_push
    assert (halfway.head(), halfway.refs()) == before
