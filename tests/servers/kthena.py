"""A stand-in for Kthena's controller on a real API server. It creates pods and writes statuses.

The simulator's `KthenaGroups` and `KthenaRoles` decide which pods exist. They were written from observations
of real controllers (docs/reference/compatibility.md), and contain no Kthena code. No kubelet runs, so this
module
also marks pods Ready.
"""

import hashlib
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from gitops_rollout.api.controllers import Kthena
from gitops_rollout.preview.simulate.cluster.manifests import Manifest
from gitops_rollout.preview.simulate.controllers.kthena_groups import KthenaGroups
from gitops_rollout.preview.simulate.controllers.kthena_roles import KthenaRoles
from gitops_rollout.preview.simulate.controllers.protocol import Pod
from gitops_rollout.workloads.modelserving.controllers import CONTROLLERS
from tests.servers.api_server import ApiServer

LABELS = "modelserving.volcano.sh"
HASH = "6d8f9b7c5"
"""Kthena's hash for the first revision of a workload."""
REVISIONS = "/apis/apps/v1/namespaces/{}/controllerrevisions"
MERGE = "application/merge-patch+json"


@dataclass
class KthenaPlayer:
    """Acts as the controller of one ModelServing. Pods with an image in `stuck` never become Ready."""

    server: ApiServer
    namespace: str
    name: str
    version: Kthena = Kthena.V1_1
    by_role: bool = False
    stuck: set[str] = field(default_factory=set)
    crashing: set[str] = field(default_factory=set)
    """Pods with these images show one restart, at which Kthena replaces them: here, in the next tick."""
    unschedulable: set[str] = field(default_factory=set)
    """Pods with these images get no node."""
    lies: bool = False
    """If set, no pods change but the status still reports success."""
    _made: dict[str, tuple[int, Any]] = field(default_factory=dict)
    """The simulated uid and the manifest of each created pod, by name."""
    _hashes: dict[str, str] = field(default_factory=dict)
    _kept: set[str] = field(default_factory=set)
    """The names of the ControllerRevisions that it has created."""
    _told: dict[str, bool] = field(default_factory=dict)
    """The readiness last written for each pod."""

    def __post_init__(self) -> None:
        kind = KthenaRoles if self.by_role else KthenaGroups
        self.controller: Any = kind(startup_ticks=0, version=CONTROLLERS[self.version])

    @property
    def path(self) -> str:
        start = "/apis/workload.serving.volcano.sh/v1alpha1"
        return f"{start}/namespaces/{self.namespace}/modelservings/{self.name}"

    def tick(self) -> None:
        """Reconcile once."""
        answer = self.server.ask("GET", self.path)
        live = answer.body if answer.status == 200 else None
        if live and self.lies:
            self._write_status(live)
            return
        if not live:
            self._forget()
        for pod in self.controller.pods:
            if _image(pod.made_from) in self.crashing:
                self.controller.die(pod.uid)
        self.controller.tick([Manifest(b"", live)] if live else [])
        pods = [(pod, *named_pod) for pod in self.controller.pods for named_pod in self._pods(pod, live)]
        wanted = {name: (pod.uid, body) for pod, name, body in pods}
        for name in [pod_name for pod_name, made in self._made.items() if wanted.get(pod_name) != made]:
            self._delete(name)
        for name, made in wanted.items():
            if name not in self._made:
                self._create(made[1], live)
                self._made[name] = made
        for pod, name, body in pods:
            self._run(pod, name, body)
        if live:
            self._keep(live)
            self._write_status(live)

    def hash(self, named: str) -> str:
        """Return a Kthena-style hash for a revision, which the simulator identifies by its content."""
        if named not in self._hashes:
            self._hashes[named] = hashlib.sha256(named.encode()).hexdigest()[:10] if self._hashes else HASH
        return self._hashes[named]

    def _revision(self, pod: Pod) -> str:
        """Return the revision of a pod's group."""
        if not self.by_role:
            return str(self.controller.groups[pod.place].revision)
        (group,) = {
            place[0] for place, replica in self.controller.instances.items() if replica.uid == pod.uid
        }
        return str(self.controller.revisions[group])

    def _keep(self, live: Any) -> None:
        """Create and delete ControllerRevisions to match the history that this Kthena version keeps."""
        path, kept = REVISIONS.format(self.namespace), self.controller._stored_revisions
        wanted = {f"{self.name}-{self.hash(named)}": revision.roles for named, revision in kept.items()}
        for name in self._kept - wanted.keys():
            self.server.ask("DELETE", f"{path}/{name}")
        for name in wanted.keys() - self._kept:
            metadata = {
                "name": name,
                "labels": {f"{LABELS}/name": self.name, f"{LABELS}/revision": name.rpartition("-")[2]},
                "ownerReferences": [owner_reference(live)],
            }
            body = {"metadata": metadata, "data": {"data": wanted[name]}, "revision": 1}
            created = self.server.ask("POST", path, body)
            assert created.status == 201, created.message
        self._kept = set(wanted)

    def _forget(self) -> None:
        """Drop the history of a deleted workload, as the garbage collector would."""
        for name in self._kept:
            self.server.ask("DELETE", f"{REVISIONS.format(self.namespace)}/{name}")
        self._kept = set()
        self.controller._stored_revisions = {}
        if not self.by_role:
            self.controller.current = ""
        self.controller.status = ("", "")

    def settle(self) -> None:
        """Reconcile until the pods stop changing."""
        for _ in range(20):
            before = dict(self._made)
            self.tick()
            if self._made == before:
                return

    def _pods(self, pod: Pod, live: Any) -> Iterator[tuple[str, Any]]:
        """Yield the name and manifest of each entry pod and worker pod behind one simulated pod."""
        role = next(entry for entry in live["spec"]["template"]["roles"] if entry["name"] == pod.component)
        group = (
            pod.place
            if not self.by_role
            else next(
                place[0] for place, replica in self.controller.instances.items() if replica.uid == pod.uid
            )
        )
        instances = [pod.place] if self.by_role else range(role.get("replicas", 1))
        for instance in instances:
            for number in range(1 + role.get("workerReplicas", 0)):
                name = f"{self.name}-{group}-{pod.component}-{instance}-{number}"
                yield (
                    name,
                    self._pod(name, pod, f"{self.name}-{group}", f"{pod.component}-{instance}", number),
                )

    def _pod(self, name: str, pod: Pod, group: str, instance: str, number: int) -> Any:
        role = self.controller._templates[pod.made_from, pod.component]
        labels = (role["entryTemplate"].get("metadata") or {}).get("labels") or {}
        ours = {
            f"{LABELS}/name": self.name,
            f"{LABELS}/group-name": group,
            f"{LABELS}/role": pod.component,
            f"{LABELS}/role-id": instance,
            f"{LABELS}/revision": self.hash(self._revision(pod)),
            **({f"{LABELS}/entry": "true"} if number == 0 else {}),
        }
        config_maps = re.findall(r'"configMapRef": \{"name": "([^"]+)"', pod.made_from)
        container = {
            "name": "main",
            "image": _image(pod.made_from),
            "envFrom": [{"configMapRef": {"name": config_map}} for config_map in config_maps],
        }
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "namespace": self.namespace, "labels": {**ours, **labels}},
            "spec": {"containers": [container]},
        }

    def _create(self, body: Any, live: Any) -> None:
        body = {**body, "metadata": {**body["metadata"], "ownerReferences": [owner_reference(live)]}}
        created = self.server.ask("POST", f"/api/v1/namespaces/{self.namespace}/pods", body)
        assert created.status == 201, created.message

    def _run(self, pod: Pod, name: str, body: Any) -> None:
        """Act as the scheduler and the kubelet."""
        image = _image(pod.made_from)
        if image not in self.unschedulable or self._told.get(name):  # a running pod keeps its node
            self._say(name, body, ready=pod.ready and image not in self.stuck | self.crashing)
            return
        message = "0/2 nodes are available: 2 Insufficient nvidia.com/gpu."
        condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": message}
        status = {"phase": "Pending", "conditions": [condition]}
        self._patched(f"/api/v1/namespaces/{self.namespace}/pods/{name}/status", {"status": status})

    def _say(self, name: str, body: Any, *, ready: bool) -> None:
        """Write a pod's readiness if it has changed."""
        if self._told.get(name) == ready:
            return
        self._told[name] = ready
        condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": "2026-01-05T12:00:00Z"}
        image = body["spec"]["containers"][0]["image"]
        waits = {"state": {"waiting": {"reason": "CrashLoopBackOff"}}} if image in self.stuck else {}
        container = {
            "name": "main",
            "ready": ready,
            "restartCount": 0,
            "image": image,
            "imageID": "",
            **waits,
        }
        if image in self.crashing:
            container |= {"restartCount": 1, "lastState": {"terminated": {"exitCode": 3, "reason": "Error"}}}
        status = {"phase": "Running", "conditions": [condition], "containerStatuses": [container]}
        self._patched(f"/api/v1/namespaces/{self.namespace}/pods/{name}/status", {"status": status})

    def _delete(self, name: str) -> None:
        labels = self._made[name][1]["metadata"]["labels"]
        if not labels[f"{LABELS}/group-name"].startswith(f"{self.name}-"):
            # A template has overwritten the label, which Kthena deletes by in the whole namespace.
            selector = f"{LABELS}/group-name%3D{labels[f'{LABELS}/group-name']}"
            self.server.ask("DELETE", f"/api/v1/namespaces/{self.namespace}/pods?labelSelector={selector}")
        gone = self.server.ask(
            "DELETE", f"/api/v1/namespaces/{self.namespace}/pods/{name}", {"gracePeriodSeconds": 0}
        )
        assert gone.status in (200, 404), gone.message
        del self._made[name]
        self._told.pop(name, None)

    def _write_status(self, live: Any) -> None:
        current, update = self.controller.status if not self.lies else ("", "")
        groups = len({body["metadata"]["labels"][f"{LABELS}/group-name"] for _, body in self._made.values()})
        status = {
            "observedGeneration": live["metadata"]["generation"],
            "replicas": groups,
            "updatedReplicas": groups,
            "availableReplicas": groups,
            "currentRevision": self.hash(current) if current else HASH,
            "updateRevision": self.hash(update) if update else HASH,
        }
        self._patched(f"{self.path}/status", {"status": status})

    def _patched(self, path: str, body: Any) -> None:
        answer = self.server.ask("PATCH", path, body, MERGE)
        assert answer.status in (200, 404), answer.message  # a sync tool may just have deleted it


def owner_reference(live: Any) -> Any:
    """Build an ownerReference to a live object."""
    return {
        "apiVersion": live["apiVersion"],
        "kind": live["kind"],
        "name": live["metadata"]["name"],
        "uid": live["metadata"]["uid"],
        "controller": True,
        "blockOwnerDeletion": True,
    }


def _image(made_from: str) -> str:
    """Extract the image from the template of a simulated pod."""
    return made_from.partition('"image": "')[2].partition('"')[0]
