"""A stand-in for Kthena and the kubelet whose pods fail as they did on the real node of `tests/node`."""

import json
import re
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta

from tests.node import recording
from tests.servers.kthena import KthenaPlayer

_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d")
_BLOCKED_FOR = timedelta(minutes=2)
"""The age of a replayed pod that is not replaced. No recording is longer."""


@dataclass
class FailingPods(KthenaPlayer):
    """A faulty pod is Pending for one tick, and goes through its recording in the next.

    Kthena replaces a pod at its first restart or its eviction. Only a watch sees such a failure.
    """

    faults: dict[str, str] = field(default_factory=dict)
    """By image, the name of a recording."""
    _pending: dict[str, tuple[int, str]] = field(default_factory=dict)
    """By pod name, its simulated uid and its recording."""

    def tick(self):
        for name, (uid, fault) in self._pending.items():
            if self._replay(name, fault):
                self.controller.die(uid)
        self._pending.clear()
        super().tick()

    def _run(self, pod, name, body):
        fault = self.faults.get(body["spec"]["containers"][0]["image"])
        if fault is None:
            super()._run(pod, name, body)
        elif name not in self._told:
            self._told[name], self._pending[name] = False, (pod.uid, fault)

    def _replay(self, name, fault):
        """Write a pod's statuses and events, and return whether Kthena would now delete it."""
        path = f"/api/v1/namespaces/{self.namespace}"
        live = self.server.ask("GET", f"{path}/pods/{name}").body["metadata"]
        values = _adapt(fault)
        for value in values:
            if value["kind"] == "Pod":
                self._patched(f"{path}/pods/{name}/status", {"status": value["status"]})
                continue
            value["metadata"] = {"generateName": f"{name}."}
            value["involvedObject"] |= {key: live[key] for key in ("namespace", "name", "uid")}
            answer = self.server.ask("POST", f"{path}/events", value)
            assert answer.status == 201, answer.message
        return _has_failed(values[-1])


def _has_failed(value):
    status = value.get("status", {})
    containers = status.get("initContainerStatuses", []) + status.get("containerStatuses", [])
    return status.get("phase") == "Failed" or any(container["restartCount"] for container in containers)


def _adapt(fault):
    """Return a recording's objects up to the pod's failure, with our dates and container name."""
    values = []
    for change in recording.load(fault):
        if "deletionTimestamp" in change["object"]["metadata"] or (values and _has_failed(values[-1])):
            break
        values.append(change["object"])
    now = datetime.now(UTC)
    shift = now - _BLOCKED_FOR - datetime.fromisoformat(values[0]["metadata"]["creationTimestamp"])

    def move(time):
        # A replaced pod lives for an instant, because a failure from before the step would not count.
        return f"{now if _has_failed(values[-1]) else datetime.fromisoformat(time[0]) + shift:%FT%T}"

    return json.loads(re.sub(r"(?<!/)\bengine\b", "main", _TIME.sub(move, json.dumps(values))))
