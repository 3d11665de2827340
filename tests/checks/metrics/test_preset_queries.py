"""Test the queries of every preset and engine on a real Prometheus."""

from dataclasses import replace

import pytest

from gitops_rollout.api.metrics.comparison_queries import Side, comparison_queries
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import REQUESTS, Preset
from gitops_rollout.api.metrics.router_counters import istio_counter, kthena_counter
from gitops_rollout.api.policy.checks import build_check_query, required_series
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.in_flight_query import count_in_flight, in_flight_selectors
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.checks.metrics.support.engine_series import (
    ENGINES,
    OTHER_ERROR_TYPES,
    REVISIONS,
    SERVER_ERROR_TYPES,
    START,
    subject,
)
from tests.checks.metrics.support.vllm_history import after_noon
from tests.servers.prometheus import serve


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    history = {}
    for revision, metrics in REVISIONS.items():
        for series, value in metrics.items():
            name, labels = series.split(" ")
            labels = f'namespace="serving",pod="{revision}",gitops_rollout_io_revision="{revision}",{labels}'
            history[f"{name}{{{labels.rstrip(',')}}}"] = [
                (START + second, value(second)) for second in range(0, 601, 30) if value(second) is not None
            ]
    for backend, failed in (("stable", 0.5), ("equal", 0.5), ("failing", 4)):
        for status, rate in ((200, 10 - failed), (503, failed)):
            samples = [(START + second, rate * second) for second in range(0, 601, 30)]
            service = f'reporter="source",destination_service="{backend}.serving.svc.cluster.local"'
            history[f'istio_requests_total{{{service},response_code="{status}"}}'] = samples
            history[
                f'kthena_router_requests_total{{backend_name="serving/{backend}",status_code="{status}"}}'
            ] = samples
    with serve(tmp_path_factory.mktemp("presets"), history) as url:
        yield PrometheusClient(MetricsSettings(url=url), 20)


def judge(server, check, revision, stable="DYNAMO-typos", weight=0):
    compared = replace(subject(revision), stable=subject(stable))
    soak = Soak(compared, (), 600, START, START, START + 600, weight=weight)
    return evaluate_check(parse_check(check), soak, server.at)


@pytest.mark.parametrize(
    ("stable", "candidate", "answer"),
    [("old", "old", "yes"), ("old", "new", "yes"), ("new", "old", "yes"), ("old", "new-failing", "no")],
)
def test_only_a_frontend_before_1_6_may_fail_as_often_as_stable(server, stable, candidate, answer):
    assert judge(server, "errors", f"DYNAMO-{candidate}", f"DYNAMO-{stable}", weight=50).answer == answer


@pytest.mark.parametrize("error_type", [*SERVER_ERROR_TYPES, *OTHER_ERROR_TYPES])
def test_only_the_servers_own_error_types_count_against_the_limit(server, error_type):
    revision, check = f"DYNAMO-type-{error_type}", "{preset: errors, max: 1%}"
    like_stable = judge(server, check, revision, revision, weight=50)
    assert like_stable.answer == ("no" if error_type in SERVER_ERROR_TYPES else "yes"), like_stable
    assert judge(server, check, revision, "DYNAMO-good", weight=50).answer == "no"


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("preset", ["errors", "ttft", "itl"])
@pytest.mark.parametrize(("fate", "answer"), [("good", "yes"), ("bad", "no")])
def test_every_engine_is_judged_alone_and_against_stable(server, engine, preset, fate, answer):
    revision, check = f"{engine}-{fate}", parse_check(preset)
    assert judge(server, preset, revision).answer == answer
    compared = judge(server, f"{{preset: {preset}, maxRatio: 1.5}}", revision, "VLLM-good")
    assert compared.answer == answer
    assert "(stable 0" in compared.description or "; on stable, " in compared.description
    (pasted,) = server.at(build_check_query(check, subject(revision), 600), [after_noon(10)])
    assert (pasted.samples[0][1] <= check.maximum) == (fate == "good")
    (needed,) = required_series(check, subject(revision))
    assert server.at(f"count({needed})", [after_noon(10)])


