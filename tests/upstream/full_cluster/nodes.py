"""The real kube-scheduler, nodes with one GPU each, and a kubelet whose models load slowly."""

import json
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from gitops_rollout.workloads.values import count_pod_gpus
from tests.programs import program
from tests.servers.api_server import Process, wait_until
from tests.servers.kthena import MERGE
from tests.upstream.kubelet import Kubelet

GPU = "nvidia.com/gpu"
_NODES = "/api/v1/nodes"
_FOREIGN_PODS = "/api/v1/namespaces/default/pods"


@contextmanager
def scheduling(server, folder):
    """Run the scheduler. Its backoff is the shortest, since a second is minutes on the tests' clock."""
    kubeconfig = folder / "scheduler-kubeconfig"
    kubeconfig.write_text(json.dumps({**server.kubeconfig(), "current-context": "test"}))
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": str(kubeconfig)},
        "leaderElection": {"leaderElect": False},
        "podMaxBackoffSeconds": 1,
    }
    (folder / "scheduler.json").write_text(json.dumps(config))
    command = [program("kube-scheduler"), f"--config={folder / 'scheduler.json'}", "--secure-port=0"]
    process = Process(command, folder / "scheduler.log")
    process.start()
    try:
        yield
    finally:
        process.end()


class Nodes:
    def __init__(self, server):
        self.server = server

    def add(self, gpus):
        size = {"cpu": "64", "memory": "512Gi", "pods": "110", GPU: "1"}
        status = {"capacity": size, "allocatable": size, "conditions": [{"type": "Ready", "status": "True"}]}
        for _ in range(gpus):
            node = self._send("POST", _NODES, {"metadata": {"generateName": "gpu-"}, "status": status})
            # No node controller runs to remove the taint `not-ready`.
            self._send("PATCH", f"{_NODES}/{node['metadata']['name']}", {"spec": {"taints": None}}, MERGE)

    def queue_foreign_pod(self):
        """Create another team's pod, which gets the next free GPU but preempts nothing."""
        priority = {"metadata": {"name": "first"}, "value": 1, "preemptionPolicy": "Never"}
        self.server.ask("POST", "/apis/scheduling.k8s.io/v1/priorityclasses", priority)
        container = {"name": "main", "image": "training", "resources": {"limits": {GPU: 1}}}
        spec = {"priorityClassName": "first", "containers": [container]}
        pod = {"metadata": {"generateName": "training-"}, "spec": spec}
        wait_until(lambda: self.server.ask("POST", _FOREIGN_PODS, pod).status == 201)

    def delete_foreign_pods(self):
        self._send("DELETE", _FOREIGN_PODS, {"gracePeriodSeconds": 0})

    def set_quota(self, namespace, gpus):
        hard = {f"requests.{GPU}": str(gpus)}
        metadata = {"name": "gpus", "namespace": namespace}
        quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": hard}}
        self.server.apply(quota, "resourcequotas")
        path = f"/api/v1/namespaces/{namespace}/resourcequotas/gpus"
        wait_until(lambda: self._send("GET", path)["status"].get("hard") == hard)

    def close(self):
        self.delete_foreign_pods()
        self._send("DELETE", _NODES)

    def _send(self, *request):
        answer = self.server.ask(*request)
        assert answer.status in (200, 201), answer.message
        return answer.body


@dataclass
class SlowKubelet(Kubelet):
    """Runs the pods that the scheduler has placed. A deleted pod keeps its GPU until a pass has seen it."""

    load_time: timedelta = timedelta()
    """How long a new pod with a GPU takes to become Ready, by `clock`."""
    _deleted: dict[str, datetime] = field(default_factory=dict)

    @property
    def is_busy(self):
        if self.error:
            raise self.error
        pods = list(self.pods.values())
        return any(
            self._may_exit(pod) if pod.deleted else pod.ready != self._can_be_ready(pod) for pod in pods
        )

    def _place(self, manifest):
        return "nodeName" in manifest["spec"]

    def _can_be_ready(self, pod):
        has_loaded = pod.ready or self.clock() >= pod.placed + self.load_time
        return (has_loaded or not count_pod_gpus(pod.manifest)) and super()._can_be_ready(pod)

    def _may_exit(self, pod):
        now = self.clock()
        return now > self._deleted.setdefault(pod.manifest["metadata"]["uid"], now)

    def _remove(self, pod):
        if self._may_exit(pod):
            super()._remove(pod)
