"""Validation rules for the individual components of a DynamoGraphDeployment.

They mirror the CRD and the operator's admission webhook, so that a mistake is reported when the source is
read rather than when it is applied. Pod templates and experimental features have separate rules.
"""

import re
from collections.abc import Iterator

from gitops_rollout.api.json_values import Json, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.workloads.dynamograph.constants import FRONTEND_SIDECAR
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.validation.versions import BEFORE_1_6, BEFORE_1_8
from gitops_rollout.workloads.validation.upstream import schema_problem, webhook_problem, webhook_rule
from gitops_rollout.workloads.values import is_negative, problem, read_count

_TYPES_WITHOUT_ENGINE = ("frontend", "planner", "epp")
_VERSION = re.compile(r"(0|[1-9][0-9]{0,3})(\.(0|[1-9][0-9]{0,3})){2}", re.ASCII)
"""Three numbers of up to four digits without leading zeros, such as 1.4.0."""


def check_replica_counts(graph: GraphManifest) -> Iterator[Problem]:
    """Check that replicas >= 0, that minAvailable is between 1 and replicas, and that nodeCount >= 2."""
    for component in graph.components():
        if is_negative(component.as_v1beta1.get("replicas")):
            yield problem(
                f"{component.path}.replicas", "RANGE", f"{component.as_v1beta1['replicas']} is negative"
            )
        field, min_available = "minAvailable", component.as_v1beta1.get("minAvailable")
        if min_available is None:
            field, min_available = "providerOverride.value", component.override_minimum
        if field == "minAvailable" and read_count(min_available, 1) < 1:
            yield schema_problem(f"{component.path}.{field}", "RANGE", f"{min_available} is less than 1")
        elif 0 < component.replicas < read_count(min_available, 1) and not _is_scaled_externally(component):
            message = f"{min_available} is more than the {component.replicas} replicas"
            yield webhook_problem(f"{component.path}.{field}", "RANGE", message)
        if component.multinode:
            yield from _check_node_count(graph, component)


def _is_scaled_externally(component: Component) -> bool:
    """Return whether it is an LPX component without replicas, which starts with `minAvailable` of them."""
    return component.is_lpx and component.as_v1beta1.get("replicas") is None


def _check_node_count(graph: GraphManifest, component: Component) -> Iterator[Problem]:
    path, nodes = f"{component.path}.multinode.nodeCount", at(component.as_v1beta1, "multinode", "nodeCount")
    if nodes is None and graph.is_v1alpha1:
        yield schema_problem(path, "REQUIRED", "write how many nodes one replica takes", BEFORE_1_8)
    if nodes is not None and read_count(nodes, 2) < 2:
        yield problem(path, "RANGE", f"{nodes} is less than 2; leave multinode out for one node")


@webhook_rule()
def check_endpoint_picker(graph: GraphManifest) -> Iterator[Problem]:
    """Check an endpoint picker's (`epp`) replicas and nodes, and that only it has an eppConfig."""
    for component in graph.components():
        path, config = f"{component.path}.eppConfig", component.as_v1beta1.get("eppConfig")
        if component.type != "epp":
            if config is not None:
                yield problem(path, "STRATEGY", "only a component of type epp has an eppConfig")
            continue
        if component.replicas != 1:
            # The picker without an eppConfig is the newer one, written in Rust.
            which, versions = ("before v1.6", BEFORE_1_6) if config is None else ("with an eppConfig", None)
            message = f"an endpoint picker {which} must have exactly 1 replica, not {component.replicas}"
            yield webhook_problem(f"{component.path}.replicas", "RANGE", message, versions)
        if component.multinode:
            yield problem(
                f"{component.path}.multinode", "STRATEGY", "an endpoint picker must run on one node"
            )
        yield from _check_picker_config(path, config)


def _check_picker_config(path: str, config: Json) -> Iterator[Problem]:
    reference, inline = (at(config, field) for field in ("configMapRef", "config"))
    if config is None:
        return
    if (reference is None) == (inline is None):
        yield problem(path, "REQUIRED", "write either config or configMapRef")
    for field in ("key", "name"):
        if isinstance(reference, dict) and not text(reference.get(field)):
            yield problem(
                f"{path}.configMapRef.{field}", "REQUIRED", f"the {field} of the ConfigMap is missing"
            )
    for field in ("plugins", "schedulingProfiles"):
        if isinstance(inline, dict) and inline.get(field) is None:
            yield schema_problem(
                f"{path}.config.{field}", "REQUIRED", "an endpoint picker's config requires this field"
            )


