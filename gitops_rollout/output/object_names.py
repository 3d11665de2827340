"""Identify Kubernetes objects: their name, and the change number that they were published with."""

from dataclasses import dataclass

from gitops_rollout.api.json_values import Object, at, mapping, parse_natural, text
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN


@dataclass(frozen=True, slots=True, order=True)
class ObjectName:
    """The identity of a Kubernetes object, independent of its API version."""

    group: str
    kind: str
    namespace: str
    """Empty for a cluster-scoped object."""
    name: str

    def __str__(self) -> str:
        return f"{self.kind}/{self.name}" + (f" -n {self.namespace}" if self.namespace else "")


def name_of(value: Object, default_namespace: str) -> ObjectName:
    """Return a manifest's identity, in `default_namespace` if it sets none."""
    group, slash, _ = text(value.get("apiVersion")).partition("/")
    metadata = mapping(value.get("metadata"))
    namespace = text(metadata.get("namespace")) or default_namespace
    return ObjectName(group if slash else "", text(value.get("kind")), namespace, text(metadata.get("name")))


def change_number_of(value: Object) -> int | None:
    """Read an object's change number from its `seq` annotation; None if it has none.

    The number grows with each published change of a workload, so it shows which of two versions of an object
    is newer.
    """
    return parse_natural(text(at(value, "metadata", "annotations", f"{LABEL_DOMAIN}/seq")))
