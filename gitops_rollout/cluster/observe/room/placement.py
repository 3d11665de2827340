"""Simulate the placement of pods, within the room of the nodes and the shares of Volcano's queues."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from math import inf

from gitops_rollout.api.json_values import Object, name_of
from gitops_rollout.cluster.observe.room.nodes import COMPUTE, allocatable, node_of, requests_of
from gitops_rollout.cluster.observe.room.volcano import Queues


@dataclass(frozen=True, slots=True)
class Demand:
    """One pod's resources, and the names of the nodes that it may use."""

    amounts: Counter[str]
    nodes: frozenset[str]
    queue: str = ""

    @property
    def gpus(self) -> int:
        return sum(amount for resource, amount in self.amounts.items() if resource not in COMPUTE)


@dataclass(frozen=True)
class Ledger:
    """The free room of each node, and the usage of each queue. Every change returns a new ledger."""

    free: Mapping[str, Counter[str]]
    used: Mapping[str, Counter[str]]
    shares: Mapping[str, Mapping[str, float]] = field(default_factory=dict)
    """The most that each queue may use, by resource and queue."""

    @classmethod
    def of(cls, nodes: Sequence[Object], placed: Sequence[Object], queues: Queues) -> Ledger:
        free = {name_of(node): allocatable(node) for node in nodes}
        for pod in placed:
            room = free.get(node_of(pod), Counter())
            room.subtract({name: amount for name, amount in requests_of(pod).items() if name in room})
        return cls(free, dict(queues.sum_by_queue(placed)))

    @cached_property
    def _with_free_gpus(self) -> frozenset[str]:
        """On a full cluster these nodes are few, so that thousands of pending pods are tried quickly."""
        return frozenset(name for name, room in self.free.items() if (+room).keys() - COMPUTE)

    def without(self, pods: Iterable[Object], queues: Queues) -> Ledger:
        free = dict(self.free)
        used = dict(self.used)
        for pod in pods:
            amounts = requests_of(pod)
            if (node := node_of(pod)) in free:
                free[node] = Counter({name: left + amounts[name] for name, left in free[node].items()})
            if (queue := queues.queue_of(pod)) in used:
                used[queue] = used[queue] - amounts
        return replace(self, free=free, used=used)

    def place(self, demands: Iterable[Demand]) -> Ledger | None:
        """Place all of the pods or none: the largest first, each on the fullest node that has room."""
        changed: dict[str, Counter[str]] = {}
        used = dict(self.used)
        for demand in sorted(demands, key=lambda demand: (-demand.gpus, len(demand.nodes))):
            total = used[demand.queue] = used.get(demand.queue, Counter()) + demand.amounts
            if any(total[name] > self.shares.get(name, {}).get(demand.queue, inf) for name in demand.amounts):
                return None
            names = demand.nodes & self._with_free_gpus if demand.gpus else demand.nodes
            rooms = ((name, changed.get(name, self.free[name])) for name in names)
            roomy = {name: room for name, room in rooms if _holds(room, demand.amounts)}
            if not roomy:
                return None
            gpus = sorted(demand.amounts.keys() - COMPUTE)
            # A pod without GPUs goes where it is least in the way.
            _, fullest = min(
                ([room[gpu] for gpu in gpus] or [-room["memory"]], name) for name, room in roomy.items()
            )
            room = roomy[fullest]
            changed[fullest] = Counter({name: left - demand.amounts[name] for name, left in room.items()})
        return replace(self, free={**self.free, **changed}, used=used)


def _holds(room: Counter[str], amounts: Counter[str]) -> bool:
    """A node that reports no CPU or memory does not limit them."""
    return all(amount <= room.get(name, inf if name in COMPUTE else 0) for name, amount in amounts.items())
