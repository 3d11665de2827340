"""Describe an old owner, and the next step with it."""

import json
from collections.abc import Iterable, Iterator

from gitops_rollout.api.json_values import at, sequence, text
from gitops_rollout.api.text.wording import first_few, plural
from gitops_rollout.cluster.sync_tools.owners import (
    Obstacle,
    OldOwner,
    OwnerState,
    deny_window,
    is_shielded,
    unrelated_objects,
)
from gitops_rollout.cluster.sync_tools.syncers import (
    APPLICATION,
    APPLICATION_SET,
    HELM_RELEASE,
    KUSTOMIZATION,
)
from gitops_rollout.source.passthrough.sync_review import SyncHold, list_carried

_TAKE = "gitops-rollout adopt --take"
_STATES = {
    OwnerState.ACTIVE: "still applies {objects}",
    OwnerState.STOPPED: "is stopped, and no longer applies {objects}",
    OwnerState.MOVED_ON: "no longer applies {objects}, but has left its mark on them",
    OwnerState.GONE: "no longer exists, but has left its mark on {objects}",
    OwnerState.UNKNOWN: "has marked {objects}",
}
_OBSTACLES = {
    Obstacle.NOT_VISIBLE: (
        "It is not in this cluster, or you may not list its kind. Name its cluster as `syncCluster`, or stop "
        "it where it runs, without deleting its objects. Then run: {take_from}"
    ),
    Obstacle.BUSY: (
        "Helm is installing or upgrading it, and could still roll it back or uninstall it after a "
        "suspension. Wait until that has ended, then run: {take}"
    ),
    Obstacle.CONTENTS_UNKNOWN: "Its list of objects cannot be read. To stop it anyway, run: {take_from}",
    Obstacle.SHARED: (
        "Stopping it would also stop the syncing of {unrelated}. {keep_it}To deploy those through "
        "this pipeline too, add their folders to `source.paths`. To stop it anyway, run: {take_from}"
    ),
    Obstacle.SUSPEND_DECLARED: "{parent} would resume it. Commit `suspend: true`, then run: {take}",
    Obstacle.WINDOWS_DECLARED: (
        "The sync windows of its AppProject come from Git. If the source declares it, add --push in a "
        "checkout, which stops it by a commit. Or add {window} there, then run: {take}"
    ),
    Obstacle.NO_PROJECT: "Its AppProject is missing, or you may not list it. Fix that, then run: {take}",
    Obstacle.NAMESAKE: (
        "A sync window would also stop an Application of the same name in another namespace. Move it to an "
        "AppProject of its own, then run: {take}"
    ),
    Obstacle.LABEL_TRACKING: (
        "Argo CD tracks its objects by label. Apply deploy/argocd/argocd-cm.yaml, sync it once, then run: "
        "{take}"
    ),
}


def describe_owner(owner: OldOwner) -> str:
    return f"{owner.name} {_STATES[owner.state].format(objects=first_few(owner.objects))}."


def describe_carried(owner: OldOwner) -> str:
    """Name the fields that the output's sync objects must take from an owner; empty if there are none."""
    fields = ", ".join(field.path for field in list_carried(owner.syncer.live)) if owner.syncer else ""
    return f"The output's sync objects need its {fields}, which `init --deploy` copies." if fields else ""


def describe_next_step(
    owner: OldOwner,
    *,
    is_safe_to_remove: bool,
    kubectl: str = "kubectl",
    is_retired: bool = False,
    is_unfinished: bool = False,
) -> str:
    """`kubectl` is the command that reaches the owner's cluster."""
    if owner.holds or owner.obstacle is not None:
        return "\n".join(_list_refusals(owner))
    if owner.state in (OwnerState.GONE, OwnerState.MOVED_ON, OwnerState.UNKNOWN):
        return f"To remove the mark, run: {_TAKE}"
    if not is_safe_to_remove:
        return f"Do not remove it yet: that could delete its objects. First run: {_TAKE}"
    if is_retired:
        return "It is retired in Git, and can stay there. `gitops-rollout give-back` needs it."
    if is_unfinished:
        return "It is stopped only in the cluster, so the hand-over is not finished; see below."
    return f"It is safe to remove, and its objects stay. {_describe_removal(owner, kubectl)}"


def _list_refusals(owner: OldOwner) -> Iterator[str]:
    """Yield everything that is in the way, so that no later run is refused for a new reason."""
    # Holds come first: the steps that keep a shared owner already end the effect of its fields.
    if owner.holds:
        yield "Do not remove it. First resolve the following:"
        yield from (f"- {hold}" for hold in owner.holds)
        if owner.obstacle is not None and all(hold.can_accept for hold in owner.holds):
            yield f"To go on without that, add to `adopt --take`: --accept {_join_ids(owner.holds)}"
    for number, obstacle in enumerate(each for each in owner.obstacles if each is not Obstacle.HELD):
        yield ("Also: " if number or owner.holds else "Do not remove it. ") + _OBSTACLES[obstacle].format(
            take=_TAKE,
            take_from=f"{_TAKE} --from {owner.id}",
            unrelated=plural(len(unrelated_objects(owner)), "other object"),
            keep_it=_describe_keeping(owner),
            parent=owner.parent,
            window=json.dumps(deny_window(owner.name.name)),
        )
    if owner.holds_if_forced:
        yield f"With --from, also resolve these, or add --accept {_join_ids(owner.holds_if_forced)}"
        yield from (f"- {hold}" for hold in owner.holds_if_forced)


def _join_ids(holds: Iterable[SyncHold]) -> str:
    return ",".join(dict.fromkeys(hold.id for hold in holds))


def _describe_keeping(owner: OldOwner) -> str:
    """Describe the next step in moving only our objects out. It depends on what the cluster already shows."""
    spec = at(owner.syncer.live, "spec") if owner.syncer is not None else None
    if owner.name.kind == HELM_RELEASE:
        return ""
    if at(spec, "prune") or at(spec, "syncPolicy", "automated", "prune"):
        return "To keep it, set its `prune` to false, and run this command again for the next step. "
    return (
        "Keep it: its pruning is off, so take the objects of the output out of the folder that it syncs. "
        f"Turn pruning on again only after `{_TAKE}` has succeeded. "
    )


def _describe_removal(owner: OldOwner, kubectl: str) -> str:
    name, parent, live = owner.name, owner.parent, owner.syncer.live if owner.syncer is not None else {}
    if parent is None:
        step = f"Run: {kubectl} delete {name.kind.lower()}.{name.group} {name.name} -n {name.namespace}"
    elif owner.is_rendered:
        step = "Keep its file, which the pipeline renders."
    elif parent.kind == APPLICATION_SET:
        step = f"Take it out of the generator of {parent}, or delete that if it has no other Application."
    else:
        step = f"Remove it from the Git folder of {parent}, which would undo a `kubectl delete`."
        if parent.kind == KUSTOMIZATION and is_shielded(live):
            step += " Flux will not prune it: after that sync, `gitops-rollout adopt` prints the last step."
    if name.kind == APPLICATION:
        return f"{step}\nAfterwards, `{_TAKE}` removes its sync window from the AppProject."
    if name.kind == HELM_RELEASE:
        release = text(at(next(iter(sequence(at(live, "status", "history"))), None), "name")) or name.name
        namespace = text(at(live, "status", "storageNamespace")) or name.namespace
        command = f"kubectl delete secret -n {namespace} -l owner=helm,name={release}"
        return f"{step}\nThen prevent a `helm uninstall`: {command}"
    return step
