"""A cluster on paper, for the forecasts of room."""

import yaml

from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.cluster.observe.room.forecast import forecast_room
from gitops_rollout.workloads.registry import kind_named
from tests.workloads.routes.kthena.files import EXAMPLE

GPU = "nvidia.com/gpu"
LABELS = "modelserving.volcano.sh"
QUEUE = "scheduling.volcano.sh/queue-name"


def pod_spec(gpus=1, resource=GPU, memory="1Gi", **fields):
    limits = {"memory": memory} | ({resource: gpus} if gpus else {})
    return {"containers": [{"name": "main", "image": "vllm:1", "resources": {"limits": limits}}], **fields}


def serving(spec, scheduler="default-scheduler", queue=""):
    value = yaml.safe_load(EXAMPLE["chat.yaml"])
    value["metadata"]["annotations"] = {QUEUE: queue} if queue else {}
    value["spec"]["schedulerName"] = scheduler
    value["spec"]["template"]["roles"][0] |= {"name": "server", "entryTemplate": {"spec": spec}}
    return value


class PaperCluster:
    """Runs `chat` with one pod on each of its nodes, which have one GPU."""

    def __init__(self, replicas=2, scheduler="default-scheduler", queue="", **stable):
        self.objects = [serving(pod_spec(**stable), scheduler, queue)]
        self.forbidden = set()
        self.listed = []
        self.scheduler = scheduler
        self.queue = queue
        self.nodes = [self.node(f"gpu-{number}") for number in range(replicas)]
        self.stable = [
            self.own_pod("chat", number, nodeName=f"gpu-{number}", **stable) for number in range(replicas)
        ]
        if scheduler == "volcano":
            self.add("Queue", "default", {})

    def add(self, kind, name, spec, namespace="", **fields):
        value = {"kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec, **fields}
        self.objects.append(value)
        return value

    def node(self, name, gpus=1, resource=GPU, labels=None, **spec):
        node = self.add("Node", name, spec, status={"allocatable": {resource: str(gpus), "memory": "64Gi"}})
        node["metadata"]["labels"] = labels or {"pool": "gpu"}
        return node

    def own_pod(self, owner, number, **spec):
        group = f"{owner}-{number}"
        pod = self.pod(f"{group}-server-0-0", "serving", group=group, queue=self.queue, **spec)
        labels = {"name": owner, "group-name": group, "role": "server", "role-id": "server-0"}
        pod["metadata"]["labels"] = {f"{LABELS}/{name}": value for name, value in labels.items()}
        return pod

    def pod(self, name, namespace="research", *, group="", queue="", members=1, message="", **spec):
        spec = pod_spec(**{"schedulerName": self.scheduler, **spec})
        pod = self.add(
            "Pod", name, spec, namespace, status={"phase": "Running" if "nodeName" in spec else "Pending"}
        )
        if message:
            pod["status"]["conditions"] = [{"type": "PodScheduled", "status": "False", "message": message}]
        if spec["schedulerName"] == "volcano":
            pod["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": group or name}
            self.add("PodGroup", group or name, {"queue": queue, "minMember": members}, namespace)
        return pod

    def list_if_allowed(self, _version, kind, namespace):
        self.listed.append(kind)
        if kind in self.forbidden:
            return Unreadable("forbidden")
        found = (value for value in self.objects if value["kind"] == kind)
        return tuple(value for value in found if namespace in ("", value["metadata"]["namespace"]))

    def list_pods_on(self, node):
        if "Pod" in self.forbidden:
            return Unreadable("forbidden")
        pods = (value for value in self.objects if value["kind"] == "Pod")
        return tuple(pod for pod in pods if pod["spec"].get("nodeName", "") == node)

    def get_if_allowed(self, version, kind, namespace, _name):
        return next(iter(self.list_if_allowed(version, kind, namespace)), None)

    def forecast(self, replicas=1, *, leaves_gap=False, pending_since="", **successor):
        checked = kind_named("ModelServing").check(
            serving(pod_spec(**successor), self.scheduler, self.queue), ""
        )
        assert checked.spec, checked.problems
        return forecast_room(
            self,
            checked.spec,
            self.stable,
            {"*": replicas},
            leaves_gap=leaves_gap,
            pending_since=pending_since,
        )

    def ahead(self, **successor):
        forecast = self.forecast(**successor)
        assert (forecast.misfit, forecast.unchecked) == ("", "")
        assert bool(forecast.remedy) is bool(forecast.ahead)
        return [pod.name for pod in forecast.ahead]
