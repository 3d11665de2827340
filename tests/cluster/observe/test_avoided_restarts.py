"""Test the metrics for avoided restarts and GPU minutes, which are computed from pods on a real API
server.
"""

import json
import secrets
from datetime import datetime, timedelta
from typing import Any

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.api.settings.parsing import read_settings
from gitops_rollout.service.jobs import ServiceJobs
from gitops_rollout.service.settings_reload import ActiveSettings
from gitops_rollout.workloads.modelserving.observation.observer import ServingObserver
from gitops_rollout.workloads.registry import kind_named
from tests.cli.shell import create_team
from tests.cluster.support.stage import Stage
from tests.reconcile.support.specs import serving
from tests.servers.kthena import KthenaPlayer

GPU = "            resources: {limits: {nvidia.com/gpu: 2}}\n"


def test_avoided_gpu_minutes_use_the_observed_startup_time(server, tmp_path, monkeypatch):
    # Only v1.0 restarts pods for a spelling, and the server may have the CRD of v1.1.
    monkeypatch.setattr(ServingObserver, "versions", lambda *_: ())
    namespace, kind = f"spared-{secrets.token_hex(4)}", kind_named("ms")
    assert kind is not None
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": namespace}})
    pods = f"/api/v1/namespaces/{namespace}/pods"
    spec = {"containers": [{"name": "main", "image": "engine:1"}]}
    labels = {**kind.observed.pods("chat")}
    created = server.ask("POST", pods, {"metadata": {"name": "chat-0", "labels": labels}, "spec": spec}).body
    ready = datetime.fromisoformat(created["metadata"]["creationTimestamp"]) + timedelta(minutes=6)
    condition = {"type": "Ready", "status": "True", "lastTransitionTime": f"{ready:%Y-%m-%dT%H:%M:%SZ}"}
    status, merge = {"status": {"conditions": [condition]}}, "application/merge-patch+json"
    assert server.ask("PATCH", f"{pods}/chat-0/status", status, merge).status == 200

    team = create_team(tmp_path)
    (tmp_path / "kubeconfig").write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    pipeline: Any = {
        "source": {"url": str(team.source)},
        "output": {"url": str(team.output)},
        "kthena": "v1.0",
        "cluster": {"context": "test", "kubeconfig": str(tmp_path / "kubeconfig"), "observe": False},
    }
    settings: Any = {"cache": str(tmp_path / "cache"), "listen": "127.0.0.1:0", "pipelines": [pipeline]}
    jobs = ServiceJobs(ActiveSettings(read_settings(settings)))
    for args in ("", "            args: []\n"):
        text = serving(replicas=4).replace("namespace: serving", f"namespace: {namespace}")
        team.commit({"chat.yaml": text + GPU + args})
        jobs.poll_pipeline("default")
    chat = ("default", namespace, "ModelServing", "chat")
    assert jobs.metrics.counters["rollout_gpu_restarts_avoided", chat] == 8
    assert jobs.metrics.counters["rollout_gpu_minutes_avoided", chat] == 8 * 6


def test_restarts_that_parking_avoids_in_an_upgrade_are_counted_once(groups: Stage) -> None:
    groups.players = [KthenaPlayer(groups.server, groups.namespace, "chat", Kthena.V1_0)]  # it rehashes
    groups.change("\nspec:\n", "\nspec:\n  parking: true\n", "policy.yaml")
    groups.until("Stable")
    jobs, counted = (
        ServiceJobs(ActiveSettings(read_settings({**groups.settings, "listen": "127.0.0.1:0"}))),
        [],
    )
    for upgraded in (False, False, True, False):
        if upgraded:
            groups.player.controller.upgrade()
        groups.player.settle()
        jobs.poll_pipeline("default")
        jobs.parking_monitors["default"].last_read_at = None  # five minutes pass
        counted.append(
            jobs.metrics.counters["rollout_restarts_avoided", ("default", groups.namespace, *groups.workload)]
        )
    (pods,) = groups.images().values()
    assert counted == [0, 0, pods, pods]
