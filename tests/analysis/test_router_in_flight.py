"""Test that the gauge of Kthena's router proves a drain, on a real Prometheus."""

from dataclasses import replace
from datetime import timedelta

from gitops_rollout.analysis.observer import MetricsObserver
from gitops_rollout.analysis.prometheus_client import PrometheusClient
from gitops_rollout.api.settings.settings import MetricsSettings
from gitops_rollout.rollout.state.facts import Answer, Fact, FactType, Observation
from tests.rollout.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.rollout.support.stage import KEY, groups
from tests.servers.prometheus import serve


def test_stable_is_drained_once_every_router_is_idle_twice(tmp_path):
    stage = RoutedStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:-2])
    head, inputs, state = stage.head(), replace(stage.plan_input(), observation=Observation()), stage.state
    stable, candidate = pools = tuple(replace(pool, server={"model": "chat"}) for pool in state.routed.pools)
    head = replace(
        head, file=replace(head.file, state=replace(state, routed=replace(state.routed, pools=pools)))
    )

    def gauge(router, pool, *values):
        labels = f'pod="{router}",model_server="{KEY.namespace}/{pool.name}"'
        samples = [(inputs.now.timestamp() + 60 * minute, value) for minute, value in enumerate(values, 1)]
        return {f"kthena_router_active_upstream_requests{{{labels}}}": samples}

    history = (
        gauge("a", stable, 0, 0, 0, 0) | gauge("b", stable, 3, 2, 0, 0) | gauge("a", candidate, 9, 9, 9, 9)
    )
    with serve(tmp_path, history) as url:
        observer = MetricsObserver(PrometheusClient(MetricsSettings(url), 20))
        later = (
            replace(inputs, now=inputs.now + timedelta(minutes=minute, seconds=1)) for minute in (2, 3, 4)
        )
        seen = [observer.add_drain_status(then, head).observation for then in later]
    fact = Fact(FactType.DRAINED, state.stable)
    assert [observation.answer_to(fact) for observation in seen] == [Answer.NO, Answer.UNKNOWN, Answer.YES]
    assert seen[0].findings[fact].description == "Kthena's router has 2 requests in flight to it"
