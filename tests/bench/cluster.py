"""Measure passes over many workloads on a real API server: `python -m tests.bench.cluster [WORKLOADS]`.

One pipeline observes and applies all of them. They are published, rest, get a new image, and wait at a gate.
"""

import json
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from unittest.mock import patch

from kubernetes.dynamic import DynamicClient

from gitops_rollout.api.settings.schema import read_settings
from gitops_rollout.pipeline.runner import open_pipeline
from tests.bench.measuring import (
    Cost,
    lowest,
    measure,
    print_comparison,
    print_comparison_header,
    print_header,
    print_row,
)
from tests.gitrepo import commit_files, make_bare
from tests.reconcile.support.specs import serving
from tests.servers.api_server import ApiServer, serve
from tests.servers.crds import GATEWAYS, KTHENA, ROUTES, install_crds

LABELS = "modelserving.volcano.sh"
MERGE = "application/merge-patch+json"
AT_REST, WAITING = "finds all at rest", "finds all waiting at their gates"
RUNS = 5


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
            "kthena": "main",
            "apply": True,
            "cluster": {"context": "test", "kubeconfig": str(folder / "kubeconfig")},
        }
        self.workloads = ()

    def commit(self, image: str, replicas: int = 1, policy: str = "") -> None:
        files = {
            f"specs/{name}.yaml": serving(name, image, replicas=replicas, policy=policy)
            for name in self.names
        }
        commit_files(self.source, "main", files)

    def once(self, *, at_gates: int | None = None) -> Pass:
        cache = str(self.folder / "cache")
        settings = read_settings({"cache": cache, "timeout": "30s", "pipelines": [self.pipeline]})

        def run() -> None:
            with open_pipeline(settings, settings.pipelines[0]) as runner:
                self.workloads = runner.run_pass(self.now).workloads

        self.now += timedelta(seconds=30)
        with record_requests() as requests:
            cost = measure(run)
        assert at_gates in (None, sum(bool(workload.gate_branch) for workload in self.workloads))
        return Pass(cost, len(requests))

    def best(self, *, at_gates: int) -> Pass:
        runs = [self.once(at_gates=at_gates) for _ in range(RUNS)]
        return Pass(lowest(run.cost for run in runs), max(run.requests for run in runs))


@contextmanager
def open_fleet(many: int) -> Iterator[Fleet]:
    with tempfile.TemporaryDirectory() as place:
        folder = Path(place)
        (folder / "server").mkdir()
        with serve(folder / "server") as server:
            yield Fleet(server, folder, many)


def measure_passes(fleet: Fleet) -> dict[str, Pass]:
    fleet.commit("engine:1")
    passes = {"publishes and applies all": fleet.once()}
    run_pods(fleet.server, fleet.names)
    fleet.once()
    passes[AT_REST] = fleet.best(at_gates=0)
    fleet.commit("engine:2")
    passes["records a new revision of each"] = fleet.once()
    passes["opens a gate for each"] = fleet.once(at_gates=len(fleet.names))
    passes[WAITING] = fleet.best(at_gates=len(fleet.names))
    return passes


def print_rows(many: int = 1_000) -> dict[str, Pass]:
    with open_fleet(many) as fleet:
        passes = measure_passes(fleet)
    subject = f"a pass, {many:,} observed rollouts wait at a gate"
    print_comparison(subject, passes[WAITING].cost, "a pass at rest", passes[AT_REST].cost, 5)
    return passes


def print_passes(passes: dict[str, Pass]) -> None:
    print_header("a pass that", "time", "our CPU", "API requests")
    for name, measured in passes.items():
        print_row(name, measured.cost, f"{measured.cost.cpu:.3g} s", f"{measured.requests:,}")


if __name__ == "__main__":
    print_comparison_header()
    print_passes(print_rows(*map(int, sys.argv[1:])))
