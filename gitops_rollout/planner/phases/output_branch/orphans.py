"""Remove orphans: workload objects that appeared on the output branch without approval.

This concerns workloads with one object per revision (a `Graph`). Merging an outdated gate, reverting a merge
before the next pass, or restoring an older folder can each publish such an object with prune protection
(annotations that forbid its deletion). Argo CD and Flux would never prune it, so it would keep its GPUs
forever. Like every deletion, its removal takes two commits: first the protection, then the object. The
same holds for the pools of any workload with a route.

An object that `cleanup: Deadline` has stopped without proof goes the same way.
"""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.documents.published_manifest import read_object
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.planner.state.builder import PlanBuilder
from gitops_rollout.planner.state.inputs import PublishedPlanInput
from gitops_rollout.planner.state.model import Routed
from gitops_rollout.planner.strategies.registry import strategy_of
from gitops_rollout.workloads.protocol import Kind
from gitops_rollout.workloads.rendering.prune_protection import remove_prune_protection
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.values import without


def retire_orphans(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Republish each orphan without prune protection. The next gate removes it, once that is applied.

    The orphan is also scaled to zero, unless a route that was committed with it may still send it traffic.
    """
    published, strategy = inputs.published, strategy_of(inputs.kind)
    # The objects that this plan publishes. An earlier orphan that is among them is wanted again.
    planned_names = {graph.name for graph in builder.state.published_graphs(inputs.key.name)}
    orphans = {
        name: manifest for name, manifest in builder.state.orphans.items() if name not in planned_names
    }
    # The objects of the service's last commit are no orphans: the strategy removes them itself. The exception
    # is a "leaving" one, whose protection was already lifted: if it is protected again, someone restored it.
    last_written_names = {
        graph.name
        for graph in published.last_written.state.published_graphs(inputs.key.name)
        if graph.stage != "leaving"
    }
    # `versions` holds the folder at each commit that others may have made. Any of them may have been synced,
    # so an object counts even if a later commit deleted its file. They are listed newest first, and are
    # reversed here so that the newest manifest of each name wins.
    protected_manifests = {
        name: version.objects[name] for version in reversed(published.versions) for name in version.protected
    }
    rerouted = any(version.rerouted for version in published.versions)
    for name in sorted(protected_manifests.keys() - planned_names - last_written_names):
        manifest = _strip_annotations(protected_manifests[name])
        orphans[name] = manifest if rerouted else strategy.emptied(inputs.kind, manifest)
        pods = "keeps its pods" if orphans[name] == manifest else "is scaled to zero"
        message = (
            f"the output branch held {name} without an approval: it {pods}, and the next gate removes it"
        )
        builder = builder.note("ORPHAN_RETIRED", message)
    for name in sorted(orphans.keys() - protected_manifests.keys()):
        if strategy.emptied(inputs.kind, orphans[name]) != orphans[name]:
            message = f"{name} has no approval, and keeps its pods and GPUs until the next gate removes it"
            builder = builder.note("ORPHAN_RETIRED", message)
    builder = _retire_restored_pools(inputs, builder)
    return builder if orphans == builder.state.orphans else builder.with_state(orphans=orphans)


def keep_until_next_gate(
    inputs: PublishedPlanInput, builder: PlanBuilder, names: Collection[str]
) -> PlanBuilder:
    """Go on publishing the named objects that have no replicas, so that even a late sync stops them."""
    orphans = dict(builder.state.orphans)
    for path, raw in inputs.published.file.files.items():
        manifest = read_object(raw) if path.rpartition("/")[0] == "capacity" else {}
        name = text(at(manifest, "metadata", "name"))
        is_named = manifest.get("kind") == inputs.key.kind and name in names
        if is_named and has_no_replicas(inputs.kind, manifest):
            orphans[name] = _strip_annotations(manifest)
    return builder.with_state(orphans=orphans)


def has_no_replicas(kind: Kind, manifest: Object) -> bool:
    """Return whether an object runs no pod. A scaler may own a count, and an endpoint picker always runs."""
    desired = kind.observed.desired_replicas(manifest, {})
    has_replicas = any(component.replicas for component in desired.values())
    return not has_replicas and strategy_of(kind).emptied(kind, manifest) == manifest


def _retire_restored_pools(inputs: PublishedPlanInput, builder: PlanBuilder) -> PlanBuilder:
    """Republish without prune protection the deleted pools that an older folder has brought back."""
    routed = builder.state.routed or Routed()
    known = {pool.name for pool in (*routed.pools, *routed.retiring)}
    restored = {
        pool.name: pool
        for version in reversed(inputs.published.versions)
        for pool in version.protected_pools
        if pool.ours and pool.name not in known
    }
    if not restored:
        return builder
    return builder.with_state(routed=replace(routed, retiring=(*routed.retiring, *restored.values())))


def _strip_annotations(manifest: Object) -> Object:
    """Strip the prune protection and the service's seq and digest annotations."""
    metadata = mapping(remove_prune_protection(manifest).get("metadata"))
    annotations = without(
        mapping(metadata.get("annotations")), (f"{LABEL_DOMAIN}/seq", f"{LABEL_DOMAIN}/digest")
    )
    return {**manifest, "metadata": {**metadata, "annotations": annotations}}
