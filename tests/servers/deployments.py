"""A stand-in for the Deployment controller and the kubelet on a real API server. Pods are Ready at once."""

from dataclasses import dataclass
from typing import Any

from tests.reconcile.support.deployments import list_pods
from tests.servers.api_server import ApiServer
from tests.servers.kthena import MERGE


@dataclass
class DeploymentPlayer:
    """Runs the Deployments of a namespace, which must have no other pods."""

    server: ApiServer
    namespace: str
    owner_version: str = "apps/v1"
    """The pods' ReplicaSets do not exist. A garbage collector spares them only if it lacks this API."""
    crashing_image: str = ""
    """The pods of this image are in a crash loop instead."""

    def tick(self) -> None:
        path = f"/apis/apps/v1/namespaces/{self.namespace}/deployments"
        deployments = self.server.ask("GET", path).body["items"]
        self._run_pods({pod["metadata"]["name"]: pod for value in deployments for pod in list_pods(value)})
        for value in deployments:
            metadata = value["metadata"]
            if value["status"].get("observedGeneration") != metadata["generation"]:
                counts = ("replicas", "updatedReplicas", "readyReplicas", "availableReplicas")
                status = dict.fromkeys(counts, value["spec"]["replicas"])
                if self._crashes(value["spec"]["template"]):
                    status |= {"readyReplicas": 0, "availableReplicas": 0}
                status["observedGeneration"] = metadata["generation"]
                self.server.ask("PATCH", f"{path}/{metadata['name']}/status", {"status": status}, MERGE)

    def _crashes(self, pod: Any) -> bool:
        return bool(pod["spec"]["containers"][0]["image"] == self.crashing_image)

    def _run_pods(self, wanted: dict[str, Any]) -> None:
        path = f"/api/v1/namespaces/{self.namespace}/pods"
        running = {pod["metadata"]["name"] for pod in self.server.ask("GET", path).body["items"]}
        for name in running - wanted.keys():
            self.server.ask("DELETE", f"{path}/{name}?gracePeriodSeconds=0")
        for name in sorted(wanted.keys() - running):
            pod = wanted[name]
            (owner,) = pod["metadata"]["ownerReferences"]
            owner |= {"apiVersion": self.owner_version, "uid": owner["name"]}
            metadata = {"name": name, "labels": pod["metadata"]["labels"], "ownerReferences": [owner]}
            created = self.server.ask("POST", path, {"metadata": metadata, "spec": pod["spec"]})
            assert created.status == 201, created.message
            # A fixed time, so that the pods of a restored recording do not seem to have restarted.
            pod["status"]["conditions"][0]["lastTransitionTime"] = "2026-01-05T12:00:00Z"
            if self._crashes(pod):
                container = {"name": pod["spec"]["containers"][0]["name"], "ready": False, "restartCount": 5}
                container["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
                pod["status"]["containerStatuses"] = [container]
                pod["status"]["conditions"][0]["status"] = "False"
            self.server.ask("PATCH", f"{path}/{name}/status", {"status": pod["status"]}, MERGE)
