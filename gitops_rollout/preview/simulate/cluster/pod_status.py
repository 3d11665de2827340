"""The status of simulated pods, as a kubelet reports it: readiness, restarts and their times."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime

from gitops_rollout.api.json_values import Json, Object, at, sequence
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.preview.simulate.cluster.nodes import matches_no_node
from gitops_rollout.preview.simulate.controllers.protocol import Pod

_NO_ROOM = (
    "0/1 nodes are available: 1 Insufficient nvidia.com/gpu. "
    "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
)
_NO_MATCH = (
    "0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector. "
    "preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
)


@dataclass(frozen=True, slots=True)
class PodStatus:
    """The history of one pod. `last_transition` is when its Ready condition last changed."""

    created: datetime
    last_transition: datetime
    ready: bool = False
    restarts: int = 0
    restarted: datetime | None = None
    crashed: datetime | None = None
    backing_off: bool = False
    is_pending: bool = False
    placed: datetime | None = None
    """When it got a node, if it had to wait for one."""
    evicted: datetime | None = None

    def crash(self, now: datetime) -> PodStatus:
        """Return the status after the containers have exited."""
        return replace(self, crashed=now, backing_off=True)

    def restart(self, now: datetime) -> PodStatus:
        """Return the status after crashed containers have been started again."""
        return replace(self, restarts=self.restarts + 1, restarted=now, backing_off=False)

    def render(self, spec: Object) -> Object:
        """Return the `status` field of a pod with this spec."""
        started = self.placed or self.created
        scheduled: Object = {
            "type": "PodScheduled",
            "status": str(not self.is_pending),
            "lastTransitionTime": format_timestamp(started),
        }
        if self.is_pending:
            message = _NO_MATCH if matches_no_node(spec) else _NO_ROOM
            refusal = {**scheduled, "reason": "Unschedulable", "message": message}
            return {"phase": "Pending", "conditions": [refusal]}
        running: Object = {"running": {"startedAt": format_timestamp(self.restarted or started)}}
        container: Object = {
            "ready": self.ready,
            "restartCount": self.restarts,
            "state": {"waiting": {"reason": "CrashLoopBackOff"}} if self.backing_off else running,
        }
        if self.crashed is not None:
            container["lastState"] = {
                "terminated": {"reason": "Error", "exitCode": 1, "finishedAt": format_timestamp(self.crashed)}
            }
        names = [at(entry, "name") for entry in sequence(spec.get("containers"))] or ["main"]
        disruptions: list[Json] = []
        if self.evicted is not None:
            time = format_timestamp(self.evicted)
            disruptions.append({"type": "DisruptionTarget", "status": "True", "lastTransitionTime": time})
        return {
            "phase": "Running",
            "startTime": format_timestamp(started),
            "conditions": [
                {
                    "type": "Ready",
                    "status": str(self.ready),
                    "lastTransitionTime": format_timestamp(self.last_transition),
                },
                scheduled,
                *disruptions,
            ],
            "containerStatuses": [{"name": name, **container} for name in names],
        }


def update_statuses(
    previous: Mapping[int, PodStatus], pods: Iterable[Pod], now: datetime, pending: Collection[int] = ()
) -> Mapping[int, PodStatus]:
    """Return the status of each pod by UID, with creations and readiness changes stamped `now`."""
    statuses = {}
    for pod in pods:
        status, ready = previous.get(pod.uid) or PodStatus(now, now), pod.ready or pod.lacks_workers
        if pod.uid in pending:
            status = replace(status, is_pending=True)
        elif status.is_pending:
            status = replace(status, is_pending=False, placed=now, last_transition=now)
        statuses[pod.uid] = (
            status if status.ready == ready else replace(status, ready=ready, last_transition=now)
        )
    return statuses
