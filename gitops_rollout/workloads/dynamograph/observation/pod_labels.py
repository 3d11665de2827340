"""The pod labels, serving endpoint and generated Services of a DynamoGraphDeployment.

All of these are predicted from the spec by reproducing what Dynamo's operator does. They are used to select a
component's pods for routing, and to tell whether another manifest's selector or reference points at the
graph.
"""

import re

from gitops_rollout.api.json_values import Object, at, mapping, sequence, text
from gitops_rollout.api.metrics.engines import Engine, infer_engine
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.workloads.dynamograph.grove import clique_set_name
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import FRONTEND_PORT
from gitops_rollout.workloads.dynamograph.rendering.parallel import dynamo_namespace
from gitops_rollout.workloads.observation.endpoint import Endpoint
from gitops_rollout.workloads.observation.pod_labels import ANY_VALUE, Exposure, PodLabels
from gitops_rollout.workloads.rendering.injection import Injection

_FRONTEND_SERVICE_PORT: Object = {
    "name": "http",
    "port": FRONTEND_PORT,
    "protocol": "TCP",
    "targetPort": "http",
}
_WORKER_HASH = "nvidia.com/dynamo-worker-hash"
_UNPREDICTABLE_LABELS = (
    "nvidia.com/dynamo-base-model",
    "nvidia.com/dynamo-base-model-hash",
    "nvidia.com/dynamo-discovery-backend",
    "nvidia.com/dynamo-discovery-enabled",
    _WORKER_HASH,
    "nvidia.com/metrics-enabled",
    "grove.io/pod-template-hash",
    "grove.io/podclique-pod-index",
    "grove.io/podcliquescalinggroup-replica-index",
    "grove.io/podcliqueset-replica-index",
    "leaderworkerset.sigs.k8s.io/group-index",
    "leaderworkerset.sigs.k8s.io/worker-index",
)
_NAMED_AFTER_GRAPH = (
    "app.kubernetes.io/name",
    "app.kubernetes.io/part-of",
    "grove.io/base-podgang",
    "grove.io/podclique",
    "grove.io/podcliquescalinggroup",
    "grove.io/podgang",
    "leaderworkerset.sigs.k8s.io/name",
)
"""Labels from Grove and LeaderWorkerSet: the name of the graph or its PodCliqueSet, alone or followed by an
index and a component.
"""


def graph_exposure(source_text: Object, key: WorkloadKey, injection: Injection) -> Exposure:
    """Describe the pod labels, Services, InferencePool and volume claims of the graph `key`."""
    graph = GraphManifest(source_text)
    components = list(graph.components())
    generated = {("Service", service_name(key.name, component.name)) for component in components}
    if any(component.type == "epp" for component in components):
        generated.add(("InferencePool", f"{key.name}-pool"))
    claims = {
        ("PersistentVolumeClaim", text(at(claim, "name"))) for claim in sequence(graph.spec.get("pvcs"))
    }
    pods = tuple(
        _component_pod_labels(graph, component, group.template, key, injection)
        for component in components
        for group in component.pod_groups
    )
    return Exposure(pods, frozenset(generated), frozenset(claims))


def service_name(graph_name: str, component: str) -> str:
    return f"{graph_name}-{component}".lower().replace(".", "-")


def _component_pod_labels(
    graph: GraphManifest, component: Component, template: Object, key: WorkloadKey, injection: Injection
) -> PodLabels:
    global_namespace = component.as_v1beta1.get("globalDynamoNamespace") is True
    fixed: Object = {
        **mapping(graph.spec.get("labels")),
        **mapping(component.as_v1beta1.get("labels")),
        **mapping(at(template, "metadata", "labels")),
        **injection.labels_for(component.name),
        GRAPH_LABEL: key.name,
        COMPONENT_LABEL: component.name,
        "nvidia.com/dynamo-component-type": component.type,
        "nvidia.com/dynamo-sub-component-type": component.as_written.get("subComponentType")
        or component.type,
        "nvidia.com/dynamo-namespace": "dynamo"
        if global_namespace
        else dynamo_namespace(key.namespace, key.name),
    }
    graph_name, component_name = re.escape(key.name), re.escape(component.name.lower())
    owner = f"({graph_name}|{re.escape(clique_set_name(graph, key.name))})"
    patterns = {
        "app.kubernetes.io/managed-by": "grove-operator",
        "app.kubernetes.io/component": "pcsg?-podclique",
        **dict.fromkeys(_UNPREDICTABLE_LABELS, ANY_VALUE),
        **dict.fromkeys(_NAMED_AFTER_GRAPH, rf"{owner}(-\d+)?(-{component_name}(-.+)?)?"),
        "nvidia.com/selector": rf"{graph_name}-{component_name}(-[0-9a-f]{{8}})?",
    }
    if component.multinode:
        patterns["role"] = "leader|worker"  # in a LeaderWorkerSet
    if component.is_worker:
        fixed["nvidia.com/dynamo-component-class"] = "worker"
        # Older operators label prefill and decode pods with the type `worker`.
        patterns["nvidia.com/dynamo-component-type"] = "worker"
    return PodLabels(fixed, patterns, frozenset({_WORKER_HASH}))


