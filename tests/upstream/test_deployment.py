"""Real llama.cpp with real weights, as a running Deployment that is adopted behind its own Service.

The Deployment controller and kube-proxy are real. The kubelet is a stand-in that starts llama.cpp.
"""

import threading
import time
from collections import Counter
from contextlib import ExitStack, contextmanager

import pytest
import requests
import yaml

from gitops_rollout.reconcile.report.workload_status import status_of
from tests.cli.shell import run
from tests.cluster.support.service_route import commit_objects, new_stage
from tests.servers import llama
from tests.servers.api_server import serve, wait_until
from tests.servers.crds import PLURALS
from tests.upstream.kube_proxy import serve_kube_proxy
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.pod_process import path_from, require_isolation

weights = pytest.importorskip("tests.servers.real_weights")

FIRST, GOOD, DAMAGED, ABORTED = "first.gguf", "good.gguf", "damaged.gguf", "aborted.gguf"
PORT = 8080
DEPLOYMENT = f"""\
apiVersion: apps/v1
kind: Deployment
metadata: {{name: chat, namespace: serving}}
spec:
  replicas: 1
  selector: {{matchLabels: {{app: chat}}}}
  template:
    metadata: {{labels: {{app: chat}}}}
    spec:
      containers:
      - name: server
        image: ghcr.io/ggml-org/llama.cpp:server
        args: [--model, /models/{FIRST}, --alias, chat, --ctx-size, "2048"]
        ports: [{{containerPort: {PORT}}}]
        readinessProbe: {{httpGet: {{path: /health, port: {PORT}}}}}
        lifecycle: {{preStop: {{sleep: {{seconds: 10}}}}}}
"""
SERVICE = f"""\
apiVersion: v1
kind: Service
metadata: {{name: chat, namespace: serving}}
spec: {{selector: {{app: chat}}, ports: [{{port: 80, targetPort: {PORT}}}]}}
"""


def model_of(pod):
    return pod["spec"]["containers"][0]["args"][1].rpartition("/")[2]


@pytest.fixture
def models(tmp_path):
    """The model must be in Hugging Face's cache, because the test has no network."""
    path_from("KUBE_PROXY")
    require_isolation()
    for name, damaged in ((FIRST, ""), (DAMAGED, "ffn_down")):
        full = weights.write_model(weights.CHAT, tmp_path / "full.gguf", damaged)
        weights.quantise(full, tmp_path / name, "Q8_0")
        full.unlink()
    # Another quantisation would not be a good revision everywhere: some CPUs run Q4_K_M much more slowly.
    for name in (GOOD, ABORTED):
        (tmp_path / name).symlink_to(FIRST)
    yield tmp_path
    for file in tmp_path.glob("*.gguf"):
        file.unlink()


class Controllers:
    """A tick waits until the Deployments and their pods are at rest."""

    def __init__(self, stage, kubelet):
        self.stage, self.kubelet = stage, kubelet

    def list(self, api, plural):
        return self.stage.server.ask("GET", f"{api}/namespaces/{self.stage.namespace}/{plural}").body["items"]

    def tick(self):
        def read_versions():
            objects = (*self.list("/apis/apps/v1", "deployments"), *self.list("/api/v1", "pods"))
            return [value["metadata"]["resourceVersion"] for value in objects]

        def is_at_rest():
            before = read_versions()
            time.sleep(1.5)
            return before == read_versions() and not self.kubelet.is_busy

        wait_until(is_at_rest)

    def pods(self):
        """Map the UID of each pod to its model's file."""
        return {pod["metadata"]["uid"]: model_of(pod) for pod in self.list("/api/v1", "pods")}


@pytest.fixture
def cluster(models, tmp_path_factory):
    def run_llama(pod, address):
        return llama.serve(models / model_of(pod), address, PORT, *pod["spec"]["containers"][0]["args"][2:])

    folder = tmp_path_factory.mktemp("deployment")
    with ExitStack() as stack:
        server = stack.enter_context(serve(folder))
        stack.enter_context(server.collecting(folder, "deployment", "replicaset", "endpointslice"))
        stack.enter_context(serve_kube_proxy(server, folder))
        stage = new_stage(server, folder, "Deployment")
        stage.has_real_pods = True
        kubelet = stack.enter_context(running(Kubelet(server, stage.namespace, run_llama)))
        stage.players = [Controllers(stage, kubelet)]
        yield stage.players[0]


