"""A finite pool of GPUs, and the scheduler that places one workload's pods in it.

The pool is a single node, so GPUs are never fragmented. The oldest replica that fits goes first, and nothing
is preempted.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.kinds.values import count_pod_gpus
from gitops_rollout.simulate.controllers.protocol import PodMember, SimulatedController

GRACE_PERIOD = timedelta(seconds=30)
"""How long a deleted pod keeps its GPUs."""


@dataclass
class GpuPool:
    """The GPUs that no pod holds. Several workloads can share a pool."""

    free: int
    places_gangs: bool = True
    """Whether the pods of a replica are placed together. Otherwise one is placed in each turn."""


@dataclass(frozen=True, slots=True)
class GpuReplica:
    """The pods of one replica, and the GPUs that they request together."""

    members: tuple[PodMember, ...]
    gpus: int
    created: datetime
    gone_at: datetime = datetime.max
    """The end of the grace period, once the replica is deleted."""

    @classmethod
    def from_pods(cls, pods: Sequence[PodMember], created: datetime) -> "GpuReplica":
        return cls(tuple(pods), sum(count_pod_gpus({"spec": pod.spec}) for pod in pods), created)


@dataclass
class Scheduler:
    """Tracks the replicas that request GPUs, by UID. Without a pool, there is room for all of them."""

    pool: GpuPool | None = None
    placed: dict[int, GpuReplica] = field(default_factory=dict)
    pending: dict[int, GpuReplica] = field(default_factory=dict)
    terminating: dict[int, GpuReplica] = field(default_factory=dict)
    partly_placed: dict[int, GpuReplica] = field(default_factory=dict)
    """The pods of pending replicas that have their GPUs already."""

    def limit_to(self, pool: GpuPool, controller: SimulatedController, now: datetime) -> None:
        """Take further GPUs from `pool`. The existing pods have theirs already."""
        self.pool = pool
        self.placed = self._find_new_replicas(controller, now)

    def schedule(self, controller: SimulatedController, now: datetime) -> set[int]:
        """Free the GPUs of stopped pods and place waiting ones. Return the UIDs that were placed."""
        if self.pool is None:
            return set()
        existing = {pod.uid for pod in controller.pods}
        for holders in (self.placed, self.partly_placed):
            for uid in holders.keys() - existing:
                self.terminating[uid] = replace(holders.pop(uid), gone_at=now + GRACE_PERIOD)
        for uid, replica in list(self.terminating.items()):
            if replica.gone_at <= now:
                self.pool.free += self.terminating.pop(uid).gpus
        waiting = self.pending | self._find_new_replicas(controller, now)
        self.pending = {}
        for uid, replica in waiting.items():
            if uid not in existing:
                continue
            self._place(self.pool, uid, replica)
            if uid not in self.placed:
                self.pending[uid] = replica
                controller.set_ready(uid, ready=False)
        return waiting.keys() & self.placed.keys()

    def _place(self, pool: GpuPool, uid: int, replica: GpuReplica) -> None:
        held = self.partly_placed.get(uid, GpuReplica((), 0, replica.created))
        wanted = replica
        if not pool.places_gangs:
            wanted = GpuReplica.from_pods(replica.members[: len(held.members) + 1], replica.created)
        if wanted.gpus - held.gpus <= pool.free:
            pool.free -= wanted.gpus - held.gpus
            self.partly_placed.pop(uid, None)
            (self.placed if wanted == replica else self.partly_placed)[uid] = wanted

    def _find_new_replicas(self, controller: SimulatedController, now: datetime) -> dict[int, GpuReplica]:
        members: dict[int, list[PodMember]] = {}
        for pod in controller.pods:
            if pod.uid not in self.placed and pod.uid not in self.pending:
                members.setdefault(pod.uid, []).extend(controller.members(pod))
        replicas = {uid: GpuReplica.from_pods(pods, now) for uid, pods in members.items()}
        return {uid: replica for uid, replica in replicas.items() if replica.gpus}
