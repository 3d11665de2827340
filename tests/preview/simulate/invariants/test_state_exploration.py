"""Model checking: no reachable state of a small simulation breaks an invariant.

State spaces that blind merges make too large are explored only in part. The short suite also takes a
sample of the larger ones, spread over the steps of the rollout.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass

import pytest

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, THIRD, SimulatedSource
from tests.drawn import LONG
from tests.preview.simulate.support.graph_runs import QUICK, WHOLE, graph_source
from tests.preview.simulate.support.runs import serving_source
from tests.preview.simulate.support.state_explorer import Exploration, Move, explore, moves

pytestmark = pytest.mark.slow

SIZES = {"Frontend": 1, "Prefill": 2, "Decode": 3}
BACK, THREE = (BEFORE, AFTER), (BEFORE, AFTER, THIRD)
SAMPLE = 800


type Search = Callable[..., Exploration]


@dataclass(frozen=True)
class SmallScenario:
    """A small scenario: its source, the manifests it may switch to, and the replica counts it may
    scale to.
    """

    begin: Callable[[], SimulatedSource]
    wants: tuple[str, ...] = THREE
    scaled: tuple[int, ...] = ()
    blindly: bool = False
    """Whether users may merge a gate without checking what it asks them to confirm."""
    all_vetoes: bool = True
    """False if only a sample can tell the states apart by their vetoes, because they are too many."""

    @property
    def moves(self) -> list[Move]:
        every = moves(self.wants, self.scaled)
        return every if self.blindly else [move for move in every if move[0] != "merge blindly"]


@pytest.fixture
def explored(record_property: Callable[[str, object], None]) -> Search:
    """Explore a scenario and record the number of states for the test summary."""

    def search(world: SmallScenario, most: int, *, spread: bool = False) -> Exploration:
        began = time.monotonic()
        all_vetoes = spread or world.all_vetoes
        result = explore(world.begin(), world.moves, most, spread=spread, all_vetoes=all_vetoes)
        every = "every" if result.whole else "a sample of" if spread else "the first"
        summary = f"{every} {result.states} states, {result.steps} steps, {result.deepest} moves deep"
        record_property("explored", f"{summary} in {time.monotonic() - began:.0f} s")
        return result

    return search


def serving(policy: str, replicas: int, kthena: Kthena = Kthena.V1_1) -> Callable[[], SimulatedSource]:
    return lambda: serving_source(policy, replicas, kthena=kthena)


def graph(policy: str) -> Callable[[], SimulatedSource]:
    return lambda: graph_source(policy, sizes=SIZES)


def test_every_state_of_a_one_replica_rollout_and_rollback(explored: Search) -> None:
    result = explored(SmallScenario(serving("quick", 1), BACK, blindly=True), 2_000)
    assert (result.findings, result.whole) == ([], True)


SMALL = {
    "three replicas, there and back, merged blindly": SmallScenario(serving("quick", 3), BACK, blindly=True),
    "two replicas, three revisions": SmallScenario(serving("quick", 2), all_vetoes=False),
    "one replica, scaled to none and two": SmallScenario(serving("quick", 1), BACK, (0, 2)),
    "three replicas behind a route, three revisions": SmallScenario(serving("routed", 3), all_vetoes=False),
    "a graph that moves as a whole, three revisions": SmallScenario(graph(WHOLE)),
    "graphs beside each other, three revisions": SmallScenario(graph(QUICK), all_vetoes=False),
    "objects beside each other, three revisions": SmallScenario(
        serving("parallel", 1, Kthena.V1_0), all_vetoes=False
    ),
    "two objects of two, there and back": SmallScenario(serving("parallel", 2, Kthena.V1_0), BACK),
    "objects without room, there and back": SmallScenario(serving("no-room", 2, Kthena.V1_0), BACK),
}
TINY = (
    "a graph that moves as a whole, three revisions",
    "two objects of two, there and back",
    "objects without room, there and back",
)


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("name", SMALL if LONG else TINY)
def test_every_state_of_a_small_world(name: str, explored: Search) -> None:
    result = explored(SMALL[name], 120_000)
    assert (result.findings, result.whole) == ([], True)


@pytest.mark.parametrize("policy", [WHOLE, QUICK], ids=["whole", "beside"])
def test_the_first_moves_of_a_graph(policy: str, explored: Search) -> None:
    assert explored(SmallScenario(graph(policy)), 60).findings == []


LARGE = {
    "two revisions one after another": SmallScenario(
        serving("quick", 2, Kthena.V1_0), (AFTER, THIRD), blindly=True
    ),
    "behind a route": SmallScenario(serving("routed", 2, Kthena.V1_1), BACK, blindly=True),
    "a graph that moves as a whole": SmallScenario(graph(WHOLE), blindly=True),
    "graphs beside each other": SmallScenario(graph(QUICK), blindly=True),
}


@pytest.mark.parametrize("world", LARGE.values(), ids=list(LARGE))
def test_first_states_with_blind_merges_break_no_invariant(world: SmallScenario, explored: Search) -> None:
    assert explored(world, 2_000 if LONG else SAMPLE, spread=not LONG).findings == []


@pytest.mark.parametrize("name", [name for name in SMALL if name not in TINY])
def test_a_sample_of_states_breaks_no_invariant(name: str, explored: Search) -> None:
    assert explored(SMALL[name], SAMPLE, spread=True).findings == []
