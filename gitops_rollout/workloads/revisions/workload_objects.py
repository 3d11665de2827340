"""Distinguish published workload objects from endpoint pickers and pass-through objects of the same kind."""

from gitops_rollout.api.json_values import Object, at, text
from gitops_rollout.workloads.registry import kind_named
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN


def is_workload_manifest(manifest: Object, kind: str) -> bool:
    """Return whether a manifest runs a revision. An endpoint picker may have the same kind."""
    is_picker = at(manifest, "spec", "selector", "matchLabels", f"{LABEL_DOMAIN}/pool") is not None
    return manifest.get("kind") == kind and not is_picker


def is_published_workload(manifest: Object) -> bool:
    """Return whether a published manifest runs a revision. Pass-through objects have no `seq` annotation."""
    kind = kind_named(text(manifest.get("kind")))
    if kind is None or not kind.needs_opt_in:
        return kind is not None
    is_numbered = at(manifest, "metadata", "annotations", f"{LABEL_DOMAIN}/seq") is not None
    return is_numbered and is_workload_manifest(manifest, kind.kind)
