"""Stale route and traffic gates conflict in real Git, and force-merging them adds no traffic."""

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, at
from gitops_rollout.planner.state.inputs import Command
from tests import gitrepo
from tests.planner.support.stale_gates import Clone, stale_gates_over_time
from tests.reconcile.support.specs import routed, serving
from tests.reconcile.support.world import World, codes

pytestmark = pytest.mark.slow

RECORD = "rollouts/serving/chat/rollout.yaml"
ROUTE = "rollouts/serving/chat/traffic/httproute.yaml"


@pytest.fixture
def world(tmp_path: Path) -> World:
    world = World(tmp_path / "team")
    world.commit({"specs/chat.yaml": serving(), "specs/rollout.yaml": routed()})
    return world


@pytest.fixture
def clone(world: World, tmp_path: Path) -> Clone:
    world.settle()
    return Clone(world, tmp_path / "clone")


def wants(world: World, image: str) -> Callable[[], object]:
    return lambda: world.commit({"specs/chat.yaml": serving(image=image)})


def scenario(world: World) -> list[Callable[[], object]]:
    return [
        world.merge,
        wants(world, "engine:2"),
        *[world.merge] * 3,
        lambda: world.poll(Command.DECLINE),
        lambda: world.poll(Command.RETRY),
        world.merge,
        wants(world, "engine:1"),
        world.merge,
    ]


def published(world: World) -> Json:
    (record,) = load(world.read(RECORD).encode(), Limits())
    return at(record.value, "state", "published")


def test_stale_gate_conflicts_however_it_is_merged(world: World, clone: Clone) -> None:
    seen = 0
    for head, stale in stale_gates_over_time(world, scenario(world)):
        ways = [(way, gate) for way in ("merge", "squash", "cherry-pick", "rebase") for gate in stale]
        assert not [(way, gate) for way, gate in ways if clone.take(way, gate, head)]
        seen += len(ways)
    assert seen >= 40


def test_force_merged_stale_gate_moves_no_traffic(world: World, clone: Clone) -> None:
    forced = 0
    for head, stale in stale_gates_over_time(world, scenario(world)):
        for gate in stale[-2:]:
            before, route, late = published(world), world.read(ROUTE), clone.take("forced", gate, head)
            if late is None:
                continue
            clone.git("push", "-q", "origin", f"{late}:refs/heads/main")
            note_codes = set(codes(world.poll()))
            assert note_codes & {"GATE_STALE", "PARTITION_RAISED"}
            weights = [(at(state, "header"), at(state, "weight")) for state in (before, published(world))]
            assert weights[0] == weights[1] or "PARTITION_RAISED" in note_codes
            assert world.read(ROUTE) == route or "PARTITION_RAISED" in note_codes
            gitrepo.point(world.output, "main", head)
            shutil.rmtree(world.cache)  # so that the service does not notice the rewind
            world.settle()
            forced += 1
    assert forced >= 5


@pytest.mark.parametrize("way", ["merge", "squash", "cherry-pick", "rebase"])
def test_fresh_traffic_gate_counts_however_it_is_merged(world: World, clone: Clone, way: str) -> None:
    world.merge()
    world.settle()
    world.commit({"specs/chat.yaml": serving(image="engine:2")})
    world.settle()
    world.merge()
    world.settle()
    gate = gitrepo.git(world.output, "rev-parse", world.gate())
    merged = clone.take(way, gate, world.head())
    assert merged is not None
    clone.git("push", "-q", "origin", f"{merged}:refs/heads/main")
    world.settle()
    assert at(published(world), "header") is True
