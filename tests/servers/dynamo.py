"""A stand-in for Dynamo's operator on a real API server, with frontends that answer through the pod proxy.

The simulator's `Dynamo` controller decides which pods exist, and this module creates them on the server. That
controller was written from observations of the real operator (docs/reference/compatibility.md), and contains
no
Dynamo code.
"""

from dataclasses import dataclass, field
from itertools import count
from typing import Any

from gitops_rollout.api.controllers import Dynamo as Way
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.dynamo import DynamoOperator
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.workloads.dynamograph.controllers import CONTROLLERS
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL
from tests.servers.api_server import ApiServer
from tests.servers.frontend import Frontend, Worker
from tests.servers.kthena import MERGE, owner_reference

MODEL = "/models/assist-70b"
MANAGER = "manager"
"""The operator's field manager."""
_KIND = "DynamoGraphDeployment"
_ADDRESSES = count(1)


def frontend_services(graph: Any) -> list[Any]:
    """Return the Services that the operator creates for a live graph's frontends."""
    name, namespace = graph["metadata"]["name"], graph["metadata"]["namespace"]
    owner = owner_reference({"apiVersion": "nvidia.com/v1beta1", "kind": _KIND, **graph})
    return [
        {
            "metadata": {"name": f"{name}-{component['name']}".lower(), "ownerReferences": [owner]},
            "spec": {
                "selector": {
                    "nvidia.com/dynamo-component": component["name"],
                    "nvidia.com/dynamo-component-type": "frontend",
                    "nvidia.com/dynamo-namespace": f"{namespace}-{name}",
                },
                "ports": [{"name": "http", "port": 8000, "targetPort": "http"}],
            },
        }
        for component in graph["spec"]["components"]
        if component["type"] == "frontend"
    ]


@dataclass(frozen=True)
class RunningPod:
    name: str
    address: str
    type: str
    labels: Any
    uid: int
    image: str


