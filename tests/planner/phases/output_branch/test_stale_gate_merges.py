"""Merge every stale gate at every later point of a rollout, by every method, using real Git."""

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.golden.worked_example import Row, commit_revision, read_row, start_example
from tests.planner.support.stale_gates import Clone, stale_gates_over_time
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow


def scenario(world: World) -> list[Callable[[], object]]:
    return [
        *[world.merge] * 2,
        lambda: commit_revision(world, "rB", replicas=6),
        lambda: commit_revision(world, "rC", replicas=6),
        lambda: world.poll(Command.DECLINE),
        lambda: world.poll(Command.RETRY),
        world.merge,
        lambda: commit_revision(world, "rA", replicas=6),
        world.merge,
    ]


@pytest.fixture
def world(tmp_path: Path) -> World:
    return start_example(tmp_path / "team")


@pytest.fixture
def clone(world: World, tmp_path: Path) -> Clone:
    return Clone(world, tmp_path / "clone")


def test_stale_gate_conflicts_however_it_is_merged(world: World, clone: Clone) -> None:
    for head, stale in stale_gates_over_time(world, scenario(world)):
        taken = {
            (way, gate)
            for way in ("merge", "squash", "cherry-pick", "rebase")
            for gate in stale
            if clone.take(way, gate, head)
        }
        assert taken == set()


def has_advanced(before: Row, after: Row) -> bool:
    """Check whether the revisions changed, or the partition fell outside a rollback."""
    revisions = [(state.stable, state.candidate, state.offered) for state in (before, after)]
    lower = (
        isinstance(before.partition, int)
        and isinstance(after.partition, int)
        and after.partition < before.partition
    )
    return revisions[0] != revisions[1] or (lower and bool(after.offered))


def test_force_merged_stale_gate_does_not_advance_the_rollout(world: World, clone: Clone) -> None:
    forced = 0
    for head, stale in stale_gates_over_time(world, scenario(world)):
        for way, gate in zip(("forced", "forced pick"), stale[-2:], strict=False):
            before, late = read_row(world), clone.take(way, gate, head)
            if late is None:
                continue
            clone.git("push", "-q", "origin", f"{late}:refs/heads/main")
            assert set(codes(world.poll())) & {"GATE_STALE", "PARTITION_RAISED"}
            assert not has_advanced(before, read_row(world))
            gitrepo.point(world.output, "main", head)
            shutil.rmtree(world.cache)  # so that the service does not notice the rewind
            world.settle()
            forced += 1
    assert forced >= 5


@pytest.mark.parametrize("way", ["merge", "squash", "cherry-pick", "rebase"])
def test_a_fresh_gate_counts_however_it_is_merged(world: World, clone: Clone, way: str) -> None:
    gate = gitrepo.git(world.output, "rev-parse", world.gate())
    # A conflict before it must leave the clone usable, or every later gate would seem to conflict.
    other = gitrepo.commit_files(world.output, "unrelated", {"rollouts/serving/chat/rollout.yaml": "other"})
    other = gitrepo.git(world.output, "commit-tree", f"{other}^{{tree}}", "-p", "main", "-m", "other")
    gitrepo.point(world.output, "unrelated", other)
    assert clone.take(way, gate, other) is None
    merged = clone.take(way, gate, world.head())
    assert merged is not None
    clone.git("push", "-q", "origin", f"{merged}:refs/heads/main")
    world.settle()
    assert (read_row(world).candidate, read_row(world).partition) == ("rB", 3)