@webhook_rule()
def check_references(graph: GraphManifest) -> Iterator[Problem]:
    """Check each component's model, cache claim, frontend sidecar and runtime version."""
    for component in graph.components():
        path, value = component.path, component.as_v1beta1
        if isinstance(value.get("modelRef"), dict) and not text(at(value, "modelRef", "name")):
            yield schema_problem(f"{path}.modelRef.name", "REQUIRED", "name the model")
        cache = value.get("compilationCache")
        if isinstance(cache, dict) and not graph.is_v1alpha1 and not text(cache.get("pvcName")):
            yield schema_problem(
                f"{path}.compilationCache.pvcName", "REQUIRED", "write the name of the PersistentVolumeClaim"
            )
        if (
            isinstance(cache, dict)
            and component.type in _TYPES_WITHOUT_ENGINE
            and not text(cache.get("mountPath"))
        ):
            message = f"a {component.type} has no engine with a default cache path; write mountPath"
            yield problem(f"{path}.compilationCache.mountPath", "REQUIRED", message)
        yield from _check_frontend_sidecar(graph, component)
        if (version := text(value.get("runtimeVersionOverride"))) and not _VERSION.fullmatch(version):
            message = f'"{version}": write three numbers such as 1.4.0'
            yield schema_problem(f"{path}.runtimeVersionOverride", "RANGE", message)


def _check_frontend_sidecar(graph: GraphManifest, component: Component) -> Iterator[Problem]:
    """Check `frontendSidecar`, which means something different in each API version.

    In v1alpha1 it describes a container to add, whose fixed name must still be free. In v1beta1 it is the
    name of a container in each pod template, which must exist.
    """
    name, path = component.as_written.get("frontendSidecar"), f"{component.path}.frontendSidecar"
    extra_names = _container_names(component.as_written.get("extraPodSpec"))
    if graph.is_v1alpha1 and name is not None and FRONTEND_SIDECAR in extra_names:
        message = f'extraPodSpec already has a container "{FRONTEND_SIDECAR}"; remove one of the two'
        yield problem(path, "DUPLICATE_NAME", message)
    for group in component.pod_groups if isinstance(name, str) else ():
        if name not in (names := _container_names(group.template.get("spec"))):
            where = f" of the role {group.role}" if group.role else ""
            yield problem(
                path, "REQUIRED", f'"{name}" is not one of the containers {", ".join(names)}{where}'
            )


def _container_names(pod_spec: Json) -> list[str]:
    return [text(at(container, "name")) for container in sequence(at(pod_spec, "containers"))]


@webhook_rule()
def check_retune(graph: GraphManifest) -> Iterator[Problem]:
    """Check that only a planner retunes, with a claim for its traces and one frontend to trace."""
    types = [component.type for component in graph.components()]
    for component in graph.components():
        path, retune = f"{component.path}.retune", component.as_v1beta1.get("retune")
        if retune is not None and component.type != "planner":
            yield problem(path, "STRATEGY", "only a component of type planner can have it")
        if at(retune, "enabled") is not True:
            continue
        if at(retune, "traceStorage") is None:
            yield problem(f"{path}.traceStorage", "REQUIRED", "name the claim for the traces")
        if (types.count("frontend"), types.count("planner")) != (1, 1):
            yield problem(path, "STRATEGY", "it needs exactly one frontend and one planner in the graph")


@webhook_rule()
def check_storage_and_ingress(graph: GraphManifest) -> Iterator[Problem]:
    """Check the shared memory size and, in v1alpha1, the volume mounts and the ingress host."""
    for component in graph.components():
        if not graph.is_v1alpha1:
            if quantity_in_nanos(component.as_v1beta1.get("sharedMemorySize")) < 0:
                yield problem(
                    f"{component.path}.sharedMemorySize",
                    "RANGE",
                    "the size is negative; write 0 to disable it",
                )
            continue
        shared = component.as_written.get("sharedMemory")
        if (
            isinstance(shared, dict)
            and shared.get("disabled") is not True
            and quantity_in_nanos(shared.get("size")) <= 0
        ):
            message = "write a size above 0, or disabled: true"
            yield problem(f"{component.path}.sharedMemory.size", "REQUIRED", message)
        for index, mount in enumerate(sequence(component.as_written.get("volumeMounts"))):
            path, written = f"{component.path}.volumeMounts[{index}]", mapping(mount)
            if not text(written.get("name")):
                yield problem(f"{path}.name", "REQUIRED", "write the name of the PersistentVolumeClaim")
            if not written.get("useAsCompilationCache") and not text(written.get("mountPoint")):
                yield problem(
                    f"{path}.mountPoint", "REQUIRED", "write the path at which the claim is mounted"
                )
        ingress = mapping(component.as_written.get("ingress"))
        if ingress.get("enabled") is True and not text(ingress.get("host")):
            yield problem(f"{component.path}.ingress.host", "REQUIRED", "an ingress needs a host")


def quantity_in_nanos(quantity: Json) -> int:
    """Parse a quantity into units of 10⁻⁹. Return 0 if it is absent and 1 if it is malformed."""
    if isinstance(quantity, bool) or not isinstance(quantity, str | int | float):
        return 0
    try:
        return quantity_to_nano(quantity)
    except ValueError:
        return 1  # The type check reports it; a positive value avoids a second error.