@dataclass
class DynamoPlayer:
    """Acts as the operator for the graphs in one namespace."""

    server: ApiServer
    namespace: str
    version: Way = Way.MANAGED
    lonely: set[str] = field(default_factory=set)
    """Images whose frontends run but never find a full set of workers, a known Dynamo failure."""
    silent: bool = False
    """If set, frontends answer every probe with 404."""
    lies: bool = False
    """If set, no pods change but the status still reports success."""
    _made: dict[int, tuple[str, str]] = field(default_factory=dict)
    """The name and address of each created pod, by its simulated uid."""

    def __post_init__(self) -> None:
        self.controller = DynamoOperator(startup_ticks=0, version=CONTROLLERS[self.version])

    @property
    def _path(self) -> str:
        return f"/apis/nvidia.com/v1beta1/namespaces/{self.namespace}/dynamographdeployments"

    def tick(self) -> None:
        """Reconcile once."""
        graphs = self.server.ask("GET", self._path).body["items"]
        if not self.lies:
            self.controller.tick(
                [Manifest(b"", {"kind": "DynamoGraphDeployment", **graph}) for graph in graphs]
            )
            self._follow({graph["metadata"]["name"]: graph for graph in graphs})
            self._sync_services(graphs)
        for graph in graphs:
            status = {
                "observedGeneration": graph["metadata"]["generation"],
                "state": "successful",
                "rollout": {"stableRevision": "known"},  # dropped if the CRD lacks the field
                "conditions": [
                    {
                        "type": "Ready",
                        "status": "True",
                        "reason": "all_resources_are_ready",
                        "message": "",
                        "lastTransitionTime": "2026-01-05T12:00:00Z",
                    }
                ],
            }
            path = f"{self._path}/{graph['metadata']['name']}/status"
            answer = self.server.ask("PATCH", path, {"status": status}, MERGE)
            assert answer.status == 200, answer.message

    def _follow(self, graphs: dict[str, Any]) -> None:
        """Create and delete pods to match the simulated operator."""
        pods = {pod.uid: pod for pod in self.controller.pods}
        for uid in self._made.keys() - pods.keys():
            self._delete(uid)
        for uid in sorted(pods.keys() - self._made.keys()):
            self._create(pods[uid], graphs[pods[uid].graph])

    def _sync_services(self, graphs: list[Any]) -> None:
        """Create each frontend's Service, and never correct it. Then act as the garbage collector."""
        path = f"/api/v1/namespaces/{self.namespace}/services"
        live = {value["metadata"]["name"]: value for value in self.server.ask("GET", path).body["items"]}
        for service in (service for graph in graphs for service in frontend_services(graph)):
            if service["metadata"]["name"] not in live:
                created = self.server.ask("POST", f"{path}?fieldManager={MANAGER}", service)
                assert created.status in (201, 409), created.message
        uids = {graph["metadata"]["uid"] for graph in graphs}
        for name, service in live.items():
            owners = service["metadata"].get("ownerReferences", [])
            left = [owner for owner in owners if owner["uid"] in uids or owner["kind"] != _KIND]
            if left != owners:
                patch = {"metadata": {"ownerReferences": left}}
                request = ("PATCH", f"{path}/{name}", patch, MERGE) if left else ("DELETE", f"{path}/{name}")
                self.server.ask(*request)

    def _create(self, pod: Pod, graph: Any) -> None:
        component = next(entry for entry in graph["spec"]["components"] if entry["name"] == pod.component)
        (main,) = component["podTemplate"]["spec"]["containers"]
        name, number = f"{pod.graph}-{pod.component}-{pod.uid}".lower(), next(_ADDRESSES)
        address = f"10.1.{number // 250}.{number % 250 + 1}"
        container = {field: main[field] for field in ("name", "image", "args", "envFrom") if field in main}
        labels = dict(self.controller.labels(pod))
        if component["type"] in ("worker", "prefill", "decode"):
            labels["nvidia.com/dynamo-worker-hash"] = pod.made_from.rpartition("@")[2]
        metadata = {"name": name, "labels": labels, "ownerReferences": [owner_reference(graph)]}
        body = {"metadata": metadata, "spec": {"containers": [container]}}
        pods = f"/api/v1/namespaces/{self.namespace}/pods"
        created = self.server.ask("POST", pods, body)
        assert created.status == 201, created.message
        self._made[pod.uid] = name, address
        self.started(RunningPod(name, address, component["type"], labels, pod.uid, main["image"]))

    def started(self, pod: RunningPod) -> None:
        """Mark a new pod Ready and, if it is a frontend, make it answer probes."""
        self.say(pod, ready=True)
        if pod.type == "frontend":
            self.server.pods.answers[f"{pod.address}:8000"] = lambda path: self._said(pod, path)

    def ended(self, name: str) -> None:
        """Hook for subclasses, called before a pod is deleted."""

    def say(self, pod: RunningPod, *, ready: bool, start: int = 1) -> None:
        """Write a pod's status, as the kubelet does."""
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": "2026-01-05T12:00:00Z"}
        container = {
            "name": "main",
            "ready": ready,
            "restartCount": start - 1,
            "image": pod.image,
            "imageID": "",
            "containerID": f"containerd://{pod.name}-{start}",
        }
        status = {
            "phase": "Running",
            "conditions": [condition],
            "podIP": pod.address,
            "podIPs": [{"ip": pod.address}],
            "containerStatuses": [container],
        }
        path = f"/api/v1/namespaces/{self.namespace}/pods/{pod.name}/status"
        answer = self.server.ask("PATCH", path, {"status": status}, MERGE)
        assert answer.status == 200, answer.message

    def _said(self, pod: RunningPod, path: str) -> Any:
        """Answer a probe as a frontend that has found all worker types, or lacks prefill workers."""
        if self.silent:
            return None
        ready = any(simulated.uid == pod.uid and simulated.ready for simulated in self.controller.pods)
        complete = ready and pod.image not in self.lonely
        scope = f"{self.namespace}-{pod.labels[GRAPH_LABEL]}"
        types = ("prefill", "decode") if complete else ("decode",)
        # The operator appends the workers' hash to their namespace, so only its prefix is the frontend's.
        return Frontend(scope, [Worker(f"{scope}-0a1b2c3d", MODEL, name) for name in types]).answer(path)

    def _delete(self, uid: int) -> None:
        name, address = self._made.pop(uid)
        self.ended(name)
        path = f"/api/v1/namespaces/{self.namespace}/pods/{name}"
        gone = self.server.ask("DELETE", path, {"gracePeriodSeconds": 0})
        assert gone.status in (200, 404), gone.message
        self.server.pods.answers.pop(f"{address}:8000", None)
