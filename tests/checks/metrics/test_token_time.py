"""`itl` on llama.cpp's counters, in a real Prometheus."""

import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.metrics.pod_selectors import QuerySubject
from gitops_rollout.api.policy.checks import why_unmeasurable
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.check_series import CheckRun, measure_check
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.checks.metrics.starvation import has_timed_out
from gitops_rollout.planner.state.metric_window import Soak
from tests.bench.checks import parse_check
from tests.checks.metrics.support.engine_series import START
from tests.servers.prometheus import serve

RATIO = "{preset: itl, maxRatio: 1.5, lowTraffic: Pass}"
USUAL = (10, 0.05, 1)
CASES = {  # tokens a second, seconds per token and tokens per step: of stable, then of the candidate
    "equal": (USUAL, USUAL),
    "slow": (USUAL, (10, 0.1, 1)),
    "slow-and-queued": (USUAL, (10, 0.2, 4)),
    "loaded": (USUAL, (30, 0.1, 3)),
    "hung": (USUAL, (0, 0, 1)),
    "idle": ((0, 0, 1), (0, 0, 1)),
    "unscraped": (USUAL, None),
}


@pytest.fixture(scope="module")
def query(tmp_path_factory):
    history = {}
    for case, sides in CASES.items():
        for revision, side in zip(("old", "new"), sides, strict=True):
            tokens, seconds, batch = side or USUAL
            rates = {
                "tokens_predicted": tokens,
                "tokens_predicted_seconds": tokens * seconds,
                "n_decode": tokens / batch,
            }
            labels = f'namespace="{case}",pod="{revision}",gitops_rollout_io_revision="{revision}"'
            for name, rate in rates.items() if side else ():
                samples = [(START + second, float(rate * second)) for second in range(0, 5400, 15)]
                history[f"llamacpp:{name}_total{{{labels}}}"] = samples
    with serve(tmp_path_factory.mktemp("tokens"), history) as url:
        client = PrometheusClient(MetricsSettings(url=url), 20)
        yield client.at
        client.close()


def soak_of(case, check, minutes, old=Engine.LLAMACPP, new=Engine.LLAMACPP):
    subject = QuerySubject(case, "chat", "new", new, stable=QuerySubject(case, "chat", "old", old))
    ready = START + 600
    return Soak(
        subject, (check,), 600, ready, ready, ready + 60 * minutes, stable_serves=True, has_probe=True
    )


@pytest.mark.parametrize(
    ("case", "text", "minutes", "answer", "words"),
    [
        ("equal", RATIO, 5, "unknown", "the soak has not ended"),
        ("equal", RATIO, 10, "yes", "mean time per token 0.05 s (stable 0.05 s, limit 0.075 s at this load)"),
        ("equal", "{preset: itl, max: 40ms}", 5, "no", "0.05 s (limit 0.04 s)"),
        ("slow", RATIO, 5, "no", "mean time per token 0.1 s"),
        ("slow", "itl", 10, "yes", "limit 0.2 s"),
        ("slow-and-queued", RATIO, 10, "no", "limit 0.075 s"),
        ("loaded", RATIO, 10, "yes", "limit 0.225 s at this load"),
        ("hung", RATIO, 40, "unknown", "has generated no token, unlike stable"),
        ("idle", RATIO, 10, "unknown", "low traffic"),
        ("idle", RATIO, 30, "yes", "low traffic"),
        ("idle", "itl", 30, "unknown", "write lowTraffic: Pass"),
        ("unscraped", RATIO, 30, "unknown", "no data: llamacpp:tokens_predicted_total is missing"),
    ],
)
def test_verdict(query, case, text, minutes, *, answer, words):
    check = parse_check(text)
    finding = evaluate_check(check, soak_of(case, check, minutes), query)
    assert (finding.answer.name.lower(), words in finding.description) == (answer, True), finding


@pytest.mark.parametrize(("case", "expected"), [("hung", True), ("unscraped", True), ("idle", False)])
def test_check_times_out_only_while_stable_generates(query, case, expected):
    check = parse_check(RATIO)
    assert has_timed_out(check, soak_of(case, check, 45), 1800, query) is expected


@pytest.mark.parametrize("other", [Engine.VLLM, Engine.OLLAMA, None])
def test_stable_with_another_engine_is_not_compared(query, other):
    check = parse_check(RATIO)
    soak = soak_of("slow", check, 10, old=other)
    assert "not compared" in evaluate_check(check, soak, query).description
    assert measure_check(CheckRun(soak.subject, ((START, check),), 600, START, None), soak.now, query)


def test_chart_has_both_means(query):
    check = parse_check(RATIO)
    soak = soak_of("slow", check, 10)
    (plot,) = measure_check(CheckRun(soak.subject, ((START, check),), 600, START, None), soak.now, query)
    assert (plot.points[-1].candidate, plot.points[-1].stable) == pytest.approx((0.1, 0.05))


@pytest.mark.parametrize(
    ("engine", "text", "words"),
    [
        (Engine.LLAMACPP, "errors", "engine LLAMACPP has no metric for errors"),
        (Engine.LLAMACPP, "{preset: itl, minRequests: 5}", "llama.cpp counts no requests"),
        (Engine.LLAMACPP, "{name: own, query: up, max: 1, minRequests: 5}", "llama.cpp counts no requests"),
        (Engine.OLLAMA, "itl", "Ollama exports no metrics"),
    ],
)
def test_check_that_an_engine_cannot_answer_is_explained(engine, text, words):
    assert words in why_unmeasurable(parse_check(text), QuerySubject("a", "chat", "new", engine))


def test_no_data_names_the_metric(query):
    for text, metric in (
        ("ttft", "vllm:time_to_first_token_seconds_bucket"),
        ("errors", "vllm:request_success_total or http_requests_total"),
        ('{name: own, query: "sum(my_queue{pods})", max: 1}', "my_queue"),
    ):
        check = parse_check(text)
        finding = evaluate_check(check, soak_of("equal", check, 20, new=Engine.VLLM), query)
        assert (finding.missing_metric, metric in finding.description) == (metric, True), finding
