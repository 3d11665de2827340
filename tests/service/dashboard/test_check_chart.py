"""Test the layout of a check's chart for any values that a query may return."""

from hypothesis import given
from hypothesis import strategies as st

from gitops_rollout.checks.metrics.check_series import FRACTION, SECONDS, Plot, Point
from gitops_rollout.service.dashboard.rollout_page import build_check_chart

VALUES = st.none() | st.floats(allow_nan=False, allow_infinity=False)


def chart_of(values, unit="", limit=None, events=()):
    points = tuple(Point(15 * index, value, None, limit, None) for index, value in enumerate(values))
    return build_check_chart(Plot("measure", unit, 120, points), events)


@given(st.lists(VALUES, min_size=1, max_size=5), VALUES)
def test_every_value_and_limit_is_within_the_chart(values, limit):
    chart = chart_of(values, limit=limit)
    assert 2 <= len(chart.ticks) <= 7
    assert all(0 <= chart.y(value) <= 100 for value in (*values, limit) if value is not None)


def test_a_line_is_interrupted_where_there_is_no_data():
    assert chart_of([1, 2, None, 1, None]).path("candidate").count("M") == 2


def test_values_have_their_unit():
    assert [chart_of([0.08891], unit).latest("candidate") for unit in (FRACTION, SECONDS, "")] == [
        "8.89%",
        "0.0889 s",
        "0.0889",
    ]


def test_the_later_of_two_close_events_keeps_its_label():
    chart = chart_of([1] * 101, events=[(-5, "earlier"), (700, "step 2"), (720, "aborted")])
    assert [(marker.label, marker.has_room) for marker in chart.markers] == [
        ("step 2", False),
        ("aborted", True),
    ]
