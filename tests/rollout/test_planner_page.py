"""docs/internals/planner.md matches the planner's behaviour."""

import re
from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import TypeAlias

import pytest
from hypothesis import given
from hypothesis import strategies as st

from docs.generators import planner
from docs.generators.planner import PAGE, facts_table, node_id, render_page
from gitops_rollout.rollout.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from tests.drawn import drawn
from tests.rollout.support import graphs, routed, walk_stages, walks
from tests.rollout.support.routed import RoutedStage
from tests.rollout.support.walk_stages import IMAGES
from tests.rollout.support.walks import Move, node_of

Going: TypeAlias = Callable[[], RoutedStage]

TEXT = PAGE.read_text(encoding="utf-8")


def arrows(title: str) -> set[tuple[str, str]]:
    """Return the arrows of a diagram as pairs of node ids."""
    drawn = TEXT.partition(f"## {title}\n")[2].partition("\n## ")[0]
    return set(re.findall(r"^    (\S+) --> ([^:\s]+)", drawn, re.M))


def visited_nodes(stage: RoutedStage, *gates: str) -> Iterator[str]:
    """Yield the ids of the nodes that a stage visits while these gates are merged."""
    yield node_id(node_of(stage))
    for gate in gates:
        yield node_id(node_of(stage.through(gate)))


def graph_on_its_way() -> RoutedStage:
    return graphs.mid_rollout()


def serving_on_its_way() -> RoutedStage:
    return routed.mid_rollout()


@pytest.mark.slow
def test_page_is_up_to_date() -> None:
    assert render_page(planner.run_walks()) == TEXT


@pytest.mark.parametrize("one", Transition)
def test_every_transition_is_listed_with_its_required_facts(one: Transition) -> None:
    (row,) = [line for line in TEXT.splitlines() if line.startswith(f"| {one} |")]
    assert f"| {', '.join(map(str, REQUIRED_FACTS[one]))}" in row
    assert f"| {'is asked' if one in NEEDS_APPROVAL else 'follows'} |" in row
    assert "no picture yet" not in row


def test_facts_table_is_up_to_date() -> None:
    assert facts_table() in TEXT


@pytest.mark.parametrize(
    ("title", "stage", "gates"),
    [
        ("Graphs beside each other", graph_on_its_way, graphs.ALL_GATES),
        ("A ModelServing with a route", serving_on_its_way, routed.ALL_GATES),
    ],
)
def test_diagrams_contain_a_rollout_and_a_rollback(title: str, stage: Going, gates: tuple[str, ...]) -> None:
    up = [*visited_nodes(stage(), *gates)]
    back = [*visited_nodes(start_rollback(stage()), "drained")]
    assert up[-1] == "rest"
    assert {*pairwise(up), *pairwise(back)} <= arrows(title)


def start_rollback(stage: RoutedStage) -> RoutedStage:
    """Revert the source once the canary header is routed to the candidate."""
    return (
        stage.through("canary", "canary-traffic")
        .source(walk_stages.manifest_with_image(stage, IMAGES[0]))
        .settle()
    )


WALKS = {
    "A ModelServing without a route": walks.model_serving,
    "A ModelServing with a route": walks.routed_serving,
    "Graphs beside each other": walks.parallel_graphs,
    "A graph whose routers change alone": walks.router_only_graph,
    "Graphs with a router policy": walks.router_policy_graphs,
    "A graph in place": walks.graph_in_place,
    "A graph in place with a router policy": walks.in_place_routed,
    "The route": walks.route_lifecycle,
    "Replicas that the cluster owns": walks.owned_replicas,
}


@pytest.mark.slow
@pytest.mark.parametrize("title", WALKS)
@drawn(8)
@given(st.lists(st.integers(0, 11), min_size=4, max_size=14))
def test_diagrams_contain_every_random_sequence_of_moves(title: str, chosen: list[int]) -> None:
    walk = WALKS[title]()
    stage = walk.starts[0]
    for number in chosen:
        before, acts = node_of(stage), [*walk.acts(stage)]
        move, act = acts[number % len(acts)] if number < 8 else acts[0]
        act(stage)
        if move is Move.MERGED or before != node_of(stage):
            assert (node_id(before), node_id(node_of(stage))) in arrows(title)


@pytest.mark.parametrize("title", [title for title in WALKS if title != "The route"])
def test_every_node_leads_back_to_the_idle_state(title: str) -> None:
    drawn = arrows(title)
    boxes = {end for pair in drawn for end in pair}
    reached = {"rest"}
    for _ in boxes:
        reached |= {before for before, after in drawn if after in reached}
    assert boxes <= reached
