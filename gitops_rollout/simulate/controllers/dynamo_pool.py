"""The InferencePool that Dynamo's operator creates for a graph with an endpoint picker."""

from gitops_rollout.api.json_values import Object, at
from gitops_rollout.kinds.dynamograph.manifest import GraphManifest
from gitops_rollout.kinds.dynamograph.observation.frontend_readiness import FRONTEND_PORT
from gitops_rollout.kinds.dynamograph.observation.pod_labels import GRAPH_LABEL
from gitops_rollout.revision.record import LABEL_DOMAIN
from gitops_rollout.traffic.pools import INFERENCE_GROUP

_PICKER_PORT = 9002


def render_operator_pool(manifest: Object, picker: str, revision: str) -> Object:
    """Return the pool of a graph's workers. Unlike the real one, it is labelled with the revision."""
    name = GraphManifest(manifest).name
    return {
        "apiVersion": f"{INFERENCE_GROUP}/v1",
        "kind": "InferencePool",
        "metadata": {
            "name": f"{name}-pool",
            "namespace": at(manifest, "metadata", "namespace"),
            "labels": {f"{LABEL_DOMAIN}/revision": revision},
            "ownerReferences": [
                {"apiVersion": manifest["apiVersion"], "kind": manifest["kind"], "name": name}
            ],
        },
        "spec": {
            "selector": {"matchLabels": {GRAPH_LABEL: name, "nvidia.com/dynamo-component-class": "worker"}},
            "targetPorts": [{"number": FRONTEND_PORT}],
            "endpointPickerRef": {"name": f"{name}-{picker}".lower(), "port": {"number": _PICKER_PORT}},
        },
    }