@pytest.mark.parametrize(
    ("check", "revision", "answer", "words"),
    [
        ("errors", "VLLM-dead", "no", "failed requests 100% "),
        ("errors", "VLLM-old", "unknown", "no data"),
        ("errors", "VLLM-absent", "unknown", "no data"),
        ("truncated", "VLLM-good", "yes", "answers 0% "),
        ("truncated", "VLLM-cut", "no", "answers 50% "),
        ("truncated", "TRTLLM-cut", "no", "answers 100% "),
        ("errors", "DYNAMO-born", "yes", "0.917% (limit 1%), 5450 requests"),
        ("errors", "DYNAMO-reset", "yes", "0.917% (limit 1%), 5450 requests"),
        ("errors", "DYNAMO-first", "no", "100% (limit 1%), 50 requests"),
        ("errors", "DYNAMO-found-late", "yes", "failed requests 0% "),
        ("errors", "DYNAMO-typos", "yes", "failed requests 0% "),
        ("errors", "DYNAMO-renamed", "no", "refused requests (4xx) 100.0% (stable 25.0%)"),
        ("errors", "DYNAMO-outage", "no", "no ready workers"),
        ("errors", "DYNAMO-empty", "no", "no ready workers"),
        ("errors", "DYNAMO-blip", "yes", "failed requests 0% "),
        ("{preset: ttft, min: 1s}", "VLLM-good", "no", "minimum 1 s"),
        ("{preset: ttft, min: 1s}", "VLLM-bad", "yes", "token 9.5 s"),
        ("{name: a, query: vector(1), max: 2, minRequests: 5000}", "VLLM-good", "yes", "worst value 1"),
        ("{name: a, query: vector(1), max: 2, minRequests: 7000}", "VLLM-good", "unknown", "6000 requests"),
    ],
)
def test_counters_are_read_as_their_engine_writes_them(server, check, revision, answer, words):
    finding = judge(server, check, revision)
    assert (finding.answer, words in finding.description) == (answer, True), finding


@pytest.mark.parametrize(
    ("revision", "answer", "words"),
    [
        ("VLLM-clients", "yes", "unfinished requests 3.0% (stable 3.0%)"),
        *((f"{engine}-refusing", "no", "refused requests") for engine in REQUESTS),
        *((f"{engine}-hanging", "no", "unfinished requests") for engine in ("VLLM", "SGLANG", "DYNAMO")),
        *((f"{engine}-stuck", "no", "unfinished requests") for engine in ("VLLM", "DYNAMO")),
        *((f"{engine}-unreachable", "no", "completed no request") for engine in ("VLLM", "SGLANG", "DYNAMO")),
        ("VLLM-unscraped", "unknown", "served no request"),
        ("VLLM-absent", "unknown", "no data"),
    ],
)
def test_requests_that_get_no_answer_are_compared_with_stables(server, revision, answer, words):
    finding = judge(server, "errors", revision, "VLLM-clients", weight=10)
    assert (finding.answer, words in finding.description) == (answer, True), finding


@pytest.mark.parametrize("router", [istio_counter, kthena_counter])
@pytest.mark.parametrize(
    ("backend", "stable_backend", "answer"),
    [
        ("equal", "stable", "yes"),
        ("failing", "stable", "no"),
        ("absent", "stable", "yes"),
        ("equal", "absent", "yes"),
    ],
)
def test_a_router_shows_failures_that_the_engine_does_not_count(
    server, router, backend, stable_backend, answer
):
    own, stable = (
        replace(subject("TRTLLM-good"), backend=router("serving", name)) for name in (backend, stable_backend)
    )
    soak = Soak(replace(own, stable=stable), (), 600, START, START, START + 600)
    assert evaluate_check(parse_check("errors"), soak, server.at).answer == answer


