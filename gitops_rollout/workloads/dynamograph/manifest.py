"""A read-only view of a DynamoGraphDeployment (a "graph") that hides the difference between API versions.

v1alpha1 has a mapping of services and v1beta1 a list of components. `GraphManifest` presents both as
`Component` objects in v1beta1 form, and keeps each one's original value and path for error messages.
"""

from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.semantics.memoize import memoize_by_value
from gitops_rollout.api.workload import DeviceClaims
from gitops_rollout.workloads.dynamograph.constants import (
    DEFAULT_NODES,
    DEFAULT_REPLICAS,
    DEPLOYMENT_STRATEGY,
    LPX,
    MAIN_CONTAINER,
    REVISIONED_ANNOTATIONS,
    WORKER_TYPES,
)
from gitops_rollout.workloads.dynamograph.conversion import service_to_component
from gitops_rollout.workloads.dynamograph.roles import (
    CONDUCTOR,
    LEADER,
    count_role_pods,
    has_role_templates,
    list_roles,
)
from gitops_rollout.workloads.dynamograph.schema import ALPHA
from gitops_rollout.workloads.protocol import ROUTER, WORKER
from gitops_rollout.workloads.values import count_pod_gpus, read_count


def find_container(template: Object, field: str, name: str) -> Object:
    """Return the container `name` in one list of a pod template, or an empty mapping."""
    containers = map(mapping, sequence(at(template, "spec", field)))
    return next((container for container in containers if container.get("name") == name), {})


def map_components(spec: Json, transform: Callable[[str, Json], Json]) -> Object:
    """Copy a graph's `spec` of either API version, with each component replaced by `transform(name, it)`."""
    result = dict(mapping(spec))
    if isinstance(components := result.get("components"), list):
        result["components"] = [transform(text(at(entry, "name")), entry) for entry in components]
    if isinstance(services := result.get("services"), dict):
        result["services"] = {name: transform(name, entry) for name, entry in services.items()}
    return result


@dataclass(frozen=True, slots=True)
class PodGroup:
    """The pods of one replica that are created from the same template."""

    role: str
    """The role that has the template; empty for the component's own."""
    path: str
    """The template's path in the document, in v1beta1 form."""
    template: Object
    count: int


@dataclass(frozen=True, slots=True)
class Component:
    """One component of a graph, both as written and in v1beta1 form."""

    path: str
    """Its path in the document, such as `spec.components[0]` or `spec.services.Frontend`."""
    as_written: Object
    """The component exactly as the user wrote it."""
    as_v1beta1: Object
    """The component in v1beta1 form."""

    @property
    def name(self) -> str:
        return text(self.as_v1beta1.get("name"))

    @property
    def type(self) -> str:
        return text(self.as_v1beta1.get("type"))

    @property
    def is_worker(self) -> bool:
        return self.type in WORKER_TYPES

    @property
    def is_lpx(self) -> bool:
        return self.type == LPX

    @property
    def runs_model(self) -> bool:
        """Whether it runs an inference engine. All such components of a graph share one hash."""
        return self.is_worker or self.is_lpx

    @property
    def override_minimum(self) -> Json:
        """The `minAvailable` in its provider override, which replaces the component's own from v1.6 on."""
        value = at(self.as_v1beta1, "providerOverride", "value")
        return at(value, "minAvailable") or at(value, "spec", "minAvailable")

    @property
    def uses_checkpoint(self) -> bool:
        return at(self.feature("checkpoint"), "enabled") is True

    @property
    def uses_role_templates(self) -> bool:
        """Whether its pods come from the templates of its roles, because it has none of its own."""
        return self.as_v1beta1.get("podTemplate") is None and has_role_templates(self.as_v1beta1)

    @property
    def pod_groups(self) -> tuple[PodGroup, ...]:
        """The pods of one replica, by template."""
        value = self.as_v1beta1
        if not self.uses_role_templates:
            return (PodGroup("", f"{self.path}.podTemplate", mapping(value.get("podTemplate")), self.nodes),)
        return tuple(
            PodGroup(
                text(role.get("name")),
                f"{self.path}.roles[{index}].podTemplate",
                mapping(role["podTemplate"]),
                count_role_pods(value, role),
            )
            for index, role in enumerate(list_roles(value))
            if isinstance(role.get("podTemplate"), dict)
        )

    @property
    def pods_per_replica(self) -> int:
        return sum(group.count for group in self.pod_groups)

    @property
    def gpus_per_replica(self) -> int:
        return self.count_gpus({})

    def count_gpus(self, claims: DeviceClaims) -> int:
        """Count the accelerators of one replica."""
        return sum(group.count * count_pod_gpus(group.template, claims) for group in self.pod_groups)

    @property
    def template(self) -> Object:
        """The template of the pods that answer requests: its own, or that of its leader or conductor."""
        groups = self.pod_groups
        return next((group for group in groups if group.role in (LEADER, CONDUCTOR)), groups[0]).template

    def template_of(self, role: str) -> Object:
        """Return the template of a role's pods, which may be the component's own."""
        return next((group.template for group in self.pod_groups if group.role in (role, "")), {})

    @property
    def main_container(self) -> Object:
        """The `main` container of `template`, or an empty mapping."""
        return find_container(self.template, "containers", MAIN_CONTAINER)

    @property
    def replicas(self) -> int:
        return read_count(self.as_v1beta1.get("replicas"), DEFAULT_REPLICAS)

    @property
    def multinode(self) -> bool:
        return isinstance(self.as_v1beta1.get("multinode"), dict)

    @property
    def nodes(self) -> int:
        """The `nodeCount` of a multi-node component, or else 1."""
        return (
            read_count(at(self.as_v1beta1, "multinode", "nodeCount"), DEFAULT_NODES) if self.multinode else 1
        )

    def feature_path(self, name: str) -> str:
        """Return the path of an experimental feature. v1alpha1 has no `experimental` level."""
        return f"{self.path}.{name}" if name in self.as_written else f"{self.path}.experimental.{name}"

    def feature(self, name: str) -> Object | None:
        """Return the settings of an experimental feature, or None if it is absent."""
        settings = at(self.as_v1beta1, "experimental", name)
        return settings if isinstance(settings, dict) else None


