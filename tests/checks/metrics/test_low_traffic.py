"""Judge quiet services, and services that only look quiet, on a real Prometheus."""

from collections import Counter, defaultdict
from dataclasses import replace

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.arrivals import check_arrivals_stopped, without_rises
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.metrics.starvation import has_timed_out
from gitops_rollout.checks.metrics.unscraped import is_unscraped
from gitops_rollout.infra.ports import Series
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.inconclusive import Inconclusive
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.checks.metrics.support.vllm_history import NOON, after_noon
from tests.servers.prometheus import serve

pytestmark = pytest.mark.slow

START = int(NOON.timestamp())
PASS = "{preset: errors, lowTraffic: Pass}"
PODS = {
    "idle": lambda _: {},
    "uncounted": lambda _: {"drops_counters": 1},
    "rare": lambda minute: {"stop": minute % 10 == 5},
    "steady": lambda _: {"stop": 1},
    "busy": lambda _: {"stop": 100},
    "drained": lambda minute: {"stop": 100 * (minute < 0)},
    "new": lambda minute: {"stop": 1800 * (minute < 0)},
    "brief": lambda minute: {"stop": 100 * (minute == -1)},
    "stops": lambda minute: {"stop": minute < 25},
    "blip": lambda minute: {"stop": 1, "5xx": minute == 7},
    "mistake": lambda minute: {"stop": 1, "4xx": minute == 7},
    "retried": lambda minute: {"stop": minute % 10 == 5, "5xx": 3 * (minute == 7)},
    "failing": lambda minute: {"stop": minute % 10 == 5, "5xx": minute % 10 == 7},
    "refusing": lambda minute: {"stop": minute % 10 == 5, "4xx": minute % 10 == 7},
    "hung": lambda minute: {"running": minute == 5},
    "probed": lambda minute: {"stop": minute % 10 == 5, "length": 60 * (minute == 31)},
    "endless": lambda _: {"stop": 60, "length": 40},
    "limited": lambda _: {"stop": 5, "length": 95},
    "empty": lambda _: {"stop": 100, "empty": 30},
}
"""The events of each pod in each minute, counted from the start of the step."""


def list_series(counts):
    yield "vllm:num_requests_running{", counts["running"]
    yield "vllm:num_requests_waiting{", 0
    yield "up{", 1
    if counts["drops_counters"]:
        return
    http = 'http_requests_total{handler="/v1/chat/completions",method="POST",status="%s",'
    answers = counts["stop"] + counts["length"]
    for status, count in (("2xx", answers), ("4xx", counts["4xx"]), ("5xx", counts["5xx"])):
        if count:
            yield http % status, count
    for reason in ("stop", "length", "error"):
        yield f'vllm:request_success_total{{finished_reason="{reason}",', counts[reason]
    yield 'vllm:request_generation_tokens_bucket{le="2.0",', counts["empty"]
    yield "vllm:request_generation_tokens_sum{", 100 * (answers - counts["empty"])


@pytest.fixture(scope="module")
def query(tmp_path_factory):
    history = defaultdict(list)
    for name, events in PODS.items():
        counts = Counter()
        labels = f'gitops_rollout_io_revision="{name}",namespace="serving",pod="{name}"}}'
        for minute in range(-5 if name == "new" else -30, 91):
            counts.update(events(minute))
            for series, value in list_series(counts):
                history[series + labels].append((START + 60 * minute, int(value)))
    with serve(tmp_path_factory.mktemp("prometheus"), history) as url:
        yield PrometheusClient(MetricsSettings(url=url), 20).at


def soak_of(candidate, stable="steady", minute=30, **changes):
    subject = QuerySubject("serving", "chat", candidate, Engine.VLLM)
    subject = replace(subject, stable=replace(subject, revision=stable))
    soak = Soak(subject, (), 600, START, START, START + 60 * minute, stable_serves=True)
    return replace(soak, **{"weight": 10, "has_probe": True, **changes})


