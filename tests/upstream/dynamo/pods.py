"""Run the pods that the real operator creates. Frontends find workers by the variables that it gave them."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from tests.servers.api_server import ApiServer
from tests.servers.dynamo import MODEL
from tests.servers.frontend import Frontend, Worker
from tests.servers.gateways import GATEWAY
from tests.upstream.kthena import RealController
from tests.upstream.kubelet import Kubelet, running

GRAPHS = "/apis/nvidia.com/v1beta1"
TYPE_LABEL = "nvidia.com/dynamo-component-type"
_WORKER_TYPES = {"worker": "aggregated", "prefill": "prefill", "decode": "decode"}


class RealOperator(RealController):
    """Takes the place of the stand-in on a `Stage`: a tick waits until the operator is at rest."""

    kubelet: Kubelet

    def list(self, api: str, plural: str) -> Any:
        return self.server.ask("GET", f"{api}/namespaces/{self.namespace}/{plural}").body["items"]

    def _list_versions(self) -> Any:
        return [
            item["metadata"]["resourceVersion"]
            for api, plural in (
                (GRAPHS, "dynamographdeployments"),
                (GRAPHS, "dynamocomponentdeployments"),
                ("/apis/apps/v1", "deployments"),
                ("/api/v1", "pods"),
            )
            for item in self.list(api, plural)
        ]


@contextmanager
def operating(server: ApiServer, namespace: str, kubelet_type: Any = Kubelet) -> Iterator[RealOperator]:
    """Run a namespace's pods for the duration of the block, and then delete its graphs."""

    @contextmanager
    def run_pod(pod: Any, address: str) -> Iterator[None]:
        if pod["metadata"]["labels"][TYPE_LABEL] == "frontend":
            scope = _variables(pod)["DYN_NAMESPACE_PREFIX"]
            answers[f"{address}:8000"] = lambda path: Frontend(scope, _discover(kubelet)).answer(path)
        try:
            yield
        finally:
            answers.pop(f"{address}:8000", None)

    answers, kubelet = server.pods.answers, kubelet_type(server, namespace, run_pod)
    try:
        with running(kubelet):
            yield RealOperator(server, namespace, kubelet)
    finally:
        server.ask("DELETE", f"{GRAPHS}/namespaces/{namespace}/dynamographdeployments")


def weights(operator):
    """Return the route's weights by the image of the Ready pods that each backend selects."""
    ready = operator.kubelet.ready_history[-1]
    selectors = {
        value["metadata"]["name"]: value["spec"]["selector"] for value in operator.list("/api/v1", "services")
    }
    by_image = {}
    for route in operator.list(GATEWAY, "httproutes"):
        for backend in route["spec"]["rules"][-1]["backendRefs"]:
            if backend["weight"]:
                selector = selectors[backend["name"]].items()
                (image,) = {
                    pod.image for pod in ready if selector <= pod.manifest["metadata"]["labels"].items()
                }
                by_image[image.rpartition(":")[2]] = backend["weight"]
    return by_image


class RouteWatcher:
    """Fails as soon as a backend with traffic selects no Ready pod, or those of two revisions."""

    def __init__(self, operator):
        self.tick = lambda: weights(operator)


def _discover(kubelet: Kubelet) -> list[Worker]:
    workers = []
    for pod in kubelet.ready_history[-1]:
        variables = _variables(pod.manifest)
        if worker_type := _WORKER_TYPES.get(pod.manifest["metadata"]["labels"][TYPE_LABEL]):
            parts = variables["DYN_NAMESPACE"], variables.get("DYN_NAMESPACE_WORKER_SUFFIX")
            workers.append(Worker("-".join(filter(None, parts)), MODEL, worker_type))
    return workers


def _variables(pod: Any) -> dict[str, str]:
    return {entry["name"]: entry.get("value", "") for entry in pod["spec"]["containers"][0]["env"]}
