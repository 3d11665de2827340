"""The label that names the Deployment of a pod.

Kubernetes has none, and an adopted Deployment's selector matches the pods of later revisions too. Objects
that a rollout creates get this label in their selector and template. Adding it to adopted pods would restart
them, so it is derived from their owner when they are read, and replaced in the selectors that are published.
"""

from collections.abc import Mapping

from gitops_rollout.api.json_values import Object, at, sequence, text, with_at

OWNER_LABEL = "pods.gitops-rollout.io/deployment"
HASH_LABEL = "pod-template-hash"


def with_derived_labels(pod: Object) -> Object:
    """Add the owner label to a pod whose ReplicaSet is called `DEPLOYMENT-HASH`."""
    suffix = f"-{text(at(pod, 'metadata', 'labels', HASH_LABEL))}"
    for owner in sequence(at(pod, "metadata", "ownerReferences")):
        name = text(at(owner, "name"))
        if at(owner, "kind") == "ReplicaSet" and name.endswith(suffix):
            return with_at(pod, ("metadata", "labels", OWNER_LABEL), name.removesuffix(suffix))
    return pod


def server_side_selector(labels: Mapping[str, str]) -> Mapping[str, str]:
    """Return a selector that the API server can evaluate, and that matches at least the same pods."""
    if OWNER_LABEL not in labels:
        return labels
    return {**{name: value for name, value in labels.items() if name != OWNER_LABEL}, HASH_LABEL: ""}
