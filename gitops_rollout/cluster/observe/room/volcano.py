"""The limits of Volcano's queues, as its plugins `proportion` and `capacity` compute them."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from math import inf

from gitops_rollout.api.json_values import Object, at, name_of, namespace_of, text
from gitops_rollout.cluster.observe.room.nodes import COMPUTE, allocatable, read_amounts, requests_of
from gitops_rollout.workloads.values import read_count

VOLCANO = "volcano"
API_VERSION = "scheduling.volcano.sh/v1beta1"
QUEUE_ANNOTATION = "scheduling.volcano.sh/queue-name"
GROUP_ANNOTATION = "scheduling.k8s.io/group-name"
DEFAULT_QUEUE = "default"
MAKE_QUEUE_ADMIT = "Open that queue or raise its `capability`, or lower the `guarantee` of other queues"
_TOLERANCE = 1e-4
"""Volcano ignores a tenth of a thousandth."""

Usage = Mapping[str, Counter[str]]
"""Amounts by queue."""


class Queues:
    """A cluster's queues and pod groups. Without nodes, only a queue's own `capability` limits it."""

    def __init__(self, queues: Sequence[Object], groups: Sequence[Object], nodes: Sequence[Object]) -> None:
        parents = {text(at(queue, "spec", "parent")) for queue in queues}
        self._queues = {name_of(queue): queue for queue in queues if name_of(queue) not in parents}
        self.groups = {(namespace_of(group), name_of(group)): group for group in groups}
        self._total: Counter[str] = Counter()
        for node in nodes if queues else ():
            self._total.update(allocatable(node))
        self._guarantees = {name: self._amounts(name, "guarantee", "resource") for name in self._queues}
        self._guaranteed = sum(self._guarantees.values(), Counter())

    def _amounts(self, queue: str, *path: str) -> Counter[str]:
        return read_amounts(at(self._queues.get(queue), "spec", *path))

    def group_of(self, pod: Object) -> Object | None:
        return self.groups.get(
            (namespace_of(pod), text(at(pod, "metadata", "annotations", GROUP_ANNOTATION)))
        )

    def queue_of(self, pod: Object) -> str:
        """Return a pod's queue, or "" if it has another scheduler."""
        group = self.group_of(pod)
        if group is None and at(pod, "spec", "schedulerName") != VOLCANO:
            return ""
        written = (
            at(group, "spec", "queue") if group else at(pod, "metadata", "annotations", QUEUE_ANNOTATION)
        )
        return text(written) or DEFAULT_QUEUE

    def sum_by_queue(self, pods: Iterable[Object]) -> defaultdict[str, Counter[str]]:
        usage: defaultdict[str, Counter[str]] = defaultdict(Counter)
        for pod in pods:
            if queue := self.queue_of(pod):
                usage[queue].update(requests_of(pod))
        return usage

    def allocated(self, queue: str) -> Counter[str]:
        """Return a queue's usage as the scheduler last reported it."""
        return read_amounts(at(self._queues.get(queue), "status", "allocated"))

    def guarantee(self, queue: str) -> Counter[str]:
        return self._guarantees.get(queue, Counter())

    def limit(self, queue: str, resource: str) -> float:
        """Return the most that a queue may hold: its capability, within what is not guaranteed to others."""
        limit = self._unreserved(queue, resource)
        if not limit and self._total[resource] and resource not in COMPUTE:
            return inf  # Volcano drops a limit of zero GPUs, and then takes it for no limit
        return min(limit, self._capability(queue, resource))

    def _unreserved(self, queue: str, resource: str) -> float:
        if resource not in self._total:
            return inf
        return max(0, self._total[resource] - self._guaranteed[resource]) + self.guarantee(queue)[resource]

    def is_bounded(self, queue: str, resource: str) -> bool:
        return self.limit(queue, resource) < inf

    def priority(self, queue: str) -> int:
        return read_count(at(self._queues.get(queue), "spec", "priority"), 0)

    def _capability(self, queue: str, resource: str) -> float:
        capability = self._amounts(queue, "capability").get(resource, inf)
        return inf if resource in COMPUTE and not capability else capability

    def own_limit(self, queue: str, resource: str) -> float:
        """Return a queue's limit, unless that is only the size of today's nodes."""
        limit = self.limit(queue, resource)
        return self._capability(queue, resource) if limit == self._total.get(resource) else limit

    def has_limit(self, queue: str, resources: Iterable[str]) -> bool:
        return queue in self._queues and any(self.own_limit(queue, name) < inf for name in resources)

    def describe_refusal(self, queue: str, used: Counter[str], wanted: Counter[str]) -> str:
        """Explain why a queue admits no more, however much room the nodes have. Return "" if it does."""
        if not queue or not self._queues:
            return ""
        if queue not in self._queues:
            return f"the Volcano queue {queue} does not exist, or has child queues"
        if text(at(self._queues[queue], "status", "state")) in ("Closed", "Closing"):
            return f"the Volcano queue {queue} is closed"
        for resource, amount in sorted(wanted.items()):
            limit = self.own_limit(queue, resource)
            if used[resource] + amount <= limit:
                continue
            if resource in COMPUTE:
                return f"the Volcano queue {queue} has too little {resource} left"
            needed = used[resource] + amount
            return f"the Volcano queue {queue} may hold {limit:.0f} {resource}, and would need {needed}"
        return ""

    def find_exhausted(self, wanted: Counter[str]) -> str:
        """Return a resource of which the queues together have left too little, or ""."""
        allocated = sum(map(self.allocated, self._queues), wanted)
        return min((name for name in wanted if allocated[name] > self._total.get(name, inf)), default="")

    def shares(self, resource: str, requested: Usage) -> dict[str, float]:
        """Divide a resource among the queues by weight. No queue is given a pod beyond its share."""
        names = [name for name in requested if name in self._queues]
        limits = {name: self.limit(name, resource) for name in names}
        if resource not in self._total or any(self._amounts(name, "deserved") for name in self._queues):
            return limits  # the plugin `capacity` lends idle resources
        weights = {name: _weight(self._queues[name]) for name in names}
        shares = dict.fromkeys(names, 0.0)
        remaining = float(self._total[resource])
        while names:
            total_weight = sum(weights[name] for name in names)
            before = dict(shares)
            for name in names:
                offered = shares[name] + remaining * weights[name] / total_weight
                capped = min(offered, limits[name], requested[name][resource])
                shares[name] = max(capped, self._guarantees[name][resource])
            remaining = self._total[resource] - sum(shares.values())
            names = [name for name in names if remaining > _TOLERANCE < shares[name] - before[name]]
        return {name: share + _TOLERANCE for name, share in shares.items()}


def _weight(queue: Object) -> int:
    return max(1, read_count(at(queue, "spec", "weight"), 1))
