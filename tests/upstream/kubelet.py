"""A stand-in for the scheduler and the kubelet, for pods that a real controller creates.

Each pod is bound to a node, so that deleting it is graceful, and gets an address on the loopback interface.
Its containers do not run. A `runtime` may start a server in their place.
"""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, field
from datetime import UTC, datetime
from ipaddress import IPv4Network
from itertools import cycle
from typing import Any

from gitops_rollout.api.json_values import at
from gitops_rollout.planner.state.timestamps import format_timestamp
from tests.servers.api_server import ApiServer
from tests.servers.kthena import MERGE

POD_NETWORK = IPv4Network("10.1.0.0/24")
"""`tests/e2e/isolated` puts it on the loopback interface."""
_POLL_SECONDS = 0.2

Runtime = Callable[[Any, str], AbstractContextManager[object]]
"""Runs a pod, given its manifest and address, for the duration of a block."""


@dataclass
class RunningPod:
    manifest: Any
    address: str
    placed: datetime
    """By the kubelet's clock."""
    started: float = field(default_factory=time.monotonic)
    ready: bool | None = None
    """The readiness last reported."""
    restarts: int = 0
    """The crashes so far."""
    running_image: str = ""
    """It differs from `image` between a patch of the pod and the restart of its container."""
    image_changes: int = 0
    deleted: float | None = None
    containers: ExitStack = field(default_factory=ExitStack)

    @property
    def name(self) -> str:
        return str(self.manifest["metadata"]["name"])

    @property
    def image(self) -> str:
        return str(self.manifest["spec"]["containers"][0]["image"])


