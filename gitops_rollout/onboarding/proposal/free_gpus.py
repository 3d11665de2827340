"""Find out whether more pods of a workload fit the nodes, a node autoscaler's limits, quotas and queues.

This is an estimate: CPU, memory and the affinity between pods are left to the scheduler.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from math import inf

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.cluster.observe.replicas.quotas import is_in_scope
from gitops_rollout.cluster.observe.room.node_autoscalers import Growth, NodeAutoscalers
from gitops_rollout.cluster.observe.room.nodes import is_active, may_use, namespace_of
from gitops_rollout.cluster.observe.room.placement import Demand, Ledger
from gitops_rollout.cluster.observe.room.replacement import list_started, object_name, own_name_pattern
from gitops_rollout.cluster.observe.room.rivals import NodeMatcher, find_rivals
from gitops_rollout.cluster.observe.room.volcano import DEFAULT_QUEUE, QUEUE_ANNOTATION, VOLCANO, Queues
from gitops_rollout.kinds.accelerators import accelerators_by_resource, read_accelerators
from gitops_rollout.kinds.pod_sets import PodSet, list_pod_sets
from gitops_rollout.kinds.registry import kind_named
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts, name_of


@dataclass(frozen=True, slots=True)
class _Demand:
    """Pods with GPUs, and the names of the nodes and quotas that they draw on."""

    pods: PodSet
    gpus: Counter[str]
    nodes: Sequence[str] | None
    """None if no node is known to have such GPUs, as when a node pool is scaled to zero."""
    quotas: Sequence[str]
    """A Volcano queue counts as one."""
    growth: Sequence[Growth]


class FreeGpus:
    """The GPUs that are left for one workload, by resource name."""

    def __init__(self, cluster: ClusterFacts, spec: Spec) -> None:
        listed = cluster.optional
        nodes = listed.get("Node", ()) if "Pod" in listed else ()
        self._spec = spec
        self._pods = [*filter(is_active, listed.get("Pod", ()))]
        self._matcher = NodeMatcher(nodes)
        self._queues = Queues(listed.get("Queue", ()), listed.get("PodGroup", ()), nodes)
        self._nodes = {name_of(node): _allocatable(node) for node in nodes}
        for pod in self._pods:
            if (node_name := text(at(pod, "spec", "nodeName"))) in self._nodes:
                self._nodes[node_name] -= accelerators_by_resource(pod)
        quotas = {
            f"ResourceQuota {name}": quota
            for name, quota in cluster.optional_in("ResourceQuota", spec.key.namespace).items()
        }
        self._quotas = {name: _left_in(quota) for name, quota in quotas.items()}
        self._queue = _volcano_queue(spec) if listed.get("Queue") else ""
        autoscalers = NodeAutoscalers(
            nodes, listed.get("NodePool", ()), next(iter(listed.get("ConfigMap", ())), None)
        )
        self._demands: list[_Demand] = []
        for pods in list_pod_sets(spec):
            if gpus := accelerators_by_resource(pods.template):
                equipped = [node for node in nodes if gpus.keys() <= _allocatable(node).keys()]
                usable = [name_of(node) for node in equipped if may_use(pods.template, node)]
                limiting = [
                    name
                    for name, quota in quotas.items()
                    if gpus.keys() & self._quotas[name].keys() and is_in_scope(quota, pods.template)
                ]
                limiting += self._limit_by_queue(gpus)
                growth = autoscalers.find_growth(pods.template)
                self._demands.append(_Demand(pods, gpus, usable if equipped else None, limiting, growth))

    def _limit_by_queue(self, gpus: Counter[str]) -> list[str]:
        """Record what the workload's Volcano queue has left, and return its name if that is a limit."""
        limits = {gpu: self._queues.own_limit(self._queue, gpu) for gpu in gpus if self._queue}
        allocated = self._queues.allocated(self._queue)
        left = {gpu: max(0, int(limit) - allocated[gpu]) for gpu, limit in limits.items() if limit < inf}
        name = f"the Volcano queue {self._queue}"
        self._quotas.setdefault(name, {}).update(left)
        return [name] if left else []

    def describe(self) -> str:
        """State the limits that were found; empty if there are none."""
        resources = {resource for demand in self._demands for resource in demand.gpus}
        parts = []
        if any(demand.nodes is not None for demand in self._demands):
            names = {name for demand in self._demands for name in demand.nodes or ()}
            free = [sum(self._nodes[name][resource] for resource in resources) for name in names]
            spread = f", at most {max(free)} on one" if sum(map(bool, free)) > 1 else ""
            parts.append(f"{plural(sum(free), 'free GPU')} on {plural(len(free), 'usable node')}{spread}")
        pools = {pool.pool: pool for demand in self._demands for pool in demand.growth}
        for name, pool in sorted(pools.items()):
            if pool.is_certain:
                parts.append(f"{name} may add {'more' if pool.gpus is None else plural(pool.gpus, 'GPU')}")
        if parts and pools and not any(pool.is_certain for pool in pools.values()):
            parts.append(f"{min(pools)} is not counted, because its GPUs are unknown (see --spare-gpus)")
        for name in sorted({name for demand in self._demands for name in demand.quotas}):
            left = sum(self._quotas[name].get(resource, 0) for resource in resources)
            parts.append(f"{plural(left, 'GPU')} left in {name}")
        return "; ".join(parts)

    def describe_rivals(self) -> str:
        """Return a warning with a remedy if other workloads' pods are pending for these GPUs; else ""."""
        kind = kind_named(self._spec.key.kind)
        resources = {resource for demand in self._demands for resource in demand.gpus}
        usable = {name for demand in self._demands for name in demand.nodes or ()}
        if kind is None:
            return ""
        own = own_name_pattern(kind, self._spec, ())
        count = sum(
            namespace_of(member) != self._spec.key.namespace
            or not own.fullmatch(object_name(kind.observed, member))
            for rival in find_rivals(self._pods, resources, self._matcher, self._queues)
            if any(demand.nodes & usable for demand in rival.demands)
            for member in rival.members
        )
        if not count:
            return ""
        remedy = (
            "a Volcano queue of its own with a `guarantee` and a higher `priority`"
            if _volcano_queue(self._spec)
            else "a higher `priorityClassName`"
        )
        return (
            f"Pending for these GPUs: {plural(count, 'other pod')}. A rollout holds while they could take "
            f"a GPU that stable gives up. To go first, give the workload {remedy}."
        )

    def fits(self, replicas: Thresholds) -> bool:
        """Place the largest pods first, each on the fullest node that has room, or else on a new one."""
        ledger = Ledger(self._nodes, {})
        charged: Counter[tuple[str, str]] = Counter()
        added: Counter[str] = Counter()
        for demand in sorted(self._demands, key=lambda found: (-found.gpus.total(), len(found.nodes or ()))):
            pools = [pool for pool in demand.growth if pool.is_certain]
            size = demand.gpus.total()
            for _ in range(demand.pods.count * replicas.get(demand.pods.unit, 0)):
                charged.update((name, gpu) for name in demand.quotas for gpu in demand.gpus.elements())
                growing = [
                    pool for pool in pools if pool.gpus is None or added[pool.pool] + size <= pool.gpus
                ]
                if placed := ledger.place([Demand(demand.gpus, frozenset(demand.nodes or ()))]):
                    ledger = placed
                elif growing:
                    added[growing[0].pool] += size
                elif pools or demand.nodes is not None:
                    return False
        return all(used <= self._quotas[name].get(gpu, used) for (name, gpu), used in charged.items())


def _volcano_queue(spec: Spec) -> str:
    """Return the workload's queue, or "" if it has another scheduler."""
    if all(at(pod, "spec", "schedulerName") != VOLCANO for pod in list_started(spec, {WHOLE: 1})):
        return ""
    return text(at(spec.controls, "metadata", "annotations", QUEUE_ANNOTATION)) or DEFAULT_QUEUE


def _allocatable(node: Object) -> Counter[str]:
    return read_accelerators(at(node, "status", "allocatable"))


def _left_in(quota: Object) -> dict[str, int]:
    """Kubernetes limits an extended resource only under the prefix `requests.`."""
    used = read_accelerators(at(quota, "status", "used"))
    return {
        name.removeprefix("requests."): max(0, hard - used[name])
        for name, hard in read_accelerators(at(quota, "spec", "hard")).items()
        if name.startswith("requests.")
    }
