"""Measure passes over many workloads on a real API server: `python -m tests.bench.cluster [WORKLOADS]`.

One pipeline observes and applies all of them. They are published, rest, get a new image, and wait at a gate.
ModelServings come first, and then Deployments. A second number spreads those over that many namespaces.

Waiting Deployments may take twice the requests and CPU of ModelServings. To compare their CPU, the two fleets
take turns, because a machine's speed can drift while the second one is set up.
"""

import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any
from unittest.mock import patch

from kubernetes.dynamic import DynamicClient

from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.reconcile.cluster_status.live_status import LiveStatus
from gitops_rollout.service.cluster_watches import ClusterWatches
from gitops_rollout.service.dashboard.status_board import StatusBoard
from gitops_rollout.service.outages import CHECK_INTERVAL, OutageMonitor
from gitops_rollout.service.pipeline.runner import PipelineRunner, open_pipeline
from tests.bench.measuring import (
    Cost,
    check_limit,
    lowest,
    measure,
    print_comparison,
    print_comparison_header,
    print_header,
    print_row,
)
from tests.gitrepo import commit_files, make_bare
from tests.reconcile.support.deployments import deployment, dump, list_pods
from tests.reconcile.support.services import rollout, service
from tests.reconcile.support.specs import serving
from tests.servers.api_server import ApiServer, serve
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds

LABELS = "modelserving.volcano.sh"
MERGE = "application/merge-patch+json"
AT_REST, WAITING = "finds all at rest", "finds all waiting at their gates"
RUNS = 5
STEPS = [{"name": "half", "replicas": "50%"}, {"name": "all", "replicas": "100%"}]
PROBE = {"preset": "probe", "onFailure": "Rollback", "compareAnswers": True, "loadTest": True}
ROLLOUT = rollout("Deployment", "Service/chat", STEPS, soak="10m", checks=[PROBE])


@dataclass(frozen=True, slots=True)
class Pass:
    cost: Cost
    requests: int


@contextmanager
def record_requests() -> Iterator[list[str]]:
    """Record the requests sent to the API server."""
    calls: list[str] = []
    real = DynamicClient.request

    def request(self: DynamicClient, method: str, path: str, *rest: Any, **more: Any) -> Any:
        calls.append(f"{method} {path}")
        return real(self, method, path, *rest, **more)

    with patch.object(DynamicClient, "request", request):
        yield calls


def run_pods(server: ApiServer, names: list[str], group: int = 0) -> None:
    """Create or replace the Ready pod of one group of each workload, as its controller would."""

    def run(name: str) -> None:
        live = server.ask(
            "GET", f"/apis/workload.serving.volcano.sh/v1alpha1/namespaces/serving/modelservings/{name}"
        ).body
        (role,) = live["spec"]["template"]["roles"]
        entry = role["entryTemplate"]
        pod_labels = {
            "name": name,
            "group-name": f"{name}-{group}",
            "role": role["name"],
            "role-id": f"{role['name']}-0",
            "entry": "true",
        }
        labels = {f"{LABELS}/{key}": value for key, value in pod_labels.items()}
        labels |= entry.get("metadata", {}).get("labels", {})
        containers = [
            {"name": container["name"], "image": container["image"]}
            for container in entry["spec"]["containers"]
        ]
        pods = "/api/v1/namespaces/serving/pods"
        body = {"metadata": {"name": f"{name}-{group}", "labels": labels}, "spec": {"containers": containers}}
        server.ask("DELETE", f"{pods}/{name}-{group}")
        response = server.ask("POST", pods, body)
        assert response.status == 201, response.message
        ready = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
        assert server.ask("PATCH", f"{pods}/{name}-{group}/status", ready, MERGE).status == 200

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(run, names))


