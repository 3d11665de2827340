"""Read a published manifest."""

from gitops_rollout.api.documents.load import load_published
from gitops_rollout.api.json_values import Object, mapping


def read_object(raw: bytes) -> Object:
    """Read a published file; one that was damaged by hand reads as empty."""
    return next(map(mapping, load_published(raw)), {})
