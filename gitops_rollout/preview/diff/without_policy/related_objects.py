"""Find the objects that a model server needs, or that send it requests. No I/O."""

from collections.abc import Mapping

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.api.semantics.paths import find_fields
from gitops_rollout.preview.diff.without_policy.pod_sets import RUNTIME_KINDS, list_runtime_names
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.changes.references import find_references, produced_object

_BACKEND_KINDS = ("Service", "InferencePool")
_AUTOSCALER_MINIMUMS = {"HorizontalPodAutoscaler": "minReplicas", "ScaledObject": "minReplicaCount"}


def is_related(
    key: ObjectKey,
    value: Object,
    server_key: ObjectKey,
    server: Object,
    neighbours: Mapping[ObjectKey, Object],
) -> bool:
    """`neighbours` are the objects that are deployed with the server."""
    if key.kind == "Namespace":
        return key.name == server_key.namespace
    if key.kind in RUNTIME_KINDS:
        return is_runtime_of(key, server_key, server)
    if key.namespace not in ("", server_key.namespace):
        return False
    if key.kind in _BACKEND_KINDS:
        return _selects(value, server)
    if key.kind.endswith(("Route", "Ingress")):
        backends = {server_key.name}
        for other, backend in neighbours.items():
            if other.kind in _BACKEND_KINDS and _selects(backend, server):
                backends.add(other.name)
        return not backends.isdisjoint(iter_strings(value.get("spec")))
    named = set(find_references(server.get("spec")))
    for string in iter_strings(server.get("spec")):
        if string.startswith("pvc://"):
            named.add(("PersistentVolumeClaim", string.split("/")[2]))
    return produced_object(value) in named


def is_runtime_of(key: ObjectKey, server_key: ObjectKey, server: Object) -> bool:
    is_visible = key.kind != "ServingRuntime" or key.namespace == server_key.namespace
    return key.kind in RUNTIME_KINDS and is_visible and key.name in list_runtime_names(server)


def find_autoscaler_minimum(server_key: ObjectKey, neighbours: Mapping[ObjectKey, Object]) -> int | None:
    """Return the fewest replicas with which a server's autoscaler serves; None if it has none."""
    for key, value in neighbours.items():
        if key.kind in _AUTOSCALER_MINIMUMS and key.namespace == server_key.namespace:
            target = mapping(at(value, "spec", "scaleTargetRef"))
            if (target.get("kind", "Deployment"), text(target.get("name"))) == (
                server_key.kind,
                server_key.name,
            ):
                minimum = at(value, "spec", _AUTOSCALER_MINIMUMS[key.kind])
                return max(1, minimum) if isinstance(minimum, int) else 1
    return None


def _selects(backend: Object, server: Object) -> bool:
    selector = mapping(at(backend, "spec", "selector", "matchLabels") or at(backend, "spec", "selector"))
    pod_labels = (mapping(labels) for _, labels in find_fields(server.get("spec"), ("labels",)))
    return bool(selector) and any(selector.items() <= labels.items() for labels in pod_labels)
