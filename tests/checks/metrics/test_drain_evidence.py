"""A drain needs idle gauges and stopped counters, from engines or routers. Uses a real Prometheus."""

from copy import replace
from datetime import timedelta

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.gateway import Backend
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.arrivals import engine_counter_selectors
from gitops_rollout.checks.metrics.observer import MetricsObserver
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.facts import (
    Answer,
    Fact,
    FactType,
    Finding,
    Observation,
    ObservedPod,
    PodState,
)
from tests.planner.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.planner.support.stage import KEY, groups
from tests.servers.prometheus import serve

RUNNING = "vllm:num_requests_running{POD}"
SERVED = "vllm:request_success_total{POD}"
ROUTER = 'kthena_router_active_upstream_requests{pod="a",model_server="POOL"}'
ROUTED = 'kthena_router_requests_total{pod="a",backend_name="POOL"}'
OTHER_ENGINES = {
    "sglang": ("sglang:num_running_reqs{POD}", "sglang:num_requests_total{POD}"),
    "trtllm": ("trtllm_num_requests_running{POD}", "trtllm_request_success_total{POD}"),
    "dynamo": ("dynamo_frontend_active_requests{POD}", "dynamo_frontend_requests_total{POD}"),
}
PROCESSING = "llamacpp:requests_processing{POD}"
PROMPTS = "llamacpp:prompt_tokens_total{POD}"
STEPS = "llamacpp:n_decode_total{POD}"


def zero(second):
    return 0


def rising(second):
    return 600 + second


def stopping(second):
    return 600 + min(second, 0)