@pytest.mark.parametrize(
    ("preset", "revision", "stable", "exceeded"),
    [
        ("errors", "VLLM-clients", "VLLM-clients", []),
        ("errors", "VLLM-refusing", "VLLM-clients", ["refused"]),
        ("errors", "VLLM-hanging", "VLLM-clients", ["unfinished"]),
        ("errors", "DYNAMO-hanging", "DYNAMO-good", ["unfinished"]),
        ("errors", "SGLANG-refusing", "SGLANG-good", ["refused"]),
        ("errors", "TRTLLM-bad", "TRTLLM-good", ["failed"]),
        *(("ttft", f"{engine}-bad", f"{engine}-good", ["mean", "p95"]) for engine in ENGINES),
        ("itl", "VLLM-good", "VLLM-good", []),
    ],
)
def test_a_reviewers_queries_decide_the_comparison_with_stable(server, preset, revision, stable, exceeded):
    beyond = []
    for meaning, results in run_comparison(server, preset, revision, stable):
        if "at most" in meaning:
            (result,) = results
            if not result.samples[0][1] <= float(meaning.split()[-1]):
                beyond.append(meaning.removeprefix("share of ").split()[0])
    assert beyond == exceeded


@pytest.mark.parametrize(("preset", "candidate", "stable"), [("ttft", 0.12, 0.38), ("itl", 8, 4)])
def test_a_reviewers_queries_show_the_work_of_both_revisions(server, preset, candidate, stable):
    *_, (_, results) = run_comparison(server, preset, "VLLM-cold", "VLLM-warm")
    values = {result.labels["side"]: result.samples[0][1] for result in results}
    assert values == pytest.approx({"candidate": candidate, "stable": stable})


def run_comparison(server, preset, revision, stable):
    sides = (
        Side(find_metric_source(subject(name), Preset(preset)), span)
        for name, span in ((revision, "[10m]"), (stable, f"[10m] @ {START + 600}"))
    )
    for meaning, query in comparison_queries(Preset(preset), 1.5, 0.01, *sides):
        yield meaning, server.at(query, [after_noon(10)])


def test_a_drain_counts_the_transfer_queues_of_sglang(server):
    queries = in_flight_selectors(subject("SGLANG-queued"), after_noon(5), after_noon(10))
    assert (
        count_in_flight([series for query in queries for series in server.samples(query, after_noon(10))])
        == 3
    )


SHARE = """
name: own
max: 1%
query: >
  sum(rate(vllm:request_success_total{pods,finished_reason="error"}[{window}]))
  / sum(rate(vllm:request_success_total{pods}[{window}]))
"""
TOTAL = "{name: own, min: 100000, query: 'sum(increase(vllm:request_success_total{pods}[{window}]))'}"


@pytest.mark.parametrize(
    ("check", "revision", "ready", "answer"),
    [
        (SHARE, "VLLM-bad", START, "no"),
        (SHARE, "VLLM-bad", None, "no"),
        (SHARE + "warmup: 5m", "VLLM-bad", START, "unknown"),
        (SHARE, "VLLM-good", START, "unknown"),
        (TOTAL, "VLLM-good", START, "unknown"),
    ],
)
def test_a_custom_query_fails_early_in_a_long_soak(server, check, revision, ready, answer):
    soak = Soak(subject(revision), (), 86_400, START, ready, START + 360)
    assert evaluate_check(parse_check(check), soak, server.at).answer == answer


@pytest.mark.parametrize("check", ["errors", SHARE])
@pytest.mark.parametrize("revision", ["good", "failing", "quiet", "unseen", "late", "restarted"])
def test_gaps_and_restarts_do_not_hold_a_soak(prometheus, check, revision):
    soak = Soak(
        QuerySubject("serving", "chat", revision, Engine.VLLM), (), 1800, START, START + 607, START + 2407
    )
    finding = evaluate_check(
        parse_check(check), soak, PrometheusClient(MetricsSettings(url=prometheus), 20).at
    )
    assert finding.answer == ("no" if revision == "failing" else "yes")


@pytest.mark.parametrize(("minute", "answer"), [(19, "yes"), (21, "unknown"), (26, "no"), (45, "yes")])
def test_after_its_soak_a_custom_query_fails_only_on_a_sustained_breach(prometheus, minute, answer):
    soak = Soak(QuerySubject("serving", "chat", "failing"), (), 900, START, START, START + minute * 60)
    assert (
        evaluate_check(
            parse_check(SHARE), soak, PrometheusClient(MetricsSettings(url=prometheus), 20).at
        ).answer
        == answer
    )