class Fleet:
    """One pipeline that observes and applies `many` workloads. Its passes are 30 seconds apart."""

    def __init__(self, server: ApiServer, folder: Path, many: int) -> None:
        install_crds(server, KTHENA, *ROUTES, *GATEWAYS)
        for name in ("serving", "gitops-rollout"):
            server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}})
        self.server, self.folder, self.now = server, folder, datetime.now(UTC)
        self.names = [f"chat-{number}" for number in range(many)]
        self.source, self.output = make_bare(folder / "source.git"), make_bare(folder / "output.git")
        (folder / "kubeconfig").write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
        self.pipeline = {
            "source": {"url": str(self.source)},
            "output": {"url": str(self.output)},
            "kthena": "v1.1",
            "apply": True,
            "cluster": {"context": "test", "kubeconfig": str(folder / "kubeconfig")},
        }
        self.workloads = ()
        self.watches: ClusterWatches | None = None

    def commit(self, image: str, replicas: int = 1, policy: str = "") -> None:
        files = {
            f"specs/{name}.yaml": serving(name, image, replicas=replicas, policy=policy)
            for name in self.names
        }
        commit_files(self.source, "main", files)

    def run_pods(self) -> None:
        run_pods(self.server, self.names)

    def open(self) -> AbstractContextManager[PipelineRunner]:
        cache = str(self.folder / "cache")
        settings = read_settings({"cache": cache, "timeout": "30s", "pipelines": [self.pipeline]})
        return open_pipeline(settings, settings.pipelines[0])

    def once(self, *, at_gates: int | None = None) -> Pass:
        def run() -> None:
            with self.open() as runner:
                if self.watches:
                    runner.cluster_observer.watched_versions = self.watches.find_versions(runner.pipeline)
                self.report = runner.run_pass(self.now)
                if self.watches:
                    self.watches.update_after_pass(runner.settings, runner.pipeline, self.report)
                self.workloads = self.report.workloads

        self.now += timedelta(seconds=30)
        with record_requests() as requests:
            cost = measure(run)
        assert at_gates in (None, sum(bool(workload.gate_branch) for workload in self.workloads))
        return Pass(cost, len(requests))

    def best(self, *, at_gates: int) -> Pass:
        runs = [self.once(at_gates=at_gates) for _ in range(RUNS)]
        return Pass(lowest(run.cost for run in runs), max(run.requests for run in runs))


class OutageCheck:
    """The check that `run` makes once a minute, for the workloads of the fleet's last report."""

    def __init__(self, fleet: Fleet) -> None:
        board = StatusBoard()
        board.record_pass(fleet.report, has_cluster=True)
        self.workloads = board.unobserved_workloads(fleet.report.pipeline)
        assert len(self.workloads) == len(fleet.names)
        self.fleet = fleet
        self.monitor = OutageMonitor()
        self.once()

    def once(self, outages: Sequence[str] = ()) -> Pass:
        fleet = self.fleet
        fleet.now += CHECK_INTERVAL
        rows = []
        with fleet.open() as runner, record_requests() as requests:
            output = (runner.output, runner.pipeline.output.root, fleet.report.output_commit)
            live = LiveStatus(*output, runner.kinds, runner.cluster_observer, runner.committer)
            cost = measure(lambda: rows.extend(self.monitor.check(live, self.workloads, "", fleet.now)))
        assert [row.name for row in rows if row.outage] == [*outages]
        return Pass(cost, len(requests))


class DeploymentFleet(Fleet):
    """Adopted Deployments, each behind its own Service, with the policy that `init` writes."""

    def __init__(
        self, server: ApiServer, folder: Path, many: int, namespaces: Sequence[str] = ("serving",)
    ) -> None:
        super().__init__(server, folder, many)
        self.namespaces = dict(zip(self.names, cycle(namespaces)))
        for name in namespaces:
            server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": name}})

    def commit(self, image: str) -> None:
        files = {}
        for name, namespace in self.namespaces.items():
            workload = dump(deployment(image, name, readinessProbe={"httpGet": {"port": 8000}}))
            documents = "---\n".join((workload, service({"app": name}, name), ROLLOUT.replace("chat", name)))
            files[f"specs/{name}.yaml"] = documents.replace("namespace: serving", f"namespace: {namespace}")
        commit_files(self.source, "main", files)

    def run_pods(self) -> None:
        with ThreadPoolExecutor(4) as pool:
            list(pool.map(self.run_pod, self.names))

    def run_pod(self, name: str) -> None:
        """Create the Ready pod of a Deployment, as its controller would."""
        namespace = f"namespaces/{self.namespaces[name]}"
        (pod,) = list_pods(self.server.ask("GET", f"/apis/apps/v1/{namespace}/deployments/{name}").body)
        owner = pod["metadata"]["ownerReferences"][0] | {"apiVersion": "apps/v1", "uid": name}
        metadata = {"name": name, "labels": pod["metadata"]["labels"], "ownerReferences": [owner]}
        pods = f"/api/v1/{namespace}/pods"
        response = self.server.ask(
            "POST", pods, {"metadata": metadata, "spec": pod["spec"] | {"nodeName": "a"}}
        )
        assert response.status == 201, response.message
        assert (
            self.server.ask("PATCH", f"{pods}/{name}/status", {"status": pod["status"]}, MERGE).status == 200
        )


