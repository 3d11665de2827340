"""Find out whether more pods of a workload fit the nodes, a node autoscaler's limits, quotas and queues.

This is an estimate: CPU, memory and the affinity between pods are left to the scheduler.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import inf

from gitops_rollout.api.json_values import Object, at, name_of, namespace_of, text
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import WHOLE, Spec, Thresholds
from gitops_rollout.cluster.observe.replicas.quotas import is_in_scope
from gitops_rollout.cluster.observe.room.node_autoscalers import KARPENTER, Growth, NodeAutoscalers
from gitops_rollout.cluster.observe.room.nodes import is_active, may_use
from gitops_rollout.cluster.observe.room.placement import Demand, Ledger
from gitops_rollout.cluster.observe.room.replacement import list_started, object_name, own_name_pattern
from gitops_rollout.cluster.observe.room.rivals import NodeMatcher, find_rivals
from gitops_rollout.cluster.observe.room.volcano import (
    API_VERSION,
    DEFAULT_QUEUE,
    QUEUE_ANNOTATION,
    VOLCANO,
    Queues,
)
from gitops_rollout.workloads.accelerators import accelerators_by_resource, read_accelerators
from gitops_rollout.workloads.pod_sets import PodSet, list_pod_sets
from gitops_rollout.workloads.registry import kind_named

ROOM_KINDS = {
    **dict.fromkeys(("Node", "Pod", "ResourceQuota"), "v1"),
    **dict.fromkeys(("Queue", "PodGroup"), API_VERSION),
    "NodePool": KARPENTER,
}
"""The kinds that the estimate reads, with their API versions."""


@dataclass(frozen=True, slots=True)
class _GpuPods:
    """The pods of one template that requests GPUs, and the places where they can get them."""

    pods: PodSet
    gpus: Counter[str]
    """The request of one pod, by resource name."""
    usable_nodes: frozenset[str]
    has_known_nodes: bool
    """False if no node is known to have such GPUs, as when a node pool is scaled to zero."""
    node_pools: Sequence[Growth]
    """The pools to which an autoscaler may add a node for these pods."""
    quotas: Sequence[str]
    """The names of the quotas that limit these pods. A Volcano queue counts as one."""


class FreeGpus:
    """The GPUs that are left for one workload, by resource name."""

    def __init__(self, listed: Mapping[str, Sequence[Object]], spec: Spec) -> None:
        """`listed` has the objects of `ROOM_KINDS` that could be read, and Cluster Autoscaler's status."""
        self._spec = spec
        # Without the list of pods, every GPU of a node would seem free.
        self._nodes = listed.get("Node", ()) if "Pod" in listed else ()
        self._active_pods = [pod for pod in listed.get("Pod", ()) if is_active(pod)]
        self._matcher = NodeMatcher(self._nodes)
        autoscaler_status = next(iter(listed.get("ConfigMap", ())), None)
        self._autoscalers = NodeAutoscalers(self._nodes, listed.get("NodePool", ()), autoscaler_status)
        self._queues = Queues(listed.get("Queue", ()), listed.get("PodGroup", ()), self._nodes)
        self._queue = _volcano_queue(spec) if listed.get("Queue") else ""
        self._resource_quotas = {
            f"ResourceQuota {name_of(quota)}": quota
            for quota in listed.get("ResourceQuota", ())
            if namespace_of(quota) == spec.key.namespace
        }

        pod_sets = [pods for pods in list_pod_sets(spec) if accelerators_by_resource(pods.template)]
        self._resources = {name for pods in pod_sets for name in accelerators_by_resource(pods.template)}

        # Count the GPUs that are left, and then find those that each pod template can use.
        self._free_on_node = _count_free_on_nodes(self._nodes, self._active_pods)
        self._left_in_quota = {
            name: _count_left_in_quota(quota) for name, quota in self._resource_quotas.items()
        }
        if self._queue:
            self._left_in_quota[f"the Volcano queue {self._queue}"] = self._count_left_in_queue()
        self._templates = [self._match_template(pods) for pods in pod_sets]
        self._usable_nodes = {name for template in self._templates for name in template.usable_nodes}

    def _count_left_in_queue(self) -> dict[str, int]:
        """Leave out the resources for which the workload's Volcano queue has no limit."""
        allocated = self._queues.allocated(self._queue)
        left = {}
        for resource in self._resources:
            limit = self._queues.own_limit(self._queue, resource)
            if limit < inf:
                left[resource] = max(0, int(limit) - allocated[resource])
        return left

    def _match_template(self, pods: PodSet) -> _GpuPods:
        gpus = accelerators_by_resource(pods.template)
        gpu_nodes = [node for node in self._nodes if gpus.keys() <= _allocatable(node).keys()]
        quotas = []
        for name, left in self._left_in_quota.items():
            quota = self._resource_quotas.get(name)  # None for the queue, which covers all pods
            if gpus.keys() & left.keys() and (quota is None or is_in_scope(quota, pods.template)):
                quotas.append(name)
        return _GpuPods(
            pods=pods,
            gpus=gpus,
            usable_nodes=frozenset(name_of(node) for node in gpu_nodes if may_use(pods.template, node)),
            has_known_nodes=bool(gpu_nodes),
            node_pools=self._autoscalers.find_growth(pods.template),
            quotas=quotas,
        )

    def fits(self, replicas: Thresholds) -> bool:
        """Return whether the pods of this many more replicas fit both the nodes and the quotas."""
        new_pods: list[_GpuPods] = []
        for template in self._templates:
            count = template.pods.count * replicas.get(template.pods.unit, 0)
            new_pods += [template] * count
        return self._fits_nodes(new_pods) and self._fits_quotas(new_pods)

    def _fits_nodes(self, new_pods: Sequence[_GpuPods]) -> bool:
        """Place the largest pods first, each on the fullest node that has room, or else on a new one."""
        ledger = Ledger(self._free_on_node, {})
        added_gpus: Counter[str] = Counter()
        for pod in sorted(new_pods, key=lambda pod: (-pod.gpus.total(), len(pod.usable_nodes))):
            if with_pod := ledger.place([Demand(pod.gpus, pod.usable_nodes)]):
                ledger = with_pod
                continue
            pools = [pool for pool in pod.node_pools if pool.is_certain]
            if not pools and not pod.has_known_nodes:
                continue  # nothing is known about such nodes, so only a quota can refuse the pod
            size = pod.gpus.total()
            with_room = [
                pool for pool in pools if pool.gpus is None or added_gpus[pool.pool] + size <= pool.gpus
            ]
            if not with_room:
                return False
            added_gpus[with_room[0].pool] += size
        return True

    def _fits_quotas(self, new_pods: Sequence[_GpuPods]) -> bool:
        for name, left_by_resource in self._left_in_quota.items():
            for resource, left in left_by_resource.items():
                requested = sum(pod.gpus[resource] for pod in new_pods if name in pod.quotas)
                if requested > left:
                    return False
        return True

    def describe(self) -> str:
        """State the limits that were found; empty if there are none."""
        has_known_nodes = any(template.has_known_nodes for template in self._templates)
        parts = [self._describe_nodes()] if has_known_nodes else []

        pools = {pool.pool: pool for template in self._templates for pool in template.node_pools}
        counted_pools = sorted(name for name, pool in pools.items() if pool.is_certain)
        for name in counted_pools:
            gpus = pools[name].gpus
            parts.append(f"{name} may add {'more' if gpus is None else plural(gpus, 'GPU')}")
        if has_known_nodes and pools and not counted_pools:
            parts.append(f"{min(pools)} is not counted, because its GPUs are unknown (see --spare-gpus)")

        for name in sorted({name for template in self._templates for name in template.quotas}):
            left = self._sum_usable(self._left_in_quota[name])
            parts.append(f"{plural(left, 'GPU')} left in {name}")
        return "; ".join(parts)

    def _describe_nodes(self) -> str:
        free = [self._sum_usable(self._free_on_node[name]) for name in self._usable_nodes]
        description = f"{plural(sum(free), 'free GPU')} on {plural(len(free), 'usable node')}"
        nodes_with_room = sum(1 for gpus in free if gpus)
        return f"{description}, at most {max(free)} on one" if nodes_with_room > 1 else description

    def _sum_usable(self, gpus: Mapping[str, int]) -> int:
        """Add up the kinds of GPU that the workload requests."""
        return sum(gpus.get(resource, 0) for resource in self._resources)

    def describe_rivals(self) -> str:
        """Return a warning with a remedy if other workloads' pods are pending for these GPUs; else ""."""
        count = self._count_rival_pods()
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

    def _count_rival_pods(self) -> int:
        kind = kind_named(self._spec.key.kind)
        if kind is None:
            return 0
        own_names = own_name_pattern(kind, self._spec, ())
        count = 0
        for rival in find_rivals(self._active_pods, self._resources, self._matcher, self._queues):
            if not any(demand.nodes & self._usable_nodes for demand in rival.demands):
                continue
            for pod in rival.members:
                is_elsewhere = namespace_of(pod) != self._spec.key.namespace
                if is_elsewhere or not own_names.fullmatch(object_name(kind.observed, pod)):
                    count += 1
        return count


def _volcano_queue(spec: Spec) -> str:
    """Return the workload's queue, or "" if it has another scheduler."""
    if all(at(pod, "spec", "schedulerName") != VOLCANO for pod in list_started(spec, {WHOLE: 1})):
        return ""
    return text(at(spec.controls, "metadata", "annotations", QUEUE_ANNOTATION)) or DEFAULT_QUEUE


def _allocatable(node: Object) -> Counter[str]:
    return read_accelerators(at(node, "status", "allocatable"))


def _count_free_on_nodes(nodes: Sequence[Object], pods: Sequence[Object]) -> dict[str, Counter[str]]:
    free = {name_of(node): _allocatable(node) for node in nodes}
    for pod in pods:
        node_name = text(at(pod, "spec", "nodeName"))
        if node_name in free:
            free[node_name] -= accelerators_by_resource(pod)
    return free


def _count_left_in_quota(quota: Object) -> dict[str, int]:
    """Kubernetes limits an extended resource only under the prefix `requests.`."""
    used = read_accelerators(at(quota, "status", "used"))
    return {
        name.removeprefix("requests."): max(0, hard - used[name])
        for name, hard in read_accelerators(at(quota, "spec", "hard")).items()
        if name.startswith("requests.")
    }
