"""Under Parallel, checks and drains work with or without revision labels. Uses a real Prometheus."""

from copy import replace
from datetime import timedelta
from itertools import product

import pytest

from gitops_rollout.api.metrics.pod_selectors import pod_matchers
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.observer import MetricsObserver, StepChecks
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.facts import Answer, Fact, FactType
from gitops_rollout.planner.state.metric_subjects import subject_of
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.planner.support import graphs, router_only
from tests.planner.support.graphs import ALL_GATES, KEY, graph
from tests.servers.prometheus import serve

pytestmark = pytest.mark.real

SCRAPES = {
    "chart": ['job="chart",pod="POD"'],
    "labelled": ['job="ours",pod="POD",gitops_rollout_io_revision="REVISION"'],
    "no-pod": ['job="ours",gitops_rollout_io_revision="REVISION"'],
    "twice": ['job="chart",pod="POD"', 'job="ours",pod="POD",gitops_rollout_io_revision="REVISION"'],
}
ROLLOUTS = ("first", "second", "routers")
CHECKS = ("errors", "{preset: ttft, maxRatio: 1.5}")
LATER_GATES = ALL_GATES[: ALL_GATES.index("all-traffic") + 1]


@pytest.fixture(scope="module")
def stages():
    """In each, stable has just lost its traffic."""
    second = graphs.mid_rollout(*ALL_GATES).source(graph("engine:3.0.0")).settle()
    return {
        "first": graphs.mid_rollout(*LATER_GATES),
        "second": second.through(*LATER_GATES),
        "routers": router_only.mid_rollout(*router_only.ROUTER_GATES[:-2]),
    }


def describe(stage, namespace="serving"):
    kind = stage.kind.under(stage.state.strategy)
    return subject_of(replace(KEY, namespace=namespace), stage.head().history, stage.state, kind=kind)


def frontend(until, failing=0.0, latency=0.1):
    """A frontend that gets a request a second, until that second after the route changed."""

    def counter(rate):
        return lambda second: rate * (900 + min(second, until))

    return {
        "up{LABELS}": lambda _: 1,
        "dynamo_frontend_active_requests{LABELS}": lambda second: int(second < until),
        'dynamo_frontend_requests_total{LABELS,status="success"}': counter(1 - failing),
        'dynamo_frontend_requests_total{LABELS,status="error",error_type="internal"}': counter(failing),
        'dynamo_frontend_time_to_first_token_seconds_bucket{LABELS,le="+Inf"}': counter(1),
        "dynamo_frontend_time_to_first_token_seconds_sum{LABELS}": counter(latency),
    }


@pytest.fixture(scope="module")
def observer(stages, tmp_path_factory):
    history = {}
    for rollout, scrape in product(ROLLOUTS, SCRAPES):
        stage = stages[rollout]
        subject = describe(stage)
        old, new = (stage.state.graph(side.revision).name for side in (subject.stable, subject))
        pods = [
            (old, subject.stable.exporters[0].revision, frontend(0)),
            (new, subject.exporters[0].revision, frontend(900, latency=0.2)),
        ]
        for name in (f"{old}-v2", f"my-{old}", f"{old}-frontend", f"{new}-0", "r0123456789-chat"):
            pods.append((name, "other", frontend(900, failing=1, latency=9)))
        for (name, revision, series), target in product(pods, SCRAPES[scrape]):
            labels = target.replace("POD", f"{name}-frontend-7d9f55c4b-x2x4z").replace("REVISION", revision)
            labels += f',namespace="{rollout}-{scrape}",instance="{name}"'
            for metric, value in series.items():
                history[metric.replace("LABELS", labels)] = [
                    (stage.now.timestamp() + second, float(value(second))) for second in range(-900, 601, 30)
                ]
    with serve(tmp_path_factory.mktemp("labels"), history) as url:
        yield MetricsObserver(PrometheusClient(MetricsSettings(url=url), 20))


# An adopted stable has no labels, so it always needs `pod`, and cannot be told from its second scrape.
CASES = [*product(ROLLOUTS, ("chart", "labelled")), ("second", "no-pod"), ("second", "twice")]


@pytest.mark.parametrize(("rollout", "scrape"), CASES)
def test_each_revision_is_measured_once_and_without_its_neighbours(observer, stages, rollout, scrape):
    stage = stages[rollout]
    start = int(stage.now.timestamp()) // 60 * 60
    checks = tuple(map(parse_check, CHECKS))
    soak = Soak(describe(stage, f"{rollout}-{scrape}"), checks, 300, start, start, start + 330, weight=100)
    errors, ttft = observer.run_checks({KEY: StepChecks(soak, None)})[KEY].values()
    assert (errors.answer, ttft.answer) == (Answer.YES, Answer.NO)
    assert "failed requests 0% (limit 1%), 270 requests" in errors.description
    assert "mean 0.2 s (stable 0.1 s" in ttft.description


@pytest.mark.parametrize(("rollout", "scrape"), CASES)
def test_a_drain_is_counted_beside_busy_neighbours(observer, stages, rollout, scrape):
    stage = stages[rollout]
    key = replace(KEY, namespace=f"{rollout}-{scrape}")
    inputs = replace(stage.plan_input(), key=key, now=stage.now + timedelta(minutes=3))
    seen = observer.add_drain_status(inputs, stage.head()).observation
    assert seen.answer_to(Fact(FactType.DRAINED, stage.state.stable)) is Answer.YES
    assert seen.in_flight == {stage.state.stable: 0}


def test_after_a_switch_to_whole_the_candidate_is_found_in_the_renamed_graph():
    stage = graphs.mid_rollout(*ALL_GATES)
    (name,) = stage.graphs
    stage.policy = Policy()
    stage.settle()
    while stage.gate is not None:
        stage.merge()
    stage.source(graph("engine:3.0.0")).settle().merge()
    matchers = pod_matchers(describe(stage))
    assert f'pod=~"{name}-frontend-' in matchers
    assert "gitops_rollout_io_" in matchers