# Each series is a function of the seconds since the route changed. Then come the results after 1, 3 and 15
# minutes. An engine other than vLLM begins the name.
CASES = {
    "stopped": ({RUNNING: zero, SERVED: stopping}, "yes yes yes"),
    "short-requests": ({RUNNING: zero, ROUTER: zero, SERVED: rising}, "arriving arriving arriving"),
    "rare-requests": ({RUNNING: zero, SERVED: lambda t: rising(t) // 120}, "unknown arriving arriving"),
    "late-router": ({RUNNING: zero, SERVED: lambda t: rising(min(t, 120))}, "arriving yes yes"),
    "long-answer": ({RUNNING: lambda t: t < 120, SERVED: lambda t: stopping(t) + (t >= 120)}, "no yes yes"),
    "reset": ({RUNNING: zero, SERVED: lambda t: stopping(t) if t < 45 else 0}, "yes yes yes"),
    "reset-and-used": (
        {RUNNING: zero, SERVED: lambda t: stopping(t) if t < 45 else 1},
        "arriving arriving yes",
    ),
    "new-series": ({RUNNING: zero, SERVED: lambda t: 1 if t > 100 else None}, "unknown arriving yes"),
    "lost-scrape": (
        {ROUTER: zero, SERVED: lambda t: rising(t) if t < 70 else None},
        "arriving arriving unknown",
    ),
    "gauges-only": ({RUNNING: zero, ROUTER: zero}, "unknown unknown unknown"),
    "router-flickers": ({ROUTER: lambda t: t % 60 == 30}, "arriving arriving arriving"),
    "router-counts": ({ROUTER: zero, ROUTED: rising}, "arriving arriving arriving"),
    "second-router": (
        {
            ROUTER: zero,
            ROUTER.replace('"a"', '"b"'): lambda t: t < 180,
            ROUTER.replace("POOL", "POOL-other"): rising,
            ROUTED: stopping,
        },
        "no unknown yes",
    ),
    "deleted-pod": (
        {
            RUNNING: zero,
            SERVED: stopping,
            RUNNING.replace("POD", "DELETED"): lambda t: 1 if t < 70 else None,
            SERVED.replace("POD", "DELETED"): lambda t: stopping(t) if t < 70 else None,
        },
        "no no yes",
    ),
    "llamacpp-stopped": ({PROCESSING: zero, PROMPTS: stopping, STEPS: stopping}, "unknown yes yes"),
    "llamacpp-rare": (
        {PROCESSING: zero, PROMPTS: lambda t: rising(t) // 120 * 900},
        "unknown arriving arriving",
    ),
    "llamacpp-long-answer": (
        {PROCESSING: lambda t: t < 240, PROMPTS: stopping, STEPS: lambda t: rising(min(t, 240))},
        "no no yes",
    ),
    "llamacpp-embeds": ({PROCESSING: zero, PROMPTS: zero, STEPS: rising}, "arriving arriving arriving"),
    "dynamo-unused": ({"dynamo_frontend_disconnected_clients{POD}": zero}, "yes yes yes"),
    **{
        engine: ({gauge: zero, counter: lambda t: rising(min(t, 120))}, "arriving yes yes")
        for engine, (gauge, counter) in OTHER_ENGINES.items()
    },
}


@pytest.fixture(scope="module")
def stage():
    stage = RoutedStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    return stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:-2])


@pytest.fixture(scope="module")
def observer(stage, tmp_path_factory):
    """Its Prometheus has each case in a namespace of that name."""
    pool = stage.state.routed.pools[0]
    history = {}
    for case, (series, _) in CASES.items():
        pod = f'namespace="{case}",pod="chat-0",gitops_rollout_io_revision="{pool.revision}"'
        for name, value in series.items():
            labelled = name.replace("DELETED", pod.replace("chat-0", "chat-1"))
            history[labelled.replace("POD", pod).replace("POOL", f"{case}/{pool.name}")] = [
                (stage.now.timestamp() + second, float(value(second)))
                for second in range(-600, 901, 15)
                if value(second) is not None
            ]
    with serve(tmp_path_factory.mktemp("drains"), history) as url:
        yield MetricsObserver(PrometheusClient(MetricsSettings(url=url), 20))


def observe(observer, stage, case, minute, by_cluster=None, *, pods=None):
    head = stage.head()
    pools = tuple(
        replace(pool, server={"model": "chat"}, backend=Backend.MODEL_SERVER)
        for pool in stage.state.routed.pools
    )
    state = replace(stage.state, routed=replace(stage.state.routed, pools=pools))
    fact = Fact(FactType.DRAINED, state.stable)
    seen = (
        Observation({fact: by_cluster.answer}, findings={fact: by_cluster}) if by_cluster else Observation()
    )
    seen = replace(seen, observed_pods=pods)
    now = stage.now + timedelta(minutes=minute, seconds=1)
    inputs = replace(stage.plan_input(), key=replace(KEY, namespace=case), observation=seen, now=now)
    return observer.add_drain_status(inputs, replace(head, file=replace(head.file, state=state))).observation


def judge(observer, stage, *arguments, **options):
    seen, fact = observe(observer, stage, *arguments, **options), Fact(FactType.DRAINED, stage.state.stable)
    if seen.answer_to(fact) is Answer.NO and seen.findings[fact].has_arrivals:
        return "arriving"
    return seen.answer_to(fact).name.lower()


@pytest.mark.parametrize("case", CASES)
def test_a_drain_ends_once_requests_have_stopped_and_finished(observer, stage, case, monkeypatch):
    if (engine := case.partition("-")[0]) in (*OTHER_ENGINES, "llamacpp"):
        subject = QuerySubject(case, "chat", stage.state.stable, Engine[engine.upper()])
        monkeypatch.setattr("gitops_rollout.checks.metrics.observer.subject_of", lambda *_: subject)
    assert " ".join(judge(observer, stage, case, minute) for minute in (1, 3, 15)) == CASES[case][1]


def test_only_arrivals_override_the_drain_time_and_an_unread_route(observer, stage):
    passed = Finding(Answer.YES, "the drain time has passed", stage.state.since.changed)
    assert judge(observer, stage, "short-requests", 15, passed) == "arriving"
    assert judge(observer, stage, "gauges-only", 15, passed) == "yes"
    assert judge(observer, stage, "short-requests", 15, Finding(Answer.UNKNOWN)) == "arriving"
    assert judge(observer, stage, "stopped", 15, Finding(Answer.UNKNOWN)) == "unknown"


def test_a_drain_that_goes_by_time_says_what_was_counted(observer, stage):
    waiting = Finding(Answer.YES, "in-flight requests are not counted", stage.state.since.changed)
    (counted,) = observe(observer, stage, "gauges-only", 3, waiting).findings.values()
    assert counted.description.startswith("Kthena's router has no request in flight to it, but no counter")
    assert (counted.answer, counted.description.endswith("; the drain time has passed")) == (Answer.YES, True)
    assert [*observe(observer, stage, "unscraped", 3, waiting).findings.values()] == [waiting]


def test_the_last_samples_of_a_deleted_pod_do_not_hold_a_drain(observer, stage):
    pods = [ObservedPod(f"chat-{n}", "server", (stage.state.stable,), PodState.READY) for n in (0, 1)]
    assert judge(observer, stage, "deleted-pod", 3, pods=pods) == "no"
    assert judge(observer, stage, "deleted-pod", 3, pods=pods[:1]) == "yes"


def test_the_last_samples_of_stopped_senders_do_not_override_their_end(observer, stage):
    assert judge(observer, stage, "lost-scrape", 3, Finding(Answer.YES, "they are gone")) == "yes"
    assert judge(observer, stage, "stopped", 3, Finding(Answer.NO, "one is terminating")) == "no"


@pytest.mark.parametrize(
    ("engine", "probe", "is_used"),
    [
        (Engine.VLLM, {"httpGet": {"path": "/health"}}, True),
        (Engine.VLLM, {"exec": {"command": ["curl", "localhost:8000/v1/completions"]}}, False),
        (Engine.SGLANG, {"httpGet": {"path": "/health_generate"}}, True),
        (Engine.TRTLLM, {"httpGet": {"path": "/health_generate"}}, False),
    ],
)
def test_counters_that_a_health_check_raises_are_not_used(engine, probe, is_used):
    text = {"spec": {"containers": [{"livenessProbe": probe}]}}
    assert bool(engine_counter_selectors(QuerySubject("serving", "chat", "r1", engine), text)) == is_used