_LABEL_PREFIX = "nvidia.com/"


GRAPH_LABEL = f"{_LABEL_PREFIX}dynamo-graph-deployment-name"


COMPONENT_LABEL = f"{_LABEL_PREFIX}dynamo-component"


OPERATOR_LABELS = frozenset(
    {GRAPH_LABEL, COMPONENT_LABEL, f"{_LABEL_PREFIX}dynamo-namespace", f"{_LABEL_PREFIX}selector"}
)
"""The labels that tell the pods of two graphs apart. The operator sets them after those of the spec."""


def list_entry_components(source_text: Object) -> list[str]:
    """Return the components that accept clients' requests.

    Planners and standalone routers speak only Dynamo's own protocol.
    """
    components = list(GraphManifest(source_text).components())
    typed = [component.name for component in components if component.type in ("frontend", "epp")]
    return typed or [component.name for component in components if _runs_frontend(component)]


def _runs_frontend(component: Component) -> bool:
    return not component.type and infer_engine(component.main_container) is Engine.DYNAMO


def entry_component(source_text: Object) -> str:
    """Return the only component that accepts requests, or the only one of all; "" if there are several."""
    candidates = list_entry_components(source_text) or list(GraphManifest(source_text).by_name())
    return candidates[0] if len(candidates) == 1 else ""


def component_endpoint(source_text: Object, graph_name: str, component: str) -> Endpoint | None:
    """Describe a component's pods, selected by graph and component name. Return None for an unknown one.

    For an endpoint picker, the operator itself creates an InferencePool of all the graph's workers.
    """
    target = GraphManifest(source_text).by_name().get(component)
    if target is None:
        return None
    labels = {GRAPH_LABEL: graph_name, COMPONENT_LABEL: component}
    template_labels = mapping(at(target.template, "metadata", "labels"))
    return Endpoint(
        labels,
        {
            key: value
            for key, value in template_labels.items()
            if isinstance(value, str) and key not in OPERATOR_LABELS
        },
        _declared_ports(target),
        _LABEL_PREFIX,
        frozenset(),
        object_per_revision=True,
        pool=f"{graph_name}-pool" if target.type == "epp" else "",
        service=service_name(graph_name, component) if target.type == "frontend" else "",
        service_ports=(_FRONTEND_SERVICE_PORT,) if target.type == "frontend" else (),
        http_port=_find_http_port(target),
    )


def _find_http_port(component: Component) -> int | None:
    """Return a frontend's port: the one named `http`, as in the operator's Service, or else the default."""
    declared = sequence(component.main_container.get("ports"))
    if component.type != "frontend" and (declared or not _runs_frontend(component)):
        return None
    named = (at(port, "containerPort") for port in declared if at(port, "name") == "http")
    return next((number for number in named if isinstance(number, int)), FRONTEND_PORT)


def _declared_ports(component: Component) -> dict[int, bool]:
    """Map each port to whether the main container serves it, rather than a sidecar."""
    ports: dict[int, bool] = {FRONTEND_PORT: True} if component.type in ("frontend", "epp") else {}
    for container in map(mapping, sequence(at(component.template, "spec", "containers"))):
        for port in sequence(container.get("ports")):
            number = mapping(port).get("containerPort")
            if isinstance(number, int) and not isinstance(number, bool):
                ports[number] = ports.get(number, False) or container.get("name") == "main"
    return ports
