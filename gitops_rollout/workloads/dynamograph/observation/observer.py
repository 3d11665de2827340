"""Find and count the pods of a DynamoGraphDeployment by the labels that the operator sets.

A replica of a single-node component is one pod. A replica of a multi-node component is a group of pods,
identified by Grove's or LeaderWorkerSet's labels. Frontends are also queried over HTTP, because they become
Ready before they can serve.
"""

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress

from gitops_rollout.api.controllers import Dynamo
from gitops_rollout.api.json_values import Object, at, mapping, sequence
from gitops_rollout.api.json_values import text as as_string
from gitops_rollout.api.settings.dynamo_version import parse_dynamo_version
from gitops_rollout.api.workload import Spec
from gitops_rollout.workloads.dynamograph.command_line import command_line, literal_variables
from gitops_rollout.workloads.dynamograph.constants import LEADER_SUFFIX
from gitops_rollout.workloads.dynamograph.grove import pods_per_node
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import (
    FRONTEND_PORT,
    why_frontend_cannot_serve,
)
from gitops_rollout.workloads.dynamograph.observation.live_object import read_live
from gitops_rollout.workloads.dynamograph.observation.pod_labels import COMPONENT_LABEL, GRAPH_LABEL
from gitops_rollout.workloads.dynamograph.rendering.parallel import dynamo_namespace
from gitops_rollout.workloads.dynamograph.roles import LEADER, WORKER
from gitops_rollout.workloads.observation.observer import (
    NOTHING_EXPECTED,
    DesiredReplicas,
    ExpectedModels,
    PodMembership,
    PodQuery,
    WorkloadObserver,
    crd_field_schema,
)
from gitops_rollout.workloads.values import read_count

_GROUP_LABELS = (
    ("grove.io/podcliquescalinggroup", "grove.io/podcliquescalinggroup-replica-index"),
    ("leaderworkerset.sigs.k8s.io/name", "leaderworkerset.sigs.k8s.io/group-index"),
)
"""For Grove and for LeaderWorkerSet, the labels that hold a pod group's name and index."""

_UPDATING_PHASES = ("Pending", "InProgress")
_OPERATOR_IMAGE = re.compile(r"dynamo[^:]*operator:([^@]+)")
GROVE_CRD = "podcliquesets.grove.io"
LEADER_WORKER_SET_CRD = "leaderworkersets.leaderworkerset.x-k8s.io"
_NAME_FLAGS = ("--served-model-name", "--model-name", "--model", "--model-path")
_PARTIAL_WORKER = re.compile(r"--disaggregation-mode[=\s]+(prefill|encode)|-(prefill|encode)-worker\b")
"""A flag that marks a prefill or encode worker, which cannot answer a request alone."""


class GraphObserver(WorkloadObserver):
    """The `WorkloadObserver` for DynamoGraphDeployment."""

    definition = "dynamographdeployments.nvidia.com"

    def readiness_port(self, pod: Object, published: Object) -> int | None:
        """Return the port on which to ask a frontend pod whether it can serve; None for other pods."""
        component = GraphManifest(published).by_name().get(_component_name(pod))
        # In a graph with an endpoint picker, each worker has its own frontend sidecar.
        has_frontend = component is not None and (
            component.type == "frontend" or component.as_v1beta1.get("frontendSidecar")
        )
        return FRONTEND_PORT if has_frontend else None

    def expected_models(
        self, pod: Object, published: Object, ready: Sequence[tuple[Object, Object]]
    ) -> ExpectedModels:
        owners = {
            (GraphManifest(owner).name, _component_name(ready_pod)): GraphManifest(owner)
            for owner, ready_pod in ready
        }
        components = [
            (graph, component)
            for (_, name), graph in owners.items()
            if (component := graph.by_name().get(name)) is not None
        ]
        own_graph, namespace = GraphManifest(published), as_string(at(pod, "metadata", "namespace"))
        return expected_models(namespace, own_graph, own_graph.by_name()[_component_name(pod)], components)

    def why_not_serving(self, ask: PodQuery, expected: ExpectedModels = NOTHING_EXPECTED) -> str:
        return why_frontend_cannot_serve(ask, expected)

    def pods(self, name: str) -> Mapping[str, str]:
        return {GRAPH_LABEL: name}

    def member(self, pod: Object, published: Object) -> PodMembership | None:
        labels = mapping(at(pod, "metadata", "labels"))
        component = GraphManifest(published).by_name().get(as_string(labels.get(COMPONENT_LABEL)))
        if component is None:
            return None
        if component.is_lpx:
            # The spec does not tell how its pods form replicas, so all of them count as a single one.
            return PodMembership(component.name, component.name)
        if not component.multinode and pods_per_node(component) == 1:
            return PodMembership(component.name, as_string(at(pod, "metadata", "name")))
        groups = (
            f"{labels[name]}/{labels[index]}"
            for name, index in _GROUP_LABELS
            if labels.keys() >= {name, index}
        )
        group = next(groups, "")
        return PodMembership(component.name, group) if group else None

    def desired_replicas(self, published: Object, live: Object) -> Mapping[str, DesiredReplicas]:
        entries = sequence(at(published, "spec", "rollout", "components"))
        partitions = {
            as_string(at(entry, "name")): read_count(at(entry, "partition"), 0) for entry in entries
        }
        live_components = GraphManifest(live).by_name()
        desired = {}
        for name, component in GraphManifest(published).by_name().items():
            is_autoscaled = component.as_v1beta1.get("replicas") is None
            counted = live_components.get(name, component) if is_autoscaled else component
            replicas = 1 if component.is_lpx else counted.replicas  # See `member` for LPX.
            desired[name] = DesiredReplicas(replicas, min(replicas, partitions.get(name, 0)))
        return desired

    def pods_per_replica(self, text: Object, published: Object) -> Mapping[str, int]:
        """Return the least number of pods in a replica of each component. See `member` for LPX."""
        lpx_replicas = {
            part.name: part.replicas for part in GraphManifest(published).components() if part.is_lpx
        }
        return {
            name: component.pods_per_replica * pods_per_node(component) * lpx_replicas.get(name, 1)
            for name, component in GraphManifest(text).by_name().items()
        }

    def read(self, live: Object) -> Spec | None:
        return read_live(live).spec

    def describe_update(self, live: Object) -> str:
        phase = as_string(at(live, "status", "rollingUpdate", "phase"))
        return f"its workers are in the middle of an update ({phase})" if phase in _UPDATING_PHASES else ""

    def keeps_partitions(self, definition: Object, live: Object) -> bool:
        """Return whether the CRD has `spec.rollout` and the operator reports on it in the status."""
        rollout_fields = mapping(crd_field_schema(definition, "spec", "rollout")).get("properties")
        return bool(rollout_fields) and bool(at(live, "status", "rollout", "stableRevision"))

    def template(self, text: Object, pod: Object) -> Object:
        component = GraphManifest(text).by_name().get(_component_name(pod))
        return component.template_of(_multinode_role(pod)) if component is not None else {}


