"""docs/internals/planner.md and its diagrams match the planner's behaviour."""

import re
from collections.abc import Callable, Iterator
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from docs.generators.planner import DIAGRAMS, PAGE, WALKS, node_id, render_files, run_walks
from gitops_rollout.planner.state.facts import FactType
from gitops_rollout.planner.transitions import NEEDS_APPROVAL, REQUIRED_FACTS, Transition
from tests.drawn import drawn
from tests.planner.support import graphs, routed, walk_stages
from tests.planner.support.routed import RoutedStage
from tests.planner.support.walk_stages import IMAGES
from tests.planner.support.walks import Move, node_of

type Going = Callable[[], RoutedStage]

TEXT = PAGE.read_text(encoding="utf-8")


def arrows(title: str) -> set[tuple[str, str]]:
    """Return the arrows of a diagram as pairs of node ids."""
    drawn = (DIAGRAMS / f"{title}.mmd").read_text(encoding="utf-8")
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
def test_page_and_diagrams_are_up_to_date() -> None:
    written = {path: path.read_text(encoding="utf-8") for path in (PAGE, *DIAGRAMS.iterdir())}
    assert render_files(run_walks()) == written


@pytest.mark.parametrize("transition", Transition)
def test_every_transition_is_listed_with_its_required_facts(transition: Transition) -> None:
    name = f"**{transition}**" if transition in NEEDS_APPROVAL else transition
    (row,) = [line for line in TEXT.splitlines() if line.startswith(f"| {name} |")]
    assert row.endswith(f"` | {', '.join(map(str, REQUIRED_FACTS[transition])) or 'none'} |")
    assert any(f'"{transition}"' in path.read_text(encoding="utf-8") for path in DIAGRAMS.glob("*.mmd"))


def test_every_fact_is_explained() -> None:
    pages = TEXT + (PAGE.parents[1] / "reference/cluster.md").read_text(encoding="utf-8")
    assert [fact for fact in FactType if f"`{fact}`" not in pages] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("title", "stage", "gates"),
    [
        ("parallel", graph_on_its_way, graphs.ALL_GATES),
        ("model-serving-with-route", serving_on_its_way, routed.ALL_GATES),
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


@pytest.mark.parametrize("title", [title for title in WALKS if title != "route"])
def test_every_node_leads_back_to_the_idle_state(title: str) -> None:
    drawn = arrows(title)
    boxes = {end for pair in drawn for end in pair}
    reached = {"rest"}
    for _ in boxes:
        reached |= {before for before, after in drawn if after in reached}
    assert boxes <= reached
