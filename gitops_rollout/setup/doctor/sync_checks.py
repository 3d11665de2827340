"""Check that Flux or Argo CD syncs each folder of the output, and that no old owner is in the way."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, nullcontext

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.rbac import Permission
from gitops_rollout.api.semantics.flux_variables import list_open_variables
from gitops_rollout.api.settings.settings import OutputSettings, Pipeline
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.cluster.apply.messages import sanitize_cluster_text
from gitops_rollout.cluster.observe.observer import ClusterObserver
from gitops_rollout.cluster.sync_tools.holds import OwnerReviewer
from gitops_rollout.cluster.sync_tools.messages import describe_owner
from gitops_rollout.cluster.sync_tools.owners import OldOwner, OwnerState, find_old_owners, is_skipped
from gitops_rollout.cluster.sync_tools.rolling_sync import describe_wait, list_waiting_members
from gitops_rollout.cluster.sync_tools.sync_cluster import find_sync_tools
from gitops_rollout.cluster.sync_tools.sync_requests import find_request_targets, permission_for
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    OutputSyncers,
    SyncTools,
    conditions_of,
)
from gitops_rollout.cluster.sync_tools.unretired import describe_unretired, list_unretired
from gitops_rollout.output.object_names import ObjectName, name_of
from gitops_rollout.output.render.flux import FLUX_FOLDER
from gitops_rollout.output.render.root import CLUSTER, OTHERS
from gitops_rollout.planner.state.facts import Answer, Finding
from gitops_rollout.reconcile.report.due_rollback import SYNC_PAUSED
from gitops_rollout.reconcile.stop_advice import describe_paused, list_forgotten
from gitops_rollout.setup.doctor.fleet import Fleet
from gitops_rollout.source.passthrough.post_build import may_substitute
from gitops_rollout.source.passthrough.sync_review import key_of_workload
from gitops_rollout.workloads.revisions.workload_objects import is_published_workload


def check_sync_tools(
    observer: ClusterObserver, pipeline: Pipeline, fleet: Fleet
) -> Iterator[tuple[str, Finding]]:
    """A missing sync object only warns: something that this cluster does not show may apply the output."""
    if not fleet.folders:
        return
    tools = find_sync_tools(observer)
    if observer.sync_cluster and tools.outage:
        return  # the check of that cluster reports it
    if not pipeline.apply:
        yield "sync", _check_folders(tools, pipeline.output, fleet.folders)
        yield from _check_destinations(tools, pipeline.output, fleet.folders)
        yield from _check_paused(tools, pipeline, fleet)
    lives = _read_lives(observer, fleet)
    yield from _check_waiting(tools, pipeline.output)
    yield from check_rolling_syncs(tools)
    yield from _check_variables(tools, pipeline.output, fleet.objects)
    reviewer = OwnerReviewer(pipeline, fleet.source) if fleet.source is not None else None
    rendered = reviewer.list_rendered(tools) if reviewer else set()
    owners = tuple(find_old_owners(tools, pipeline.output, lives, rendered=rendered))
    if reviewer is not None:
        central = observer.sync_cluster
        with closing(central.connect()) if central else nullcontext(observer.cluster) as cluster:
            owners = reviewer.add_holds(cluster, tools, owners)
    for hold in dict.fromkeys(hold for owner in owners for hold in owner.holds):
        yield (
            f"hand-over: {sanitize_cluster_text(hold.id)}",
            Finding(Answer.UNKNOWN, str(hold)),
        )
    for owner in filter(_is_in_the_way, owners):
        message = f"{sanitize_cluster_text(describe_owner(owner))} Run: gitops-rollout adopt"
        yield f"old owner: {sanitize_cluster_text(str(owner.name))}", Finding(Answer.UNKNOWN, message)
    for owner in list_unretired(owners, pipeline, fleet.retirement) if fleet.retirement else ():
        if owner.parent is not None:
            message = describe_unretired(owner)
            yield f"old owner: {sanitize_cluster_text(str(owner.name))}", Finding(Answer.UNKNOWN, message)


def _read_lives(observer: ClusterObserver, fleet: Fleet) -> dict[ObjectName, Object]:
    # An owner lists a workload under its first name, also after a rollout has renamed it.
    keys = map(key_of_workload, fleet.source.specs.values() if fleet.source else ())
    lives: dict[ObjectName, Object] = {
        ObjectName(key.group, key.kind, key.namespace, key.name): {} for key in keys
    }
    for manifest in fleet.objects:
        # The service may read workloads, but not every kind that it publishes.
        live = observer.live(manifest) if is_published_workload(manifest) else None
        lives[name_of(manifest, "")] = live if isinstance(live, dict) else {}
    return lives


def check_sync_requests(
    observer: ClusterObserver, pipeline: Pipeline, fleet: Fleet, has_permission: Callable[[Permission], bool]
) -> Iterator[tuple[str, Finding]]:
    """Check the optional permission to ask Flux or Argo CD for a sync, if one of them applies the output."""
    if pipeline.apply or not pipeline.observes or not fleet.folders:
        return
    targets = find_request_targets(find_sync_tools(observer), pipeline.output, fleet.folders)
    needed = {permission_for(target): target for target in targets}
    missing = [permission for permission in sorted(needed) if not has_permission(permission)]
    if missing:
        names = [f"{need.resource}/{need.name}".rstrip("/") + f" in {need.namespace}" for need in missing]
        tool = "argocd" if needed[missing[0]].kind == APPLICATION else "flux"
        message = (
            f"this account may not patch {sanitize_cluster_text(first_few(names))}, so an abort waits for "
            f"the tool's next poll or webhook. To sync at once, apply deploy/{tool}/request-sync"
        )
        yield "rights: request sync", Finding(Answer.UNKNOWN, message)
    elif needed:
        yield "rights: request sync", Finding(Answer.YES, "each commit is synced at once")


def _check_destinations(
    tools: SyncTools, output: OutputSettings, folders: Iterable[str]
) -> Iterator[tuple[str, Finding]]:
    syncers = OutputSyncers(tools, output.root, output.branch)
    misdirected = {
        syncer.name.name
        for folder in (folders if tools.central_for else ())
        for syncer in syncers.of_folder(folder)
        if syncer.objects
        and not syncer.destination
        and FLUX_FOLDER not in syncer.paths_below(output.root, output.branch)
    }
    if misdirected:
        message = (
            f"{sanitize_cluster_text(first_few(sorted(misdirected)))} deploys to `syncCluster` itself. "
            "Give it the `destination` or `kubeConfig` of the workloads' cluster"
        )
        yield "sync: destination", Finding(Answer.UNKNOWN, message)


def _check_paused(tools: SyncTools, pipeline: Pipeline, fleet: Fleet) -> Iterator[tuple[str, Finding]]:
    notes = {
        workload.key: found
        for workload in fleet.report.workloads
        if (found := [note for note in workload.notes if note.code == SYNC_PAUSED])
    }
    forgotten = [describe_paused(syncer, pipeline) for syncer in list_forgotten(tools, pipeline, set(notes))]
    for number, problem in enumerate((*(note for found in notes.values() for note in found), *forgotten), 1):
        yield "sync: paused" + (f" {number}" if number > 1 else ""), Finding(Answer.NO, problem.message)


def _check_waiting(tools: SyncTools, output: OutputSettings) -> Iterator[tuple[str, Finding]]:
    waiting = [
        name.name
        for name, syncer in tools.syncers.items()
        if at(syncer.live, "spec", "wait") and syncer.reads_output(output.root, output.branch, ())
    ]
    if waiting:
        message = (
            f"`wait: true` on {sanitize_cluster_text(first_few(waiting))} occupies Flux's workers while pods "
            "load, which delays aborts and other teams' syncs. Set it to false"
        )
        yield "sync: wait", Finding(Answer.UNKNOWN, message)


def check_rolling_syncs(tools: SyncTools) -> Iterator[tuple[str, Finding]]:
    """A hand-over that was harmless can stop other teams' Applications once Argo CD is upgraded."""
    for name, live in tools.objects.items():
        if is_skipped(live) and (waiting := list_waiting_members(name, tools)):
            message = describe_wait(name, waiting)
            yield f"sync: RollingSync of {sanitize_cluster_text(name.name)}", Finding(Answer.UNKNOWN, message)


