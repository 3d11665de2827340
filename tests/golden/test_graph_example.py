"""The graph example, gate by gate: golden output trees, and each graph's replicas and traffic."""

import shutil
from collections.abc import Callable, Mapping
from itertools import pairwise
from pathlib import Path

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.golden.graph_example import (
    FOLDER,
    KEY,
    ROLLOUT_GATES,
    ROUTE,
    Checkpoint,
    commit_revision,
    path_of,
    read_checkpoint,
    start_example,
)
from tests.golden.routed_example import merge_steps, open_step
from tests.golden.worked_example import output_tree
from tests.reconcile.support.world import World

pytestmark = pytest.mark.slow

Golden = Callable[[str, Mapping[str, bytes]], None]

ROLLOUT_CHECKPOINTS = [
    ("canary", Checkpoint("rA 2 2 4, rB 1 1 1", "", "rA 100")),
    ("canary-traffic", Checkpoint("rA 2 2 4, rB 1 1 1", "rB 1", "rA 100")),
    ("half", Checkpoint("rA 2 2 4, rB 1 1 2", "rB 1", "rA 100")),
    ("half-traffic", Checkpoint("rA 2 2 4, rB 1 1 2", "", "rA 50, rB 50")),
    ("drained", Checkpoint("rA 1 1 2, rB 1 1 2", "", "rA 50, rB 50")),
    ("all", Checkpoint("rA 1 1 2, rB 2 2 4", "", "rA 50, rB 50")),
    ("all-traffic", Checkpoint("rA 1 1 2, rB 2 2 4", "", "rB 100")),
    ("drained", Checkpoint("rA 0 1 0, rB 2 2 4", "", "rB 100")),
    ("drained", Checkpoint("(rA 0 0 0), rB 2 2 4", "", "rB 100")),
    ("complete", Checkpoint("rB 2 2 4", "", "rB 100")),
]
ABORT_CHECKPOINTS = [
    ("stable-traffic", Checkpoint("rA 2 2 4, rB 1 1 2", "", "rA 100")),
    ("drained", Checkpoint("rA 2 2 4, rB 0 1 0", "", "rA 100")),
    ("drained", Checkpoint("(rB 0 0 0), rA 2 2 4", "", "rA 100")),
    ("complete", Checkpoint("rA 2 2 4", "", "rA 100")),
]


@pytest.fixture(scope="module")
def half(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with repositories in which rB has half of the traffic and rA half of its replicas."""
    world = start_example(tmp_path_factory.mktemp("half"))
    merge_steps(world, "attach")
    commit_revision(world, "rB")
    world.settle()
    merge_steps(world, *(step for step, _ in ROLLOUT_CHECKPOINTS[:5]))
    shutil.rmtree(world.cache)
    return world.folder


@pytest.fixture
def halfway(half: Path, tmp_path: Path) -> World:
    """A private copy of `half`: the state after the first `drained` gate."""
    shutil.copytree(half, tmp_path / "new")
    return World(tmp_path / "new", workload=KEY)


def test_a_full_rollout_matches_the_golden_trees(tmp_path: Path, golden: Golden) -> None:
    world = start_example(tmp_path)
    golden("graph-example/00-published", output_tree(world))
    merge_steps(world, "attach")
    assert read_checkpoint(world) == Checkpoint("rA 2 2 4", "", "rA 100")
    commit_revision(world, "rB")
    world.settle()
    golden("graph-example/01-offered", output_tree(world))
    for number, (step, row) in enumerate(ROLLOUT_CHECKPOINTS, start=2):
        merge_steps(world, step)
        assert read_checkpoint(world) == row
        golden(f"graph-example/{number:02}-{step}", output_tree(world))
    assert (world.gates(), [subject for subject in world.log() if "by hand" in subject]) == ([], [])


def test_the_checkpoints_cover_every_gate() -> None:
    assert ("attach", *(step for step, _ in ROLLOUT_CHECKPOINTS)) == ROLLOUT_GATES


def test_an_abort_gives_stable_its_replicas_first_and_then_its_requests(
    halfway: World, golden: Golden
) -> None:
    halfway.poll(Command.ABORT)
    assert read_checkpoint(halfway) == Checkpoint("rA 2 2 4, rB 1 1 2", "", "rA 50, rB 50")
    golden("graph-example/20-abort", output_tree(halfway))
    for number, (step, row) in enumerate(ABORT_CHECKPOINTS, start=21):
        merge_steps(halfway, step)
        assert read_checkpoint(halfway) == row
        golden(f"graph-example/{number}-abort-{step}", output_tree(halfway))
    assert halfway.gates() == []


def test_a_merge_changes_only_the_rollout_file_and_the_candidate(halfway: World) -> None:
    while halfway.gates():
        before, candidate = halfway.head(), path_of(halfway, "rB")
        halfway.merge()
        assert {*halfway.changed(before)} <= {f"{FOLDER}/rollout.yaml", candidate}
        halfway.settle()


def test_reverting_the_source_takes_the_same_gates_as_an_abort(halfway: World) -> None:
    commit_revision(halfway, "rA")
    halfway.settle()
    merge_steps(halfway, *(step for step, _ in ABORT_CHECKPOINTS))
    assert read_checkpoint(halfway) == ABORT_CHECKPOINTS[-1][1]


def test_a_commit_moves_graphs_or_requests_and_never_both(halfway: World) -> None:
    halfway.poll(Command.ABORT)
    merge_steps(halfway, *(step for step, _ in ABORT_CHECKPOINTS))
    commits = gitrepo.git(halfway.output, "rev-list", "--first-parent", "main").split()
    for after, before in pairwise(commits):
        changed = gitrepo.git(halfway.output, "diff", "--name-only", before, after).splitlines()
        assert not (ROUTE in changed and any("/capacity/dgd" in path for path in changed))


def test_the_first_graph_keeps_its_name_and_the_next_one_has_one_of_its_own(halfway: World) -> None:
    names = [path.rpartition("/")[2] for path in halfway.tree() if "/capacity/dgd" in path]
    own, other = sorted(names, key=len)
    assert own == "dgd.yaml"
    assert other.endswith("-assist.yaml")
    assert len(other) == len("dgd-r0123456789-assist.yaml")
    assert open_step(halfway) == "all"