@contextmanager
def asking(stage):
    """Ask the Service throughout the block, without retries. Yield the answers; fail if a request did."""
    url = f"http://{stage.live('Service', 'chat')['spec']['clusterIP']}/v1/chat/completions"
    question = {"role": "user", "content": "What is the capital of France?"}
    body = {"model": "chat", "messages": [question], "max_tokens": 10, "temperature": 0}
    answers, failures, stopped = [], [], threading.Event()

    def ask():
        try:
            response = requests.post(url, json=body, timeout=60)
            response.raise_for_status()
            answers.append(response.json()["choices"][0]["message"]["content"])
        except requests.RequestException as error:
            failures.append(f"after {stage.said[-1:]}: {error!r}")

    def keep_asking():
        while not stopped.wait(0.3):
            ask()

    wait_until(lambda: ask() or answers)
    failures.clear()  # kube-proxy was starting
    thread = threading.Thread(target=keep_asking)
    thread.start()
    try:
        yield answers
    finally:
        stopped.set()
        thread.join()
        print(f"\nanswers: {Counter(answers)}\nfailures: {failures}", *stage.said, sep="\n")
    assert not failures


def initialize(stage):
    """Use the settings and the policy that `init` writes. The stage's clock shortens the soaks."""
    team, settings = stage.team, stage.team.folder / "gitops-rollout.yaml"
    options = ["--context", "test", "--kubeconfig", team.folder / "kubeconfig", "--apply", "--policy"]
    result = run("init", team.source, team.output, "-c", settings, *options, "-o", "json")
    assert result.code == 0, result.err
    ((name, policy),) = result.json["proposal"]["files"].items()
    team.commit({name.removeprefix("specs/"): policy})
    stage.settings |= yaml.safe_load(settings.read_text(encoding="utf-8"))
    stage.server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "gitops-rollout"}})


def apply_export(stage, folder):
    result = stage.typed("export", str(folder), "-o", "json")
    assert result.code == 0, result.err
    assert sorted(exported["kind"] for exported in result.json["objects"]) == ["Deployment", "Service"]
    for exported in result.json["objects"]:
        value = yaml.safe_load((folder / exported["file"]).read_text(encoding="utf-8"))
        applied = stage.server.apply(value, PLURALS[value["kind"]], manager="kubectl")
        assert applied.status == 200, applied.message


@pytest.mark.derived
@pytest.mark.slow
@pytest.mark.timeout(1800)
def test_adopted_llama_cpp_loses_no_request(cluster, tmp_path):
    stage = cluster.stage
    commit_objects(stage, chat=DEPLOYMENT, service=SERVICE)
    stage.ran_before("chat.yaml", "service.yaml")
    wait_until(lambda: cluster.kubelet.pods)
    cluster.tick()
    original, address = cluster.pods(), stage.live("Service", "chat")["spec"]["clusterIP"]
    with asking(stage) as answers:
        initialize(stage)
        stage.once()
        assert stage.typed("adopt", "--take").code == 0
        stage.until("Stable")
        assert cluster.pods() == original

        # The adopted pod has no revision label, so this is the harder case for the Service's selector.
        stage.change(FIRST, DAMAGED)
        assert "probe" in status_of(stage.until("Failed")).message
        cluster.tick()
        assert original.items() <= cluster.pods().items()

        stage.change(DAMAGED, GOOD)
        stage.until("Stable")
        cluster.tick()
        promoted = cluster.pods()
        assert [*promoted.values()] == [GOOD]

        stage.change(GOOD, DAMAGED)
        assert "probe" in status_of(stage.until("Failed")).message

        stage.change(DAMAGED, ABORTED)
        stage.until("WaitingForGate", merges=1)
        assert sorted(cluster.pods().values()) == [ABORTED, GOOD]
        stage.run_command("abort")
        stage.until("Aborted")
        stage.change(ABORTED, GOOD)
        stage.until("Stable")
        cluster.tick()
        assert cluster.pods() == promoted

        apply_export(stage, tmp_path / "plain")
        cluster.tick()
        count = len(answers)
        wait_until(lambda: len(answers) > count + 5)
        assert cluster.pods() == promoted
    assert stage.live("Service", "chat")["spec"]["clusterIP"] == address
    assert [model_of(pod.manifest) for pod in cluster.kubelet.started] == [
        FIRST,
        DAMAGED,
        GOOD,
        DAMAGED,
        ABORTED,
    ]
    assert all("Paris" in answer for answer in answers)