def _check_variables(
    tools: SyncTools, output: OutputSettings, objects: Iterable[Object]
) -> Iterator[tuple[str, Finding]]:
    syncers = OutputSyncers(tools, output.root, output.branch)
    lacking = set()
    for manifest in filter(list_open_variables, objects):
        namespace = name_of(manifest, "").namespace
        for syncer in syncers.of_folder(f"{namespace}/{OTHERS}" if namespace else CLUSTER):
            if not may_substitute(syncer.live, list_open_variables(manifest)):
                lacking.add(syncer.name.name)
    if lacking:
        message = (
            f"{sanitize_cluster_text(first_few(sorted(lacking)))} applies Flux's variables as plain text. "
            "Give it the source's postBuild (docs/guides/argocd-and-flux.md)"
        )
        yield "sync: variables", Finding(Answer.NO, message)


def _is_in_the_way(owner: OldOwner) -> bool:
    """Return whether it would undo rollouts, or its tracking id keeps our Applications from syncing."""
    return owner.state is OwnerState.ACTIVE or (
        owner.name.kind == APPLICATION and owner.state is not OwnerState.UNKNOWN and bool(owner.marked)
    )


def _check_folders(tools: SyncTools, output: OutputSettings, folders: tuple[str, ...]) -> Finding:
    syncers = OutputSyncers(tools, output.root, output.branch)
    unsynced = [f"{output.root}/{folder}" for folder in folders if not syncers.of_folder(folder)]
    if unsynced and tools.unreadable:
        why = next(iter(tools.unreadable.values()))
        return Finding(Answer.UNKNOWN, f"cannot tell what syncs {first_few(unsynced)}: {why}")
    if unsynced:
        place = "`syncCluster`" if tools.central_for else "this cluster"
        hint = "" if tools.central_for else ". If they run in another cluster, name it as `syncCluster`"
        return Finding(
            Answer.UNKNOWN,
            f"nothing in {place} syncs {first_few(unsynced)} of the branch {output.branch}: "
            f"set up Flux or Argo CD, or write `apply: true`{hint}",
        )
    if errors := list(dict.fromkeys(filter(None, map(syncers.error_of, folders)))):
        lives = (syncer.live for folder in folders for syncer in syncers.of_folder(folder))
        is_invalid = any(
            each.get("type") == "InvalidSpecError" for live in lives for each in conditions_of(live)
        )
        return Finding(Answer.NO if is_invalid else Answer.UNKNOWN, first_few(errors))
    return Finding(
        Answer.YES, f"Flux or Argo CD covers {plural(len(folders), 'folder')}, and reports no error"
    )
