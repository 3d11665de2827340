"""Read Flux or Argo CD where they run: beside the workloads, or in a pipeline's `syncCluster`."""

from contextlib import closing

from gitops_rollout.api.errors import RolloutError
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.syncers import SyncTools, read_sync_tools


def find_sync_tools(observer: ClusterObserver) -> SyncTools:
    """A sync cluster raises no error, not even for missing credentials: an abort must not depend on it."""
    central = observer.sync_cluster
    if central is None:
        return read_sync_tools(observer.cluster)
    try:
        with closing(central.connect()) as cluster:
            return read_sync_tools(cluster, central.output)
    except RolloutError as error:
        return SyncTools.unreachable(str(error))
