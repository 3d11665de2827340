"""Parse a DynamoGraphDeployment (a "graph") into the desired state of each component, as the operator does.

All workers and LPX components of a graph share one hash, so a change to one of them rolls them all. Every
other component has its own hash. As in release 1.8, the graph's variables are hashed apart from a
container's. Replica counts and update limits (the "controls") are not hashed. An environment variable can
point a frontend at the workers of another graph.
"""

import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.canonical import canonical_bytes
from gitops_rollout.preview.simulate.controllers.deployment import DeploymentSpec
from gitops_rollout.workloads.dynamograph.constants import (
    COMPONENT_CONTROLS,
    COMPONENT_TYPES,
    LPX,
    REVISIONED_ANNOTATIONS,
    SPEC_CONTROLS,
)
from gitops_rollout.workloads.dynamograph.grove import pods_per_node
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest, find_container
from gitops_rollout.workloads.dynamograph.observation.frontend_readiness import FRONTEND_PORT
from gitops_rollout.workloads.dynamograph.observation.pod_labels import GRAPH_LABEL
from gitops_rollout.workloads.dynamograph.rendering.parallel import dynamo_namespace
from gitops_rollout.workloads.dynamograph.rendering.router_only import NAMESPACE_PREFIX_VARIABLE
from gitops_rollout.workloads.dynamograph.revision.budgets import without_budget
from gitops_rollout.workloads.dynamograph.revision.update_limits import read_rolling_limits
from gitops_rollout.workloads.dynamograph.roles import normalize_roles
from gitops_rollout.workloads.revisions.record import LABEL_DOMAIN
from gitops_rollout.workloads.routes.pools import INFERENCE_GROUP
from gitops_rollout.workloads.values import without

_LABELS = "nvidia.com"
_PICKER_PORT = 9002
type ComponentKey = tuple[str, str]
"""The graph name and component name that identify a Deployment."""


@dataclass(frozen=True, slots=True)
class DesiredComponent:
    """The desired state of one component."""

    key: ComponentKey
    type: str
    is_worker: bool
    deployment: DeploymentSpec
    namespace_prefix: str
    """The prefix of the Dynamo namespaces in which the graph's workers register."""
    discovery_prefix: str
    """The namespace prefix under which this component discovers workers."""
    labels: Mapping[str, Json]
    has_scaling_adapter: bool
    """Whether it has a scaling adapter."""
    partition: int | None = None
    """How many replicas stay on the previous template; None if spec.rollout sets no partition."""
    paused: bool = False
    pod_spec: Object = field(default_factory=dict)
    nodes: int = 1
    role_pods: tuple[tuple[Mapping[str, Json], Object], ...] = ()
    """The labels and spec of each pod of a replica, if its roles have templates of their own."""
    is_untyped_engine: bool = False
    """Whether it has no known type, and answers the frontend of a graph that declares no workers."""

    @property
    def graph_name(self) -> str:
        graph_name, _ = self.key
        return graph_name

    @property
    def name(self) -> str:
        _, name = self.key
        return name

    @property
    def is_router(self) -> bool:
        """Return whether it forwards requests to workers, as all but engines and the planner do."""
        return not self.runs_model and self.type != "planner"

    @property
    def runs_model(self) -> bool:
        return self.is_worker or self.type == LPX or self.is_untyped_engine

    def namespace(self, made_from: str) -> str:
        """Return the Dynamo namespace in which pods of this template register."""
        return f"{self.namespace_prefix}-{made_from.rpartition('@')[2]}"


