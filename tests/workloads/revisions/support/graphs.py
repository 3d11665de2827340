"""Helpers that drive a DynamoGraphDeployment through the planner, without Git."""

from dataclasses import dataclass
from typing import ClassVar

from gitops_rollout.api.documents.load import Limits, load
from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence
from gitops_rollout.api.policy.policy import Policy
from gitops_rollout.api.workload import WorkloadKey
from gitops_rollout.planner.state.inputs import PublishedState
from gitops_rollout.workloads.dynamograph.kind import DYNAMO_GRAPH
from gitops_rollout.workloads.protocol import Kind
from tests.planner.support.stage import HOME, Stage
from tests.workloads.dynamograph.manifests import alpha_graph, component, graph, service
from tests.workloads.modelserving.manifests import pod

KEY = WorkloadKey("serving", "DynamoGraphDeployment", "chat")
OBJECT = f"{HOME}/capacity/dgd.yaml"


def chat_graph(router: str = "router:a", engine: str = "engine:a", replicas: int = 2) -> Object:
    """Build a v1beta1 graph with a frontend and a decode worker."""
    return graph(
        component("Frontend", "frontend", podTemplate=pod(router)),
        component("Decode", "decode", podTemplate=pod(engine), replicas=replicas),
    )


def chat_graph_v1alpha1(router: str = "router:a", engine: str = "engine:a", replicas: int = 2) -> Object:
    """Build the same graph in v1alpha1."""
    decode = service("worker", engine, subComponentType="decode", replicas=replicas)
    return alpha_graph({"Frontend": service("frontend", router), "Decode": decode})


@dataclass
class GraphStage(Stage):
    """The in-memory planner harness, for a graph instead of a ModelServing."""

    policy: Policy | None = None

    key: ClassVar[WorkloadKey] = KEY
    kind: ClassVar[Kind] = DYNAMO_GRAPH

    @property
    def published(self) -> Object:
        return self._read(OBJECT)

    def _read(self, path: str) -> Object:
        (only,) = load(self.line.files[path], Limits())
        return mapping(only.value)

    @property
    def images(self) -> dict[str, Json]:
        """The published image of each component."""
        if at(self.published, "apiVersion") == "nvidia.com/v1alpha1":
            services = mapping(at(self.published, "spec", "services"))
            return {
                name: at(alpha_service, "extraPodSpec", "mainContainer", "image")
                for name, alpha_service in services.items()
            }
        images = {}
        for entry in sequence(at(self.published, "spec", "components")):
            (container,) = sequence(at(entry, "podTemplate", "spec", "containers"))
            images[str(at(entry, "name"))] = at(container, "image")
        return images

    @property
    def labelled(self) -> set[str]:
        """The names of the components whose pods carry a gitops-rollout label."""
        components = sequence(at(self.published, "spec", "components"))
        return {
            str(at(entry, "name"))
            for entry in components
            if any("gitops-rollout" in key for key in mapping(at(entry, "podTemplate", "metadata", "labels")))
        }

    def recorded(self, engine: str) -> str:
        """Return the ID of the recorded revision with this decode image, in either API version."""
        head = self.head()
        assert isinstance(head, PublishedState)
        return next(revision.id for revision in head.history if engine in str(revision.text))


def published_graph(wanted: Object | None = None) -> GraphStage:
    stage = GraphStage(wanted or chat_graph())
    stage.settle()
    return stage


def graph_with_open_gate(engine: str = "engine:b", router: str = "router:a") -> GraphStage:
    """Publish a graph and change its images in the source, so that the first gate is open."""
    stage = published_graph()
    stage.source(chat_graph(router, engine)).settle()
    return stage