@dataclass(frozen=True, slots=True)
class GraphManifest:
    """A DynamoGraphDeployment, whole or only its revisioned fields.

    Values of the wrong type read as absent.
    """

    value: Object

    @property
    def is_v1alpha1(self) -> bool:
        return self.value.get("apiVersion") == ALPHA

    @property
    def name(self) -> str:
        return text(at(self.value, "metadata", "name"))

    @property
    def spec(self) -> Object:
        return mapping(self.value.get("spec"))

    @property
    def env_field(self) -> str:
        return "envs" if self.is_v1alpha1 else "env"

    @property
    def variables(self) -> list[Json]:
        """The environment variables for all components."""
        return sequence(self.spec.get(self.env_field))

    @property
    def components_path(self) -> str:
        return "spec.services" if self.is_v1alpha1 else "spec.components"

    def annotations(self) -> Object:
        return mapping(at(self.value, "metadata", "annotations"))

    def revisioned_annotations(self) -> Object:
        return {key: part for key, part in self.annotations().items() if key in REVISIONED_ANNOTATIONS}

    def components(self) -> Iterator[Component]:
        """Yield the components in document order."""
        if not self.is_v1alpha1:
            for index, written in enumerate(sequence(self.spec.get("components"))):
                yield Component(f"spec.components[{index}]", mapping(written), mapping(written))
            return
        services = mapping(self.spec.get("services"))
        for name, converted in _convert_services(services).items():
            yield Component(f"spec.services.{name}", mapping(services[name]), converted)

    def by_name(self) -> dict[str, Component]:
        """Return the components by name, in document order."""
        return {component.name: component for component in self.components()}

    def topology(self) -> Json:
        """Return the graph's topology constraint in v1beta1 form."""
        written = self.spec.get("topologyConstraint")
        if not self.is_v1alpha1 or not isinstance(written, dict):
            return written
        return {
            ("clusterTopologyName" if key == "topologyProfile" else key): value
            for key, value in written.items()
        }

    def uses_recreate_strategy(self, component: Component) -> bool:
        """Return whether the component uses strategy Recreate, which stops all its pods first."""
        return self.component_annotation(component, DEPLOYMENT_STRATEGY) == "Recreate"

    def component_annotation(self, component: Component, name: str) -> Json:
        """Return an annotation from the pod template, else from the component, else from the graph's spec."""
        annotation_maps = (
            at(component.template, "metadata", "annotations"),
            component.as_written.get("annotations") if self.is_v1alpha1 else None,
            self.spec.get("annotations"),
        )
        values = (mapping(annotations).get(name) for annotations in annotation_maps)
        return next((value for value in values if value is not None), None)


@memoize_by_value
def _convert_services(services: Object) -> dict[str, Object]:
    # Copied, because a component shares structure with its service, which the caller may change later.
    return {name: service_to_component(name, mapping(value)) for name, value in deepcopy(services).items()}


_ROLE_BY_TYPE = {
    "frontend": ROUTER,
    "epp": ROUTER,  # endpoint picker
    "worker": WORKER,
    LPX: WORKER,
    "prefill": "prefill",
    "decode": "decode",
}


def request_roles(source_text: Object) -> Mapping[str, str]:
    """Return each component's role in serving a request: router, worker, prefill or decode.

    In a graph with prefill, a plain worker is the decode stage, as v1alpha1 wrote it. Without prefill, decode
    is a plain worker. Components that handle no requests are omitted.
    """
    by_name = {
        component.name: _ROLE_BY_TYPE[component.type]
        for component in GraphManifest(source_text).components()
        if component.type in _ROLE_BY_TYPE
    }
    if "prefill" not in by_name.values():
        return {name: WORKER if role == "decode" else role for name, role in by_name.items()}
    return {name: "decode" if role == WORKER else role for name, role in by_name.items()}
