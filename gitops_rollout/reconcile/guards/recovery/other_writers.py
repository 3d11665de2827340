"""Check that taking over a workload's live objects starts no fight, and gets nothing pruned that it needs."""

from gitops_rollout.api.settings.settings import Pipeline
from gitops_rollout.cluster.apply.ownership import OWNER, owner_of
from gitops_rollout.cluster.observe.own_objects import OwnObjects
from gitops_rollout.cluster.sync_tools.syncers import SyncTools
from gitops_rollout.output.object_names import name_of
from gitops_rollout.planner.plan import Plan
from gitops_rollout.source.parsed_source import ObjectKey, Source
from gitops_rollout.workloads.changes.references import find_references
from gitops_rollout.workloads.rendering.prune_protection import NEVER_PRUNED_KINDS


def why_not_ours(pipeline: Pipeline, own: OwnObjects, tools: SyncTools) -> str:
    """Name another installation that applies these objects, or return "".

    With `apply: true` on both sides, the applier compares the owners, and `adopt --take` changes them.
    """
    for live in own.workloads:
        if owner_of(live) and not pipeline.apply:
            return (
                f"a pipeline with `apply: true` owns {name_of(live, '')}. Stop that pipeline, and remove the "
                f"annotation {OWNER} from that object"
            )
    # Only an output has our ControllerRevisions. The sync of an export is an old owner like any other.
    records = {name_of(record, "") for record in own.records}
    for syncer in tools.syncers.values():
        is_ours = syncer.paths_below(pipeline.output.root, pipeline.output.branch) or any(
            path == "." or pipeline.output.root.startswith(f"{path}/")
            for branch, path in syncer.folders
            if branch in ("", pipeline.output.branch) and not syncer.reads_elsewhere
        )
        if (
            syncer.is_local
            and not (is_ours or syncer.error)
            and any(name in (syncer.objects or ()) for name in records)
        ):
            return (
                f"{syncer.name} applies it from another output. Remove it from this source, or stop the "
                "other pipeline and suspend that sync"
            )
    return ""


def why_sync_would_prune(
    pipeline: Pipeline, source: Source, own: OwnObjects, plan: Plan, tools: SyncTools
) -> str:
    """Name an object that the pods use, and that only the lost output still published, or return ""."""
    namespace = name_of(own.workloads[0], "").namespace
    used = {reference for live in own.workloads for reference in find_references(live.get("spec"))}
    used -= {
        ("ConfigMap", version.copy_name) for revision in plan.history for version in revision.config_maps
    }
    for syncer in tools.syncers.values():
        if not syncer.paths_below(pipeline.output.root, pipeline.output.branch):
            continue
        for name in syncer.objects or ():
            is_used = name.namespace == namespace and (name.kind, name.name) in used
            if (
                is_used
                and name.kind not in NEVER_PRUNED_KINDS
                and ObjectKey(namespace, name.group, name.kind, name.name) not in source.passthrough
            ):
                return f"its pods use {name}, which {syncer.name} would prune. Restore it in the source"
    return ""
