"""ModelServings behind Kthena's router, with the probe and a check of errors on a real Prometheus."""

from collections import Counter
from contextlib import nullcontext
from copy import deepcopy
from datetime import timedelta
from types import SimpleNamespace

import yaml

from tests.journeys.exporter import Exporter
from tests.servers.api_server import wait_until
from tests.upstream.clients import IMAGE, constant_streams
from tests.upstream.full_cluster.journey import Journey, count_tags
from tests.upstream.kthena import NETWORKING
from tests.workloads.routes.kthena.files import EXAMPLE, NEW, OLD, with_spec

_CHECKS = [{"preset": preset, "onFailure": "Rollback"} for preset in ("probe", "errors")]
_STREAMS_PER_ERROR = {"flaky": 5, "failing": 1}


def source_files(capacity, replicas=4, name="chat", workers=0, **container):
    template = yaml.safe_load(EXAMPLE["chat.yaml"])["spec"]["template"]
    pod = template["roles"][0]["entryTemplate"]
    pod["metadata"] = {"labels": {"app": "chat"}}
    pod["spec"]["containers"][0].update(container, lifecycle={"preStop": {"sleep": {"seconds": 3}}})
    if workers:
        template["roles"][0].update(workerReplicas=workers, workerTemplate=deepcopy(pod))
    files = with_spec(
        EXAMPLE, "chat.yaml", replicas=replicas, template=template, schedulerName="default-scheduler"
    )
    files = with_spec(
        files,
        "rollout.yaml",
        steps=[1, "50%", "100%"],
        capacity=capacity,
        checks=_CHECKS,
        proof="Cluster",
        gate="Once",
    )
    return {f"{name}/{file}": text.replace("chat", name) for file, text in files.items()}


class ServingJourney(Journey):
    def __init__(self, environment, nodes, metrics_url):
        super().__init__(environment.stage, environment.kubelet, nodes)
        self.environment = environment
        self._exporter = Exporter(metrics_url)
        self._behaviours = {}
        self._files = {}
        self.stage.settings["pipelines"][0]["metrics"] = {"url": metrics_url}
        self.stage.engines = SimpleNamespace(answering=nullcontext)  # the kubelet runs them
        environment.engines.models = ("/models/chat-8b",)

    def deploy(self, files, gpus):
        self.nodes.add(gpus)
        self._files = files
        self.environment.commit(files)
        self.start()
        wait_until(
            lambda: all(self.environment.kthena.complete(name) == IMAGE + OLD for name in self.reports)
        )

    def update(self):
        """Give every workload the new image, in one commit."""
        self.environment.commit({name: text.replace(OLD, NEW) for name, text in self._files.items()})

    def break_candidate(self, behaviour):
        self._behaviours[IMAGE + NEW] = behaviour
        self.environment.engines.failing[IMAGE + NEW] = _STREAMS_PER_ERROR[behaviour]

    def streams(self, model="chat"):
        return constant_streams(self.environment.kthena, model, clients=8, seconds=1)

    def turn(self):
        """Export the engines' metrics up to the next pass, and run it."""
        routed = {pod.name for _, pods in self._targets() for pod in pods}
        pods = [
            (pod.manifest, self._behaviours.get(pod.image, "healthy") if pod.name in routed else "idle")
            for pod in list(self.kubelet.pods.values())
            if pod.ready
        ]
        self._exporter.export(pods, self.stage.now, self.stage.now + timedelta(seconds=self.stage.pace))
        super().turn()

    def weights(self):
        """Return the live weights, by the image tag of the Ready pods that get them."""
        return Counter({tag: weight for weight, pods in self._targets() for tag in count_tags(pods)})

    def _targets(self):
        servers = {server["metadata"]["name"]: server["spec"] for server in self._list("modelservers")}
        for route in self._list("modelroutes"):
            for target in route["spec"]["rules"][-1]["targetModels"]:
                if target["weight"]:
                    labels = servers[target["modelServerName"]]["workloadSelector"]["matchLabels"].items()
                    ready = self.kubelet.ready_history[-1]
                    yield (
                        target["weight"],
                        [pod for pod in ready if labels <= pod.manifest["metadata"]["labels"].items()],
                    )

    def _list(self, plural):
        return self.stage.server.ask("GET", f"{NETWORKING}/namespaces/{self.stage.namespace}/{plural}").body[
            "items"
        ]
