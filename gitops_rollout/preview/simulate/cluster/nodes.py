"""The simulated nodes, which have the labels and resources that the workload's manifests ask for.

Manifests whose selectors contradict each other get a node each. No node has the label `UNMATCHED_LABEL`.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.accelerators import read_accelerators
from gitops_rollout.workloads.pod_sets import list_pod_sets

UNMATCHED_LABEL = "simulated/no-such-label"
AMPLE_GPUS = 10_000
_AMPLE = "1E"
_HOSTNAME = "kubernetes.io/hostname"


@dataclass(frozen=True, slots=True)
class Node:
    name: str
    labels: Mapping[str, Json]
    resources: frozenset[str]

    def render(self, gpus: int) -> Object:
        """Return the Node object. It has `gpus` of each accelerator, and plenty of every other resource."""
        accelerators = read_accelerators(dict.fromkeys(self.resources, 1))
        amounts: Object = {
            name: str(gpus) if name in accelerators else _AMPLE for name in sorted(self.resources)
        }
        return {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {"name": self.name, "labels": {_HOSTNAME: self.name, **self.labels}},
            "spec": {"taints": [], "unschedulable": False},
            "status": {
                "capacity": amounts,
                "allocatable": amounts,
                "conditions": [{"type": "Ready", "status": "True"}],
            },
        }

    def render_pool(self) -> Object:
        """Return Karpenter's NodePool for more nodes like this one."""
        accelerators = read_accelerators(dict.fromkeys(self.resources, 1))
        limits: Object = {name: str(AMPLE_GPUS) for name in sorted(accelerators)}
        return {
            "kind": "NodePool",
            "metadata": {"name": self.name},
            "spec": {"limits": limits, "template": {"metadata": {"labels": dict(self.labels)}}},
        }


def build_nodes(specs: Iterable[Spec]) -> tuple[Node, ...]:
    """Return the fewest nodes, at least one, on which the pods of these specs can run."""
    label_sets: list[Object] = [{}]
    resources = {"cpu", "memory", "pods", "ephemeral-storage", "nvidia.com/gpu"}
    for pod_set in (pod_set for spec in specs for pod_set in list_pod_sets(spec)):
        resources.update(_list_resources(pod_set.spec))
        wanted = _required_labels(pod_set.spec)
        wanted.pop(UNMATCHED_LABEL, None)
        labels = next((labels for labels in label_sets if labels | wanted == wanted | labels), None)
        if labels is None:
            label_sets.append(wanted)
        else:
            labels.update(wanted)
    return tuple(
        Node(f"simulated-{number}" if number else "simulated", labels, frozenset(resources))
        for number, labels in enumerate(label_sets)
    )


def choose_node(nodes: Sequence[Node], pod_spec: Object) -> Node:
    wanted = _required_labels(pod_spec).items()
    return next((node for node in nodes if wanted <= node.labels.items()), nodes[0])


def matches_no_node(pod_spec: Object) -> bool:
    return UNMATCHED_LABEL in mapping(pod_spec.get("nodeSelector"))


def _required_labels(pod_spec: Object) -> Object:
    """Return labels that satisfy a pod's selector and the first term of its node affinity."""
    labels: Object = {}
    affinity = at(pod_spec, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    for term in sequence(at(affinity, "nodeSelectorTerms"))[:1]:
        for expression in sequence(at(term, "matchExpressions")):
            first = text(next(iter(sequence(at(expression, "values"))), "true"))
            values = {"In": first, "Exists": first, "Gt": f"{first}1", "Lt": "0"}
            if value := values.get(text(at(expression, "operator"))):
                labels[text(at(expression, "key"))] = value
    return labels | mapping(pod_spec.get("nodeSelector"))


def _list_resources(pod_spec: Object) -> Iterator[str]:
    for container in (*sequence(pod_spec.get("initContainers")), *sequence(pod_spec.get("containers"))):
        yield from mapping(at(container, "resources", "requests"))
        yield from mapping(at(container, "resources", "limits"))
