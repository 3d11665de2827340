"""Reverse a hand-over in the cluster: release the objects from the output, and resume their old owners.

A retired owner has missed every edit since the hand-over. It is resumed only once it is up to date, or it
would deploy the revision of that day.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import partial

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.cluster.sync_tools import edits
from gitops_rollout.cluster.sync_tools.hand_over import Survey
from gitops_rollout.cluster.sync_tools.owners import (
    FLUX_RECONCILE,
    WINDOW_DESCRIPTION,
    OldOwner,
    OwnerState,
    is_shielded,
    is_skipped,
    is_skipped_by_hand_over,
    marks_of,
    windows_of,
)
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    KUSTOMIZATION,
    conditions_of,
    parse_resource,
)
from gitops_rollout.output.object_names import ObjectName, change_number_of
from gitops_rollout.output.render.services_folder import MOVED
from gitops_rollout.source.retired_owners import SKIP_RECONCILE
from gitops_rollout.workloads.autoscalers.targets import restore_source_spec
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS, remove_prune_protection

_RENDERED = ("source", "sources", "values", "valuesFrom")


def list_releases(survey: Survey, returned: Collection[ObjectName]) -> Iterator[tuple[Object, edits.Edit]]:
    """Yield the edits that undo the output's changes to the objects that their owners will apply again."""
    owners = {owner.name for owner in survey.owners if owner.syncer is not None}
    for name, live in survey.lives.items():
        if live and name in returned:
            marks = [mark for mark in marks_of(live) if not any(mark.name == old.name for old in owners)]
            # Without such a mark, Helm's field manager is that of the resumed owner.
            wanted: list[edits.Edit] = [_undo_rewrite, *([partial(edits.release, marks)] if marks else [])]
            yield from ((live, edit) for edit in wanted if edit(live))
    for owner in survey.owners:
        if owner.state is OwnerState.STOPPED and owner.syncer and is_shielded(owner.syncer.live):
            yield owner.syncer.live, lambda _: {"metadata": {"annotations": {FLUX_RECONCILE: None}}}


def _undo_rewrite(live: Object) -> Object:
    """An owner's apply would keep a label that the pipeline has added to a Service's selector."""
    wanted = restore_source_spec(live)
    if wanted is not live:
        selector = {"selector": at(wanted, "spec", "selector")} if live["kind"] == "Service" else {}
        wanted = {**wanted, "spec": {**mapping(live["spec"]), **selector}}
    is_ours = change_number_of(live) is not None or at(live, "metadata", "annotations", MOVED)
    if is_ours and live["kind"] not in NEVER_PRUNED_KINDS:
        wanted = remove_prune_protection(wanted)
    return _find_patch(live, wanted)


def _find_patch(before: Object, after: Object) -> Object:
    patch: Object = {}
    for name in before.keys() | after.keys():
        old, new = before.get(name), after.get(name)
        if old != new:
            patch[name] = _find_patch(old, new) if isinstance(old, dict) and isinstance(new, dict) else new
    return patch


def is_up_to_date(
    owner: OldOwner, survey: Survey, commit: str, rendered: Mapping[ObjectName, Object]
) -> bool:
    """`rendered` has the manifests of the releases, as the source states them at `commit`."""
    live = survey.tools.objects[owner.name]
    if is_skipped(live) and not is_skipped_by_hand_over(live):
        return False
    parent = survey.tools.objects.get(owner.parent, {}) if owner.parent != owner.name and owner.parent else {}
    if parent.get("kind") == KUSTOMIZATION:
        return _has_applied(parent, commit)
    if parent.get("kind") == APPLICATION:
        sync = mapping(at(parent, "status", "sync"))
        resources = sequence(at(parent, "status", "resources"))
        is_synced = any(
            parse_resource(entry)[0] == owner.name and at(entry, "status") == "Synced" for entry in resources
        )
        return is_synced and commit in (sync.get("revision"), *sequence(sync.get("revisions")))
    spec = mapping(at(rendered.get(owner.name, live), "spec"))
    is_equal = all(at(live, "spec", name) == spec.get(name) for name in _RENDERED)
    return is_equal and _has_fields(at(live, "spec", "chart"), spec.get("chart"))


def _has_applied(kustomization: Object, commit: str) -> bool:
    """Flux sets `lastAppliedRevision` only after the health checks, which any neighbour can fail."""
    if text(at(kustomization, "status", "lastAppliedRevision")).endswith(commit):
        return True
    if not text(at(kustomization, "status", "lastAttemptedRevision")).endswith(commit):
        return False
    conditions = {condition.get("type"): condition for condition in conditions_of(kustomization)}
    has_failed_checks = text(at(conditions.get("Ready"), "reason")).startswith("HealthCheck")
    return has_failed_checks or commit in text(at(conditions.get("Healthy"), "message"))


def list_parent_errors(survey: Survey) -> list[str]:
    """Return why a Kustomization would not apply the commit that restores its stopped children."""
    parents = {owner.parent for owner in survey.owners if owner.state is OwnerState.STOPPED}
    parents -= {owner.name for owner in survey.owners}
    return [
        syncer.error
        for name, syncer in survey.tools.syncers.items()
        if name in parents and name.kind == KUSTOMIZATION and syncer.error
    ]


def unskip(live: Object) -> Object:
    return {"metadata": {"annotations": {SKIP_RECONCILE: None}}} if is_skipped_by_hand_over(live) else {}


def _has_fields(live: Json, written: Json) -> bool:
    if isinstance(written, dict):
        return all(_has_fields(at(live, name), part) for name, part in written.items())
    return live == written


def resume(owner: OldOwner, survey: Survey, now: str) -> tuple[Object, edits.Edit]:
    if owner.project is not None:
        return owner.project, partial(_allow_syncs, owner.name.name)
    # Helm would not notice by itself that a rollout has replaced its Deployment.
    requests: Object = {f"reconcile.fluxcd.io/{name}": now for name in ("requestedAt", "forceAt")}
    change: Object = {"metadata": {"annotations": requests}, "spec": {"suspend": None}}
    return survey.tools.objects[owner.name], lambda _: change


def _allow_syncs(application: str, project: Object) -> Object:
    kept = [
        window
        for window in windows_of(project)
        if (at(window, "description"), at(window, "applications")) != (WINDOW_DESCRIPTION, [application])
    ]
    return {} if kept == windows_of(project) else {"spec": {"syncWindows": kept or None}}
