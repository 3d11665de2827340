"""Test how the samples of a query over a soak become a verdict, on a real Prometheus."""

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check, build_check_query
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.custom_check import judge_samples
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.planner.state.metric_window import QuerySchedule
from tests.checks.metrics.support.vllm_history import after_noon

ERRORS = Check(name="errors", preset=Preset.ERRORS, maximum=0.01)
TTFT = Check(name="ttft", preset=Preset.TTFT, maximum=2)
YES, NO, UNKNOWN = Answer.YES, Answer.NO, Answer.UNKNOWN


def soak_schedule(revision: str, check: Check, start: float = 10, end: float = 40) -> QuerySchedule:
    """Build the schedule for a soak from `start` to `end`, in minutes after noon."""
    subject = QuerySubject("serving", "chat", revision, Engine.VLLM)
    return QuerySchedule(subject, (check,), after_noon(start), after_noon(end), 300, 30)


def judge(prometheus: str, asked: QuerySchedule) -> Finding:
    (check,) = asked.checks
    query = build_check_query(check, asked.subject, asked.window)
    return judge_samples(
        check, asked, PrometheusClient(MetricsSettings(url=prometheus), 20).at(query, asked.evaluation_times)
    )


@pytest.mark.parametrize(
    ("revision", "errors", "ttft"),
    [
        ("good", YES, YES),
        ("failing", NO, YES),
        ("slow", YES, NO),
        ("quiet", YES, YES),
        ("unseen", YES, YES),
        ("late", YES, YES),
        ("restarted", YES, YES),
        ("nobody", UNKNOWN, UNKNOWN),
    ],
)
def test_any_bad_sample_in_the_soak_fails_the_check(
    prometheus: str, revision: str, errors: Answer, ttft: Answer
) -> None:
    assert judge(prometheus, soak_schedule(revision, ERRORS)).answer is errors
    assert judge(prometheus, soak_schedule(revision, TTFT)).answer is ttft


@pytest.mark.parametrize(("start", "end"), [(0, 24), (15, 27)])
def test_a_gap_at_the_end_or_over_most_of_the_soak_is_unknown(prometheus, start, end) -> None:
    assert judge(prometheus, soak_schedule("unseen", ERRORS, start, end)).answer is UNKNOWN


def test_a_failure_reports_the_worst_value_and_its_time(prometheus: str) -> None:
    message = judge(prometheus, soak_schedule("failing", ERRORS)).description
    assert message.startswith("worst value 10% (limit 1%) at 2026-05-01T12:2")


def test_samples_before_the_soak_are_ignored(prometheus: str) -> None:
    assert judge(prometheus, soak_schedule("failing", ERRORS, 26, 50)).answer is YES


def test_one_bad_series_fails_the_check(prometheus: str) -> None:
    by_pod = Check(
        name="busy",
        query="sum by (gitops_rollout_io_revision) (rate(vllm:request_success_total[5m]))",
        minimum=1,
    )
    finding = judge(prometheus, soak_schedule("good", by_pod))
    assert finding.answer is NO
    assert finding.description.startswith("worst value 0 (")
    assert 'of {gitops_rollout_io_revision="quiet"}' in finding.description
