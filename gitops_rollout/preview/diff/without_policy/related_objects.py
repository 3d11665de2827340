"""Find the objects that a model server needs, or that send it requests. No I/O."""

from collections.abc import Mapping

from gitops_rollout.api.documents.load import iter_strings
from gitops_rollout.api.json_values import Object, at, mapping, text
from gitops_rollout.preview.diff.without_policy.pod_sets import (
    RUNTIME_KINDS,
    list_model_claims,
    list_runtime_names,
)
from gitops_rollout.preview.diff.without_policy.request_paths import (
    BACKEND_KINDS,
    ROUTE_ENDINGS,
    RequestPath,
    list_backend_links,
    selects,
)
from gitops_rollout.source.parsed_source import ObjectKey
from gitops_rollout.workloads.changes.references import find_references, produced_object

_AUTOSCALER_MINIMUMS = {"HorizontalPodAutoscaler": "minReplicas", "ScaledObject": "minReplicaCount"}


def is_related(
    key: ObjectKey,
    value: Object,
    server_key: ObjectKey,
    server: Object,
    neighbours: Mapping[ObjectKey, Object],
) -> bool:
    """`neighbours` are the objects that may be in the server's cluster."""
    if key.kind == "Namespace":
        return key.name == server_key.namespace
    if key.kind in RUNTIME_KINDS:
        return is_runtime_of(key, server_key, server)
    if key.kind.endswith(ROUTE_ENDINGS):
        backends = RequestPath(server_key.namespace, server, neighbours).backends
        # An operator names the Service after the server.
        names = {server_key.name, *(backend.name for backend in backends)}
        targets = [(link.target.namespace, link.target.name) for link in list_backend_links(key, value)]
        targets = targets or [(key.namespace, string) for string in iter_strings(value.get("spec"))]
        return any(namespace == server_key.namespace and name in names for namespace, name in targets)
    if key.namespace not in ("", server_key.namespace):
        return False
    if key.kind in BACKEND_KINDS:
        return selects(value, server)
    named = set(find_references(server.get("spec")))
    named.update(("PersistentVolumeClaim", name) for name in list_model_claims(server.get("spec")))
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
