"""Copy the labels and annotations of the user's route or backend, by which policies may select it."""

import re

from gitops_rollout.api.json_values import Json, Object, at, mapping

_BOOKKEEPING = re.compile(
    r"([^/]+\.)?(argoproj\.io|fluxcd\.io|helm\.sh|k14s\.io|gitops-rollout\.io"
    r"|(kubectl|config|applyset)\.kubernetes\.io|config\.k8s\.io)/"
    r"|app\.kubernetes\.io/(instance|managed-by)$"
)
"""A sync tool or Helm would take a copy with one of these keys for an object of its own."""
_ONE_BACKEND_ONLY = re.compile(
    r"([^/]+\.)?(prometheus\.io|ad\.datadoghq\.com|external-dns(\.alpha)?\.kubernetes\.io|tailscale\.com"
    r"|service\.(alpha|beta)\.(kubernetes|openshift)\.io|metallb\.(io|universe\.tf)|lbipam\.cilium\.io)/"
    r"|cloud\.google\.com/neg(-status)?$|service\.kubernetes\.io/headless$"
)
"""These keys claim an address, a name or a certificate, or would have the pods scraped twice."""


def copy_metadata(original: Json, *, is_backend: bool = False) -> Object:
    """Return the `labels` and `annotations` for a generated object, leaving out an empty section."""
    copied: Object = {}
    for section in ("labels", "annotations"):
        entries: Object = {
            key: value
            for key, value in mapping(at(original, "metadata", section)).items()
            if value is not None
            and not (_BOOKKEEPING.match(key) or (is_backend and _ONE_BACKEND_ONLY.match(key)))
        }
        if entries:
            copied[section] = entries
    return copied


def with_copied(metadata: Object, copied: Object) -> Object:
    """Add copied labels and annotations to a generated object's own, which win."""
    return metadata | {name: mapping(copied[name]) | mapping(metadata.get(name)) for name in copied}
