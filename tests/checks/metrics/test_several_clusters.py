"""Each cluster is judged by its own pods, in a real server that has two clusters with the same pod names."""

import json
from copy import replace
from datetime import timedelta
from itertools import product

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.policy import Proof
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.observer import MetricsObserver, StepChecks
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.facts import Answer, Fact, FactType, Finding, Observation
from gitops_rollout.planner.state.metric_window import Soak
from gitops_rollout.source.derivation.checks import Checks
from tests.bench.checks import parse_check
from tests.checks.metrics.support.engine_series import REVISIONS, START, counter, subject
from tests.planner.support.routed import ALL_GATES, RoutedStage, routed_policy
from tests.planner.support.stage import KEY, groups
from tests.servers import prometheus, victoria_metrics

pytestmark = [pytest.mark.real, pytest.mark.slow]

ADDRESSES = {"eu": "10.1.0.1", "us": "10.2.0.1"}
ENGINES = ("VLLM", "SGLANG", "TRTLLM", "DYNAMO")
DRAINS = {
    "VLLM": ("vllm:num_requests_running", "vllm:request_success_total"),
    "SGLANG": ("sglang:num_running_reqs", "sglang:num_requests_total"),
    "TRTLLM": ("trtllm_num_requests_running", "trtllm_request_success_total"),
    "DYNAMO": ("dynamo_frontend_active_requests", "dynamo_frontend_requests_total"),
    "LLAMACPP": ("llamacpp:requests_processing", "llamacpp:n_decode_total"),
}
FAILURES = 'sum(rate(vllm:request_success_total{%s,finished_reason="error"}[{window}]))'


@pytest.fixture(scope="module")
def stage():
    stage = RoutedStage(groups("vllm:1"), routed_policy()).settle().through("attach")
    return stage.source(groups("vllm:2")).settle().through(*ALL_GATES[:-2])


@pytest.fixture(scope="module", params=[prometheus, victoria_metrics], ids=["prometheus", "victoria"])
def url(request, stage, tmp_path_factory):
    """In `us`, the candidate fails and the draining pod is busy. Each also has a namespace alone."""
    history = {}

    def add(cluster, pod, revision, metrics, start):
        for namespace, (series, value) in product(("serving", cluster), metrics.items()):
            name, own = series.split(" ")
            labels = f'cluster="{cluster}",instance="{ADDRESSES[cluster]}:8000",namespace="{namespace}"'
            labels += f',pod="{pod}",gitops_rollout_io_revision="{revision}",{own}'
            history[f"{name}{{{labels.rstrip(',')}}}"] = [
                (start + second - 1, float(value(second))) for second in range(0, 1201, 30)
            ]

    for cluster, engine in product(ADDRESSES, ENGINES):
        for revision, fate in (("old", "good"), ("new", "bad" if cluster == "us" else "good")):
            metrics = {"up ": lambda _: 1, **REVISIONS[f"{engine}-{fate}"]}
            add(cluster, f"chat-{revision}", f"{engine}-{revision}", metrics, START)
    for cluster, (gauge, served) in product(ADDRESSES, DRAINS.values()):
        busy = int(cluster == "us")
        metrics = {f"{gauge} ": lambda _, busy=busy: busy, f"{served} ": counter(busy)}
        add(cluster, "chat-0", stage.state.stable, metrics, stage.now.timestamp() - 600)
    with request.param.serve(tmp_path_factory.mktemp("clusters"), history) as url:
        yield url


def connect(url, cluster="", rival=""):
    labels = (("cluster", cluster),) if cluster else ()
    client = PrometheusClient(MetricsSettings(url=url, match_labels=labels), 20)
    return MetricsObserver(client, find_rival=lambda _: rival)


def pods_of(cluster):
    return dict.fromkeys(("chat-0", "chat-old", "chat-new"), (ADDRESSES[cluster],)) if cluster else {}


