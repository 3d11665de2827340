"""Simulated workloads whose route is a Service."""

import json

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.source import AFTER, BEFORE, SimulatedSource
from tests.preview.simulate.support.full_cluster import _manifest
from tests.preview.simulate.support.graph_runs import beta
from tests.reconcile.support import services

NAME_LABEL = "modelserving.volcano.sh/name"
_POD = {
    "metadata": {"labels": {"nvidia.com/dynamo-component": "Frontend"}},
    "spec": {"containers": [{"name": "main", "image": "other:1"}]},
}
NEIGHBOUR = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "other", "namespace": "serving"},
    "spec": {"selector": {"matchLabels": _POD["metadata"]["labels"]}, "template": _POD},
}
"""Its pods have all labels that an adopted graph's frontends share with those of the next revision."""


def service_source(kind, replicas=4, frontends=1, steps=("25%", "50%", "100%"), neighbour=False, **policy):
    """Return a ModelServing behind a user's Service, or a graph behind its operator's."""
    gpu = b"name: main, resources: {limits: {nvidia.com/gpu: 1}},"

    def manifest(image):
        if kind == "serving":
            return _manifest(kind, image, replicas)
        graph = beta(image, {"Frontend": frontends, "Prefill": replicas, "Decode": replicas})
        return graph.replace(b"name: main,", gpu).replace(gpu, b"name: main,", 1)

    manifests = {BEFORE: manifest("a"), AFTER: manifest("b")}
    policy = json.loads(json.dumps({"proof": "Cluster", **policy}))
    if kind == "serving":
        files = {
            "policy.yaml": services.rollout(services.SERVING, "Service/chat", steps, **policy),
            "service.yaml": services.service({NAME_LABEL: "chat"}),
        }
    else:
        files = {"policy.yaml": services.rollout(services.GRAPH, "Service/chat-frontend", steps, **policy)}
    if neighbour:
        files["neighbour.yaml"] = json.dumps(NEIGHBOUR)
    attachments = {name: text.encode() for name, text in files.items()}
    return SimulatedSource(manifests, dict.fromkeys(manifests, "workload.yaml"), attachments, Kthena.V1_0)
