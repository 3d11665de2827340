"""Find out whether more pods of a workload fit the free GPUs of the nodes, and the namespace's quotas.

This is an estimate: CPU, memory, queues and the affinity between pods are left to the scheduler.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.text.wording import plural
from gitops_rollout.api.workload import Spec, Thresholds
from gitops_rollout.cluster.observe.replicas.quotas import is_in_scope
from gitops_rollout.kinds.accelerators import accelerators_by_resource, read_accelerators
from gitops_rollout.kinds.observation.pod_labels import PodLabels
from gitops_rollout.kinds.pod_sets import PodSet, list_pod_sets
from gitops_rollout.onboarding.proposal.cluster_facts import ClusterFacts, name_of


@dataclass(frozen=True, slots=True)
class _Demand:
    """Pods with GPUs, and the names of the nodes and quotas that they draw on."""

    pods: PodSet
    gpus: Counter[str]
    nodes: Sequence[str] | None
    """None if no node is known to have such GPUs, as when a node pool is scaled to zero."""
    quotas: Sequence[str]


class FreeGpus:
    """The GPUs that are left for one workload, by resource name."""

    def __init__(self, cluster: ClusterFacts, spec: Spec) -> None:
        nodes = cluster.optional.get("Node", ()) if "Pod" in cluster.optional else ()
        quotas = cluster.optional_in("ResourceQuota", spec.key.namespace)
        self._nodes = {name_of(node): _allocatable(node) for node in nodes}
        for pod in cluster.optional.get("Pod", ()):
            node_name = text(at(pod, "spec", "nodeName"))
            if node_name in self._nodes and at(pod, "status", "phase") not in ("Succeeded", "Failed"):
                self._nodes[node_name] -= accelerators_by_resource(pod)
        self._quotas = {name: _left_in(quota) for name, quota in quotas.items()}
        self._demands: list[_Demand] = []
        for pods in list_pod_sets(spec):
            if gpus := accelerators_by_resource(pods.template):
                equipped = [node for node in nodes if gpus.keys() <= _allocatable(node).keys()]
                usable = [name_of(node) for node in equipped if _admits(node, pods) and _selects(pods, node)]
                limiting = [
                    name
                    for name, quota in quotas.items()
                    if gpus.keys() & self._quotas[name].keys() and is_in_scope(quota, pods.template)
                ]
                self._demands.append(_Demand(pods, gpus, usable if equipped else None, limiting))

    def describe(self) -> str:
        """State the limits that were found; empty if there are none."""
        resources = {resource for demand in self._demands for resource in demand.gpus}
        parts = []
        if any(demand.nodes is not None for demand in self._demands):
            names = {name for demand in self._demands for name in demand.nodes or ()}
            free = [sum(self._nodes[name][resource] for resource in resources) for name in names]
            spread = f", at most {max(free)} on one" if sum(map(bool, free)) > 1 else ""
            parts.append(f"{plural(sum(free), 'free GPU')} on {plural(len(free), 'usable node')}{spread}")
        for name in sorted({name for demand in self._demands for name in demand.quotas}):
            left = sum(self._quotas[name].get(resource, 0) for resource in resources)
            parts.append(f"{plural(left, 'GPU')} left in ResourceQuota {name}")
        return "; ".join(parts)

    def fits(self, replicas: Thresholds) -> bool:
        """Place the largest pods first, each on the fullest node that has room."""
        nodes = dict(self._nodes)
        charged: Counter[tuple[str, str]] = Counter()
        for demand in sorted(self._demands, key=lambda found: (-found.gpus.total(), len(found.nodes or ()))):
            for _ in range(demand.pods.count * replicas.get(demand.pods.unit, 0)):
                charged.update((name, gpu) for name in demand.quotas for gpu in demand.gpus.elements())
                if demand.nodes is None:
                    continue
                roomy = [name for name in demand.nodes if demand.gpus <= nodes[name]]
                if not roomy:
                    return False
                fullest = min(roomy, key=lambda name: nodes[name].total())
                nodes[fullest] = nodes[fullest] - demand.gpus
        return all(used <= self._quotas[name].get(gpu, used) for (name, gpu), used in charged.items())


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


def _admits(node: Object, pods: PodSet) -> bool:
    """Return whether a node is ready and not cordoned, and the pods tolerate its taints."""
    conditions = sequence(at(node, "status", "conditions"))
    is_down = any(at(entry, "type") == "Ready" and at(entry, "status") != "True" for entry in conditions)
    if is_down or at(node, "spec", "unschedulable"):
        return False
    tolerations = [*map(mapping, sequence(pods.spec.get("tolerations")))]
    # Managed clusters add these with the admission plugin ExtendedResourceToleration.
    for resource in accelerators_by_resource(pods.template):
        tolerations.append({"key": resource, "operator": "Exists", "effect": "NoSchedule"})
    return all(
        taint.get("effect") == "PreferNoSchedule" or any(_tolerates(entry, taint) for entry in tolerations)
        for taint in map(mapping, sequence(at(node, "spec", "taints")))
    )


def _tolerates(toleration: Object, taint: Object) -> bool:
    if any(toleration.get(field) not in (None, "", taint.get(field)) for field in ("key", "effect")):
        return False
    return toleration.get("operator") == "Exists" or text(toleration.get("value")) == text(taint.get("value"))


def _selects(pods: PodSet, node: Object) -> bool:
    labels = mapping(at(node, "metadata", "labels"))
    if text(pods.spec.get("nodeName")) not in ("", name_of(node)):
        return False
    if not mapping(pods.spec.get("nodeSelector")).items() <= labels.items():
        return False
    return not pods.node_terms or any(
        all(_satisfies(labels, rule) for rule in sequence(at(term, "matchExpressions")))
        and all(
            _satisfies({"metadata.name": name_of(node)}, rule) for rule in sequence(at(term, "matchFields"))
        )
        for term in pods.node_terms
    )


def _satisfies(labels: Object, rule: Json) -> bool:
    operator = at(rule, "operator")
    if operator not in ("Gt", "Lt"):
        return PodLabels(labels).may_match({"matchExpressions": [rule]})
    try:
        excess = int(text(labels.get(text(at(rule, "key"))))) - int(text(sequence(at(rule, "values"))[0]))
    except (ValueError, IndexError):
        return False
    return excess > 0 if operator == "Gt" else excess < 0
