"""List the pods of one node, or those without a node. Both are few even on a large cluster."""

from typing import Protocol, runtime_checkable

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.infra.ports import Cluster

NO_NODE = ""


@runtime_checkable
class _FiltersOnServer(Protocol):
    def list_pods_on(self, node: str) -> tuple[Object, ...]: ...


def list_pods_on(cluster: Cluster, node: str) -> tuple[Object, ...]:
    """List them in all namespaces. Raises ClusterUnavailable."""
    if isinstance(cluster, _FiltersOnServer):
        return cluster.list_pods_on(node)
    pods = cluster.listed("v1", "Pod", "", {})
    return tuple(pod for pod in pods if text(at(pod, "spec", "nodeName")) == node)
