"""A comparison with stable must allow for a colder cache and a higher load, and for nothing else."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from threading import Barrier

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, MetricSource, QuerySubject
from gitops_rollout.api.metrics.presets import Preset
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.check_series import CheckRun, measure_check
from gitops_rollout.checks.metrics.comparisons import has_lost_cache
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.equal_work import EqualWork
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.metrics.work import WorkLog
from gitops_rollout.planner.state.facts import Answer
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.bench.traffic.__main__ import CANDIDATES
from tests.bench.traffic.rollout import Rollout, Service
from tests.checks.metrics.support.vllm_history import NOON
from tests.servers.prometheus import serve

pytestmark = pytest.mark.slow

START, MINUTES = int(NOON.timestamp()), 12
EDGES = (0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, float("inf"))
TTFT = "{preset: ttft, maxRatio: 1.5}"
METRICS = {
    Engine.VLLM: ("vllm:", "prefix_cache_hits_total", "prefix_cache_queries_total"),
    Engine.SGLANG: ("sglang:", "cached_tokens_total", "prompt_tokens_total"),
    Engine.DYNAMO: ("dynamo_frontend_", "cached_tokens_sum", "input_sequence_tokens_sum"),
}
REVISIONS = {
    # Requests per second, pods, cache hit rate, and the shares of the requests by time to the first token.
    "stable": (9, 9, 0.6, {0.2: 0.95, 0.4: 0.05}),
    "cold": (1, 1, 0.15, {0.55: 0.95, 1.1: 0.05}),
    "coldslow": (1, 1, 0.15, {1.1: 0.95, 2.2: 0.05}),
    "warmslow": (1, 1, 0.6, {0.4: 0.95, 0.8: 0.05}),
    "loaded": (2, 1, 0.6, {0.35: 0.95, 0.7: 0.05}),
    "quick": (9, 9, 0.6, {0.068: 1}),
    "pastedge": (1.3, 1, 0.6, {0.068: 0.55, 0.102: 0.45}),
    "uncached": (1, 1, 0, {0.2: 0.95, 0.4: 0.05}),
    "tail": (1, 1, 0.6, {0.15: 0.7, 0.55: 0.3}),
    "coldtail": (1, 1, 0.15, {0.2: 0.7, 1.3: 0.3}),
}


def pod_rates(engine, rate, hit_rate, latencies):
    """Return the growth per second of one pod's counters."""
    prefix, hits, tokens = METRICS[engine]
    name = f"{prefix}time_to_first_token_seconds"
    buckets = {
        (f"{name}_bucket", f',le="{str(edge).replace("inf", "+Inf")}"'): rate
        * sum(share for seconds, share in latencies.items() if seconds <= edge)
        for edge in EDGES
    }
    return buckets | {
        (f"{name}_sum", ""): rate * sum(seconds * share for seconds, share in latencies.items()),
        (prefix + hits, ""): rate * 1000 * hit_rate,
        (prefix + tokens, ""): rate * 1000,
    }


@pytest.fixture(scope="module")
def query(tmp_path_factory):
    history, seconds = {}, range(0, MINUTES * 60 + 1, 15)
    for engine in METRICS:
        for name, (rate, pods, hit_rate, latencies) in REVISIONS.items():
            labels = f'namespace="serving",gitops_rollout_io_revision="{engine.name}-{name}"'
            # One frontend measures all of Dynamo's workers.
            servers = 1 if engine is Engine.DYNAMO else pods
            for index in range(servers):
                for (metric, edge), growth in pod_rates(engine, rate / servers, hit_rate, latencies).items():
                    samples = [(START + second, growth * second) for second in seconds]
                    history[f'{metric}{{{labels},pod="server-{index}"{edge}}}'] = samples
            for index in range(pods):
                history[f'up{{{labels},pod="worker-{index}"}}'] = [(START + second, 1) for second in seconds]
    with serve(tmp_path_factory.mktemp("work"), history) as url:
        client = PrometheusClient(MetricsSettings(url=url), 20)
        yield client.at
        client.close()


def subject(engine, name):
    revision = f"{engine.name}-{name}"
    exporters = [Exporter("server-.*", engine, revision=revision)]
    if engine is Engine.DYNAMO:
        exporters.append(Exporter("worker-.*", Engine.VLLM, has_http_server=False, revision=revision))
    stable = None if name == "stable" else subject(engine, "stable")
    return QuerySubject("serving", "chat", revision, engine, stable=stable, exporters=tuple(exporters))


@pytest.mark.parametrize("engine", METRICS)
@pytest.mark.parametrize(
    ("revision", "answer", "words"),
    [
        ("cold", "yes", "at equal work"),
        ("coldslow", "no", "prefix cache hits 15%, stable's 60%"),
        ("warmslow", "no", " (stable 0"),
        ("loaded", "yes", "2 times stable's load per pod"),
        ("uncached", "no", "prefix cache is off"),
        ("tail", "no", "30% took over 0.5 s (limit"),
        ("coldtail", "no", " took over "),
    ],
)
def test_only_the_latency_that_more_work_explains_is_allowed(query, engine, revision, answer, words):
    soak = Soak(subject(engine, revision), (), 600, START + 15, START + 15, START + MINUTES * 60)
    finding = evaluate_check(parse_check(TTFT), soak, query)
    assert (finding.answer, words in finding.description) == (answer, True), finding


