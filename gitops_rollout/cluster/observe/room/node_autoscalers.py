"""Find the node pools in which Karpenter or Cluster Autoscaler could add a node for a pod."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from gitops_rollout.api.json_values import (
    Json,
    Object,
    at,
    labels_of,
    mapping,
    name_of,
    parse_natural,
    sequence,
    text,
)
from gitops_rollout.cluster.observe.room.nodes import (
    COMPUTE,
    allocatable,
    node_terms,
    read_amounts,
    requests_of,
    satisfies,
    selects,
    tolerates,
)
from gitops_rollout.workloads.accelerators import accelerators_by_resource

KARPENTER = "karpenter.sh/v1"
STATUS_CONFIG_MAP = ("v1", "ConfigMap", "kube-system", "cluster-autoscaler-status")
_POOL_LABEL = "karpenter.sh/nodepool"
_PROVIDER_LABEL = re.compile(
    r"([^/]*\.)?(kubernetes\.io|k8s\.io|k8s\.aws|karpenter\.sh|amazonaws\.com|azure\.com)/"
)
"""Karpenter knows such labels from the instance types. Any other must be in the NodePool."""
_GROUP_LABEL = re.compile(r"(node-?group(-name)?|node-?pool|agentpool|instancegroup)$")
_GROUP = re.compile(r"\b[Nn]ame: +(\S+).*?cloudProviderTarget[=:] ?(\d+).*?maxSize[=:] ?(\d+)", re.DOTALL)
"""Matches a node group in both formats of the status: text, and YAML from Cluster Autoscaler 1.30."""
_MAX_STATUS = 100_000


@dataclass(frozen=True, slots=True)
class Growth:
    """A pool of nodes that an autoscaler may enlarge for a pod."""

    pool: str
    gpus: int | None
    """How many GPUs its limits still allow, or None if they name no number."""
    is_certain: bool
    """False if the pool's nodes are unknown, and may not suit the pod."""


@dataclass(frozen=True, slots=True)
class NodeAutoscalers:
    nodes: Sequence[Object]
    node_pools: Sequence[Object]
    status: Json = None
    """The ConfigMap in which Cluster Autoscaler lists its node groups."""

    def find_growth(self, pod: Object) -> list[Growth]:
        return [*self._karpenter_growth(pod), *self._group_growth(pod)]

    def _karpenter_growth(self, pod: Object) -> Iterator[Growth]:
        wanted = requests_of(pod)
        gpus = accelerators_by_resource(pod).keys()
        for pool in self.node_pools:
            limits = read_amounts(at(pool, "spec", "limits"))
            used = read_amounts(at(pool, "status", "resources"))
            members = [node for node in self.nodes if labels_of(node).get(_POOL_LABEL) == name_of(pool)]
            for node in members if not used else ():
                used.update(allocatable(node))
            is_static = at(pool, "spec", "replicas") is not None
            is_exhausted = any(used[name] + wanted[name] > limit for name, limit in limits.items())
            if is_static or is_exhausted or _has_all_nodes(pool, len(members)) or not _suits(pool, pod):
                continue
            taints = sequence(at(pool, "spec", "template", "spec", "taints"))
            known = {*limits, *+used, *(text(at(taint, "key")) for taint in taints)}
            left = min((limits[name] - used[name] for name in gpus & limits.keys()), default=None)
            yield Growth(f"Karpenter's NodePool {name_of(pool)}", left, gpus <= known)

    def _group_growth(self, pod: Object) -> Iterator[Growth]:
        """The status names no labels, so a group is judged by the nodes whose pool is part of its name."""
        gpus = accelerators_by_resource(pod).keys()
        suitable = [node for node in self.nodes if _is_model_for(node, pod)]
        for name, size, most in _GROUP.findall(text(at(self.status, "data", "status"))[:_MAX_STATUS]):
            spare = int(most) - int(size)
            if spare <= 0:
                continue
            group = f"Cluster Autoscaler's node group {name.rpartition('/')[2]}"
            if model := next((node for node in suitable if _is_member(node, name)), None):
                each = sum(allocatable(model)[resource] for resource in gpus)
                yield Growth(group, spare * each if gpus else None, is_certain=True)
            elif not int(size) or (suitable and not any(_is_member(node, name) for node in self.nodes)):
                yield Growth(group, None, is_certain=False)


def _has_all_nodes(pool: Object, listed: int) -> bool:
    limit = parse_natural(str(at(pool, "spec", "limits", "nodes")))
    counted = parse_natural(str(at(pool, "status", "resources", "nodes"))) or 0
    return limit is not None and max(counted, listed) >= limit


def _is_member(node: Object, group: str) -> bool:
    pools = (text(value) for label, value in labels_of(node).items() if _GROUP_LABEL.search(label))
    return any(f"-{pool}-" in f"-{group.rpartition('/')[2]}-" for pool in pools)


def _is_model_for(node: Object, pod: Object) -> bool:
    """Return whether a new node like this one could run the pod."""
    size = allocatable(node)
    taints = [
        taint
        for taint in sequence(at(node, "spec", "taints"))
        if not text(at(taint, "key")).startswith(("node.kubernetes.io/", "ToBeDeleted"))
    ]
    wanted = requests_of(pod).items()
    is_large = all(amount <= size.get(name, amount if name in COMPUTE else 0) for name, amount in wanted)
    return is_large and selects(pod, node) and tolerates(pod, taints)


def _suits(pool: Object, pod: Object) -> bool:
    """Return whether a NodePool's taints, labels and requirements allow a node for the pod."""
    template = at(pool, "spec", "template")
    choices: dict[str, Sequence[Json] | None] = {}
    for rule in sequence(at(template, "spec", "requirements")):
        is_listed = at(rule, "operator") == "In"
        choices[text(at(rule, "key"))] = sequence(at(rule, "values")) if is_listed else None
    choices |= {key: [value] for key, value in {**labels_of(template), _POOL_LABEL: name_of(pool)}.items()}

    def allows(rule: Json) -> bool:
        key = text(at(rule, "key"))
        if key not in choices:
            return bool(_PROVIDER_LABEL.match(key)) or satisfies({}, rule)
        values = choices[key]
        return values is None or any(satisfies({key: value}, rule) for value in values)

    selector = mapping(at(pod, "spec", "nodeSelector"))
    return (
        tolerates(pod, sequence(at(template, "spec", "taints")))
        and all(allows({"key": key, "operator": "In", "values": [value]}) for key, value in selector.items())
        and any(all(map(allows, sequence(at(term, "matchExpressions")))) for term in node_terms(pod) or [{}])
    )
