"""A finite pool of GPUs, and the scheduler that places one workload's pods in it.

GPUs are never fragmented. The oldest replica that fits goes first, whichever workload or team it belongs to,
and nothing is preempted.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from gitops_rollout.preview.simulate.cluster.nodes import matches_no_node
from gitops_rollout.preview.simulate.controllers.protocol import PodMember, SimulatedController
from gitops_rollout.workloads.values import count_pod_gpus

GRACE_PERIOD = timedelta(seconds=30)
"""How long a deleted pod keeps its GPUs."""


@dataclass(frozen=True, slots=True)
class ForeignPod:
    """Another team's job."""

    name: str
    gpus: int
    created: datetime
    duration: timedelta
    withdrawn_at: datetime | None = None
    """When its team gives up, if it is still queued."""
    ends_at: datetime | None = None
    """None while it is queued."""


@dataclass
class GpuPool:
    """The GPUs that no pod holds. Several workloads can share a pool."""

    free: int
    places_gangs: bool = True
    """Whether the pods of a replica are placed together. Otherwise one is placed in each turn."""
    schedulers: tuple[Scheduler, ...] = field(default=(), compare=False, repr=False)
    """One for each workload."""
    foreign_pods: tuple[ForeignPod, ...] = ()
    node_delay: timedelta | None = None
    """How long a node autoscaler takes to add GPUs for pending pods; None if there is none."""
    node_due: datetime | None = None
    """When the node that it has ordered arrives."""

    def queue_foreign_pod(
        self, now: datetime, duration: timedelta, patience: timedelta | None = None
    ) -> None:
        """Queue another team's job for one GPU."""
        name = f"job-{now:%d%H%M%S}-{len(self.foreign_pods)}"
        pod = ForeignPod(name, 1, now, duration, now + patience if patience else None)
        self.foreign_pods = (*self.foreign_pods, pod)
        self.advance(now)

    def advance(self, now: datetime) -> None:
        """End and place the foreign pods, and let the node autoscaler act."""
        for pod in self.foreign_pods:
            if (gone_at := pod.ends_at or pod.withdrawn_at) and gone_at <= now:
                self.free += pod.gpus if pod.ends_at else 0
                self.foreign_pods = tuple(other for other in self.foreign_pods if other is not pod)
        if self.node_delay is not None:
            missing = sum(gpus for _, gpus in self._list_queue()) - self.free
            if self.node_due is not None and self.node_due <= now:
                self.free += max(0, missing)
                self.node_due = None
            elif self.node_due is None and missing > 0:
                self.node_due = now + self.node_delay
        for pod in self.foreign_pods:
            if pod.ends_at is None and pod.gpus <= self.free_for(pod.created):
                self.free -= pod.gpus
                placed = replace(pod, ends_at=now + pod.duration)
                self.foreign_pods = tuple(placed if other is pod else other for other in self.foreign_pods)

    def free_for(self, created: datetime, asking: Scheduler | None = None) -> int:
        """Return the GPUs that are left once the older pods of others are placed."""
        free = self.free
        for queued_at, gpus in sorted(self._list_queue(asking)):
            if queued_at < created and gpus <= free:
                free -= gpus
        return free

    def list_due_times(self) -> list[datetime]:
        """Return the times at which a node arrives or a foreign pod goes."""
        ends = (pod.ends_at or pod.withdrawn_at for pod in self.foreign_pods)
        return list(filter(None, (self.node_due, *ends)))

    def _list_queue(self, without: Scheduler | None = None) -> list[tuple[datetime, int]]:
        """Return the creation time and the GPUs of everything that waits as a whole, and could be placed."""
        queue = [(pod.created, pod.gpus) for pod in self.foreign_pods if pod.ends_at is None]
        for scheduler in self.schedulers:
            for uid, replica in scheduler.pending.items() if scheduler is not without else ():
                if uid not in scheduler.partly_placed and not replica.fits_no_node:
                    queue.append((replica.created, replica.gpus))
        return queue


@dataclass(frozen=True, slots=True)
class GpuReplica:
    """The pods of one replica, and the GPUs that they request together."""

    members: tuple[PodMember, ...]
    gpus: int
    created: datetime
    gone_at: datetime = datetime.max
    """The end of the grace period, once the replica is deleted."""
    is_evicted: bool = False

    @classmethod
    def from_pods(cls, pods: Sequence[PodMember], created: datetime) -> GpuReplica:
        return cls(tuple(pods), sum(count_pod_gpus({"spec": pod.spec}) for pod in pods), created)

    @property
    def fits_no_node(self) -> bool:
        return any(matches_no_node(pod.spec) for pod in self.members)


@dataclass
class Scheduler:
    """Tracks the replicas that request GPUs, by UID. Without a pool, there is room for all of them."""

    pool: GpuPool | None = None
    placed: dict[int, GpuReplica] = field(default_factory=dict)
    pending: dict[int, GpuReplica] = field(default_factory=dict)
    terminating: dict[int, GpuReplica] = field(default_factory=dict)
    partly_placed: dict[int, GpuReplica] = field(default_factory=dict)
    """The pods of pending replicas that have their GPUs already."""
    namespace: str = ""

    def limit_to(self, pool: GpuPool, controller: SimulatedController, now: datetime) -> None:
        """Take further GPUs from `pool`. The existing pods have theirs already."""
        self.pool = pool
        pool.schedulers = (*pool.schedulers, self)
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
        self.pending = {uid: replica for uid, replica in waiting.items() if uid in existing}
        self.pool.advance(now)
        for uid, replica in list(self.pending.items()):
            self._place(self.pool, uid, replica)
            if uid in self.placed:
                del self.pending[uid]
            else:
                controller.set_ready(uid, ready=False)
        return waiting.keys() & self.placed.keys()

    def evict(self, uid: int, now: datetime) -> None:
        if replica := self.placed.pop(uid, None):
            self.terminating[uid] = replace(replica, gone_at=now + GRACE_PERIOD, is_evicted=True)

    def _place(self, pool: GpuPool, uid: int, replica: GpuReplica) -> None:
        held = self.partly_placed.get(uid, GpuReplica((), 0, replica.created))
        wanted = replica
        if not pool.places_gangs:
            wanted = GpuReplica.from_pods(replica.members[: len(held.members) + 1], replica.created)
        if wanted.gpus - held.gpus <= pool.free_for(replica.created, self) and not replica.fits_no_node:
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