@pytest.mark.parametrize(
    ("check", "soak", "answer", "text"),
    [
        (PASS, soak_of("rare", minute=0), "unknown", "expect about 1 request in this soak"),
        (PASS, soak_of("rare", minute=29), "unknown", "until 2026-05-01T12:30:00Z"),
        (PASS, soak_of("rare", minute=10, was_extended=True, is_partial=True), "yes", "1 request in"),
        (PASS, soak_of("rare", minute=10, was_extended=True), "unknown", "1 request in"),
        (PASS, soak_of("rare"), "yes", "low traffic: 3 requests in 29m"),
        (PASS, soak_of("rare", has_probe=False), "yes", "3 requests"),
        (PASS, soak_of("idle", "idle"), "yes", "0 requests"),
        (PASS, soak_of("idle", "idle", has_probe=False), "unknown", "no probe has tested it"),
        (PASS, soak_of("blip"), "unknown", "1 of them failed"),
        (PASS, soak_of("retried"), "unknown", "rule out an excess"),
        (PASS, soak_of("idle", "drained", weight=100), "unknown", "check the route"),
        (PASS, soak_of("idle", "new", weight=100, by_connection=True), "unknown", "check the route"),
        (PASS, soak_of("stops", "idle", 60, weight=100), "yes", "23 requests"),
        (PASS, soak_of("stops", "idle", 60, weight=100, has_probe=False), "unknown", "have stopped"),
        (PASS, soak_of("idle", "busy", weight=50, by_connection=True), "yes", "open connections sent stable"),
        (PASS, soak_of("idle", "busy", weight=100, by_connection=True), "yes", "0 requests"),
        (PASS, soak_of("idle", "drained", weight=100, by_connection=True), "unknown", "check the route"),
        ("errors", soak_of("idle", "busy", weight=50, by_connection=True), "unknown", "lowTraffic: Pass"),
        ("errors", soak_of("rare", minute=90), "unknown", "write lowTraffic: Pass"),
        ("errors", soak_of("steady", minute=90), "unknown", "89 requests"),
        ("{preset: errors, lowTraffic: Pass, minRequests: 9}", soak_of("rare"), "unknown", "minRequests"),
    ],
)
def test_few_requests_never_roll_back(query, check, soak, answer, text):
    finding = evaluate_check(parse_check(check), soak, query)
    assert (finding.answer, finding.lacks_requests) == (answer, True), finding
    assert text in finding.description
    assert not has_timed_out(parse_check(check), soak, 600, query)


@pytest.mark.parametrize(
    ("check", "soak", "cause"),
    [
        (PASS, soak_of("idle", "idle"), None),
        (PASS, soak_of("idle", "idle", has_probe=False), Inconclusive.NO_REQUESTS),
        (PASS, soak_of("idle", "idle", 29, has_probe=False), None),
        (PASS, soak_of("blip"), Inconclusive.SUSPECTED_FAULT),
        (PASS, soak_of("retried"), Inconclusive.SUSPECTED_FAULT),
        (PASS, soak_of("mistake"), Inconclusive.SUSPECTED_FAULT),
        (PASS, soak_of("mistake", "mistake"), None),
        (PASS, soak_of("idle", "drained", weight=100), Inconclusive.SUSPECTED_FAULT),
        ("{preset: errors, lowTraffic: Hold}", soak_of("blip", minute=90), None),
        ("{preset: errors, lowTraffic: Hold}", soak_of("idle", "idle", 90, has_probe=False), None),
    ],
)
def test_a_quiet_step_that_cannot_pass_is_left_to_a_person(query, check, soak, cause):
    finding = evaluate_check(parse_check(check), soak, query)
    assert finding.inconclusive is cause, finding


@pytest.mark.parametrize(("stable", "expected"), [("absent", True), ("idle", False), ("uncounted", False)])
def test_only_a_stable_without_any_series_is_unscraped(query, stable, expected):
    subject = soak_of("idle", stable).subject.stable
    assert is_unscraped(parse_check("ttft"), subject, START, START, query) is expected


