"""Test the series behind a check's plot against a real Prometheus."""

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, QuerySubject
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.policy.checks import Check
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.check_series import MAX_POINTS, CheckRun, measure_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from tests.checks.metrics.support.vllm_history import after_noon

RATE = "sum(rate(vllm:request_success_total{pods}[1m]))"


def at(minute):
    return int(after_noon(minute).timestamp())


def subject(candidate, stable="good"):
    return QuerySubject("serving", "chat", candidate, Engine.VLLM, stable=stable and subject(stable, None))


@pytest.fixture
def plots(prometheus):
    """Measure a rollout from minute 10 to 30, and return each plot's points by minute."""
    client = PrometheusClient(MetricsSettings(url=prometheus), 20)

    def measure(revisions, *checks):
        definitions = tuple((at(10 + 10 * index), check) for index, check in enumerate(checks))
        measured = measure_check(CheckRun(revisions, definitions, 600, at(10), at(30)), at(55), client.at)
        return [{(point.at - at(0)) / 60: point for point in plot.points} for plot in measured]

    yield measure
    client.close()


def test_latency_of_candidate_and_stable_is_plotted_with_the_limit_of_each_step(plots):
    (points,) = plots(
        subject("slow"), *(Check(name="ttft", preset=Preset.TTFT, maximum=limit) for limit in (2, 1))
    )
    assert [(points[minute].maximum, points[minute].candidate > 2) for minute in (15, 24)] == [
        (2, False),
        (1, True),
    ]
    assert points[24].stable < 0.5
    assert (min(points), max(points)) == (7.75, 32.5)


def test_relative_error_limit_follows_stable(plots):
    (points,) = plots(subject("good", "failing"), Check(name="errors", preset=Preset.ERRORS, max_ratio=2))
    assert (points[15].stable, points[15].maximum) == (0, 0.002)
    assert (points[24].candidate, points[24].stable) == (0, pytest.approx(0.1))
    assert points[28].maximum == pytest.approx(2 * 0.1 * 6 / 10)  # six bad minutes in a soak of ten


def test_relative_latency_limit_gets_a_plot_of_the_slow_share(plots):
    seconds, share = plots(subject("slow"), Check(name="ttft", preset=Preset.TTFT, maximum=2, max_ratio=1.5))
    assert seconds[24].maximum == 2
    assert (share[24].candidate, share[24].stable, share[24].maximum) == (1, 0, 0.01)


@pytest.mark.parametrize("revision", ["quiet", "unseen"])
def test_missing_data_is_a_gap_and_not_a_zero(plots, revision):
    (points,) = plots(subject(revision), Check(name="errors", preset=Preset.ERRORS, maximum=0.01))
    assert [points[minute].candidate for minute in (12, 20, 29)] == [0, None, 0]


def test_custom_query_is_also_run_for_stable_unless_it_compares_them(plots):
    (points,) = plots(subject("quiet"), Check(name="rate", query=RATE, minimum=5))
    assert (points[20].candidate, points[20].stable, points[20].minimum) == (0, pytest.approx(20), 5)
    ratio = f"{RATE.replace('pods', 'stable')} / {RATE}"
    (points,) = plots(subject("quiet"), Check(name="ratio", query=ratio, maximum=2))
    assert (points[12].candidate, points[12].stable, points[20].candidate) == (pytest.approx(1), None, None)


def test_shared_pods_count_as_stable_until_the_candidate_starts(plots):
    shared = QuerySubject("serving", "chat", "new", exporters=(Exporter("chat-0", Engine.VLLM, shared=True),))
    (points,) = plots(shared, Check(name="errors", preset=Preset.ERRORS, maximum=0.01))
    assert [(points[minute].candidate, points[minute].stable) for minute in (9, 14)] == [(None, 0), (0, None)]


@pytest.mark.parametrize("hours", [0, 0.1, 1, 5, 2000])
def test_the_number_of_points_is_bounded(hours):
    run = CheckRun(subject("good"), ((at(0), Check(name="rate", query=RATE, minimum=5)),), 600, at(0), None)
    assert 1 < run.grid(at(60 * hours)).slice_count <= MAX_POINTS
