"""`init` and `doctor` on engines other than vLLM, and on one that a ModelServer only declares."""

import json
import time

import pytest
import requests

from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.metrics.presets import REQUEST_COUNTERS, TOKEN_TIME
from gitops_rollout.checks.metrics.in_flight_query import IN_FLIGHT_GAUGES
from tests.cli.shell import create_team, run
from tests.reconcile.support import specs
from tests.servers import llama, prometheus
from tests.servers.ports import reserve_port
from tests.setup.proposals import propose
from tests.setup.specs import MODEL_ROUTE, MODEL_SERVER, serving


@pytest.mark.parametrize(
    ("image", "command", "engine"),
    [
        ("ghcr.io/ggml-org/llama.cpp:server", "-m /models/vllm-export.gguf", Engine.LLAMACPP),
        ("registry/vllm/tools:1", "/app/llama-server --alias vllm", Engine.LLAMACPP),
        ("tools:1", "sh -ec A=1 exec llama-server", Engine.LLAMACPP),
        ("ollama/ollama:0.24", "", Engine.OLLAMA),
        ("tools:1", "bash -c sleep 1; OLLAMA_HOST=0.0.0.0 /bin/ollama serve & wait", Engine.OLLAMA),
        ("vllm/vllm-openai:1", "--served-model-name llama-server --model /ollama", Engine.VLLM),
        ("vllm/vllm-openai:1", "/models/llama-server-7b", Engine.VLLM),
        ("llama-server:1", "python3 -m sglang.launch_server", Engine.SGLANG),
        ("biollama:1", "", None),
        ("llama-cpp-python:1", "python -m llama_cpp.server", None),
    ],
)
def test_engine_is_recognised_in_any_pod(image, command, engine):
    assert infer_engine({"containers": [{"image": image, "args": command.split()}]}) is engine


def test_helpers_of_a_server_do_not_decide_its_engine():
    sidecar = {"image": "runtime:1", "args": ["--engine", "vllm"]}
    assert infer_engine({"containers": [{"image": "ollama:1"}, sidecar]}) is Engine.OLLAMA
    download = {"image": "ollama:1", "command": ["ollama", "pull"]}
    assert infer_engine({"initContainers": [download], "containers": [{"image": "vllm:1"}]}) is Engine.VLLM


