"""One service takes revisions through a staging cluster and two regions, from the files that `init` writes.

The three API servers with their controllers, the shared Prometheus and Gitea are real. Kubelets and engines
are stand-ins, and the policy's times are shortened. `make canary` runs it in a network namespace.
"""

import json
import os
import re
import subprocess
import sys
import time
from collections import Counter
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
import requests
import yaml

from tests.commits.node import CONTROLLERS, Node
from tests.e2e import monitoring
from tests.e2e.cluster import NAMESPACE, PodTunnel
from tests.e2e.forge import Forge
from tests.e2e.stack import report
from tests.servers import api_server, engine, gitea
from tests.servers.sync_tools.objects import Objects
from tests.upgrade.unpacking import unpack_release

STAGING, FIRST, SECOND = NAMES = "staging", "prod-eu", "prod-us"
LAST_RELEASE = "ac81f745"
REQUESTS_PER_SECOND = 60
"""For each pod that the Service selects."""
SPEC = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: chat, namespace: serving}
spec:
  replicas: 4
  selector: {matchLabels: {app: chat}}
  template:
    metadata: {labels: {app: chat}}
    spec:
      containers:
      - name: engine
        image: vllm/vllm-openai:v0.10.VERSION
        args: [--model=chat, --port=8000]
        ports: [{name: http, containerPort: 8000}]
        readinessProbe: {httpGet: {path: /health, port: 8000}}
---
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: serving}
spec:
  selector: {app: chat}
  ports: [{name: http, port: 80, targetPort: 8000}]
"""


class Handler(engine._Handler):
    """Adds vLLM's metrics to the stand-in engine."""

    def do_GET(self):  # noqa: N802
        if self.path != "/metrics":
            return super().do_GET()
        good, bad = (int(self.server.requests[outcome]) for outcome in ("good", "bad"))
        lines = [
            f'vllm:request_success_total{{finished_reason="stop"}} {good}',
            f'vllm:request_success_total{{finished_reason="error"}} {bad}',
            f'http_requests_total{{method="POST",status="2xx",handler="/v1/completions"}} {good}',
            "vllm:num_requests_running 0",
            "vllm:num_requests_waiting 0",
            f"vllm:generation_tokens_total {good * 50}",
            f"vllm:request_generation_tokens_sum {good * 50}",
            'vllm:request_generation_tokens_bucket{le="2.0"} 0',
        ]
        for name, mean in (("time_to_first_token_seconds", 0.07), ("inter_token_latency_seconds", 0.03)):
            for bound in (0.01, 0.05, 0.1, 0.5, 1.0, "+Inf"):
                lines.append(f'vllm:{name}_bucket{{le="{bound}"}} {good * (float(bound) > mean)}')
            lines += [f"vllm:{name}_count {good}", f"vllm:{name}_sum {good * mean}"]
        self._start(200, "text/plain; version=0.0.4")
        return self.wfile.write("\n".join([*lines, ""]).encode())


