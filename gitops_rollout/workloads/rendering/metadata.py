"""Labels and annotations of published workloads and their pod templates.

Argo CD, Flux, kubectl and gitops-rollout itself keep bookkeeping in an object's metadata. It is filtered out
here so that it is neither copied to the output branch nor seen as a change.
"""

from collections.abc import Collection, Mapping

from gitops_rollout.api.json_values import Json, Object, at, mapping, with_at
from gitops_rollout.api.semantics.canonical import fold_aliases_unless_conflicting
from gitops_rollout.workloads.values import with_field, without

OUR_PREFIX = "gitops-rollout.io/"

_BOOKKEEPING_PREFIXES = (
    OUR_PREFIX,
    "kubectl.kubernetes.io/last-applied-configuration",
    "argocd.argoproj.io/tracking-id",
    "argocd.argoproj.io/installation-id",
    "argocd.argoproj.io/instance",
    "argocd.argoproj.io/refresh",
    "kustomize.toolkit.fluxcd.io/name",  # also matches .../namespace, as does Helm's below
    "kustomize.toolkit.fluxcd.io/checksum",
    "helm.toolkit.fluxcd.io/name",
    "reconcile.fluxcd.io/",
    "deployment.kubernetes.io/revision",
    "config.kubernetes.io/",
    "internal.config.kubernetes.io/",
)
"""Prefixes of keys that deployment tools own. A `.../name` prefix also matches `.../namespace`."""


def publishable_metadata(metadata: Object) -> Object:
    """Return the labels and annotations without bookkeeping keys. A null value becomes an empty string."""
    result: Object = {}
    for field in ("labels", "annotations"):
        entries: Object = {
            key: "" if part is None else part
            for key, part in mapping(metadata.get(field)).items()
            if not key.startswith(_BOOKKEEPING_PREFIXES)
        }
        if entries:
            result[field] = entries
    return result


def without_injected_labels(metadata: Json) -> Json:
    """Remove the gitops-rollout labels from a pod template's metadata.

    They are added when a revision is rendered and are not part of the spec that the user wrote.
    """
    labels = mapping(at(metadata, "labels"))
    if not any(key.startswith(OUR_PREFIX) for key in labels):
        return metadata
    user_labels: Object = {key: value for key, value in labels.items() if not key.startswith(OUR_PREFIX)}
    rest = without(mapping(metadata), ("labels",))
    return {**rest, "labels": user_labels} if user_labels else (rest or None)


def with_labels(metadata: Json, added: Mapping[str, str]) -> Object:
    """Return a pod template's metadata with the `added` labels merged in."""
    written = mapping(metadata)
    return {**written, "labels": {**mapping(written.get("labels")), **added}}


def label_template(template: Object, added: Mapping[str, str]) -> Object:
    return {**template, "metadata": with_labels(template.get("metadata"), added)}


def clean_live_template(template: Object) -> Object:
    """Remove the injected labels from a pod template, and fold the aliases that the API server fills in."""
    bare = with_field(template, "metadata", without_injected_labels(template.get("metadata")))
    return fold_aliases_unless_conflicting(bare)


def without_pod_labels(manifest: Object, labels: Collection[str]) -> Object:
    """Remove the labels with these keys from every pod template of an object."""

    def strip(value: Json) -> Json:
        if isinstance(value, list):
            return [strip(member) for member in value]
        if not isinstance(value, dict):
            return value
        if not at(value, "spec", "containers"):
            return {key: strip(member) for key, member in value.items()}
        written = mapping(at(value, "metadata", "labels"))
        kept = without(written, tuple(labels))
        return value if kept == written else with_at(value, ("metadata", "labels"), kept)

    return {**manifest, "spec": strip(manifest.get("spec"))} if labels else manifest
