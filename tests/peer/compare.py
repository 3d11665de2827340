"""Give both tools the same revisions under the same traffic, and print what their users got.

docs/reference/performance.md has the results. The file name keeps this out of the other test targets.

- Cluster: the real API server, scheduler, controller-manager, Traefik and Prometheus. Each rollout has its
  own namespace and node. All run at once, which lengthens our passes.
- Workload: one Deployment of 4 replicas, with a readiness probe and a `preStop` sleep of 15 s. A stand-in
  kubelet runs examples/trial/engine.py, which answers in 0.22 s and has no queue or cache. GPUs exist only as
  a resource, and a model loads in 20 s.
- Traffic: 2 requests a second through an HTTPRoute, without retries. Prometheus scrapes every 15 s.
- Steps: 10, 50 and 100 % of the traffic, on 25, 75 and 100 % of the replicas. No duration is scaled down.
- gitops-rollout: policy.yaml only removes the merges and names the gateway, so the steps, checks and capacity
  are the defaults. It applies directly, at the default intervals.
- Argo Rollouts, with its Gateway API plugin v0.15.0: argo-rollout.yaml has `workloadRef`,
  `dynamicStableScale` and `progressDeadlineAbort`. The background analysis in argo-analysis.yaml has our
  limits: 1 % errors, and 1.5 times stable's mean time to the first token and per token. It runs every minute,
  without a warm-up, and has the `failureLimit: 3` of Argo Rollouts' manual. Without a spare GPU,
  argo-rollout-full.yaml has `maxSurge: 0` and no traffic routing, which would ignore that limit.

Minutes count from the commit, or from the edit of the Deployment. Bad answers count until a minute after the
verdict. `CASES="errors slow"`, `RUNS`, `PAUSES` and `RATE` change the cases, the repetitions,
Argo Rollouts' pauses and the requests a second. With empty `PAUSES`, only gitops-rollout runs.
"""

import json
import os
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException

import pytest

from tests.e2e.stack import report
from tests.peer.cluster import ProcessKubelet, start_cluster
from tests.peer.tools import GOOD, PROMOTED, REPLICAS, STOPPED, ArgoRollouts, GitopsRollout
from tests.upstream.pod_process import path_from

FLAGS = {
    "good": GOOD,
    "crash": "--mode=crash",
    "errors": "--mode=errors",
    "prompts": "--mode=errors, --error-word=Kindly",
    "slow": "--mode=slow",
    "garbage": "--mode=garbage",
    "full": GOOD,
    "flaky": "--mode=errors, --error-share=0.003",
    "quiet": GOOD,
    "idle": GOOD,
}
"""The flags of the new revision's engine in each case.

In `full`, the node has no spare GPU. In `prompts`, only users' requests fail.
"""
RATES = {"quiet": 1 / 60, "idle": 1e-6}
PAUSES = os.environ.get("PAUSES", "10m 6m").split()
"""Argo Rollouts runs with each. The second makes a good rollout about as long as ours."""

ACCEPTABLE = ("good", "full", "flaky", *RATES)
"""The cases that are within every limit."""
CASES = os.environ.get("CASES", "").split() or list(FLAGS)
RUNS = int(os.environ.get("RUNS") or 1)
REQUESTS_PER_SECOND = float(os.environ.get("RATE") or 2)
MARGIN_SECONDS = 60
"""How long requests are sent before the release, and after the verdict."""
_QUESTION = {"model": "chat", "messages": [{"role": "user", "content": "Kindly name the capital of France."}]}


@dataclass(frozen=True)
class Outcome:
    verdict: str
    minutes: float
    answers: Counter
    extra_gpus: int
    lines: int

    def __str__(self):
        bad = self.answers.total() - self.answers["good"]
        return (
            f"{self.verdict} after {self.minutes:.1f} minutes, {bad} bad answers {dict(self.answers)}, "
            f"{self.extra_gpus} extra GPUs, {self.lines} lines of configuration"
        )