@dataclass
class Cluster:
    name: str
    node: Node
    fails: set = field(default_factory=set)
    """The versions that fail three of ten requests here."""
    servers: dict = field(default_factory=dict)
    started: dict = field(default_factory=dict)
    """When each version first had a pod."""
    served: Counter = field(default_factory=Counter)
    answers: list = field(default_factory=list)
    """The version that answered each real request."""
    serving: set = field(default_factory=set)
    last_tick: float = field(default_factory=time.monotonic)

    def tick(self):
        """Run the pods, and send requests to those behind the Service."""
        node = self.node
        node._sync_pods(datetime.now(UTC))
        node._slices = node._list_by_namespace("discovery.k8s.io/v1", "EndpointSlice")
        for uid in self.servers.keys() - node.pods.keys():
            self.stop(uid)
        for uid in node.pods.keys() - self.servers.keys():
            server = self.servers[uid] = ThreadingHTTPServer((node.pods[uid].address, 8000), Handler)
            server.socket.listen(64)
            server.engine, server.requests = engine.Engine(), Counter()
            Thread(target=server.serve_forever, args=(0.2,), daemon=True).start()
            self.started.setdefault(version_of(node.pods[uid]), time.monotonic())
        count = REQUESTS_PER_SECOND * (time.monotonic() - self.last_tick)
        self.last_tick = time.monotonic()
        endpoints = [uid for uid, *_ in node._list_endpoints(NAMESPACE, "chat") if uid in node.pods]
        assert endpoints or not self.served, f"nothing serves in {self.name}"
        self.serving = {version_of(node.pods[uid]) for uid in endpoints}
        for uid in endpoints:
            version = version_of(node.pods[uid])
            failed = 0.3 * count * (version in self.fails)
            self.servers[uid].requests.update(good=count - failed, bad=failed)
            self.served[version] += count
            self.ask(node.pods[uid])

    def ask(self, pod):
        """Send one real request. The metrics count many more."""
        body = {"model": "chat", "prompt": "Hello", "max_tokens": 1}
        requests.post(f"http://{pod.address}:8000/v1/completions", json=body, timeout=30).raise_for_status()
        self.answers.append(version_of(pod))

    def stop(self, uid):
        server = self.servers.pop(uid)
        server.shutdown()
        server.server_close()

    def runs_only(self, version, flag=""):
        pods = self.node.pods.values()
        has_flag = all(flag in str(pod.manifest["spec"]["containers"][0]["args"]) for pod in pods)
        return has_flag and [version_of(pod) for pod in pods] == [version] * 4

    def list_targets(self):
        for pod in self.node.pods.values():
            metadata = pod.manifest["metadata"]
            labels = {re.sub(r"\W", "_", name): value for name, value in metadata["labels"].items()}
            labels |= {"namespace": NAMESPACE, "pod": metadata["name"], "cluster": f"gpu-{self.name}"}
            yield {"targets": [f"{pod.address}:8000"], "labels": labels}


def version_of(pod):
    return int(pod.manifest["spec"]["containers"][0]["image"].rpartition(".")[2])