def test_requests_just_past_a_bucket_edge_do_not_count_as_much_slower(query):
    revisions = replace(subject(Engine.DYNAMO, "pastedge"), stable=subject(Engine.DYNAMO, "quick"))
    soak = Soak(revisions, (), 600, START + 15, START + 15, START + MINUTES * 60)
    finding = evaluate_check(parse_check(TTFT), soak, query)
    assert finding.answer is Answer.YES, finding.description


@pytest.mark.parametrize(
    ("limit", "revision", "answer"),
    [
        ("maxRatio: 1.5", "cold", "yes"),
        ("maxRatio: 1.5", "absent", "unknown"),
        ("max: 1s", "cold", "unknown"),
    ],
)
def test_model_without_later_tokens_is_not_held_by_a_comparison(query, limit, revision, answer):
    soak = Soak(subject(Engine.VLLM, revision), (), 600, START + 15, START + 15, START + MINUTES * 60)
    assert evaluate_check(parse_check(f"{{preset: itl, {limit}}}"), soak, query).answer == answer


@pytest.mark.parametrize(("revision", "is_within"), [("cold", True), ("coldslow", False)])
def test_plot_shows_the_limit_at_equal_work(query, revision, is_within):
    run = CheckRun(subject(Engine.VLLM, revision), ((START, parse_check(TTFT)),), 600, START + 150, None)
    _, means = measure_check(run, START + MINUTES * 60, query)
    point = means.points[-1]
    assert (point.stable, point.candidate < point.maximum) == (pytest.approx(0.21), is_within)


@pytest.mark.parametrize(
    ("candidate", "service", "verdict"),
    [
        ("identical", Service("chat", "random", 0.3, 4), Answer.YES),
        ("identical", Service("chat", "cache-aware", 0.8, 4), Answer.YES),
        ("slow-prefill", Service("chat", "cache-aware", 0.3, 4), Answer.NO),
        ("slow-decode", Service("chat", "random", 0.8, 4), Answer.NO),
        ("no-cache", Service("chat", "cache-aware", 0.8, 4), Answer.NO),
        ("some-hang", Service("chat", "random", 0.3, 4), Answer.NO),
    ],
)
def test_proposed_policy_decides_on_conversations(candidate, service, verdict):
    outcome = Rollout(service, CANDIDATES[candidate], seed=0).run(has_probe=False)
    assert outcome.verdict is verdict, outcome


@pytest.mark.parametrize(
    ("candidate", "service", "seed"),
    [
        ("some-endless-hang", Service("chat", "cache-aware", 0.8, 10), 2000),
        ("some-endless-hang", Service("chat", "cache-aware", 0.3, 4), 2001),
    ],
)
def test_streams_that_never_end_fail_even_beside_a_queue(candidate, service, seed):
    outcome = Rollout(service, CANDIDATES[candidate], seed).run(has_probe=False)
    assert (outcome.verdict, "unfinished requests" in outcome.findings[0]) == (Answer.NO, True), outcome


@pytest.mark.parametrize("candidate", [name for name, changed in CANDIDATES.items() if changed.share == 1])
def test_candidate_that_answers_nothing_is_stopped_at_once(candidate):
    service = Service("chat", "random", 0.3, 4)
    probed, exposed = (
        Rollout(service, CANDIDATES[candidate], seed=0).run(has_probe=has_probe)
        for has_probe in (True, False)
    )
    assert (probed.verdict, probed.total_seconds) == (Answer.NO, 0)
    assert (exposed.verdict, exposed.total_seconds) == (Answer.NO, 180)


STABLE_HITS = {
    "steady": ([1500] * 40, True),
    "steady after an idle time": ([None] * 30 + [1500] * 10, True),
    "one burst": ([30_000] * 2 + [0] * 38, False),
    "three probes": (([30_000] * 2 + [0] * 11) * 3 + [0], False),
    "one slow probe": ([30_000] * 16 + [0] * 24, False),
}


@pytest.mark.parametrize(("stable_hits", "is_lost"), STABLE_HITS.values(), ids=STABLE_HITS)
def test_only_steady_hits_on_stable_prove_a_lost_cache(stable_hits, is_lost):
    def log(hits):
        """A slice with None has no request."""
        tokens = {
            "cached_tokens": [count or 0 for count in hits],
            "prompt_tokens": [0 if count is None else 6000 + count for count in hits],
        }
        requests = [0 if count is None else 300 for count in hits]
        return WorkLog(Counts([True] * 40, tokens, {float("inf"): requests}), 15)

    work = EqualWork(
        Preset.TTFT, log([0] * 40), log(stable_hits), concurrent=False, read_earlier=lambda: None
    )
    assert has_lost_cache(work, MetricSource(Engine.DYNAMO, "")) is is_lost


def test_two_checks_read_the_earlier_work_of_stable_side_by_side():
    both_in_flight = Barrier(2, timeout=30)

    def log(tokens):
        return WorkLog(Counts([True] * 40, {"prompt_tokens": [tokens] * 40}, {float("inf"): [300] * 40}), 15)

    def read_earlier():
        arrivals.append(both_in_flight.wait())

    def expect(preset):
        return EqualWork(
            preset, log(9000), log(3000), concurrent=True, read_earlier=read_earlier
        ).expectations

    arrivals = []
    with ThreadPoolExecutor(2) as pool:
        assert all(pool.map(expect, (Preset.TTFT, Preset.ITL)))
    assert sorted(arrivals) == [0, 1]
