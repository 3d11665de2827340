"""Test probing a Dynamo frontend through the pod proxy of a real API server."""

import json
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from gitops_rollout.api.errors import NotReadable
from gitops_rollout.api.settings.integrations import ClusterSettings
from gitops_rollout.cluster.client.reader import KubernetesCluster
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import (
    FRONTEND_PORT,
    why_frontend_cannot_serve,
)
from gitops_rollout.workloads.observation.observer import ExpectedModels
from tests.servers.api_server import ApiServer
from tests.servers.frontend import Frontend, Worker
from tests.servers.kthena import MERGE

PODS, ADDRESS = "/api/v1/namespaces/probed/pods", "10.9.0.1"


def test_503_means_not_serving_from_a_frontend_but_unknown_from_the_proxy(
    server: ApiServer, tmp_path: Path
) -> None:
    server.ask("POST", "/api/v1/namespaces", {"metadata": {"name": "probed"}})
    spec = {"containers": [{"name": "main", "image": "dynamo"}]}
    pod = server.ask("POST", PODS, {"metadata": {"name": "frontend"}, "spec": spec}).body
    status = {"podIP": ADDRESS, "podIPs": [{"ip": ADDRESS}]}
    server.ask("PATCH", f"{PODS}/frontend/status", {"status": status}, MERGE)
    (tmp_path / "config").write_text(json.dumps(server.kubeconfig()), encoding="utf-8")
    settings = ClusterSettings(context="test", kubeconfig=str(tmp_path / "config"))
    workers = [Worker("g", "org/chat", "aggregated"), Worker("g", "org/code", "decode")]

    with closing(KubernetesCluster(settings, tmp_path, 10)) as cluster:
        probe = partial(
            why_frontend_cannot_serve,
            partial(cluster.said, pod, FRONTEND_PORT),
            ExpectedModels(("org/chat", "org/code"), "g"),
        )
        with pytest.raises(NotReadable):
            probe()
        server.pods.answers[f"{ADDRESS}:{FRONTEND_PORT}"] = Frontend("g", workers).answer
        assert probe() == "it finds no workers for prefill yet"
        workers.append(Worker("g", "org/code", "prefill"))
        assert probe() == ""
