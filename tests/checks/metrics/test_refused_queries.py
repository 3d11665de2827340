"""A query that the server refuses fails alone, with the server's cause. VictoriaMetrics is real."""

import json
from copy import replace

import pytest

from gitops_rollout.api.errors import MetricsUnavailable, NoAnswer
from gitops_rollout.api.policy.checks import Check, OnFailure
from gitops_rollout.api.settings.credentials import Secret
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.observer import MetricsObserver, StepChecks
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import SUBJECT
from tests.checks.metrics.support.canned_server import canned_server
from tests.checks.metrics.support.client_queries import ask, error_for_response
from tests.checks.metrics.support.vllm_history import Minutes, Pod, after_noon
from tests.planner.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.planner.support.stage import KEY, groups
from tests.servers import victoria_metrics

pytestmark = pytest.mark.slow

TOO_LONG = " or ".join(['up{pod="chat-0"}'] * 90)


@pytest.fixture(scope="module")
def draining():
    stage = RoutedStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    return stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:-2]).later(minutes=2)


@pytest.fixture(scope="module")
def victoria(draining, tmp_path_factory):
    history = Pod(draining.state.stable, idle=Minutes(1, 60)).history()
    with victoria_metrics.serve(
        tmp_path_factory.mktemp("victoria"), history, "-search.maxQueryLen=1500"
    ) as url:
        yield MetricsSettings(url=url)


def step_past_its_deadline(**queries):
    checks = [
        Check(name=name, query=query, minimum=1, on_failure=OnFailure.ROLLBACK)
        for name, query in queries.items()
    ]
    start = int(after_noon(0).timestamp())
    return StepChecks(Soak(SUBJECT, tuple(checks), 600, start, start, start + 3000), deadline=600)


@pytest.mark.real
def test_other_checks_workloads_and_drains_go_on(victoria, draining):
    observer = MetricsObserver(PrometheusClient(victoria, 20))
    other = replace(KEY, name="other")
    step = step_past_its_deadline(long=TOO_LONG, short="vector(1)")
    refused, beside = observer.run_checks({other: step})[other].values()
    (later,) = observer.run_checks({KEY: step_past_its_deadline(low="vector(0)")})[KEY].values()
    drain = observer.add_drain_status(draining.plan_input(), draining.head()).observation

    assert (refused.answer, refused.has_timed_out) == (Answer.UNKNOWN, False)
    assert refused.description.startswith("Prometheus: too long query")
    assert "-search.maxQueryLen=1500" in refused.description
    assert (beside.answer, later.answer) == (Answer.YES, Answer.NO)
    assert drain.in_flight == {draining.state.stable: 0}
    assert [failure.workload for failure in observer.failures] == ["other"]


@pytest.mark.real
@pytest.mark.parametrize(
    ("query", "cause"),
    [
        ("sum(unheard_of(%s))", "unheard_of"),
        ("sum(up up or %s)", "unexpected token"),
        ('sum(abs(label_replace(%s, "a", "b", "c", "(")))', "missing closing"),
    ],
)
def test_the_cause_is_shown_instead_of_the_echoed_query(victoria, query, cause):
    with pytest.raises(NoAnswer, match=cause) as raised:
        ask(victoria, query % " or ".join(['up{pod="chat-0"}'] * 50))
    assert "chat-0" not in str(raised.value)


def test_a_refused_drain_query_is_reported_for_its_workload(draining):
    with canned_server(422, b"too many samples") as server:
        observer = MetricsObserver(PrometheusClient(MetricsSettings(url=server.url), 20))
        observation = observer.add_drain_status(draining.plan_input(), draining.head()).observation
    assert [finding.answer for finding in observation.findings.values()] == [Answer.UNKNOWN]
    assert [failure.workload for failure in observer.failures] == [KEY.name]


@pytest.mark.parametrize(
    ("status", "body", "cause"),
    [
        (400, "the query time range exceeds the limit", "400: the query time range"),
        (
            413,
            "<html><body><h1>Request Entity Too Large</h1></body></html>",
            "413: Request Entity Too Large$",
        ),
        (414, " ", "414: no reason"),
        (422, json.dumps({"error": f"{TOO_LONG}: too many series"}), "too many series$"),
        (422, json.dumps({"error": f"too many series: {TOO_LONG}"}), "^too many series"),
        (500, json.dumps({"errorType": "internal", "error": "exceeded series limit"}), "series limit"),
    ],
    ids=range(6),
)
def test_refusals_of_proxies_and_query_frontends_concern_one_query(status, body, cause):
    with canned_server(status, body.encode()) as server, pytest.raises(NoAnswer, match=cause):
        ask(MetricsSettings(url=server.url))


@pytest.mark.parametrize("status", [401, 403, 404, 429, 502, 503])
def test_other_statuses_are_outages(status):
    assert type(error_for_response({"errorType": str(status)}, status)) is MetricsUnavailable


def test_shortening_leaves_no_part_of_a_secret(tmp_path):
    token = "s3cret" * 50
    (tmp_path / "token").write_text(token)
    error = error_for_response({"error": f"{TOO_LONG} {token}"}, 400, Secret(str(tmp_path / "token")))
    assert str(error).endswith(" ***")
