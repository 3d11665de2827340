"""A workload's pipelines are shown together, in their order."""

from dataclasses import replace

import pytest

from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.reconcile.report.pass_report import WorkloadReport
from gitops_rollout.reconcile.report.pipeline_groups import group_places
from gitops_rollout.reconcile.report.reasons import Health
from gitops_rollout.service.dashboard.overview import Filter, build_overview
from gitops_rollout.service.dashboard.pages import render_page
from gitops_rollout.service.dashboard.rows import build_row

AFTER = {"us": ["eu"], "eu": ["staging"], "staging": [], "other": []}


def place(pipeline, name="chat", namespace="serving"):
    return pipeline, WorkloadKey(namespace, "ModelServing", name)


@pytest.mark.parametrize(
    ("together", "apart"),
    [
        ([place("staging"), place("eu"), place("us")], [place("other"), place("eu", "embed")]),
        ([place("staging", "chat-staging", "test"), place("us", "us-chat")], []),
        ([place("staging", namespace="a"), place("us", namespace="a")], [place("us", namespace="b")]),
    ],
)
def test_connected_namesakes_form_a_group(together, apart):
    groups = group_places(AFTER, dict.fromkeys([*apart, *reversed(together)], ()))
    assert groups == {**dict.fromkeys(together, together), **{each: [each] for each in apart}}


def test_a_counterpart_joins_the_group_whatever_its_name():
    small, large = place("staging", "tiny"), place("eu", "llama")
    assert group_places(AFTER, {large: [small], small: []})[large] == [small, large]


def build_rows(*places):
    rows = (build_row(pipeline, WorkloadReport(key)) for pipeline, key in places)
    return [replace(row, health=Health.HEALTHY, cause="stable") for row in rows]


def test_the_list_keeps_a_group_at_the_place_of_its_worst_row():
    *rows, failed = build_rows(place("eu", "embed"), place("us"), place("staging"), place("eu"))
    overview = build_overview([*rows, replace(failed, health=Health.FAILED)], Filter(), AFTER)
    assert [(row.pipeline, row.name) for row in overview.rows] == [
        ("staging", "chat"),
        ("eu", "chat"),
        ("us", "chat"),
        ("eu", "embed"),
    ]
    assert overview.followers == {"eu/serving/ms/chat", "us/serving/ms/chat"}


def test_the_page_of_a_rollout_shows_each_pipeline_with_its_reason_to_wait():
    staging, eu = build_rows(place("staging"), place("eu"))
    eu = replace(eu, candidate="r2", queued=("r3",), cause="waiting for staging, where it failed (<b>)")
    page = render_page("pipelines.html", {"group": [staging, eu], "row": eu})
    assert page.index("/rollouts/staging/") < page.index("/rollouts/eu/")
    assert "Waiting for staging, where it failed (&lt;b&gt;)" in page
    assert "and 1 queued" in page
