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
from gitops_rollout.kinds.dynamograph.constants import LEADER_SUFFIX
from gitops_rollout.kinds.dynamograph.grove import pods_per_node
from gitops_rollout.kinds.dynamograph.manifest import GraphManifest
from gitops_rollout.kinds.dynamograph.observation.frontend_readiness import (
    FRONTEND_PORT,
    why_frontend_cannot_serve,
)
from gitops_rollout.kinds.dynamograph.observation.live_object import read_live
from gitops_rollout.kinds.dynamograph.observation.pod_labels import COMPONENT_LABEL, GRAPH_LABEL
from gitops_rollout.kinds.dynamograph.observation.served_models import expected_models
from gitops_rollout.kinds.dynamograph.roles import LEADER, WORKER
from gitops_rollout.kinds.observation.observer import (
    NOTHING_EXPECTED,
    DesiredReplicas,
    ExpectedModels,
    PodMembership,
    PodQuery,
    WorkloadObserver,
    crd_field_schema,
)
from gitops_rollout.kinds.values import read_count

_GROUP_LABELS = (
    ("grove.io/podcliquescalinggroup", "grove.io/podcliquescalinggroup-replica-index"),
    ("leaderworkerset.sigs.k8s.io/name", "leaderworkerset.sigs.k8s.io/group-index"),
)
"""For Grove and for LeaderWorkerSet, the labels that hold a pod group's name and index."""

_UPDATING_PHASES = ("Pending", "InProgress")
_OPERATOR_IMAGE = re.compile(r"dynamo[^:]*operator:([^@]+)")
GROVE_CRD = "podcliquesets.grove.io"
LEADER_WORKER_SET_CRD = "leaderworkersets.leaderworkerset.x-k8s.io"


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