def _multinode_role(pod: Object) -> str:
    """Return a pod's role in a multi-node replica, from the labels of LeaderWorkerSet or Grove."""
    labels = mapping(at(pod, "metadata", "labels"))
    index, clique = labels.get("leaderworkerset.sigs.k8s.io/worker-index"), labels.get("grove.io/podclique")
    return LEADER if index == "0" or as_string(clique).endswith(LEADER_SUFFIX) else WORKER


def _component_name(pod: Object) -> str:
    return as_string(at(pod, "metadata", "labels", COMPONENT_LABEL))


GRAPH_OBSERVER: WorkloadObserver = GraphObserver()


def detect_dynamo(crds: Mapping[str, Object], images: Sequence[str]) -> Mapping[str, str]:
    """Find the operator's mode and release. It prefers Grove if that is installed."""
    settings: dict[str, str] = {}
    if GRAPH_OBSERVER.definition in crds:
        without_grove = Dynamo.LWS if LEADER_WORKER_SET_CRD in crds else Dynamo.MANAGED
        settings["dynamo"] = Dynamo.GROVE if GROVE_CRD in crds else without_grove
    for match in filter(None, map(_OPERATOR_IMAGE.search, images)):
        with suppress(ValueError):
            settings.setdefault("dynamoVersion", parse_dynamo_version(match[1]))
    return settings


# Derive from a DynamoGraphDeployment which models a frontend must serve, and where it finds their workers.
# Model names are parsed from the workers' command lines, and the frontend readiness check compares them with
# the models that the frontend lists. Only the workers that this frontend uses count, not those of another
# revision, because a revision may rename or drop a model.


def expected_models(
    namespace: str,
    graph: GraphManifest,
    frontend: Component,
    ready: Sequence[tuple[GraphManifest, Component]],
) -> ExpectedModels:
    """Return the models that `frontend` must serve, given the workload's components with a Ready pod.

    `namespace` is the Kubernetes namespace, and `ready` pairs each such component with its graph. Frontends
    discover workers within a Dynamo namespace, which by default is `<namespace>-<graph name>`.
    """
    variables = literal_variables(graph, frontend)
    custom = "DYN_NAMESPACE" in variables or "--namespace" in command_line(graph, frontend)
    if custom or frontend.as_v1beta1.get("globalDynamoNamespace"):
        # The frontend does not use the default Dynamo namespace, so its workers and models are unknown.
        return ExpectedModels()
    # With the prefix variable, a graph of routers alone uses the workers of another graph.
    scope = variables.get("DYN_NAMESPACE_PREFIX") or dynamo_namespace(namespace, graph.name)
    # A sidecar frontend answers for the worker in its own pod.
    workers = [(graph, frontend)] if frontend.is_worker else ready
    lines = [
        command_line(owner, worker)
        for owner, worker in workers
        if worker.type in ("worker", "decode") and dynamo_namespace(namespace, owner.name) == scope
    ]
    names = {_model_name(line) for line in lines if not _PARTIAL_WORKER.search(line)}
    return ExpectedModels(tuple(sorted(names - {""})), scope)


def _model_name(line: str) -> str:
    """Return the name under which a worker registers its model; empty if the spec does not show it."""
    for flag in _NAME_FLAGS:
        # Matches `--model NAME` and `--model=NAME`, with optional quotes and line continuations.
        if match := re.search(rf"""(?<!\S){flag}[=\s\\]+["']?([^\s"';]+)""", line):
            return "" if "$" in match[1] else match[1]
    return ""
