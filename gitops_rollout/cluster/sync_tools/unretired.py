"""Find the old owners that are stopped in the cluster, but that Git would start again."""

from collections.abc import Iterable, Sequence

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.observe.fields.managers import managers_of
from gitops_rollout.cluster.sync_tools.edits import SYNC_MANAGERS
from gitops_rollout.cluster.sync_tools.owners import (
    OldOwner,
    OwnerState,
    is_marked_by,
    is_skipped,
    is_skipped_by_hand_over,
)
from gitops_rollout.cluster.sync_tools.syncers import API_VERSIONS, tool_object
from gitops_rollout.output.object_names import ObjectName
from gitops_rollout.source.retired_owners import RetirementRecord


def list_retired(pipeline: Pipeline, record: RetirementRecord) -> set[ObjectName]:
    return {
        tool_object(entry.kind, entry.namespace, entry.name)
        for entry in record.owners
        if entry.pipeline == pipeline.name and entry.kind in API_VERSIONS
    }


def list_unretired(
    owners: Sequence[OldOwner], pipeline: Pipeline, record: RetirementRecord
) -> list[OldOwner]:
    """Return the stopped owners that neither the record, their parent nor their manifest keeps away."""
    stopped = {owner.name: owner for owner in owners if owner.state is OwnerState.STOPPED}
    retired = list_retired(pipeline, record)
    return [
        owner
        for name, owner in stopped.items()
        if name not in retired
        and (owner.parent not in stopped or owner.parent == name)
        and not _is_left_by(owner, retired)
        and not (owner.syncer and _is_stopped_in_git(owner.syncer.live))
    ]


def describe_unretired(owner: OldOwner) -> str:
    return (
        f"the hand-over is not finished: {owner.name} is stopped only in the cluster. After a commit or in a "
        f"rebuilt cluster, {owner.parent} would start it again. In a checkout of the source, run: "
        "gitops-rollout adopt --take --push"
    )


def _is_left_by(owner: OldOwner, parents: Iterable[ObjectName]) -> bool:
    """Return whether one of `parents` created the owner, and nothing applies it now."""
    if owner.parent is not None or owner.syncer is None:
        return False
    return any(is_marked_by(owner.syncer.live, parent) for parent in parents)


def _is_stopped_in_git(live: Object) -> bool:
    is_declared = not {*SYNC_MANAGERS.values()}.isdisjoint(managers_of(live, ("spec", "suspend")))
    is_suspended = is_declared and at(live, "spec", "suspend") is True
    return is_suspended or (is_skipped(live) and not is_skipped_by_hand_over(live))
