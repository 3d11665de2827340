"""The SVG timeline of a simulation: nothing overlaps, overflows or is missing."""

from fractions import Fraction
from itertools import pairwise
from xml.etree import ElementTree

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.planner.timeline.svg import _axis_marks, _spread_labels, render_timeline_svg
from gitops_rollout.preview.simulate.faults import Faults
from gitops_rollout.preview.simulate.run import SimulationResult
from tests.preview.simulate.judge.runs import run_simulation
from tests.preview.simulate.support.runs import SCENARIOS

SVG = "{http://www.w3.org/2000/svg}"


@pytest.fixture(scope="module")
def run() -> SimulationResult:
    return run_simulation(SCENARIOS["routed"], Faults())


@pytest.fixture(scope="module")
def drawn(run: SimulationResult) -> ElementTree.Element:
    return ElementTree.fromstring(render_timeline_svg("a → b", run.timeline, run.revisions))


def texts(drawn: ElementTree.Element) -> list[str]:
    return [element.text or "" for element in drawn.iter(f"{SVG}text")]


@pytest.mark.slow
def test_the_legend_says_where_each_revision_comes_from(
    run: SimulationResult, drawn: ElementTree.Element
) -> None:
    assert {f"{name} ({file})" for name, file in run.revisions.items()} <= set(texts(drawn))
    assert {"starting", "a gate is merged"} <= set(texts(drawn))


def test_canary_header_chart_appears_only_with_header_routing(run: SimulationResult) -> None:
    title = "requests with the canary header"
    plain = run_simulation(SCENARIOS["plain"], Faults())
    assert title in render_timeline_svg("", run.timeline, {})
    assert title not in render_timeline_svg("", plain.timeline, {})


def test_nothing_is_drawn_beyond_the_page(drawn: ElementTree.Element) -> None:
    _, _, width, height = map(float, drawn.attrib["viewBox"].split())
    points = [
        shape.attrib["points"] for kind in ("polygon", "polyline") for shape in drawn.iter(f"{SVG}{kind}")
    ]
    pairs = [tuple(map(float, pair.split(","))) for outline in points for pair in outline.split()]
    assert all(0 <= x <= width and 0 <= y <= height for x, y in pairs)


def test_last_gate_label_fits_on_the_page(drawn: ElementTree.Element) -> None:
    width = float(drawn.attrib["viewBox"].split()[2])
    slanted = [
        label for label in drawn.iter(f"{SVG}text") if "rotate(-40" in label.attrib.get("transform", "")
    ]
    ends = [float(label.attrib["x"]) + 0.77 * 6.6 * len(label.text or "") for label in slanted]
    assert max(ends) <= width


@given(st.lists(st.floats(64, 850), min_size=1, max_size=40).map(sorted))
def test_names_of_gates_never_overlap(wanted: list[float]) -> None:
    places = _spread_labels(wanted, 850)
    assert all(after - before >= 17.99 for before, after in pairwise(places))
    assert places[-1] <= 850


@given(st.integers(0, 500))
def test_replicas_are_counted_in_whole_numbers(most: int) -> None:
    marks = _axis_marks(most)
    assert (marks[0], marks[-1] >= most, len(marks) <= 5) == (0, True, True)
    assert len({Fraction(after - before) for before, after in pairwise(marks)}) == 1
