"""Decide when to stop publishing the Service that a controller has created for the original object.

That is once an aborted first rollout has left only that object. In a rebuilt cluster, the sync tool could
otherwise create the Service first, and Dynamo's operator fails a graph whose Service it does not control.

The file goes with its prune protection, so the Service stays. Nothing resets its selector afterwards, so the
cluster must already have stable's.
"""

from collections.abc import Mapping

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, mapping
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.output.render.traffic import address_path
from gitops_rollout.planner.state.followed_service import FollowedService
from gitops_rollout.planner.state.model import State
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.rendering.prune_protection import IGNORED_ONCE_REMOVED


def can_hand_back(
    service: FollowedService,
    state: State,
    key: WorkloadKey,
    files: Mapping[str, bytes],
    cluster: ClusterReader | None,
) -> bool:
    """`files` are those of the workload's folder, as they are published now."""
    # A stopped object stays among the orphans for as long as nobody has confirmed that the sync works.
    is_alone = [graph.name for graph in state.graphs] == [key.name] and not state.orphans
    if not service.is_generated or not is_alone or state.candidate is not None or state.withdraw is not None:
        return False
    published = read_object(files.get(address_path(service.name), b""))
    selector = service.selectors.get(state.stable, {})
    if not _can_stay(published, selector):
        return False
    live = None if cluster is None else cluster.live(published)
    return live is None or (isinstance(live, dict) and _can_stay(live, selector))


def _can_stay(service: Object, selector: Mapping[str, str]) -> bool:
    is_marked = IGNORED_ONCE_REMOVED.items() <= mapping(at(service, "metadata", "annotations")).items()
    return is_marked and at(service, "spec", "selector") == selector
