"""Find the pending pods and jobs of other workloads that want the same GPUs as a successor."""

import json
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Object, at, mapping, name_of, namespace_of, sequence, text
from gitops_rollout.cluster.observe.room.nodes import is_open, may_use, node_of, requests_of
from gitops_rollout.cluster.observe.room.placement import Demand
from gitops_rollout.cluster.observe.room.shortages import scheduler_message
from gitops_rollout.cluster.observe.room.volcano import DEFAULT_QUEUE, GROUP_ANNOTATION, Queues
from gitops_rollout.workloads.accelerators import accelerators_by_resource, read_accelerators
from gitops_rollout.workloads.values import read_count

_GANG_KEYS = (
    ("annotations", GROUP_ANNOTATION),
    ("annotations", "pod-group-name"),  # KAI
    ("labels", "scheduling.x-k8s.io/pod-group"),  # the coscheduling plugin
)
_LACKS_VOLUME = ("unbound immediate PersistentVolumeClaims", 'persistentvolumeclaim "')
_MAX_GANG = 4096


@dataclass(frozen=True, slots=True)
class Rival:
    """Pending pods that are placed all at once or not at all."""

    members: Sequence[Object]
    """The pods, or the PodGroup of a job that has none yet."""
    demands: Sequence[Demand]

    @property
    def queue(self) -> str:
        return self.demands[0].queue


class NodeMatcher:
    """Finds the nodes that a pod may use, once for all pods with the same constraints."""

    def __init__(self, nodes: Sequence[Object]) -> None:
        self.nodes = nodes
        self._usable: dict[str, frozenset[str]] = {}

    def demand(self, pod: Object, queue: str) -> Demand:
        constraints = [
            at(pod, "spec", name) for name in ("nodeName", "nodeSelector", "affinity", "tolerations")
        ]
        key = json.dumps([constraints, sorted(accelerators_by_resource(pod))])
        if key not in self._usable:
            self._usable[key] = frozenset(name_of(node) for node in self.nodes if may_use(pod, node))
        return Demand(requests_of(pod), self._usable[key], queue)


def find_rivals(
    pods: Sequence[Object], resources: Collection[str], matcher: NodeMatcher, queues: Queues
) -> list[Rival]:
    """Return the rivals among the active pods and the pod groups, the oldest first."""
    gangs: dict[tuple[str, str], list[Object]] = {}
    for pod in pods:
        names = (text(at(pod, "metadata", *path)) for path in _GANG_KEYS)
        gangs.setdefault((namespace_of(pod), next(filter(None, names), f"/{name_of(pod)}")), []).append(pod)
    rivals = []
    for members in gangs.values():
        for gang in _split(members, queues):
            demands = [matcher.demand(pod, queues.queue_of(pod)) for pod in gang]
            rivals.append(Rival(gang, demands))
    open_nodes = frozenset(name_of(node) for node in matcher.nodes if is_open(node))
    for key, group in queues.groups.items():
        if key not in gangs and at(group, "status", "phase") in (None, "Pending", "Inqueue"):
            # Its pods are unknown until it is admitted, so they may be of any size and use any node.
            queue = text(at(group, "spec", "queue")) or DEFAULT_QUEUE
            gpus = read_accelerators(at(group, "spec", "minResources"))
            if 0 < gpus.total() <= _MAX_GANG:
                demands = [Demand(Counter([gpu]), open_nodes, queue) for gpu in gpus.elements()]
                rivals.append(Rival([group], demands))
    rivals = [rival for rival in rivals if any(demand.amounts.keys() & resources for demand in rival.demands)]
    return sorted(rivals, key=lambda rival: text(at(rival.members[0], "metadata", "creationTimestamp")))


def _split(members: Sequence[Object], queues: Queues) -> Iterator[Sequence[Object]]:
    """Yield the pending pods that a gang needs in order to start, or each one if it has started."""
    pending = [pod for pod in members if not node_of(pod) and not _is_held(pod)]
    if not pending:
        return
    placed = sum(bool(node_of(pod)) for pod in members)
    minimum = mapping(at(queues.group_of(members[0]), "spec")).get("minMember")
    missing = read_count(minimum, 1 if placed else len(pending)) - placed
    if missing <= 1:
        yield from ([pod] for pod in pending)
    elif missing <= len(pending):
        yield sorted(pending, key=lambda pod: accelerators_by_resource(pod).total())[:missing]


def _is_held(pod: Object) -> bool:
    """Return whether a pod waits for something other than room."""
    message = scheduler_message(pod)
    return bool(sequence(at(pod, "spec", "schedulingGates"))) or any(
        sign in message for sign in _LACKS_VOLUME
    )