def read_components(graph: GraphManifest, autoscaler_replicas: int | None) -> Iterator[DesiredComponent]:
    """Yield the desired state of each component."""
    namespace = text(at(graph.value, "metadata", "namespace"))
    prefix = dynamo_namespace(namespace, graph.name)
    has_workers = any(component.runs_model for component in graph.components())
    for name, (component, made_from) in component_templates(graph).items():
        has_scaling_adapter = component.as_v1beta1.get("scalingAdapter") is not None
        replicas = (
            autoscaler_replicas
            if has_scaling_adapter and autoscaler_replicas is not None
            else component.replicas
        )
        operator_labels = {
            "dynamo-graph-deployment-name": graph.name,
            "dynamo-component": name,
            "dynamo-component-type": component.type,
            "dynamo-namespace": prefix,
            **({"dynamo-component-class": "worker"} if component.is_worker else {}),
        }
        added_labels = {f"{_LABELS}/{label}": value for label, value in operator_labels.items()}
        labels, spec = _pod_of(component.template, added_labels)
        role_pods = tuple(
            _pod_of(group.template, added_labels)
            for group in component.pod_groups
            for _ in range(group.count * pods_per_node(component) if group.role else 0)
        )
        deployment = DeploymentSpec(
            replicas,
            made_from,
            *_update_limits(graph, component, replicas),
            graph.uses_recreate_strategy(component),
        )
        key = (graph.name, name)
        discovery_prefix = _prefix_override(component) or prefix
        partition, paused = _partition_and_pause(graph, name)
        yield DesiredComponent(
            key=key,
            type=component.type,
            is_worker=component.is_worker,
            deployment=deployment,
            namespace_prefix=prefix,
            discovery_prefix=discovery_prefix,
            labels=labels,
            has_scaling_adapter=has_scaling_adapter,
            partition=partition,
            paused=paused,
            pod_spec=spec,
            nodes=component.nodes * pods_per_node(component),
            role_pods=role_pods,
            is_untyped_engine=not has_workers and component.type not in COMPONENT_TYPES,
        )


def render_operator_pool(manifest: Object, picker: str, revision: str) -> Object:
    """Return the pool that the operator creates for an endpoint picker, plus a label with the revision."""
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


def _pod_of(template: Object, added_labels: Mapping[str, str]) -> tuple[Mapping[str, Json], Object]:
    """Return the labels and the spec of a pod that is created from a template."""
    return {**mapping(at(template, "metadata", "labels")), **added_labels}, mapping(template.get("spec"))


def _partition_and_pause(graph: GraphManifest, component: str) -> tuple[int | None, bool]:
    """Return a component's partition (or None) and its paused flag from spec.rollout."""
    entries = map(mapping, sequence(at(graph.spec, "rollout", "components")))
    entry = next((item for item in entries if item.get("name") == component), {})
    partition = entry.get("partition")
    return partition if isinstance(partition, int) else None, entry.get("paused") is True


def _prefix_override(component: Component) -> str:
    """Return the discovery prefix set in the main container's environment. The last entry wins."""
    prefixes = [
        at(variable, "value")
        for variable in sequence(component.main_container.get("env"))
        if at(variable, "name") == NAMESPACE_PREFIX_VARIABLE
    ]
    return text(prefixes[-1]) if prefixes else ""


def _update_limits(graph: GraphManifest, component: Component, replicas: int) -> tuple[int, int]:
    """Return maxSurge and maxUnavailable as pod counts. If both are 0, maxSurge becomes 1."""
    max_surge, max_unavailable = read_rolling_limits(graph, component, replicas)
    return (max_surge, max_unavailable) if max_surge or max_unavailable else (1, 0)


def component_templates(graph: GraphManifest) -> dict[str, tuple[Component, str]]:
    """Return each component with its template identifier, `name@hash`. All engines share one hash."""
    left_out = (*SPEC_CONTROLS, "components", "services", graph.env_field)
    hashed_annotations: Object = {
        name: part for name, part in graph.annotations().items() if name in REVISIONED_ANNOTATIONS
    }
    shared: Json = [without(graph.spec, left_out), hashed_annotations]
    components = graph.by_name()
    inputs = {name: _hashed_inputs(graph, component) for name, component in components.items()}
    engines: Json = {name: inputs[name] for name, component in components.items() if component.runs_model}
    return {
        name: (component, f"{name}@{_hash([shared, engines if component.runs_model else inputs[name]])}")
        for name, component in components.items()
    }


def _hashed_inputs(graph: GraphManifest, component: Component) -> Json:
    """Return a component as written, and what it gets from the graph's variables and the planner."""
    own = without_budget(without(normalize_roles(component.as_v1beta1), COMPONENT_CONTROLS))
    sidecars = (find_container(group.template, "initContainers", "runtime") for group in component.pod_groups)
    mains = (find_container(group.template, "containers", "main") for group in component.pod_groups)
    names = [
        [at(entry, "name") for entry in sequence(container.get("env"))]
        for container in (*mains, *filter(None, sidecars))
    ]
    inherited = [entry for entry in graph.variables if not all(at(entry, "name") in each for each in names)]
    retune = [part.as_v1beta1.get("retune") for part in graph.components() if component.type == "frontend"]
    return [own, inherited, [settings for settings in retune if at(settings, "enabled")]]


def _hash(value: Json) -> str:
    return hashlib.sha256(canonical_bytes(value)).hexdigest()[:8]
