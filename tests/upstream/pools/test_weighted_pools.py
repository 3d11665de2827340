"""A team with a pool and a picker from upstream's chart rolls out and aborts under constant requests."""

import json
import re
from collections import Counter
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest
import requests
import yaml

from tests import gitrepo
from tests.cli.shell import create_team, run
from tests.cluster.support.stage import Stage
from tests.journeys.cases import MODEL_SERVING
from tests.servers import crds
from tests.servers.api_server import serve, wait_until
from tests.servers.load_generator import Requests, background_loop, sending_requests
from tests.upstream.engines import Engines
from tests.upstream.kthena import RealController
from tests.upstream.kubelet import Kubelet, running
from tests.upstream.pod_process import path_from, require_isolation
from tests.upstream.pools.installation import (
    NAMESPACE,
    ModelServings,
    PickersAndEngines,
    kubectl,
    render_chart,
    serve_gateway,
)
from tests.written_policies import write_out

WORKLOAD = (MODEL_SERVING % (4, "ServingGroupRollingUpdate", 1)).replace(
    "entryTemplate:\n", "entryTemplate:\n        metadata: {labels: {app: chat}}\n"
)
ROUTE = """\
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: chat, namespace: serving}
spec:
  parentRefs: [{name: edge, namespace: default}]
  rules:
  - backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: chat}]
"""
STEPS = [
    {"name": "canary", "replicas": 1, "traffic": {"header": True}},
    # At this weight stable keeps all its pods. agentgateway fails a request whose pod is deleted just after
    # the picker has chosen it, as in any scale-down.
    {"name": "fifth", "replicas": "50%", "traffic": {"header": True, "weight": 20}},
    {"name": "all", "replicas": "100%"},
]
PROMPT = {"model": "chat", "prompt": "Hello"}
FIRST, SECOND, THIRD = (f"vllm:1.0.{patch}" for patch in range(3))
# agentgateway 1.1 opens a connection to the picker for each request. By default it keeps them for 90 seconds,
# which uses up the open files of the process that forwards them.
PROXY_CONFIG = {"backend": {"poolIdleTimeout": "1s"}}
UNKNOWN_POD = "no healthy backends"
MAX_EARLY_PICKS = 3
"""The race lasts milliseconds, so more refusals for one pod have another cause."""
LOGGED_REQUEST = re.compile(r'status=(\d+) .*selected_endpoint=([\d.]+):\d+(?: error="(.*?)")?')


@dataclass
class Serving:
    stage: Stage
    kubelet: Kubelet
    load: Requests
    gateway_log: Path
    excused: int = 0

    def failures(self):
        """Return the failed requests, except for the early picks."""
        early_picks, failure = self.count_early_picks(), f"503 {UNKNOWN_POD}"
        while self.excused < early_picks and failure in self.load.failed:
            self.load.failed.remove(failure)
            self.excused += 1
        return self.load.failed

    def count_early_picks(self):
        """Count the requests for a new pod that the picker knew just before the gateway, as in any scale-up.

        A revision's first answer comes before them, so a pool that gets traffic too early is not excused.
        """
        images = {pod.address: pod.image for pod in self.kubelet.started}
        serving, refused = set(), Counter()
        for status, address, error in LOGGED_REQUEST.findall(self.gateway_log.read_text()):
            is_added = address not in serving and images[address] in {images[other] for other in serving}
            if status == "200":
                serving.add(address)
            elif error == UNKNOWN_POD and is_added:
                refused[address] += 1
        return sum(min(count, MAX_EARLY_PICKS) for address, count in refused.items() if address in serving)

    def answers(self):
        """Count the images that answer requests with the canary header, and those that answer the rest."""
        counts = {True: Counter(), False: Counter()}
        answers = self.load.next(300)
        assert self.failures() == []
        for (has_header, body), count in answers.items():
            if body != UNKNOWN_POD:
                counts[has_header][json.loads(body)["choices"][0]["text"]] += count
        return counts[True], counts[False]

    def pickers(self):
        return [
            pod for pod in self.kubelet.pods.values() if pod.name.startswith("chat-r") and "-epp-" in pod.name
        ]

    def run_passes(self, count):
        for _ in range(count):
            self.stage.turn()