@pytest.mark.timeout(3 * 3600)
def test_compare_with_argo_rollouts(tmp_path):
    argo = [path_from(f"ARGO_ROLLOUTS_{part}") for part in ("CONTROLLER", "PLUGIN", "CRDS") if PAUSES]
    print(f"\nLogs: {tmp_path}")
    with (
        start_cluster(tmp_path) as cluster,
        ArgoRollouts.installed(cluster, *argo) if argo else nullcontext(),
    ):
        GitopsRollout.install(cluster)
        futures = {}
        rollouts = [(case, *tool) for case in CASES * RUNS for tool in list_tools(case)]
        with ThreadPoolExecutor(len(rollouts)) as pool:
            for number, (case, tool_type, soak) in enumerate(rollouts):
                namespace = f"{tool_type.__name__}-{soak}-{case}-{number}".lower()
                tool = tool_type(cluster, namespace, case != "full", soak)
                futures[case, tool.name, soak, number] = pool.submit(measure, tool, case)
                time.sleep(5)  # starting all pods at once would stall the machine
    for (case, name, soak, _), future in sorted(futures.items()):
        print(f"{case:8} {name:15} {soak:5} {future.exception() or future.result()}")
    for (case, name, *_), future in futures.items():
        verdict = future.result().verdict
        if name == GitopsRollout.name:
            assert verdict == (PROMOTED if case in ACCEPTABLE else STOPPED), case


def list_tools(case):
    """Return the tools and their soaks. To Argo Rollouts, some cases equal `errors` or `good`."""
    pauses = PAUSES[-1:] if case in ("crash", "slow", "garbage") else PAUSES
    peers = [] if case in ("prompts", *RATES) else [(ArgoRollouts, pause) for pause in pauses]
    return [*peers, (GitopsRollout, "Auto")]


def measure(tool, case):
    """Release one revision, and follow it until the tool has promoted or stopped it."""
    cluster, folder = tool.cluster, tool.cluster.folder / tool.namespace
    folder.mkdir()
    cluster.add_namespace(tool.namespace, 2 * REPLICAS if tool.has_spare_gpus else REPLICAS)
    kubelet = ProcessKubelet(cluster.server, tool.namespace, folder)
    gpus = []

    def run_until(is_reached, seconds):
        deadline = time.monotonic() + seconds
        while not is_reached() and time.monotonic() < deadline:
            kubelet.sync()
            cluster.scrape(kubelet)
            gpus.append(len(kubelet.pods))
            time.sleep(2)
        return is_reached()

    def serves():
        ready = sum(bool(pod.ready) for pod in kubelet.pods.values())
        return ready == REPLICAS and tool.observe()[0] and ask(tool, case) == "good"

    with tool.managing(folder):
        assert run_until(serves, 600), "the first revision does not serve"
        former = tool.observe()[0]

        def find_verdict():
            stable, is_stopped = tool.observe()
            return STOPPED if is_stopped else PROMOTED if stable not in (former, None) else None

        run_until(lambda: False, MARGIN_SECONDS / 2)
        with sending_requests(tool, case) as answers:
            run_until(lambda: False, MARGIN_SECONDS)
            tool.release("v2", FLAGS[case])
            released = time.monotonic()
            report(f"{tool.namespace}: released")
            verdict = run_until(find_verdict, 2 * 3600) or "undecided"
            minutes = (time.monotonic() - released) / 60
            run_until(lambda: False, MARGIN_SECONDS)
    for pod in kubelet.pods.values():
        pod.containers.close()
    lines = [line for line in tool.configuration.splitlines() if not line.startswith(("#", "---"))]
    outcome = Outcome(verdict, minutes, Counter(answers), max(gpus) - REPLICAS, len(lines))
    report(f"{tool.namespace}: {outcome}")
    return outcome


@contextmanager
def sending_requests(tool, case):
    """Send requests at a constant rate, without retries, and yield the list of their grades."""
    answers, stopping = [], threading.Event()

    def keep_sending():
        with ThreadPoolExecutor(64) as pool:
            while not stopping.wait(1 / RATES.get(case, REQUESTS_PER_SECOND)):
                pool.submit(ask, tool, case).add_done_callback(lambda done: answers.append(done.result()))

    sender = threading.Thread(target=keep_sending)
    sender.start()
    try:
        yield answers
    finally:
        stopping.set()
        sender.join()


def ask(tool, case):
    """Send one request through the gateway, and grade the answer."""
    headers = {"Host": f"{tool.namespace}.example.com", "Content-Type": "application/json"}
    with closing(HTTPConnection("127.0.0.1", tool.cluster.gateway_port, timeout=30)) as connection:
        try:
            connection.request("POST", "/v1/chat/completions", json.dumps(_QUESTION).encode(), headers)
            response = connection.getresponse()
            if response.status != 200:
                return f"status {response.status}"
            answer = json.load(response)
        except OSError, HTTPException, ValueError:
            return "broken"
    if "Paris" not in answer["choices"][0]["message"]["content"]:
        return "wrong"
    # The sender decides, not a clock, so that a busy machine does not count against either tool.
    return "slow" if case == "slow" and answer["system_fingerprint"] == "v2" else "good"