def propose_for(user, image, args=(), options=(), namespace="serving"):
    """Propose a policy for a workload whose ModelServer declares vLLM."""
    spec = serving(image=image) + f"            args: {json.dumps(args)}\n"
    manifests = (
        text.replace("namespace: serving", f"namespace: {namespace}")
        for text in (spec, MODEL_SERVER, MODEL_ROUTE)
    )
    workload = propose(user, *manifests, options=options)
    checks = user.policy(workload).get("checks", ())
    return {check["preset"]: check.get("engine") for check in checks}, " ".join(workload["notes"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("image", "args", "checks", "words"),
    [
        ("mine:1", [], dict.fromkeys(("errors", "ttft", "itl", "answers"), "VLLM"), "vLLM is only assumed"),
        ("llama.cpp:server", ["--metrics"], {"itl": None}, ""),
        ("llama.cpp:server", [], {}, "only with --metrics"),
        ("llama.cpp:server", ["--metrics", "--models-dir", "/m"], {}, "as a router"),
        ("ollama:1", [], {}, "Ollama exports no metrics"),
        ("ollama:1", [], {}, "{httpGet: {path: /, port: PORT}}"),
        ("text-generation-inference:3", [], {}, "it runs Text Generation Inference"),
    ],
)
def test_declared_engine_counts_least(user, with_metrics, image, args, *, checks, words):
    proposed, notes = propose_for(user, image, args, with_metrics)
    assert (proposed, words in notes) == (checks, True), notes


@pytest.fixture(scope="module")
def url(tmp_path_factory):
    """A Prometheus in which each namespace has one metric."""
    metrics = {"llama": "llamacpp:requests_processing", "vllm": "vllm:num_requests_running", "bare": "up"}
    history = {
        f'{name}{{namespace="{namespace}",pod="r0123456789-chat-0-decode-0-0"}}': [(time.time(), 1.0)]
        for namespace, name in metrics.items()
    }
    with prometheus.serve(tmp_path_factory.mktemp("engines"), history) as url:
        yield url


@pytest.mark.real
@pytest.mark.parametrize(
    ("image", "namespace", "itl", "words"),
    [
        ("mine:1", "llama", "LLAMACPP", "has the metrics of llama.cpp"),
        ("mine:1", "vllm", "VLLM", "has the metrics of vLLM"),
        ("mine:1", "bare", "absent", "Prometheus has no such metrics for its pods"),
        ("mine:1", "not-running", "VLLM", "only assumed"),
        ("vllm:1", "bare", None, "has no metrics of vLLM for its pods yet"),
    ],
)
def test_prometheus_confirms_or_refutes_the_engine(url, user, image, namespace, *, itl, words):
    proposed, notes = propose_for(user, image, options=("--prometheus", url), namespace=namespace)
    assert (proposed.get("itl", "absent"), words in notes) == (itl, True), notes


@pytest.mark.real
def test_presets_and_doctor_know_the_metrics_of_the_real_llama_cpp(tmp_path):
    model = llama.write_model(tmp_path / "tiny.gguf")
    with (
        reserve_port() as port,
        llama.serve(model, "127.0.0.1", port, "--metrics"),
        requests.Session() as session,
    ):
        session.trust_env = False
        body = {"prompt": "one", "max_tokens": 200}
        assert session.post(f"http://127.0.0.1:{port}/v1/completions", json=body, timeout=60).ok
        lines = session.get(f"http://127.0.0.1:{port}/metrics", timeout=10).text.splitlines()
    values = {line.split()[0]: float(line.split()[1]) for line in lines if not line.startswith("#")}
    counters = (*TOKEN_TIME[Engine.LLAMACPP].values(), *REQUEST_COUNTERS[Engine.LLAMACPP])
    assert all(values[counter.names[0]] > 0 for counter in counters)
    assert [values[name] for name in IN_FLIGHT_GAUGES[Engine.LLAMACPP]] == [0, 0]

    team = create_team(tmp_path)
    checks = "{checks: [{preset: ttft, engine: VLLM}, {preset: itl, engine: VLLM}, {name: own, preset: itl}]}"
    files = {f"{name}.yaml": specs.serving(name, f"{name}:1", policy="p") for name in ("llama-cpp", "ollama")}
    team.commit({"p.yaml": specs.policy("p", checks), **files})
    team.settle()
    labels = 'namespace="serving",pod="llama-cpp-0-decode-0-0"'
    history = {
        f"{name}{{{labels}}}": [(time.time() - 90 + 30 * count, value * count) for count in range(3)]
        for name, value in values.items()
        if value < 1e9
    }
    with prometheus.serve(tmp_path, history) as url:
        places = {"source": str(team.source), "output": str(team.output), "metrics": url}
        pipeline = {"kthena": "v1.1", **{name: {"url": place} for name, place in places.items()}}
        settings = tmp_path / "settings.yaml"
        settings.write_text(json.dumps({"cache": str(tmp_path / "cache"), "pipelines": [pipeline]}))
        rows = {row["check"]: str(row) for row in run("doctor", "-c", settings, "-o", "json").json["checks"]}
    for name, words in (
        ("own: ms/llama-cpp", "its query returns"),
        ("itl: ms/llama-cpp", "these pods export the metrics of llama.cpp; write engine: LLAMACPP"),
        ("ttft: ms/llama-cpp", "these pods export the metrics of llama.cpp; remove the check"),
        ("ttft: ms/ollama", "the image or command of these pods names Ollama"),
        ("own: ms/ollama", "Ollama exports no metrics"),
    ):
        assert words in rows[f"check {name} -n serving"]
