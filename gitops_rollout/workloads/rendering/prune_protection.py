"""Annotations that stop Argo CD and Flux from deleting an object.

Published workloads carry these annotations. Deleting one takes two commits: the first removes the protection
and the second removes the object. A single bad commit therefore cannot delete a workload. See
docs/guides/argocd-and-flux.md.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, text, with_at
from gitops_rollout.workloads.values import without

_ARGO_SYNC_OPTIONS = "argocd.argoproj.io/sync-options"
_FLUX_PRUNE = "kustomize.toolkit.fluxcd.io/prune"
PRUNE_PROTECTION: Mapping[str, str] = {
    _ARGO_SYNC_OPTIONS: "Prune=false,Delete=false",
    _FLUX_PRUNE: "disabled",
}
APP_DELETION_PROTECTION: Mapping[str, str] = {_ARGO_SYNC_OPTIONS: "Delete=false"}
"""The annotation that keeps an object when its Argo CD Application is deleted."""
IGNORED_ONCE_REMOVED: Mapping[str, str] = {"argocd.argoproj.io/compare-options": "IgnoreExtraneous"}
"""Without it, Argo CD keeps syncing, and running hooks, for a removed object that it may not prune."""
NEVER_PRUNED_KINDS = frozenset(
    {"PersistentVolume", "PersistentVolumeClaim", "Namespace", "CustomResourceDefinition"}
)
"""Kinds whose deletion loses data or the objects inside them. They are kept when removed from the source."""


def add_prune_protection(manifest: Object) -> Object:
    """Return the object with prune protection, keeping the user's other Argo CD sync options."""
    options = ",".join([*_other_sync_options(manifest), PRUNE_PROTECTION[_ARGO_SYNC_OPTIONS]])
    return with_annotations(manifest, {**PRUNE_PROTECTION, _ARGO_SYNC_OPTIONS: options})


def remove_prune_protection(manifest: Object) -> Object:
    """Return the object without prune protection, keeping the user's other Argo CD sync options."""
    annotations = without(mapping(at(manifest, "metadata", "annotations")), tuple(PRUNE_PROTECTION))
    if others := _other_sync_options(manifest):
        annotations[_ARGO_SYNC_OPTIONS] = ",".join(others)
    return with_at(manifest, ("metadata", "annotations"), annotations)


def overwrite_prune_protection(manifest: Object) -> Object:
    """Return the object with values that end its protection even if the applier does not own the old ones."""
    options = ",".join(_other_sync_options(manifest))
    return with_annotations(manifest, {_ARGO_SYNC_OPTIONS: options, _FLUX_PRUNE: "enabled"})


def _other_sync_options(manifest: Object) -> list[str]:
    written = text(at(manifest, "metadata", "annotations", _ARGO_SYNC_OPTIONS))
    options = [option.strip() for option in written.split(",") if option.strip()]
    return [option for option in options if not option.startswith(("Prune=", "Delete="))]


def is_protected(manifest: Object) -> bool:
    """Return whether the object is protected from pruning by Argo CD or by Flux."""
    annotations = mapping(at(manifest, "metadata", "annotations"))
    options = [option.strip() for option in text(annotations.get(_ARGO_SYNC_OPTIONS)).split(",")]
    return "Prune=false" in options or annotations.get(_FLUX_PRUNE) == PRUNE_PROTECTION[_FLUX_PRUNE]


def with_annotations(manifest: Object, annotations: Mapping[str, Json]) -> Object:
    """Return the object with these annotations merged into its own."""
    metadata = mapping(manifest.get("metadata"))
    merged: Object = {**mapping(metadata.get("annotations")), **annotations}
    return {**manifest, "metadata": {**metadata, "annotations": merged}}