@contextmanager
def open_fleet(many: int, create: Callable[[ApiServer, Path, int], Fleet] = Fleet) -> Iterator[Fleet]:
    with tempfile.TemporaryDirectory() as place:
        folder = Path(place)
        (folder / "server").mkdir()
        with serve(folder / "server", "--service-cluster-ip-range=127.96.0.0/16") as server:
            yield create(server, folder, many)


def measure_passes(fleet: Fleet) -> dict[str, Pass]:
    fleet.commit("engine:1")
    passes = {"publishes and applies all": fleet.once()}
    fleet.run_pods()
    fleet.once()
    outage_check = OutageCheck(fleet)
    passes[AT_REST] = fleet.best(at_gates=0)
    passes["checks all for outages"] = outage_check.once()
    fleet.commit("engine:2")
    passes["records a new revision of each"] = fleet.once()
    passes["opens a gate for each"] = fleet.once(at_gates=len(fleet.names))
    passes[WAITING] = fleet.best(at_gates=len(fleet.names))
    return passes


def print_rows(many: int = 1_000, namespaces: int = 50) -> tuple[dict[str, Pass], dict[str, Pass]]:
    names = [f"team-{number}" for number in range(namespaces)]
    with open_fleet(many) as first:
        servings = measure_passes(first)
        subject = f"a pass, {many:,} observed rollouts wait at a gate"
        print_comparison(subject, servings[WAITING].cost, "a pass at rest", servings[AT_REST].cost, 5)
        with open_fleet(many, partial(DeploymentFleet, namespaces=names)) as second:
            deployments = measure_passes(second)
            turns = [(first.once(at_gates=many), second.once(at_gates=many)) for _ in range(RUNS)]
    serving_cost, deployment_cost = (lowest(run.cost for run in runs) for runs in zip(*turns, strict=True))
    subject = f"a pass, {many:,} Deployments wait at a gate"
    print_comparison(subject, deployment_cost, "ModelServings", serving_cost, 2)
    baseline = servings[WAITING]
    waiting = deployments[WAITING]
    ratio = waiting.requests / baseline.requests
    figures = f"{waiting.requests} / {baseline.requests}"
    print_row("its API requests", "ModelServings", figures, f"{ratio:.2f}", "", check_limit(ratio, 2))
    return servings, deployments


def print_watched_rows() -> None:
    """Measure ten waiting rollouts, with the watches that the service keeps open."""
    names = [f"team-{number}" for number in range(4)]
    fleets = {"ModelServings": Fleet, "Deployments": partial(DeploymentFleet, namespaces=names)}
    for kind, create in fleets.items():
        with open_fleet(10, create) as fleet:
            passes = measure_passes(fleet)
            fleet.watches = ClusterWatches()
            for _ in range(5):  # until all watches are open, and no timer of a new gate is left
                fleet.once()
                time.sleep(1)
            watched = fleet.best(at_gates=10)
            fleet.watches.forget("default")
        subject = f"a pass, 10 watched {kind} wait at a gate"
        print_comparison(subject, watched.cost, "a pass at rest", passes[AT_REST].cost, 2)
        figures = f"{watched.requests} / {passes[WAITING].requests}"
        print_row("its API requests", "without watches", figures, "", "", check_limit(watched.requests, 15))


def print_passes(servings: dict[str, Pass], deployments: dict[str, Pass]) -> None:
    for kind, passes in (("ModelServings", servings), ("Deployments", deployments)):
        print_header(f"a pass over {kind} that", "time", "our CPU", "API requests")
        for name, measured in passes.items():
            print_row(name, measured.cost, f"{measured.cost.cpu:.3g} s", f"{measured.requests:,}")


if __name__ == "__main__":
    print_comparison_header()
    print_watched_rows()
    print_passes(*print_rows(*map(int, sys.argv[1:])))
