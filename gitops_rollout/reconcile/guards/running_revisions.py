"""Keep the recorded revisions that pods still run, although the history limit would prune them.

The planner prunes by the rollout's state alone. A pod can outlive that state: its node is lost, it is slow
to terminate, or a user confirmed a rollout that had not finished. Such a pod still mounts its revision's
ConfigMaps, and cannot be identified without the record.

A revision also stays until it has lost its prune protection in the cluster. A sync sees only the newest
commit, so it would never delete an object whose protection and file were removed in quick succession.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import chain

from gitops_rollout.api.errors import ClusterUnavailable
from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.cluster.observe.observer import workload_objects
from gitops_rollout.cluster.observe.replicas.from_pods import ReplicaCounter
from gitops_rollout.output.render.workload import copy_path, revision_path
from gitops_rollout.output.workload_folder import WorkloadLocation
from gitops_rollout.planner.plan import Plan, needs_commit
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.reconcile.guards.surroundings import ClusterReader
from gitops_rollout.workloads.rendering.prune_protection import is_protected
from gitops_rollout.workloads.revisions.workload_objects import is_workload_manifest


def keep_running_revisions(
    plan: Plan, published: PublishedState, location: WorkloadLocation, observer: ClusterReader | None
) -> Plan:
    """Take the revisions that pods run out of the plan's cleanup. If pods cannot be listed, prune nothing."""
    if plan.pruned_history != plan.history:
        plan = _keep_protected_revisions(plan, published, location, observer)
    if observer is None or plan.pruned_history == plan.history:
        return plan
    kept = {revision.id for revision in plan.pruned_history}
    try:
        running = dict(_find_pods_of_pruned(plan, published, location, observer, kept))
    except ClusterUnavailable as error:
        return _with_note(replace(plan, pruned_history=plan.history), f"no revision is pruned: {error}")
    plan = replace(plan, pruned_history=plan.history.pruned(kept | running.keys(), 0))
    for revision, pod in sorted(running.items()):
        plan = _with_note(plan, f"{revision} is kept beyond revisionHistoryLimit: the pod {pod} runs it")
    return plan


def _keep_protected_revisions(
    plan: Plan, published: PublishedState, location: WorkloadLocation, observer: ClusterReader | None
) -> Plan:
    """Keep each revision whose record or own copy is still protected, on the branch or in the cluster."""
    if observer is None and not needs_commit(plan, published):
        # Nothing shows whether the last commit is synced, so wait for the workload's next change.
        return replace(plan, pruned_history=plan.history)
    kept = plan.pruned_history
    kept_copies = {version.copy_name for revision in kept for version in revision.config_maps}
    for revision in (recorded for recorded in plan.history if kept.get(recorded.id) is None):
        copies = {version.copy_name for version in revision.config_maps} - kept_copies
        paths = (revision_path(location.key, revision), *map(copy_path, copies))
        manifests = list(workload_objects({path: published.file.files.get(path, b"") for path in paths}))
        live = map(observer.live, manifests) if observer is not None else ()
        if any(isinstance(found, dict) and is_protected(found) for found in chain(manifests, live)):
            plan = replace(plan, pruned_history=plan.pruned_history.record(revision))
            if observer is not None:
                plan = _with_note(plan, f"{revision.id} is kept until a sync removes its prune protection")
    return plan


def _find_pods_of_pruned(
    plan: Plan,
    published: PublishedState,
    location: WorkloadLocation,
    observer: ClusterReader,
    kept: set[str],
) -> Iterator[tuple[str, str]]:
    """Yield (revision, pod name) for each pod that no kept revision explains."""
    kind = location.kind.under(plan.state.strategy)
    counter = ReplicaCounter(kind, plan.state, plan.history)
    manifest: Object = next(
        (value for value in workload_objects(published.file.files) if is_workload_manifest(value, kind.kind)),
        {},
    )
    # An adopted revision has none of our labels, and runs in the object with the workload's own name. Later
    # ones are found by their labels, because their object may have been removed already.
    selectors: list[Mapping[str, str]] = [kind.observed.pods(location.key.name)]
    for revision in plan.history:
        if revision.id not in kept:
            selectors += filter(None, revision.injection.labels.values())
    for selector in selectors:
        for pod in observer.pods(location.key.namespace, selector):
            for replica in counter.replicas(manifest, [pod]):
                if replica.matching_revisions and not replica.matching_revisions & kept:
                    yield min(replica.matching_revisions), text(at(pod, "metadata", "name"))


def _with_note(plan: Plan, message: str) -> Plan:
    """Add a note, which also makes the next pass look at the workload again."""
    return replace(plan, notes=(*plan.notes, Problem(code="HISTORY_KEPT", message=message)))
