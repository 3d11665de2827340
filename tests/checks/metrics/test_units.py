"""Shares count HTTP requests and `itl` counts tokens, whatever the engine counts. Uses a real Prometheus."""

import pytest

from gitops_rollout.api.metrics.comparison_queries import Side, comparison_queries
from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import Exporter, QuerySubject, find_metric_source
from gitops_rollout.api.metrics.presets import COUNTERS, Preset
from gitops_rollout.api.policy.checks import build_check_query
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.arrivals import check_arrivals_stopped, engine_counter_selectors
from gitops_rollout.checks.metrics.check_series import CheckRun, measure_check
from gitops_rollout.checks.metrics.counts import Counts
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.preset_queries import TimeGrid, read_counts
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.metrics.units import convert_units
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.bench.traffic.series import ITL_EDGES
from tests.checks.metrics.support.vllm_history import NOON, after_noon
from tests.servers.prometheus import serve

pytestmark = pytest.mark.slow

START = int(NOON.timestamp())
HANDLERS = ("/v1/embeddings", "/v2/embed", "/score", "/v2/rerank", "/classify", "/pooling", "/invocations")
HANDLERS += ("/v1/audio/transcriptions", "/v1/completions", "/v1/chat/completions/batch")


def histogram(name, seconds, rate):
    rates = {f'{name}_bucket le="{edge}"': rate * (seconds <= float(edge)) for edge in (*ITL_EDGES, "+Inf")}
    return {**rates, f"{name}_sum ": seconds * rate, f"{name}_count ": rate}


def vllm(handler="/v1/completions", *, prompts=32, n=1, status="4xx", bad=0, broken=0, errors=0):
    """Return the growth of the counters in a second with 10 requests, beside others that are no inference."""
    http = 'http_requests_total method="%s",handler="%s",status="%s"'
    finished = (10 - bad - broken) * prompts
    return {
        http % ("POST", handler, "2xx"): 10 - bad,
        http % ("POST", handler, status): bad,
        http % ("POST", "/tokenize", "2xx"): 100,
        http % ("GET", "/v1/models", "2xx"): 100,
        'vllm:request_success_total finished_reason="stop"': (finished - errors * prompts) * n,
        'vllm:request_success_total finished_reason="error"': errors * prompts * n,
        "vllm:request_params_n_count ": finished,
        "vllm:num_requests_running ": 0,
        **histogram("vllm:time_to_first_token_seconds", 0.1, (10 - bad) * prompts * n),
    }


def decoding(step, tokens, name="inter_token_latency", answer=91):
    steps = histogram(f"vllm:{name}_seconds", step, 10 * (answer - 1) / tokens)
    return {**vllm(prompts=1), **steps, "vllm:generation_tokens_total ": 10 * answer}


def sglang(*, answers=10, first_tokens=10, failed=0, label="endpoint"):
    http = f'sglang:http_responses_total method="POST",{label}="%s",status_code="%s"'
    return {
        http % ("/v1/completions", 200): 10 - failed,
        http % ("/v1/completions", 503): failed,
        http % ("/v1/tokenize", 200): 100,
        **({"sglang:num_requests_total ": answers} if answers else {}),
        **(histogram("sglang:time_to_first_token_seconds", 0.1, first_tokens) if first_tokens else {}),
    }


