"""The benchmark's simulated engine answers the checks' queries as Prometheus does for real vLLM."""

import asyncio
import time
from collections import Counter
from copy import replace
from datetime import UTC, datetime
from random import Random

import aiohttp
import pytest

from gitops_rollout.api.metrics.engines import Engine
from gitops_rollout.api.policy.check_entries import CheckSpec
from gitops_rollout.api.settings.integrations import MetricsSettings
from gitops_rollout.checks.metrics.evaluate import evaluate_check
from gitops_rollout.checks.metrics.prometheus_client import PrometheusClient
from gitops_rollout.planner.state.metric_window import Soak
from gitops_rollout.source.derivation.checks import Checks
from tests.bench.checks import SUBJECT
from tests.bench.traffic.engine import Model, Pod, Speed
from tests.bench.traffic.requests import Request
from tests.bench.traffic.series import SCRAPE, Recorder
from tests.vllm import clients, monitoring
from tests.vllm.script import Script
from tests.vllm.servers import SPECULATION

pytestmark = pytest.mark.timeout(900)
REQUESTS = 3
TOKENS = 9
STEP = 0.3
RANDOM = Random(0)
SCRIPT = Script(step=STEP)
CUT_OFF = clients.chat(RANDOM, max_tokens=TOKENS)
SCENARIOS = {
    "stopped": (SCRIPT, clients.chat(RANDOM, stop=["where"], stream=True), Model()),  # the ninth token
    "cut-off": (SCRIPT, CUT_OFF, Model(token_limit=TOKENS)),
    "cancelled": (SCRIPT, clients.chat(RANDOM, leaves=True), Model()),
    "refused": (SCRIPT, clients.chat(RANDOM, temperature=-1), Model(refused=1)),
    "speculation": (
        replace(SCRIPT, flags=SPECULATION),
        CUT_OFF,
        Model(token_limit=TOKENS, tokens_per_step=4),
    ),
    "embeddings": (replace(SCRIPT, model="embedding"), clients.embeddings(RANDOM, 0), Model(inputs=32)),
}
NOT_COMPARED = {"in_flight", "running", "pods", "sampled", "prompt_tokens", "cached_tokens", "latency_sum"}
"""These depend on the moment of a scrape, on the prompt, or on the machine's speed."""


async def send_requests(servers):
    async with aiohttp.ClientSession() as session:
        for _ in range(REQUESTS):
            await asyncio.gather(
                *(SCENARIOS[name][1].send(session, server.url) for name, server in servers.items())
            )


@pytest.fixture(scope="module")
def span(vllm, tmp_path_factory):
    """The times of the slices in which each scenario's server got its requests."""
    folder = tmp_path_factory.mktemp("contract")
    scripts = [script for script, _, _ in SCENARIOS.values()]
    with monitoring.serve(folder, "2s"), vllm.serve(*scripts) as started:
        servers = dict(zip(SCENARIOS, started, strict=True))
        pod = {"name": "chat-0", "labels": {"gitops-rollout.io/revision": SUBJECT.revision}}
        monitoring.scrape(folder, {server: {**pod, "namespace": name} for name, server in servers.items()})
        time.sleep(2 * SCRAPE)
        start = int(time.time()) // SCRAPE * SCRAPE
        asyncio.run(send_requests(servers))
        time.sleep(SCRAPE + 5)
        yield range(start, int(time.time()), SCRAPE)


def simulate(request, model, seconds):
    recorder = Recorder()
    pod = Pod(Speed(STEP, 0, 1e-6), recorder, seconds[0], model=model)
    for _ in range(REQUESTS):
        pod.accept(Request(seconds[0], 40, 1 if request.leaves else TOKENS, [], request.leaves))
    for second in seconds:
        pod.advance(second)
        recorder.scrape(second, [pod])
    return recorder


def list_queries(namespace):
    """Return the queries that the checks of `init` send about a busy candidate."""
    recorder = Recorder()
    pod = Pod(Speed(STEP, 0, 1e-6), recorder, 0)
    for second in range(900):
        pod.accept(Request(second, 40, TOKENS, []))
        if second % SCRAPE == 0:
            recorder.scrape(second, [pod])
    queries = set()

    def record(query, moments):
        if f"offset {SCRAPE}s" in query:
            queries.add(query)
        return recorder.answer(query, moments)

    for written in Checks(Engine.VLLM).to_json():
        check = CheckSpec.model_validate(written).resolve()
        evaluate_check(check, Soak(replace(SUBJECT, namespace=namespace), (check,), 600, 0, 0, 800), record)
    return sorted(query for query in queries if f'namespace="{namespace}"' in query)


def summarize(result):
    """Return the total of each counter and histogram, and the bucket edges."""
    totals = Counter()
    edges = set()
    for series in result:
        part = series.labels["part"]
        if (edge := series.labels.get("le")) and edge != "+Inf":
            edges.add(float(edge))
        elif part not in NOT_COMPARED:
            totals[part] += sum(value for _, value in series.samples)
    return dict(+totals), sorted(edges)


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_simulated_engine_counts_as_vllm_does(span, name):
    _, request, model = SCENARIOS[name]
    moments = [datetime.fromtimestamp(second, UTC) for second in span]
    recorder = simulate(request, model, span)
    client = PrometheusClient(MetricsSettings(url=monitoring.URL), 20)
    queries = list_queries(name)
    real = [summarize(client.at(query, moments)) for query in queries]
    assert any(totals for totals, _ in real)
    assert [summarize(recorder.answer(query, moments)) for query in queries] == real
