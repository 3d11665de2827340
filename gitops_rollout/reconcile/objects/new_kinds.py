"""Move a pass-through object into a workload's folder, once this build knows its kind.

The two folders may be synced separately, and the sync of the old one would delete the object. So one commit
adds prune protection to the old file, and a later one moves it.
"""

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta

from gitops_rollout.api.documents.emit import emit
from gitops_rollout.api.json_values import Object, with_at
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.observe.read_results import Unreadable
from gitops_rollout.output.listing import Output
from gitops_rollout.output.render.root import PassThroughObject
from gitops_rollout.planner.state.timestamps import format_timestamp
from gitops_rollout.reconcile.objects.passthrough import PassThrough
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.prune_protection import add_prune_protection

_UNOBSERVED_WAIT = timedelta(minutes=10)


def protect_new_workloads(passthrough: PassThrough, workloads: Mapping[WorkloadKey, Kind]) -> PassThrough:
    """Keep publishing the objects that have become workloads, with protection. They are no removals."""
    desired = dict(passthrough.desired)
    removed = dict(passthrough.removed)
    moving = {}
    for path, removal in passthrough.removed.items():
        old = removal.key
        key = WorkloadKey(old.namespace, old.kind, old.name)
        if key in workloads and workloads[key].api_versions[0].rpartition("/")[0] == old.group:
            value = with_at(removed.pop(path).value, ("metadata", "namespace"), key.namespace)
            moving[key] = (path, value)
            kept = PassThroughObject(
                old.namespace, old.group, old.kind, old.name, emit(add_prune_protection(value)).encode()
            )
            desired[kept.folder] = (*desired.get(kept.folder, ()), kept)
    return replace(passthrough, desired=desired, removed=removed, moving=moving)


def why_move_waits(
    output: Output, path: str, value: Object, cluster: ClusterObserver | None, now: datetime
) -> Problem | None:
    """Return why the published object `value` cannot leave its file `path` yet."""
    until = "its prune protection is synced"
    is_safe = add_prune_protection(value) == value
    if is_safe and cluster is not None:
        live = cluster.live(value)
        is_safe = live is None or (not isinstance(live, Unreadable) and add_prune_protection(live) == live)
    elif is_safe:
        (commit,) = output.repository.changed_on_first_parent(output.head or "", output.path(path), 1)
        due = datetime.fromtimestamp(output.repository.info(commit).committed, UTC) + _UNOBSERVED_WAIT
        is_safe = now >= due
        until = f"{format_timestamp(due)}. Make sure that its prune protection is synced by then"
    message = f"it was published as a pass-through object, and stays one until {until}"
    return None if is_safe else Problem(file=output.path(path), code="ADOPT_BLOCKED", message=message)