REVISIONS = {
    "VLLM-good": vllm(),
    **{
        f"VLLM-{status}{path}": vllm(path, status=status, bad=0.5)
        for path in HANDLERS
        for status in ("4xx", "5xx")
    },
    "VLLM-choices": vllm(prompts=1, n=8, status="5xx", bad=0.5),
    "VLLM-broken": vllm(broken=0.5),
    "VLLM-errors": vllm(errors=0.5),
    "VLLM-idle": dict.fromkeys(vllm(), 0),
    "VLLM-rare": {name: rate / 600 for name, rate in vllm().items()},
    "VLLM-plain": decoding(0.02, 1),
    "VLLM-drafting": decoding(0.045, 3),
    "VLLM-older": decoding(0.045, 3, "time_per_output_token"),
    "VLLM-lost": decoding(0.045, 1),
    "VLLM-short": decoding(0.02, 1, answer=2),
    "VLLM-single": decoding(0.02, 1, answer=1),
    "SGLANG-good": sglang(),
    "SGLANG-batches": sglang(answers=320, first_tokens=320),
    "SGLANG-failing": sglang(failed=0.5),
    "SGLANG-relabelled": sglang(failed=0.5, label='endpoint="http",exported_endpoint'),
    "SGLANG-full": sglang(answers=9, first_tokens=9),
    "SGLANG-untransferred": sglang(first_tokens=9),
    "SGLANG-rejecting": sglang(answers=0, first_tokens=0),
    "SGLANG-split": sglang(),
}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    pods = [(revision, "decode", rates) for revision, rates in REVISIONS.items()]
    pods.append(("SGLANG-split", "prefill", sglang(first_tokens=0)))
    history = {}
    for revision, pod, rates in pods:
        for series, rate in rates.items():
            name, labels = series.split(" ")
            labels = f'namespace="serving",pod="{pod}",gitops_rollout_io_revision="{revision}",{labels}'
            # The requests stop after ten minutes.
            samples = [(START + second, rate * min(600, second)) for second in range(0, 721, 30)]
            history[f"{name}{{{labels.rstrip(',')}}}"] = samples
    with serve(tmp_path_factory.mktemp("units"), history) as url:
        yield PrometheusClient(MetricsSettings(url=url), 20)


def subject(revision, stable=None):
    engine = Engine(revision.split("-")[0])
    pods = (
        Exporter(pod, engine, prefill=pod == "prefill", revision=revision) for pod in ("prefill", "decode")
    )
    return QuerySubject("serving", "chat", revision, exporters=tuple(pods), stable=stable and subject(stable))


def judge(server, check, revision, stable=None):
    revisions = subject(revision, stable or f"{revision.split('-')[0]}-good")
    soak = Soak(revisions, (), 540, START, START, START + 600, weight=10)
    return evaluate_check(parse_check(check), soak, server.at)


def value(server, query):
    (series,) = server.at(query, [after_noon(10)])
    return series.samples[0][1]


def compare(server, preset, words, *revisions):
    """Run the reviewer's query whose description has the words."""
    sides = (Side(find_metric_source(subject(revision), preset), "[5m]") for revision in revisions)
    (query,) = (query for text, query in comparison_queries(preset, 1.5, 0.01, *sides) if words in text)
    return value(server, query)


@pytest.mark.parametrize(
    "revision",
    [
        *(f"VLLM-5xx{path}" for path in HANDLERS),
        "VLLM-choices",
        "VLLM-errors",
        "SGLANG-failing",
        "SGLANG-relabelled",
    ],
)
def test_failures_are_a_share_of_the_inference_requests(server, revision):
    finding = judge(server, "errors", revision)
    assert (finding.answer, "failed requests 5% " in finding.description) == ("no", True), finding
    assert value(server, build_check_query(parse_check("errors"), subject(revision), 300)) == pytest.approx(
        0.05
    )


@pytest.mark.parametrize("path", HANDLERS)
def test_refusals_are_a_share_of_the_inference_requests(server, path):
    finding = judge(server, "errors", f"VLLM-4xx{path}")
    assert (finding.answer, "(4xx) 5.0% " in finding.description) == ("no", True), finding
    assert compare(server, Preset.ERRORS, "refused", f"VLLM-4xx{path}", "VLLM-good") == pytest.approx(0.05)


@pytest.mark.parametrize(
    ("revision", "words"),
    [
        ("VLLM-broken", "unfinished requests 5."),
        ("SGLANG-full", "rejected streams 10.0%"),
        ("SGLANG-untransferred", "rejected streams 10.0%"),
        ("SGLANG-rejecting", "rejected streams 100.0%"),
    ],
)
def test_status_200_without_an_answer_fails(server, revision, words):
    finding = judge(server, "errors", revision)
    assert (finding.answer, words in finding.description) == ("no", True), finding


def test_reviewer_sees_rejected_streams(server):
    assert compare(server, Preset.ERRORS, "rejected", "SGLANG-full", "SGLANG-good") == pytest.approx(0.1)


def test_prefill_pods_owe_no_first_token(server):
    finding = judge(server, "errors", "SGLANG-split")
    assert (finding.answer, "rejected" in finding.description) == ("yes", False), finding