def run_checks(observer, engine, namespace="serving", observed="", query=""):
    old, new = (replace(subject(f"{engine}-{name}"), namespace=namespace) for name in ("old", "new"))
    written = [{"name": "own", "query": query, "max": 0}] if query else Checks(new.engine).to_json()
    checks = tuple(parse_check(json.dumps(check)) for check in written)
    soak = Soak(replace(new, stable=old), checks, 600, START, START, START + 1200, weight=50)
    results = observer.run_checks({KEY: StepChecks(soak, 60, pods_of(observed))})[KEY]
    return {fact.subject: finding for fact, finding in results.items()}


@pytest.mark.parametrize("engine", ENGINES)
def test_with_its_label_a_cluster_gets_the_verdicts_that_it_would_get_alone(url, engine):
    for cluster, answer in (("eu", Answer.YES), ("us", Answer.NO)):
        findings = run_checks(connect(url, cluster), engine)
        assert findings == run_checks(connect(url), engine, namespace=cluster)
        assert findings["errors"].answer is findings["ttft"].answer is answer


@pytest.mark.parametrize("engine", ENGINES)
def test_pooled_series_neither_pass_nor_fail_nor_time_out(url, engine):
    observer = connect(url)
    for finding in run_checks(observer, engine, observed="eu").values():
        assert (finding.answer, finding.has_timed_out) == (Answer.UNKNOWN, False)
        assert 'metrics.matchLabels: {cluster: "eu"}' in finding.description
    assert len(observer.failures) == 1


@pytest.mark.parametrize(
    ("cluster", "matchers", "answer"),
    [
        ("eu", 'namespace="serving"', Answer.YES),
        ("us", 'namespace="serving"', Answer.NO),
        ("eu", '{pods},cluster="us"', Answer.NO),
        ("", "{pods}", Answer.UNKNOWN),
        ("", '{pods},cluster="eu"', Answer.YES),
    ],
)
def test_a_custom_query_is_scoped_unless_it_names_the_cluster(url, cluster, matchers, answer):
    assert run_checks(connect(url, cluster), "VLLM", query=FAILURES % matchers)["own"].answer is answer


@pytest.mark.parametrize(
    ("observed", "answer"), [("eu", Answer.YES), ("us", Answer.UNKNOWN), ("", Answer.UNKNOWN)]
)
def test_another_clusters_prometheus_is_no_good_news(url, observed, answer):
    findings = run_checks(connect(url, rival="other"), "VLLM", namespace="eu", observed=observed)
    assert findings["errors"].answer is answer


@pytest.mark.parametrize("engine", DRAINS)
def test_a_drain_counts_only_its_own_cluster(url, stage, engine, monkeypatch):
    policy = replace(stage.state.accepted.parsed_policy, proof=Proof.CLUSTER)
    state = replace(stage.state, accepted=replace(stage.state.accepted, policy=policy.to_json()))
    head = replace(stage.head(), file=replace(stage.head().file, state=state))
    fact = Fact(FactType.DRAINED, state.stable)

    def drain(observer, by_time, namespace="serving", observed=""):
        draining = QuerySubject(namespace, "chat", state.stable, Engine[engine])
        monkeypatch.setattr("gitops_rollout.checks.metrics.observer.subject_of", lambda *_: draining)
        seen = Observation(
            {fact: by_time},
            {state.stable: {"decode": 1}},
            findings={fact: Finding(by_time, "the drain time", state.since.changed)},
            pod_identifiers=pods_of(observed),
        )
        inputs = replace(stage.plan_input(), observation=seen, now=stage.now + timedelta(minutes=5))
        return observer.add_drain_status(inputs, head).observation.answer_to(fact)

    for by_time in (Answer.NO, Answer.YES):
        assert drain(connect(url, "eu"), by_time) is drain(connect(url), by_time, observed="eu") is Answer.YES
        assert drain(connect(url, "us"), by_time) is drain(connect(url), by_time, observed="us") is Answer.NO
        assert drain(connect(url), by_time) is by_time
        assert drain(connect(url, rival="eu"), by_time, namespace="eu", observed="us") is by_time
