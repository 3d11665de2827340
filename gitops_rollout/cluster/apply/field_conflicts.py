"""Resolve server-side apply conflicts with other field managers.

A conflict is overridden in three cases: the other manager only respelled the applied value (`1000m` as `1`,
for example), an autoscaler has left an object that is being shut down, or a rollback needs the field. A
rollback is here any return to an earlier revision. Replica counts that were set in the cluster usually
survive it (`counts_to_keep`).

`followed_services` adds the Services that are taken over from a controller.

`published` is the manifest to apply, `previous` the one applied last, and `live` the object in the cluster.
"""

from collections.abc import Collection, Iterator

from gitops_rollout.api.json_values import Json, Object, at, mapping
from gitops_rollout.cluster.apply.inventory import MANAGER, content_of
from gitops_rollout.cluster.apply.port import Applier
from gitops_rollout.cluster.apply.results import Refusal
from gitops_rollout.cluster.observe.fields.drift import (
    find_drift,
    is_controller,
    is_equivalent,
    writes_status,
)
from gitops_rollout.cluster.observe.fields.managers import Path, managers_of, value_at
from gitops_rollout.cluster.observe.fields.scaled_counts import ChangedCount, changed_counts
from gitops_rollout.output.object_names import change_number_of
from gitops_rollout.workloads.dynamograph.manifest import GraphManifest, map_components
from gitops_rollout.workloads.dynamograph.planner import find_planners
from gitops_rollout.workloads.dynamograph.schema import KIND as GRAPH
from gitops_rollout.workloads.rendering.prune_protection import is_protected

Conflict = tuple[str, str]
"""A field and its manager."""


def shuts_down_autoscaled(published: Object, previous: Object) -> bool:
    """Return whether a manifest shuts down an object whose count belonged to an autoscaler until now."""
    is_leaving = at(published, "spec", "replicas") == 0 and not is_protected(published)
    return is_leaving and change_number_of(published) is not None and not at(previous, "spec", "replicas")


def resolve_planned_counts(published: Object, previous: Object, live: Object) -> Object | None:
    """Return the manifest to force if a Dynamo planner has changed counts that it sets; else None.

    A count that the output only repeats is about to be handed over, and stays the planner's. Any other is
    the rollout's decision, such as the zero of a shutdown. A component that no planner scales, such as a
    frontend, was scaled by someone else, and that conflict stands.
    """
    if not _has_planner(live) and not _has_planner(previous):
        return None
    before = GraphManifest(previous).by_name()
    running = GraphManifest(live).by_name()
    for name, component in GraphManifest(published).by_name().items():
        if component.is_worker or component.type == "planner" or name not in before or name not in running:
            continue
        applied = before[name].as_written.get("replicas")
        if applied is not None and running[name].replicas not in (applied, component.replicas):
            return None

    def keep(name: str, entry: Json) -> Json:
        count = mapping(entry).get("replicas")
        is_repeated = name in before and before[name].as_written.get("replicas") == count
        if count and is_repeated and name in running and running[name].is_worker:
            return {**mapping(entry), "replicas": running[name].replicas}
        return entry

    return {**published, "spec": map_components(published.get("spec"), keep)}


def _has_planner(value: Object) -> bool:
    return value.get("kind") == GRAPH and bool(find_planners(value))


def counts_to_keep(published: Object, previous: Object, live: Object) -> dict[Path, ChangedCount]:
    """Find the live replica counts that a rollback leaves alone.

    Example: 4 replicas were applied, the user scaled to 8, and the rollback's manifest has 4 or 6. The 8
    stay. The rollback does set its count if it differs from `previous` and one of these holds: nobody scaled
    in the cluster; it is above both other counts, to take the traffic back; or it is zero.
    """
    if shuts_down_autoscaled(published, previous):
        return {}
    before = changed_counts(published, previous)
    has_planner = _has_planner(live)

    def is_kept(path: Path, count: ChangedCount) -> bool:
        if has_planner and (not count.published or value_at(previous, path) is None):
            return False  # the rollout has taken the count from the planner
        # `before` has the counts that the rollback changes. Any other count differs only because it was
        # scaled in the cluster.
        if path not in before:
            return True
        # Three counts: `applied` is the last one applied, `count.other` the live one, and `count.published`
        # the rollback's.
        applied = before[path].other
        needs_more = count.published > max(applied, count.other)
        return count.other != applied and count.published > 0 and not needs_more

    return {path: count for path, count in changed_counts(published, live).items() if is_kept(path, count)}


def foreign_partitions(published: Object, live: Object, path: Path = ("spec",)) -> Iterator[Path]:
    """Find partitions that another manager set where the manifest has none.

    Leaving such a field out does not remove it, and it would keep replicas on the revision that has to go.
    """
    for name, value in mapping(value_at(live, path)).items():
        below = (*path, name)
        if name != "partition":
            yield from foreign_partitions(published, live, below)
        elif value and value_at(published, below) is None and {*managers_of(live, below)} - {MANAGER}:
            yield below


def only_respelled(cluster: Applier, previous: Object, live: Object, conflicts: Collection[Conflict]) -> bool:
    """Return whether the conflicts come from a writer that kept the meaning of the manifest applied last.

    The comparison is with a dry run of that manifest, which has passed the same defaults and webhooks.
    """
    # `tried` is a dry run. A conflict that `previous` has too is on a field that we applied before.
    dry_run = cluster.tried(previous)
    earlier_conflicts = dry_run.conflicts if isinstance(dry_run, Refusal) else ()
    controllers = {manager for _, manager in earlier_conflicts if is_controller(live, manager)}
    for field, manager in {*conflicts} - {*earlier_conflicts}:
        # We never set this field. Override it only if it is a default from the object's own controller.
        if field.endswith("replicas") or not (manager in controllers or writes_status(live, manager)):
            return False
    # A forced dry run shows the object as it would be if `previous` were applied again.
    expected = cluster.tried_over(previous)
    if isinstance(expected, Refusal):
        return False
    if all(is_controller(live, manager) for _, manager in conflicts):
        # A controller may add fields, such as defaults. Any other writer must have added nothing.
        return is_in_effect(expected, live)
    return is_equivalent(_declared_fields(expected), _declared_fields(live))


def is_in_effect(expected: Object, live: Object) -> bool:
    """Return whether the live object already means everything that a dry run returned."""
    return next(find_drift(_declared_fields(expected), live), None) is None


def _declared_fields(value: Object) -> Object:
    """Reduce an object to its content, labels and annotations."""
    metadata: Object = {name: mapping(at(value, "metadata", name)) for name in ("labels", "annotations")}
    return {**content_of(value), "metadata": metadata}
