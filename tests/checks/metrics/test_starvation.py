"""Test when an undecided check has run out of time, and when something else is the cause."""

from dataclasses import replace

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.metrics.starvation import has_timed_out, is_starved
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.checks.metrics.support.vllm_history import NOON

START, DEADLINE = int(NOON.timestamp()), 360
ENDLESS = "{preset: errors, minRequests: 1000000}"
OWN = "{name: own, max: 1, query: '%s{pods}'}"


def soak_of(candidate, stable, engine=Engine.VLLM, **changes):
    """Return a soak seen at minute 24, when the pods "quiet" and "unseen" have been so for 9 minutes."""
    subject = QuerySubject("serving", "chat", candidate, engine)
    subject = replace(subject, stable=replace(subject, revision=stable))
    return replace(Soak(subject, (), 300, START, START, START + 24 * 60, stable_serves=True), **changes)


@pytest.fixture
def query(prometheus):
    return PrometheusClient(MetricsSettings(url=prometheus), 20).at


@pytest.mark.parametrize(
    ("check", "soak", "expected"),
    [
        ("errors", soak_of("unseen", "good", weight=10), True),
        ("ttft", soak_of("absent", "good"), True),
        ("ttft", soak_of("quiet", "good"), True),
        (OWN % "misspelt", soak_of("good", "good"), True),
        (OWN % "misspelt", soak_of("good", "absent", stable_serves=False), True),
        (OWN % "vllm:num_requests_running", soak_of("good", "good"), False),
        (OWN % "vllm:num_requests_running", soak_of("absent", "good", engine=None), True),
        (OWN % "vllm:num_requests_running", soak_of("good", "good", engine=None), False),
        (OWN % "vllm:num_requests_running", soak_of("unseen", "unseen", engine=None), False),
        ("errors", soak_of("good", "good", weight=10), False),
        ("errors", soak_of("quiet", "quiet", weight=10), False),
        ("errors", soak_of("unseen", "unseen", weight=10), False),
        ("errors", soak_of("absent", "good", weighted=False), False),
        ("errors", soak_of("absent", "good", weight_since=START + 20 * 60), False),
        ("errors", soak_of("absent", "good", length=1200), False),
        ("errors", soak_of("unseen", "good", now=START + 18 * 60), False),
    ],
)
def test_only_a_candidate_that_was_due_requests_starves_a_check(query, check, soak, expected):
    assert is_starved(parse_check(check), soak, DEADLINE, query) is expected


@pytest.mark.parametrize(
    ("check", "soak", "minute", "expected"),
    [
        (ENDLESS, soak_of("broken", "good"), 25, True),
        (ENDLESS, soak_of("broken", "good"), 24, False),
        (ENDLESS, soak_of("broken", "good", length=60), 7, True),
        (ENDLESS, soak_of("broken", "good", length=60), 6, False),
        (ENDLESS, soak_of("broken", "good", weight_since=START + 11 * 60), 30, False),
        (ENDLESS, soak_of("quiet", "quiet"), 34, False),
        (ENDLESS, soak_of("unseen", "unseen"), 34, False),
        (ENDLESS, soak_of("quiet", "quiet"), 50, False),
        (ENDLESS, soak_of("good", "good"), 50, False),
        ("errors", soak_of("good", "good"), 50, False),
        ("errors", soak_of("good", "good", engine=None), 12, False),
    ],
)
def test_an_undecided_check_times_out_unless_it_only_lacks_requests(query, check, soak, minute, expected):
    soak = replace(soak, now=START + minute * 60)
    assert has_timed_out(parse_check(check), soak, DEADLINE, query) is expected


@pytest.mark.parametrize("check", ["errors", OWN % "misspelt"])
def test_a_check_is_pending_until_the_candidate_is_ready(query, check):
    finding = evaluate_check(parse_check(check), soak_of("absent", "good", ready=None), query)
    assert (finding.answer, finding.is_measuring) == ("unknown", True)
