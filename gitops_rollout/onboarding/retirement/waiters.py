"""Find the sync object that waits for an old owner's health, and would wait for ever once that is retired.

In a rebuilt cluster, a retired owner is missing or has no status.
"""

from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.text.wording import first_few
from gitops_rollout.cluster.sync_tools.owners import OldOwner, find_parent, is_skipped
from gitops_rollout.cluster.sync_tools.syncers import APPLICATION, APPLICATION_SET, KUSTOMIZATION, SyncTools
from gitops_rollout.passthrough.reference_index import key_of
from gitops_rollout.passthrough.sync_review import SyncHold
from gitops_rollout.source.application_sets import selects_labels


def find_blocked_waiter(owner: OldOwner, tools: SyncTools) -> SyncHold | None:
    if owner.parent is None or owner.parent == owner.name or owner.parent not in tools.objects:
        return None
    parent = tools.objects[owner.parent]
    # Flux 2.7 ended the wait for skipped objects, and added `history`.
    if (
        owner.parent.kind == KUSTOMIZATION
        and at(parent, "spec", "wait")
        and not at(parent, "status", "history")
    ):
        remedy = (
            f"before Flux 2.7, it would wait for the retired {owner.name.name} for ever. Upgrade Flux, or "
            "replace `wait` with `healthChecks` for its other objects. Neither restarts a pod"
        )
        return SyncHold(key_of(parent), "wait", remedy)
    if owner.parent.kind != APPLICATION_SET or at(parent, "spec", "strategy", "type") != "RollingSync":
        return None
    own_step = _find_step(parent, tools.objects[owner.name])
    later = [
        name.name
        for name, live in tools.objects.items()
        if name.kind == APPLICATION
        and find_parent(name, tools) == owner.parent
        and not is_skipped(live)
        and 0 < own_step < _find_step(parent, live)
    ]
    if not later:
        return None
    remedy = (
        f"its RollingSync would never reach {first_few(later)} once {owner.name.name} is retired. Move "
        "that to the last step, which restarts no pod. If you hand those over too, accept this"
    )
    return SyncHold(key_of(parent), "strategy", remedy)


def _find_step(application_set: Object, application: Object) -> int:
    """Return the number of the first step that selects an Application, or 0."""
    labels = {name: str(value) for name, value in mapping(at(application, "metadata", "labels")).items()}
    steps = sequence(at(application_set, "spec", "strategy", "rollingSync", "steps"))
    return next((number for number, step in enumerate(steps, 1) if selects_labels(mapping(step), labels)), 0)
