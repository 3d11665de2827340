"""`gateGroup`: one gate approves the same step of several workloads, which otherwise stay independent."""

from copy import replace
from pathlib import Path

import pytest

from gitops_rollout.api.errors import Refused
from gitops_rollout.planner.state.inputs import Command, CommandKind
from tests import gitrepo
from tests.prepared import committed_once
from tests.reconcile.support.specs import policy, serving
from tests.reconcile.support.world import World, image, key

pytestmark = pytest.mark.slow

NAMES = ("a", "b", "c")
GROUP = "gitops-rollout/gate/_group/"


@pytest.fixture
def fleet(tmp_path: Path) -> World:
    """Three workloads to which one commit gave a new image."""
    world = World(tmp_path)
    world.configure(gate_group=True)
    _offer(world)
    return world


@committed_once
def _offer(world: World) -> None:
    world.commit({"specs/policy.yaml": policy()})
    for engine in ("vllm:1", "vllm:2"):
        world.commit({f"specs/{name}.yaml": serving(name, engine, policy="steps") for name in NAMES})
        world.settle()


def group_gates(world: World) -> list[str]:
    return [branch for branch in gitrepo.branches(world.output) if branch.startswith(GROUP)]


def group_message(world: World) -> str:
    """Return the commit message of the only group gate."""
    (group,) = group_gates(world)
    return gitrepo.git(world.output, "log", "-1", "--format=%B", group)


@pytest.mark.parametrize("how", ["merge", "squash", "cherry-pick"])
def test_merging_a_group_gate_approves_each_member(fleet: World, how: str) -> None:
    for next_step in ("50pct", "100pct", "complete"):
        (group,) = group_gates(fleet)
        fleet.merge(group, how)
        fleet.settle()
        assert [f"/1-{next_step}-" in fleet.gate(name) for name in NAMES] == [True] * 3
    assert {image(fleet, name=name) for name in NAMES} == {"vllm:2"}


def test_a_group_gate_shows_a_table_and_lists_a_shared_change_once(fleet: World) -> None:
    message = group_message(fleet)
    assert message.startswith("3 workloads (test), step 1: vllm 2\n")
    assert "| serving/b | 1/3: 1 of 4 groups → vllm 2 | restarts 1 pod (whole rollout: 4 pods) |" in message
    assert message.count("image: vllm:1 → vllm:2") == 1


def test_aborting_one_member_does_not_block_the_others(fleet: World) -> None:
    (before,) = group_gates(fleet)
    fleet.workload = key("b")
    fleet.poll(Command(CommandKind.ABORT, by="Ada"))
    (after,) = group_gates(fleet)
    assert after != before
    assert ("serving/b" in group_message(fleet), "serving/c" in group_message(fleet)) == (False, True)
    fleet.merge(after)
    fleet.settle()
    assert [image(fleet, name=name) for name in NAMES] == ["vllm:2", "vllm:1", "vllm:2"]


def test_a_member_may_advance_alone_and_a_group_needs_two(fleet: World) -> None:
    fleet.merge(fleet.gate("a"))
    fleet.settle()
    assert "2 workloads (test), step 1" in group_message(fleet)
    fleet.merge(fleet.gate("b"))
    fleet.settle()
    assert "2 workloads (test), step 50pct" in group_message(fleet)
    assert "serving/c" not in group_message(fleet)


def test_a_missing_group_gate_is_recreated_without_a_duplicate(fleet: World) -> None:
    (group,) = group_gates(fleet)
    gitrepo.point(fleet.output, group, None)
    fleet.settle()
    assert group_gates(fleet) == [group]
    fleet.replica().settle()
    assert group_gates(fleet) == [group]


def test_manual_commits_on_a_group_gate_are_left_alone(fleet: World) -> None:
    (group,) = group_gates(fleet)
    gitrepo.commit_files(fleet.output, group, {"note": "mine"})
    fleet.settle()
    assert group_gates(fleet) == [group]
    assert gitrepo.read(fleet.output, group, "note") == "mine"


def test_disabling_the_setting_deletes_the_group_gate(fleet: World) -> None:
    fleet.configure(gate_group=False)
    fleet.settle()
    assert group_gates(fleet) == []
    assert len(fleet.gates()) == 3
    with fleet.open() as pipeline, pytest.raises(Refused, match="leave out --together"):
        replace(pipeline).gate_groups.group_containing(key("a"))
