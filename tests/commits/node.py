"""Stand-ins for a kubelet, its network and clients, beside Kubernetes' real controllers.

A container listens on its `--port`. A pod starts only if the keys and claims that it names exist.
"""

import re
import time
from collections import defaultdict
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from ipaddress import IPv4Network
from unittest.mock import patch

from gitops_rollout.checks.probe import client
from gitops_rollout.checks.probe.replies import Ending, Reply
from gitops_rollout.planner.state.timestamps import format_timestamp
from tests.servers.api_server import wait_until
from tests.servers.engine import Engine, serve_engine
from tests.servers.sync_tools.objects import Objects, reference

CONTROLLERS = ("deployment", "replicaset", "endpointslice")
FAILED = "failed"


@dataclass
class Pod:
    manifest: dict
    address: str
    answer: str
    """Its image, arguments and variables."""
    ready_at: datetime
    is_ready: bool = False

    def listens_on(self, port):
        return str(port) in re.findall(r"--port=(\d+)", str(self.manifest["spec"]))


class Node:
    def __init__(self, server, load_time=timedelta()):
        self.objects = Objects(server)
        self.load_time = load_time
        self.pods = {}
        self._addresses = map(str, IPv4Network("10.2.0.0/16").hosts())
        self._policies = {}
        self._slices = {}
        self.objects.create(reference("v1", "Node", "", "node"), "kubelet")

    def settle(self, now=None):
        """Run pods until the controllers have nothing left to do."""

        def is_at_rest():
            before = self._read_versions()
            self._sync_pods(now or datetime.now(UTC))
            time.sleep(0.15)
            return self._have_caught_up() and before == self._read_versions()

        wait_until(is_at_rest)
        self._policies = self._list_by_namespace("networking.k8s.io/v1", "NetworkPolicy")

    def _list_by_namespace(self, api_version, kind):
        found = defaultdict(list)
        for value in self.objects.list(api_version, kind):
            found[value["metadata"]["namespace"]].append(value)
        return found

    def _read_versions(self):
        kinds = (("v1", "Pod"), ("apps/v1", "ReplicaSet"))
        return [value["metadata"]["resourceVersion"] for kind in kinds for value in self.objects.list(*kind)]

    def _have_caught_up(self):
        """Check that no controller is merely slow, as on a busy machine."""
        for kind in ("Deployment", "ReplicaSet"):
            for value in self.objects.list("apps/v1", kind):
                if value["status"].get("observedGeneration") != value["metadata"]["generation"]:
                    return False
        self._slices = self._list_by_namespace("discovery.k8s.io/v1", "EndpointSlice")
        return all(
            set(self._list_endpoints(service["metadata"]["namespace"], service["metadata"]["name"]))
            == set(self._predict_endpoints(service))
            for service in self.objects.list("v1", "Service")
            if service["spec"].get("selector")
        )

    def _predict_endpoints(self, service):
        for uid, pod in self.pods.items():
            is_local = pod.manifest["metadata"]["namespace"] == service["metadata"]["namespace"]
            if is_local and pod.is_ready and _selects({"matchLabels": service["spec"]["selector"]}, pod):
                for port in service["spec"].get("ports", ()):
                    if number := _resolve(port["targetPort"], pod):
                        yield uid, port.get("name", ""), number

    def _list_endpoints(self, namespace, service):
        for part in self._slices[namespace]:
            if part["metadata"]["labels"]["kubernetes.io/service-name"] == service:
                for endpoint in part["endpoints"] or ():
                    for port in (part["ports"] or ()) if endpoint["conditions"]["ready"] else ():
                        yield endpoint["targetRef"]["uid"], port["name"], port["port"]

    def _sync_pods(self, now):
        running = {}
        for manifest in self.objects.list("v1", "Pod"):
            metadata = manifest["metadata"]
            path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}"
            if "deletionTimestamp" in metadata:
                self.objects.server.ask("DELETE", f"{path}?gracePeriodSeconds=0")
            elif "nodeName" not in manifest["spec"]:
                binding = {"metadata": {"name": metadata["name"]}, "target": {"name": "node"}}
                self.objects.server.ask("POST", f"{path}/binding", binding)
            elif pod := self.pods.get(metadata["uid"]) or self._start(manifest, now):
                running[metadata["uid"]] = pod
                if "podIP" not in manifest["status"] or (not pod.is_ready and now >= pod.ready_at):
                    pod.is_ready = now >= pod.ready_at
                    self.objects.patch(manifest, {"status": _build_status(pod, now)}, "kubelet", "/status")
        self.pods = running

    def _start(self, manifest, now):
        def read(kind, name):
            return self.objects.get(reference("v1", kind, manifest["metadata"]["namespace"], name)) or {}

        containers = manifest["spec"]["containers"]
        inputs = [manifest["metadata"]["labels"].get("version", "unversioned")]
        inputs += [f"{container['image']} {container.get('ports')}" for container in containers]
        for variable in containers[0].get("env", ()):
            for field, kind in (("secretKeyRef", "Secret"), ("configMapKeyRef", "ConfigMap")):
                if source := variable.get("valueFrom", {}).get(field):
                    inputs += [source["key"], read(kind, source["name"]).get("data", {}).get(source["key"])]
        for volume in manifest["spec"].get("volumes", ()):
            if name := volume.get("persistentVolumeClaim", {}).get("claimName"):
                inputs.append(read("PersistentVolumeClaim", name) and name)
        if not all(inputs):
            return None
        return Pod(manifest, next(self._addresses), " ".join(inputs), now + self.load_time)

    def call(self, namespace, service="chat"):
        """Send a request to each ready endpoint of a Service's port `http`, and return the answers."""
        answers = []
        for uid, name, port in self._list_endpoints(namespace, service):
            pod = self.pods[uid]
            if name == "http":
                answers.append(pod.answer if pod.listens_on(port) and self._admits(pod, port) else FAILED)
        return answers or [FAILED]

    def _admits(self, pod, port):
        specs = [policy["spec"] for policy in self._policies[pod.manifest["metadata"]["namespace"]]]
        applying = [spec for spec in specs if _selects(spec["podSelector"], pod)]
        entries = (entry for spec in applying for rule in spec.get("ingress", ()) for entry in rule["ports"])
        return not applying or any(_resolve(entry["port"], pod) == port for entry in entries)

    @contextmanager
    def answering(self):
        """Let the probe reach the ports on which the pods listen. Network policies admit it."""
        exchange = client.PodClient._exchange

        async def redirected(caller, session, target, call, _proxy):
            pod = self.pods.get(target.uid)
            if pod is None or not pod.listens_on(target.port):
                return Reply(Ending.REFUSED, 0)
            return await exchange(
                caller, session, replace(target, address="127.0.0.1", port=port), call, None
            )

        with (
            serve_engine(Engine()) as port,
            patch.object(client.PodClient, "_exchange", redirected),
            patch.object(client, "_PAUSE_SECONDS", 0),
        ):
            yield


def _resolve(target, pod):
    ports = (port for container in pod.manifest["spec"]["containers"] for port in container.get("ports", ()))
    names = {port.get("name"): port["containerPort"] for port in ports}
    return names.get(target) if isinstance(target, str) else target


def _selects(selector, pod):
    labels = pod.manifest["metadata"]["labels"]
    expressions = selector.get("matchExpressions", ())
    assert all(entry["operator"] == "In" for entry in expressions)
    return selector.get("matchLabels", {}).items() <= labels.items() and all(
        labels.get(entry["key"]) in entry["values"] for entry in expressions
    )


def _build_status(pod, now):
    time = format_timestamp(now)
    state = {
        "imageID": "",
        "ready": pod.is_ready,
        "restartCount": 0,
        "state": {"running": {"startedAt": time}},
    }
    return {
        "phase": "Running",
        "podIP": pod.address,
        "podIPs": [{"ip": pod.address}],
        "conditions": [
            {"type": "Ready", "status": str(pod.is_ready), "lastTransitionTime": time},
            {"type": "PodScheduled", "status": "True"},
        ],
        "containerStatuses": [
            {"name": container["name"], "image": container["image"], **state}
            for container in pod.manifest["spec"]["containers"]
        ],
    }