@pytest.mark.parametrize(("candidate", "answer"), [("busy", "yes"), ("endless", "no"), ("empty", "no")])
def test_a_busy_candidate_does_not_wait_for_a_past_baseline_to_grow(query, candidate, answer):
    soak = soak_of(candidate, "brief", minute=11, weight=100, stable_serves=False)
    finding = evaluate_check(parse_check("{preset: answers, lowTraffic: Pass}"), soak, query)
    assert (finding.answer, finding.lacks_requests) == (answer, False), finding


@pytest.mark.parametrize(
    ("check", "soak"),
    [
        (PASS, soak_of("absent", "idle")),
        (PASS, soak_of("idle", "absent")),
        (PASS, soak_of("idle", "uncounted")),
        (PASS, soak_of("uncounted", "idle")),
        (PASS, soak_of("absent", "absent", stable_serves=False)),
        (PASS, soak_of("idle", "idle", 95)),
        (PASS, soak_of("hung", "idle")),
        (PASS, soak_of("idle", "busy", weight=0)),
        (PASS, soak_of("idle", "steady", weight=100)),
        (PASS, soak_of("idle", "busy", minute=0)),
        ("{preset: ttft, lowTraffic: Pass}", soak_of("rare")),
    ],
)
def test_missing_metrics_and_missed_requests_are_not_low_traffic(query, check, soak):
    finding = evaluate_check(parse_check(check), soak, query)
    assert (finding.answer, finding.lacks_requests) == (Answer.UNKNOWN, False), finding


@pytest.mark.parametrize("check", ["errors", PASS])
@pytest.mark.parametrize("candidate", ["failing", "refusing"])
def test_a_few_failures_are_enough_if_they_are_half_of_the_requests(query, check, candidate):
    assert evaluate_check(parse_check(check), soak_of(candidate), query).answer is not Answer.YES
    assert evaluate_check(parse_check(check), soak_of(candidate, minute=60), query).answer is Answer.NO


@pytest.mark.parametrize(("second", "has_arrivals"), [(1830, False), (1900, True)])
def test_a_repeated_probe_does_not_hold_the_drain_of_stable(second, has_arrivals):
    counter = Series({}, tuple((START + at, 7 + 6 * (at >= second)) for at in range(-60, 1921, 15)))
    masked = without_rises(counter, [(START + 1800, START + 1890)])
    assert check_arrivals_stopped([masked], NOON, after_noon(32), 600).has_arrivals is has_arrivals


def test_requests_of_a_repeated_probe_are_not_taken_for_those_of_users(query):
    check = parse_check("{preset: answers, lowTraffic: Pass}")
    soak = soak_of("probed", minute=33)
    assert evaluate_check(check, soak, query).answer is not Answer.YES
    finding = evaluate_check(check, replace(soak, probe_spans=((START + 1800, START + 1890),)), query)
    assert (finding.answer, finding.requests) == (Answer.YES, 3)


@pytest.mark.parametrize(
    ("candidate", "stable", "answer", "text"),
    [
        ("busy", "busy", "yes", "mean length 100 tokens"),
        ("endless", "endless", "yes", "40%"),
        ("busy", "limited", "yes", "stable 95%"),
        ("endless", "busy", "no", "cut off"),
        ("limited", "endless", "no", "cut off"),
        ("empty", "busy", "no", "within 2 tokens"),
    ],
)
def test_answers_fails_on_a_gross_change_in_endings(query, candidate, stable, answer, text):
    finding = evaluate_check(parse_check("answers"), soak_of(candidate, stable, 11), query)
    assert (finding.answer, text in finding.description) == (answer, True), finding


@pytest.mark.parametrize(("by_connection", "answer"), [(False, "no"), (True, "yes")])
def test_a_silent_candidate_fails_only_if_the_route_spreads_requests(query, by_connection, answer):
    soak = soak_of("idle", "busy", weight=50, by_connection=by_connection)
    assert evaluate_check(parse_check(PASS), soak, query).answer == answer


def test_the_requests_that_a_service_does_deliver_are_judged(query):
    soak = soak_of("failing", "busy", weight=50, by_connection=True)
    assert evaluate_check(parse_check(PASS), soak, query).answer == "no"