class Fleet:
    def __init__(self, folder, parts, release=None):
        self.folder, self.parts, self.clusters, self.service = folder, parts, {}, None
        self.release = release
        """The folder with an earlier release's package, which then runs in place of this one."""
        kubeconfig = {"apiVersion": "v1", "kind": "Config", "clusters": [], "contexts": []}
        for number, name in enumerate(NAMES):
            (folder / name).mkdir()
            server = parts.enter_context(api_server.serve(folder / name))
            server.pods.RequestHandlerClass = PodTunnel
            parts.enter_context(server.collecting(folder / name, *CONTROLLERS))
            for namespace in (NAMESPACE, "gitops-rollout"):
                server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
            for value in yaml.safe_load_all(SPEC.replace("VERSION", "1")):
                Objects(server).create(value, "kubectl-client-side-apply")
            cluster = self.clusters[name] = Cluster(name, Node(server))
            cluster.node._addresses = iter([f"10.1.0.{80 * number + host}" for host in range(2, 80)])
            parts.callback(lambda cluster=cluster: [cluster.stop(uid) for uid in [*cluster.servers]])
            own = server.kubeconfig()
            kubeconfig["users"] = own["users"]
            kubeconfig["clusters"].append({**own["clusters"][0], "name": name})
            kubeconfig["contexts"].append({"name": name, "context": {"cluster": name, "user": "me"}})
        (folder / "kubeconfig").write_text(json.dumps(kubeconfig))
        for name in ("prometheus", "gitea"):
            (folder / name).mkdir()
        parts.enter_context(monitoring.serve(folder / "prometheus"))
        self.forge = Forge(parts.enter_context(gitea.serve(folder / "gitea", queue="level")), folder)

    def push(self, version, *flags):
        spec = SPEC.replace("VERSION", str(version)).replace(
            "--port=8000", ", ".join(("--port=8000", *flags))
        )
        self.forge.push_specs({"base/chat.yaml": spec})
        report(" ".join((f"pushed version {version}", *flags)))

    def spawn(self, *arguments, **options):
        program = Path(sys.executable).with_name("gitops-rollout")
        env = os.environ | {"XDG_CACHE_HOME": str(self.folder / "cache"), "COLUMNS": "120"}
        command = [program]
        if self.release:
            command = [sys.executable, "-m", "gitops_rollout"]
            env["PYTHONPATH"] = str(self.release)
        return subprocess.Popen([*command, *arguments], cwd=self.forge.checkout, env=env, **options)

    def command(self, *arguments, check=True):
        with (self.folder / "command.log").open("w+") as log:
            process = self.spawn(*arguments, stdout=log, stderr=log, stdin=subprocess.DEVNULL)
            self.wait_for("", lambda: process.poll() is not None)
            log.seek(0)
            output = log.read()
        print(f"$ gitops-rollout {' '.join(arguments)}\n{output}")
        assert process.returncode == 0 or not check
        return " ".join(output.split())

    def start_service(self):
        log = self.parts.enter_context((self.folder / "gitops-rollout.log").open("ab"))
        self.service = self.spawn("run", stdout=log, stderr=log)
        self.parts.callback(self.service.wait)
        self.parts.callback(self.service.kill)

    def upgrade(self):
        service, self.service = self.service, None
        service.terminate()
        self.wait_for("the earlier release has stopped", lambda: service.poll() is not None)
        self.release = None
        self.start_service()

    def wait_for(self, goal, reached, seconds=600):
        deadline = time.monotonic() + seconds
        while not reached():
            assert time.monotonic() < deadline, f"not within {seconds} s: {goal}"
            assert self.service is None or self.service.poll() is None, "gitops-rollout exited"
            time.sleep(0.5)
            for cluster in self.clusters.values():
                cluster.tick()
            targets = [target for cluster in self.clusters.values() for target in cluster.list_targets()]
            monitoring.write_targets(targets, self.folder / "prometheus/targets.json")
        if goal:
            report(goal)

    def pause(self, seconds):
        end = time.monotonic() + seconds
        self.wait_for("", lambda: time.monotonic() > end)

    def initialize(self):
        forge, specs = self.forge, self.forge.checkout / "specs"
        for name in ("base", *NAMES):
            (specs / name).mkdir()
            resource = "chat.yaml" if name == "base" else "../base"
            (specs / name / "kustomization.yaml").write_text(f"resources: [{resource}]\n")
        self.push(1)
        forge._git("remote", "add", "origin", forge._url("specs"))
        self.wait_for("version 1 runs", lambda: all(each.runs_only(1) for each in self.clusters.values()))
        self.pause(12)  # for Prometheus to find the pods
        printed = self.command(
            "init",
            forge._url("specs"),
            forge._url("rollouts"),
            "--automatic",
            "--apply",
            *(
                "--forge",
                "gitea",
                "--password-file",
                str(forge.token),
                "--ca-file",
                str(forge.gitea.authority),
            ),
            *(
                "--kubeconfig",
                str(self.folder / "kubeconfig"),
                "--prometheus",
                f"http://{monitoring.ADDRESS}",
            ),
            *(f"--context={name}={name}" for name in NAMES),
        )
        for path in forge.checkout.glob("rollout-policies/*/*.yaml"):
            path.write_text(shortened(path.read_text()))
        settings = forge.checkout / "gitops-rollout.yaml"
        settings.write_text(settings.read_text().replace("interval: 30s", "interval: 3s\njitter: 0s"))
        forge._git("add", "rollout-policies")
        forge.push_specs({})
        return printed


