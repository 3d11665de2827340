"""The router policy invariants hold, and a rollback completes, under random user actions and faults."""

from collections.abc import Callable, Mapping
from copy import deepcopy
from functools import cache

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.planner.state.facts import Fact, FactType
from gitops_rollout.planner.state.inputs import Command
from tests.drawn import drawn
from tests.planner.support.graphs import SIZES, graph
from tests.planner.support.managed_routers import ManagedStage, attached
from tests.planner.support.observed import NEW, OLD
from tests.planner.support.router_invariants import assert_router_invariants

pytestmark = pytest.mark.slow

NEXT = "engine:3.0.0"


@cache
def beginning() -> ManagedStage:
    return attached().source(graph(NEW)).settle()


def wanted_image(stage: ManagedStage) -> str:
    return stage.image_in(stage.wanted or {})


def merge(stage: ManagedStage, _: int) -> None:
    if stage.gate is not None:
        stage.merge(settle=False)


def scale(stage: ManagedStage, more: int) -> None:
    stage.source(graph(wanted_image(stage), {name: count + more for name, count in SIZES.items()}))


def restart(stage: ManagedStage, which: int) -> None:
    routers = [*stage.routers.values()]
    routers[which % len(routers)].restart()


def make_unreachable(stage: ManagedStage, which: int) -> None:
    routers = [*stage.routers.values()]
    stage.deaf = {routers[which % len(routers)].revision} if which else set()


def hide_fact(stage: ManagedStage, which: int) -> None:
    some = (FactType.ACKNOWLEDGED, FactType.REGISTERED, FactType.ACCEPTED)
    stage.unknown = frozenset(some[which : which + 1])


def break_candidate(stage: ManagedStage, which: int) -> None:
    candidate = stage.state.candidate
    stage.no = frozenset({Fact(FactType.ROUTABLE, candidate)} if candidate and which else ())


def abort(stage: ManagedStage, _: int) -> None:
    if not stage.refusal(Command.ABORT):
        stage.run_pass(Command.ABORT)


def revert(stage: ManagedStage, _: int) -> None:
    if stage.state.published.step in ("canary", "half"):
        stage.revert(str(stage.state.published.step))


MOVES: Mapping[str, Callable[[ManagedStage, int], object]] = {
    "merge": merge,
    "merge again": merge,
    "wait": lambda stage, times: stage.run(times=times),
    "want": lambda stage, which: stage.source(graph([OLD, NEW, NEXT, NEW][which])),
    "scale": scale,
    "restart": restart,
    "deafen": make_unreachable,
    "hide": hide_fact,
    "dip": break_candidate,
    "abort": abort,
    "revert": revert,
}
moves = st.lists(st.tuples(st.sampled_from(sorted(MOVES)), st.integers(0, 3)), min_size=4, max_size=14)


def play(stage: ManagedStage, sequence: list[tuple[str, int]]) -> None:
    for name, number in sequence:
        MOVES[name](stage, number)
        stage.run(times=1)


@drawn(12)
@given(moves)
def test_invariants_hold_and_a_rollback_completes(made: list[tuple[str, int]]) -> None:
    stage = deepcopy(beginning())
    play(stage, made)
    stage.deaf, stage.unknown, stage.no = set(), frozenset(), frozenset()
    stage.source(graph(stage.image_of(stage.state.stable))).run(times=16)
    assert stage.state.candidate is None
    assert stage.bound == (stage.image_of(stage.state.stable), [])
    assert all(router.body == stage.body for router in stage.routers.values())
    assert_router_invariants(stage)
