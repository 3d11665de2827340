"""List the pods without a node, which are few even on a large cluster."""

from typing import Protocol, runtime_checkable

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.infra.ports import Cluster


@runtime_checkable
class _FiltersOnServer(Protocol):
    def _list_unplaced(self) -> tuple[Object, ...]: ...


def list_unplaced_pods(cluster: Cluster) -> tuple[Object, ...]:
    """List them in all namespaces. Raises ClusterUnavailable."""
    if isinstance(cluster, _FiltersOnServer):
        return cluster._list_unplaced()
    return tuple(pod for pod in cluster.listed("v1", "Pod", "", {}) if not at(pod, "spec", "nodeName"))