@contextmanager
def run_fleet(folder, release=None):
    """Yield three clusters on version 1, which a running service has adopted without a restart."""
    print(f"\nLogs: {folder}")
    with ExitStack() as parts:
        fleet = Fleet(folder, parts, release)
        assert FIRST in fleet.initialize()
        pods = [{*cluster.node.pods} for cluster in fleet.clusters.values()]
        for name in NAMES:
            fleet.command("once", "-p", name, check=False)  # it may not apply before the hand-over
            fleet.command("adopt", "--take", "-p", name)
        fleet.start_service()
        fleet.pause(15)
        assert [{*cluster.node.pods} for cluster in fleet.clusters.values()] == pods
        yield fleet


def shortened(policy):
    policy = re.sub(
        r"\b(soak|warmup): \w+", lambda found: f"{found[1]}: {15 if found[1] == 'soak' else 2}s", policy
    )
    return policy.replace("\nspec:\n", "\nspec:\n  timeouts: {drain: 10s, settle: 2s}\n")


@pytest.mark.timeout(2400)
def test_revisions_pass_the_clusters_in_order_and_a_bad_one_stops_in_the_first_region(tmp_path_factory):
    with run_fleet(tmp_path_factory.mktemp("clusters")) as fleet:
        staging, first, second = fleet.clusters.values()
        fleet.push(2)
        fleet.wait_for("version 2 has left staging", lambda: 2 in first.started)
        assert staging.runs_only(2)
        fleet.wait_for(f"version 2 serves in {FIRST}", lambda: 2 in first.serving)
        canary = {uid for uid, pod in first.node.pods.items() if version_of(pod) == 2}

        first.fails.add(3)
        fleet.push(3)
        fleet.pause(8)
        fleet.command("status")
        fleet.wait_for(f"version 2 has left {FIRST}", lambda: 2 in second.started)
        assert canary <= first.node.pods.keys()
        assert 1 not in first.serving

        fleet.wait_for(f"version 3 serves in {FIRST}", lambda: 3 in first.serving)
        assert staging.runs_only(3)
        fleet.wait_for(f"version 3 is rolled back in {FIRST}", lambda: first.runs_only(2))
        fleet.wait_for(f"version 2 is complete in {SECOND}", lambda: second.runs_only(2))
        fleet.pause(30)
        assert 3 not in second.started
        assert re.search(
            rf"{SECOND} .* waiting for {FIRST}, where deploy/chat -n serving failed", fleet.command("status")
        )
        assert first.served[3] < first.served[2] / 2

        step = re.search(r"--to (\S+) --override", fleet.command("status", "chat", "-p", SECOND))[1]
        fleet.command("promote", "chat", "-p", SECOND, "--to", step, "--override", "--reason", "other GPUs")
        fleet.wait_for(f"an override completes version 3 in {SECOND}", lambda: second.runs_only(3))
        assert first.runs_only(2)


@pytest.mark.timeout(2400)
def test_an_abort_holds_the_commit_queued_behind_it_until_a_fix_reaches_all_clusters(tmp_path_factory):
    with run_fleet(tmp_path_factory.mktemp("clusters")) as fleet:
        staging, first, second = fleet.clusters.values()
        fleet.push(2)
        fleet.wait_for("version 2 has left staging", lambda: 2 in first.started)
        fleet.push(2, "--uvicorn-log-level=debug")
        fleet.wait_for(f"version 2 serves in {FIRST}", lambda: 2 in first.serving)
        assert "gate retry" in fleet.command("abort", "chat", "-p", FIRST, "--reason", "corrupts tool calls")
        fleet.wait_for(f"version 2 has left {FIRST}", lambda: first.runs_only(1))
        pods = {*first.node.pods}
        answered = len(first.answers)

        fleet.wait_for("the queued commit runs in staging", lambda: staging.runs_only(2, "debug"))
        fleet.command("wait", "chat", "-p", STAGING, "--timeout", "5m")
        fleet.pause(45)
        assert ({*first.node.pods}, {*first.answers[answered:]}) == (pods, {1})
        assert 2 not in second.started
        for name in (FIRST, SECOND):
            assert "corrupts tool calls" in fleet.command("status", "chat", "-p", name)

        fleet.push(3, "--uvicorn-log-level=debug")
        for cluster in fleet.clusters.values():
            fleet.wait_for(f"the fix is complete in {cluster.name}", partial(cluster.runs_only, 3))
        assert {*first.answers[answered:]} == {*second.answers} == {1, 3}