@pytest.fixture
def serving(tmp_path, monkeypatch):
    # With FailOpen, requests would succeed without a picker.
    values = ("inferencePool.modelServers.matchLabels.app=chat", "inferenceExtension.failureMode=FailClose")
    pool = render_chart("chat", path_from("ENDPOINT_PICKER_CHART"), NAMESPACE, *values)
    assert "FailClose" in pool
    require_isolation()
    files = {"chat.yaml": WORKLOAD, "pool.yaml": pool, "route.yaml": ROUTE}
    team, kubeconfig = create_team(tmp_path), tmp_path / "kubeconfig"
    team.commit(files)
    with ExitStack() as stack:
        server, loop = stack.enter_context(serve(tmp_path)), stack.enter_context(background_loop())
        kubeconfig.write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
        crds.install_crds(server, crds.KTHENA, crds.ROUTES[-1])
        server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        server.ask("POST", "/api/v1/nodes", {"metadata": {"name": "node"}})
        port = stack.enter_context(serve_gateway(server, kubeconfig, tmp_path, **PROXY_CONFIG))
        stack.enter_context(server.collecting(tmp_path, "deployment", "replicaset", "endpointslice"))
        kubectl(kubeconfig, "apply", "--server-side", "-f", "-", manifests="\n---\n".join(files.values()))
        runtime = PickersAndEngines(server, tmp_path, Engines(loop))
        kubelet = stack.enter_context(running(Kubelet(server, NAMESPACE, runtime, shutdown_seconds=2)))
        controllers = [ModelServings(server), RealController(server, NAMESPACE, kubelet)]
        for controller in controllers:
            controller.tick()
        load = Requests(f"http://127.0.0.1:{port}/v1/completions", "chat", {"x-canary": "true"}, body=PROMPT)
        wait_until(lambda: requests.post(load.url, json=PROMPT, timeout=60).ok)
        stack.enter_context(sending_requests(load, loop))

        team.commit({"policy.yaml": propose_policy(team, kubeconfig, monkeypatch)})
        pipeline = {
            "source": {"url": str(team.source)},
            "output": {"url": str(team.output)},
            "kthena": "v1.1",
            "cluster": {"context": "test", "kubeconfig": str(kubeconfig), "namespace": NAMESPACE},
            "apply": True,
        }
        settings = {"cache": str(tmp_path / "cache"), "timeout": "60s", "pipelines": [pipeline]}
        stage = Stage(team, server, NAMESPACE, settings, controllers, pace=120)
        stage.once()
        adopted = stage.typed("adopt", "--take")
        assert adopted.code == 0, adopted.out + adopted.err
        stage.until("Stable")
        yield Serving(stage, kubelet, load, tmp_path / path_from("AGENTGATEWAY_PROXY").name / "log")


def propose_policy(team, kubeconfig, monkeypatch):
    """Return the policy that `init` derives, with a header step and without the checks."""
    checkout = team.folder / "init"
    gitrepo.git(team.folder, "clone", "--quiet", str(team.source), str(checkout))
    monkeypatch.chdir(checkout)
    result = run("init", "--kubeconfig", kubeconfig, "--context", "test", "-o", "json")
    assert result.code == 0, result.out + result.err
    (workload,) = result.json["proposal"]["workloads"]
    policy = yaml.safe_load(write_out(workload, gate="Merge"))
    spec = {name: value for name, value in policy["spec"].items() if name not in ("checks", "proof", "soak")}
    return yaml.safe_dump({**policy, "spec": {**spec, "steps": STEPS}})


@pytest.mark.timeout(1800)
def test_no_request_fails_in_a_canary_and_an_abort(serving, record_property):
    stage = serving.stage
    stage.change(FIRST, SECOND)
    stage.until("WaitingForGate", merges=1)
    assert [set(images) for images in serving.answers()] == [{SECOND}, {FIRST}]
    stage.until("WaitingForGate", merges=1)
    with_header, without = serving.answers()
    assert set(with_header) == {SECOND}
    assert 0.1 < without[SECOND] / without.total() < 0.3
    stage.until("Stable")
    serving.run_passes(10)
    assert [set(images) for images in serving.answers()] == [{SECOND}, {SECOND}]
    (stable_picker,) = serving.pickers()

    stage.change(SECOND, THIRD)
    stage.until("WaitingForGate", merges=2)
    assert [set(images) for images in serving.answers()] == [{THIRD}, {SECOND, THIRD}]
    stage.run_command("abort")
    stage.until("Aborted")
    serving.run_passes(10)
    assert [set(images) for images in serving.answers()] == [{SECOND}, {SECOND}]
    assert serving.pickers() == [stable_picker]
    assert serving.failures() == []
    record_property("explored", f"{len(serving.load.answers)} requests, {serving.excused} early picks")


@pytest.mark.timeout(1800)
def test_traffic_returns_to_stable_when_the_candidates_picker_stops(serving):
    stage, (stable_picker,) = serving.stage, serving.pickers()
    stage.change(FIRST, SECOND)
    stage.until("WaitingForGate", merges=2)
    assert serving.failures() == []
    (picker,) = [pod for pod in serving.pickers() if pod is not stable_picker]
    serving.kubelet.never_ready.add(picker.name)
    picker.containers.close()
    wait_until(lambda: serving.load.failed)
    serving.run_passes(4)
    serving.load.failed.clear()
    assert [set(images) for images in serving.answers()] == [{FIRST}, {FIRST}]