@pytest.mark.parametrize("revision", ["VLLM-good", "SGLANG-batches"])
@pytest.mark.parametrize("check", ["errors", "ttft", "{preset: ttft, maxRatio: 1.5}"])
def test_batch_is_one_request_of_the_sample(server, check, revision):
    finding = judge(server, check, revision)
    assert (finding.answer, " 4800 requests in 8m" in finding.description) == ("yes", True), finding


@pytest.mark.parametrize("revision", ["VLLM-good", "SGLANG-batches"])
def test_endings_of_a_batch_count_once(server, revision):
    source = find_metric_source(subject(revision), Preset.ANSWERS)
    counts = read_counts(server.at, source, COUNTERS[Preset.ANSWERS, source.engine], TimeGrid(START, 60, 2))
    assert counts.total == [600, 600]


def test_cancelled_batch_does_not_count_as_many_requests():
    ended = [5, 68, 0, 5, 0, 0]
    by_role = {
        "accepted": [5, 5, 1, 5, 1, 1],
        "requests": [5, 68, 64, 5, 1, 1],
        "answers": ended,
        "finished": ended,
        "running": [0] * 6,
    }
    counts = convert_units(Counts([True] * 6, by_role, {}), Engine.VLLM, counts_failures=True)
    assert counts.unfinished == [0, 0, 1, 0, 1, 1]


def test_few_batches_neither_pass_a_check_nor_prove_a_silence(server):
    assert judge(server, "truncated", "VLLM-rare").answer == "unknown"
    assert judge(server, "errors", "VLLM-idle", "VLLM-rare").answer == "unknown"
    assert judge(server, "errors", "VLLM-idle", "VLLM-good").answer == "no"


@pytest.mark.parametrize(("revision", "answer"), [("VLLM-good", "yes"), ("VLLM-rare", "unknown")])
def test_pause_between_batches_does_not_end_a_drain(server, revision, answer):
    now = after_noon(12)
    selectors = engine_counter_selectors(subject(revision), {})
    counters = [series for selector in selectors for series in server.samples(f"{selector}[12m]", now)]
    assert check_arrivals_stopped(counters, after_noon(10), now, 600).answer == answer


@pytest.mark.parametrize(
    ("revision", "stable", "ratio"),
    [
        ("VLLM-drafting", "VLLM-plain", 0.75),
        ("VLLM-plain", "VLLM-drafting", 4 / 3),
        ("VLLM-drafting", "VLLM-older", 1),
        ("VLLM-short", "VLLM-plain", 1),
        ("VLLM-lost", "VLLM-drafting", 3),
        ("VLLM-lost", "VLLM-older", 3),
    ],
)
def test_itl_compares_the_time_per_token(server, revision, stable, ratio):
    finding = judge(server, "{preset: itl, maxRatio: 1.5}", revision, stable)
    assert finding.answer == ("yes" if ratio < 1.5 else "no"), finding
    assert compare(server, Preset.ITL, "mean", revision, stable) == pytest.approx(ratio)
    assert 0 < compare(server, Preset.ITL, "p95", revision, stable) <= ratio


@pytest.mark.parametrize(
    ("revision", "p95", "answer"), [("VLLM-drafting", 0.01625, "yes"), ("VLLM-lost", 0.04875, "no")]
)
def test_itl_limits_and_shows_the_time_per_token(server, revision, p95, answer):
    text = "{preset: itl, max: 20ms}"
    assert judge(server, text, revision).answer == answer
    run = CheckRun(subject(revision), ((START, parse_check(text)),), 600, START, None)
    (plot,) = measure_check(run, START + 600, server.at)
    assert plot.points[-1].candidate == pytest.approx(p95)
    assert value(server, build_check_query(run.check, run.subject, 300)) == pytest.approx(p95)


@pytest.mark.parametrize("revision", ["VLLM-single", "VLLM-good"])
def test_itl_has_nothing_to_compare_without_a_second_token(server, revision):
    finding = judge(server, "{preset: itl, maxRatio: 1.5}", revision, revision)
    assert (finding.answer, "no second token" in finding.description) == ("yes", True), finding