@pytest.mark.timeout(2400)
def test_a_fix_during_a_rollback_gives_the_bad_image_no_traffic_back(tmp_path_factory):
    with run_fleet(tmp_path_factory.mktemp("clusters")) as fleet:
        staging, first, second = fleet.clusters.values()
        # Staging waits for no other pipeline, so there the fix could start at once.
        (policy,) = fleet.forge.checkout.glob(f"rollout-policies/{STAGING}/*.yaml")
        assert "onNewRevision: Wait" in policy.read_text()
        policy.write_text(policy.read_text().replace("onNewRevision: Wait", "onNewRevision: Replace"))
        fleet.forge._git("add", "rollout-policies")
        fleet.push(2)
        fleet.wait_for("version 2 has left staging", lambda: 2 in first.started)

        assert "will serve" in fleet.command("rollback", "chat", "-p", STAGING, "--now")
        fleet.wait_for("version 1 has all traffic in staging", lambda: staging.serving == {1})
        assert 2 in map(version_of, staging.node.pods.values())
        answered = len(staging.answers)
        fleet.push(3)
        for cluster in fleet.clusters.values():
            fleet.wait_for(f"the fix is complete in {cluster.name}", partial(cluster.runs_only, 3))
        assert {*staging.answers[answered:]} == {*second.answers} == {1, 3}


@pytest.mark.timeout(2400)
def test_an_upgrade_keeps_one_regions_abort_and_finishes_the_approved_rollout_of_another(tmp_path_factory):
    release = unpack_release(LAST_RELEASE, tmp_path_factory.mktemp("release"))
    with run_fleet(tmp_path_factory.mktemp("clusters"), release) as fleet:
        staging, first, second = fleet.clusters.values()
        earlier = fleet.command("--version")
        fleet.push(2)
        fleet.wait_for("version 2 is complete in staging", lambda: staging.runs_only(2))
        fleet.pause(30)
        if 2 not in first.started:  # that release merges nothing if Gitea loses its check for conflicts
            fleet.command("gate", "approve", "chat", "-p", FIRST, check=False)
        fleet.wait_for(f"version 2 serves in {FIRST}", lambda: 2 in first.serving)
        fleet.command("abort", "chat", "-p", FIRST, "--reason", "corrupts tool calls")
        fleet.wait_for(f"version 2 has left {FIRST}", lambda: first.runs_only(1))
        step = re.search(r"--to (\S+) --override", fleet.command("status", "chat", "-p", SECOND))[1]
        fleet.command("promote", "chat", "-p", SECOND, "--to", step, "--override", "--reason", "other GPUs")
        fleet.wait_for(f"version 2 serves in {SECOND}", lambda: 2 in second.serving)

        untouched = [{*staging.node.pods}, {*first.node.pods}]
        canary = {uid for uid, pod in second.node.pods.items() if version_of(pod) == 2}
        assert len(canary) < 4
        answered = len(first.answers)
        fleet.upgrade()
        assert fleet.command("--version") != earlier
        fleet.wait_for(f"version 2 is complete in {SECOND}", lambda: second.runs_only(2))
        fleet.command("wait", "chat", "-p", SECOND, "--timeout", "5m")

        assert canary <= second.node.pods.keys()
        assert [{*staging.node.pods}, {*first.node.pods}] == untouched
        assert {*first.answers[answered:]} == {1}
        assert "Aborted; the source still has this revision" in fleet.command("status", "chat", "-p", FIRST)
        assert fleet.command("gate", "list", "-p", FIRST, "-o", "json") == "[]"
