"""Test the query for a draining revision's in-flight requests, on a real Prometheus."""

import re

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.in_flight_query import (
    check_requests_finished,
    count_in_flight,
    in_flight_selectors,
)
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer, Finding
from tests.checks.metrics.support.vllm_history import after_noon


def drain_finding(url: str, revision: str, start: float, now: float, replicas: int = 1) -> Finding:
    """Check a revision whose traffic stopped at `start`. Times are in minutes after noon."""
    queries = in_flight_selectors(
        QuerySubject("serving", "chat", revision, Engine.VLLM), after_noon(start), after_noon(now)
    )
    client = PrometheusClient(MetricsSettings(url=url), 20)
    return check_requests_finished(
        [series for query in queries for series in client.samples(query, after_noon(now))],
        replicas,
        after_noon(start),
    )


@pytest.mark.parametrize(
    ("now", "replicas", "answer"),
    [
        (14, 1, Answer.NO),
        (15, 1, Answer.UNKNOWN),
        (15.25, 1, Answer.YES),
        (16, 2, Answer.UNKNOWN),
        (16, 0, Answer.UNKNOWN),
    ],
)
def test_a_drain_needs_two_idle_scrapes_of_every_replica(
    prometheus: str, now: float, replicas: int, answer: Answer
) -> None:
    assert drain_finding(prometheus, "quiet", 12, now, replicas).answer is answer


def test_scrapes_before_the_route_change_do_not_count(prometheus: str) -> None:
    assert drain_finding(prometheus, "quiet", 20, 20.25).answer is Answer.UNKNOWN
    assert drain_finding(prometheus, "quiet", 20, 20.5).answer is Answer.YES


def test_a_drain_is_unknown_without_samples_or_a_known_engine(prometheus: str) -> None:
    assert drain_finding(prometheus, "nobody", 12, 16).answer is Answer.UNKNOWN
    assert in_flight_selectors(QuerySubject("serving", "chat", "r1"), after_noon(0), after_noon(1)) == ()


def test_the_finding_counts_the_requests_in_flight(prometheus: str) -> None:
    assert drain_finding(prometheus, "good", 12, 16).description == "6 requests are in flight in 1 replica"


@pytest.mark.parametrize("engine", [engine for engine in Engine if engine is not Engine.OLLAMA])
def test_every_query_names_exactly_one_metric(engine):
    selectors = in_flight_selectors(
        QuerySubject("serving", "chat", "r1", engine), after_noon(0), after_noon(1)
    )
    assert selectors
    assert all(re.match(r"[\w:]+\{", selector) and "__name__" not in selector for selector in selectors)


UNUSED = {"disconnected_clients": 0}


@pytest.mark.parametrize(
    ("exported", "answer", "count"),
    [
        (UNUSED, Answer.YES, 0),
        ({"disconnected_clients": 7, "requests_total": 90, "inflight_requests": 0}, Answer.YES, 0),
        ({**UNUSED, "inflight_requests": 3}, Answer.NO, 3),
        ({**UNUSED, "active_requests": 3}, Answer.NO, 3),
        ({**UNUSED, "active_requests": 3, "inflight_requests": 3}, Answer.NO, 3),
        ({**UNUSED, "requests_started_total": 1}, Answer.UNKNOWN, 0),
    ],
)
def test_a_frontend_is_counted_under_either_gauge_and_before_its_first_request(exported, answer, count):
    since = after_noon(0)
    selectors = in_flight_selectors(
        QuerySubject("serving", "chat", "r1", Engine.DYNAMO), since, after_noon(1)
    )
    selected = [selector.partition("{")[0] for selector in selectors]
    result = [
        Series(
            {"__name__": f"dynamo_frontend_{name}", "pod": pod},
            tuple((since.timestamp() + second, value) for second in (15, 30)),
        )
        for pod, metrics in {"idle": {"active_requests": 0}, "tested": exported}.items()
        for name, value in metrics.items()
        if f"dynamo_frontend_{name}" in selected
    ]
    assert (check_requests_finished(result, 2, since).answer, count_in_flight(result)) == (answer, count)