@dataclass
class Kubelet:
    """Runs the pods of one namespace. A test may change the fields at any time."""

    server: ApiServer
    namespace: str
    runtime: Runtime = lambda pod, address: nullcontext()
    never_ready: set[str] = field(default_factory=set)
    """The images, or the names of pods, that are not Ready."""
    crashing: set[str] = field(default_factory=set)
    """The images whose containers exit with code 3 after their start, and are restarted."""
    startup_seconds: float = 0.2
    shutdown_seconds: float = 0.5
    """How long a deleted pod keeps running after its preStop sleep, within its grace period."""
    pods: dict[str, RunningPod] = field(default_factory=dict)
    """The pods that exist, by UID."""
    started: list[RunningPod] = field(default_factory=list)
    """Every pod so far, in the order of their start."""
    ready_history: list[list[RunningPod]] = field(default_factory=list)
    """The pods that were Ready and not terminating, after each change."""
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    error: Exception | None = None

    def __post_init__(self) -> None:
        self._addresses = cycle(map(str, POD_NETWORK.hosts()))
        self._path = f"/api/v1/namespaces/{self.namespace}/pods"

    @property
    def is_busy(self) -> bool:
        """Check whether a pod is about to become Ready or to go away."""
        if self.error:
            raise self.error
        return any(pod.deleted or pod.ready != self._can_be_ready(pod) for pod in list(self.pods.values()))

    def sync(self) -> None:
        listed = {pod["metadata"]["uid"]: pod for pod in self.server.ask("GET", self._path).body["items"]}
        for uid in self.pods.keys() - listed.keys():
            self.pods.pop(uid).containers.close()
        for uid, manifest in listed.items():
            if not self._place(manifest):
                continue
            pod = self.pods.get(uid) or self._start(manifest)
            pod.manifest = manifest
            if "deletionTimestamp" in manifest["metadata"]:
                self._stop(pod)
                continue
            if pod.running_image != pod.image:
                self._restart(pod)
            ready = self._can_be_ready(pod) and time.monotonic() >= pod.started + self.startup_seconds
            has_crashed = (
                pod.image in self.crashing and time.monotonic() >= pod.started + self.startup_seconds
            )
            if ready != pod.ready or has_crashed > pod.restarts:
                pod.restarts = int(has_crashed)
                self._report(pod, ready=ready)
        serving = [pod for pod in self.pods.values() if pod.ready and not pod.deleted]
        if self.ready_history[-1:] != [serving]:
            self.ready_history.append(serving)

    def _can_be_ready(self, pod: RunningPod) -> bool:
        return not {pod.image, pod.name} & (self.never_ready | self.crashing)

    def _place(self, manifest: Any) -> bool:
        """Bind a new pod, unless a scheduling gate holds it. Return whether it has a node."""
        if manifest["spec"].get("schedulingGates"):
            return False
        if not manifest["spec"].get("nodeName"):
            metadata = {key: manifest["metadata"][key] for key in ("name", "uid")}
            binding = {"metadata": metadata, "target": {"kind": "Node", "name": "node"}}
            self._send("POST", f"{metadata['name']}/binding", binding)
        return True

    def _start(self, manifest: Any) -> RunningPod:
        taken = {pod.address for pod in self.pods.values()}
        address = next(address for address in self._addresses if address not in taken)
        pod = RunningPod(manifest, address, self.clock())
        self._run(pod)
        self.pods[manifest["metadata"]["uid"]] = pod
        self.started.append(pod)
        return pod

    def _run(self, pod: RunningPod) -> None:
        pod.containers.enter_context(self.runtime(pod.manifest, pod.address))
        pod.running_image, pod.started = pod.image, time.monotonic()

    def _restart(self, pod: RunningPod) -> None:
        pod.containers.close()
        pod.image_changes += 1
        self._run(pod)
        self._report(pod, ready=False)

    def _stop(self, pod: RunningPod) -> None:
        pod.deleted = pod.deleted or time.monotonic()
        metadata = pod.manifest["metadata"]
        sleep = at(pod.manifest["spec"]["containers"][0], "lifecycle", "preStop", "sleep", "seconds") or 0
        seconds = min(sleep + self.shutdown_seconds, metadata["deletionGracePeriodSeconds"])
        if time.monotonic() >= pod.deleted + seconds:
            pod.containers.close()
            self._remove(pod)

    def _remove(self, pod: RunningPod) -> None:
        uid = pod.manifest["metadata"]["uid"]
        self._send("DELETE", pod.name, {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})

    def _report(self, pod: RunningPod, *, ready: bool) -> None:
        now, metadata = format_timestamp(self.clock()), pod.manifest["metadata"]
        running = {"running": {"startedAt": format_timestamp(pod.placed)}}
        count = pod.restarts + pod.image_changes
        common = {"ready": ready, "restartCount": count, "state": running}
        common["containerID"] = f"test://{metadata['uid']}-{count}"
        if pod.restarts:
            common["lastState"] = {"terminated": {"exitCode": 3, "reason": "Error", "finishedAt": now}}
        status = {
            "phase": "Running",
            "startTime": format_timestamp(pod.placed),
            "podIP": pod.address,
            "podIPs": [{"ip": pod.address}],
            "conditions": [
                {"type": "Ready", "status": str(ready), "lastTransitionTime": now},
                {
                    "type": "PodScheduled",
                    "status": "True",
                    "lastTransitionTime": format_timestamp(pod.placed),
                },
            ],
            "containerStatuses": [
                {"name": container["name"], "image": container["image"], "imageID": container["image"]}
                | common
                for container in pod.manifest["spec"]["containers"]
            ],
        }
        self._send("PATCH", f"{pod.name}/status", {"metadata": {"uid": metadata["uid"]}, "status": status})
        pod.ready = ready

    def _send(self, method: str, path: str, body: Any) -> None:
        """Send a request about a pod, which may have been deleted or replaced since it was listed."""
        kind = MERGE if method == "PATCH" else "application/json"
        answer = self.server.ask(method, f"{self._path}/{path}", body, kind)
        replaced = answer.status == 422 and "metadata.uid" in answer.message
        assert answer.status in (200, 201, 404, 409) or replaced, answer.message


@contextmanager
def running(kubelet: Kubelet) -> Iterator[Kubelet]:
    """Sync in a background thread for the duration of the block."""
    stopping = threading.Event()

    def keep_syncing() -> None:
        try:
            while not stopping.wait(_POLL_SECONDS):
                kubelet.sync()
        except Exception as error:  # noqa: BLE001  # raised again in the test's thread
            kubelet.error = error

    thread = threading.Thread(target=keep_syncing, daemon=True)
    thread.start()
    try:
        yield kubelet
    finally:
        stopping.set()
        thread.join()
        for pod in kubelet.pods.values():
            pod.containers.close()
    if kubelet.error:
        raise kubelet.error
