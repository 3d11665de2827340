"""Run the checks that need only one document."""

from collections.abc import Collection
from dataclasses import replace

from gitops_rollout.api.json_values import Object
from gitops_rollout.source.items import ItemCategory, SourceItem
from gitops_rollout.source.lint.manifests.own_annotations import check_own_annotations
from gitops_rollout.source.lint.manifests.placeholders import blame_placeholders, find_placeholders
from gitops_rollout.source.lint.manifests.sync_annotations import check_sync_annotations
from gitops_rollout.source.lint.manifests.sync_objects import check_sync_object
from gitops_rollout.source.lint.manifests.unmanaged import check_unmanaged
from gitops_rollout.source.model_servers import warn_of_ungated
from gitops_rollout.source.parsed_source import ObjectKey


def lint_manifest(
    item: SourceItem,
    value: Object,
    raw: bytes,
    workload_kinds: Collection[str],
    *,
    publishes_passthrough: bool,
) -> SourceItem:
    """Return a classified document with its warnings, and with placeholders named in its problems."""
    if item.category is ItemCategory.KEPT:
        return item
    is_passthrough = item.category is ItemCategory.OTHER
    item = item.with_warnings(check_own_annotations(value, raw, workload_kinds))
    if is_passthrough:
        item = item.with_warnings(check_unmanaged(value, workload_kinds, is_built=not item.document))
        item = item.with_warnings(check_sync_object(item.group, value))
        if not publishes_passthrough:
            return item  # the tool that applies it still substitutes its variables and runs its hooks
        key = ObjectKey(item.namespace, item.group, item.kind, item.name)
        item = item.with_warnings(warn_of_ungated(key, value))
    if is_passthrough or item.category in (ItemCategory.SPEC, ItemCategory.REFUSED):
        item = item.with_warnings(check_sync_annotations(value, is_workload=not is_passthrough))
    if item.problems:
        item = replace(item, problems=blame_placeholders(item.problems, value))
    refused = {problem.path for problem in item.problems}
    return item.with_warnings(
        warning for warning in find_placeholders(value, raw) if warning.path not in refused
    )
