"""Validation of the pods of a DynamoGraphDeployment.

The checks themselves are shared by all kinds. This module finds the containers, volumes and labels to pass to
them. v1beta1 keeps these in `podTemplate`; v1alpha1 spreads them over `extraPodSpec` and fields of the
service. In both, each role may have a pod template instead. Problems point at the path that the user wrote.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from gitops_rollout.api.json_values import Json, Object, at, mapping, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.api.semantics.canonical import alias_conflict
from gitops_rollout.api.semantics.quantity import quantity_to_nano
from gitops_rollout.workloads.dynamograph.constants import (
    FRONTEND_SIDECAR,
    MAIN_CONTAINER,
    SHARED_MEMORY_VOLUME,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.observation.pod_labels import OPERATOR_LABELS
from gitops_rollout.workloads.dynamograph.validation.versions import SINCE_1_7
from gitops_rollout.workloads.validation import pod_templates
from gitops_rollout.workloads.validation.pod_creation import (
    PodToCreate,
    check_images_present,
    check_pod_creation,
)
from gitops_rollout.workloads.validation.pod_templates import CONTAINER_FIELDS, PodTemplate
from gitops_rollout.workloads.validation.upstream import webhook_problem, webhook_rule
from gitops_rollout.workloads.values import problem

_SHARED_GPU_CLAIMS = frozenset({"intrapod-shared-gpu"})
_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_PROBE_HANDLERS = ("exec", "httpGet", "tcpSocket", "grpc")


def containers_of(graph: GraphManifest, component: Component) -> Iterator[tuple[str, Object]]:
    """Yield the path and value of each container that the user wrote, naming v1alpha1's implicit ones."""
    for pod in _written_pods(graph, component):
        yield from pod.containers


@dataclass(frozen=True, slots=True)
class _WrittenPod:
    """One kind of pod of a component, as the user wrote it."""

    path: str
    """The path of `spec`."""
    spec: Object
    containers: tuple[tuple[str, Object], ...]
    is_service: bool = False
    """Whether it is spread over the fields of a v1alpha1 service, rather than written as a pod template."""


def _written_pods(graph: GraphManifest, component: Component) -> Iterator[_WrittenPod]:
    """Yield the component's own pod, or the pod of each role."""
    if graph.is_v1alpha1 and not component.uses_role_templates:
        extra = mapping(component.as_written.get("extraPodSpec"))
        containers = tuple(_service_containers(component))
        yield _WrittenPod(f"{component.path}.extraPodSpec", extra, containers, is_service=True)
        return
    for group in component.pod_groups:
        template = PodTemplate(group.path, group.template, in_use=True)
        yield _WrittenPod(f"{group.path}.spec", template.spec, tuple(template.containers(*CONTAINER_FIELDS)))


def _all_pods(graph: GraphManifest) -> Iterator[_WrittenPod]:
    for component in graph.components():
        yield from _written_pods(graph, component)


def _service_containers(component: Component) -> Iterator[tuple[str, Object]]:
    extra, path = mapping(component.as_written.get("extraPodSpec")), f"{component.path}.extraPodSpec"
    if isinstance(extra.get("mainContainer"), dict):
        yield f"{path}.mainContainer", {**mapping(extra["mainContainer"]), "name": MAIN_CONTAINER}
    for field in CONTAINER_FIELDS:
        for index, container in enumerate(sequence(extra.get(field))):
            yield f"{path}.{field}[{index}]", mapping(container)
    if isinstance(sidecar := component.as_written.get("frontendSidecar"), dict):
        yield f"{component.path}.frontendSidecar", {**sidecar, "name": FRONTEND_SIDECAR}


def _all_containers(graph: GraphManifest) -> Iterator[tuple[str, Object]]:
    for pod in _all_pods(graph):
        yield from pod.containers


def written_pod_metadata(
    graph: GraphManifest, component: Component, field: str
) -> Iterator[tuple[str, Json]]:
    """Yield the path and value of each place where a component has the `labels` or `annotations` of pods."""
    if graph.is_v1alpha1:
        yield f"{component.path}.{field}", component.as_written.get(field)
        yield (
            f"{component.path}.extraPodMetadata.{field}",
            at(component.as_written, "extraPodMetadata", field),
        )
    for group in component.pod_groups:
        if group.role or not graph.is_v1alpha1:
            yield f"{group.path}.metadata.{field}", at(group.template, "metadata", field)


def check_container_names(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the container names in each pod are valid and unique."""
    for pod in _all_pods(graph):
        yield from pod_templates.check_container_names(pod.containers)


def check_volume_names(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the volume names in each pod are unique."""
    for pod in _all_pods(graph):
        yield from pod_templates.check_volume_names(f"{pod.path}.volumes", pod.spec.get("volumes"))


def check_images(graph: GraphManifest) -> Iterator[Problem]:
    """Check that each pod has a `main` container and that every container has a valid image name."""
    for pod in _all_pods(graph):
        if MAIN_CONTAINER not in [text(container.get("name")) for _, container in pod.containers]:
            field = "mainContainer" if pod.is_service else "containers"
            message = f'the operator starts the container "{MAIN_CONTAINER}"; write it with its image'
            yield webhook_problem(f"{pod.path}.{field}", "REQUIRED", message)
        yield from check_images_present(pod.containers)
        yield from pod_templates.check_image_names(pod.containers)


def check_pods_can_be_created(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the API server would create the pods, whose main container the operator completes."""
    for component in graph.components():
        volumes = _operator_volumes(component)
        claims = frozenset() if component.feature("gpuMemoryService") is None else _SHARED_GPU_CLAIMS
        for pod in _written_pods(graph, component):
            containers = _with_merged_main(component, pod) if pod.is_service else pod.containers
            yield from check_pod_creation(
                PodToCreate(
                    pod.path, pod.spec, containers, volumes, is_complete=False, controller_claims=claims
                )
            )


def _with_merged_main(component: Component, pod: _WrittenPod) -> tuple[tuple[str, Object], ...]:
    """Return a v1alpha1 service's containers, with its own fields merged into `mainContainer`."""
    written_path = f"{pod.path}.mainContainer"
    sidecars = [(where, container) for where, container in pod.containers if where != written_path]
    # Report problems at the service if `resources` is written there, so that a resource error's path exists.
    main_path = component.path if component.as_written.get("resources") else written_path
    return ((main_path, component.main_container), *sidecars)


def _operator_volumes(component: Component) -> frozenset[str] | None:
    """Return the volumes that the operator adds, or None if LPX or an experimental feature hides them.

    They are shared memory, the compilation cache and one for each of a v1alpha1 service's `volumeMounts`.
    None turns off the check that each mount names a volume.
    """
    features = ("gpuMemoryService", "checkpoint", "failover")
    if component.is_lpx or any(component.feature(name) is not None for name in features):
        return None
    dedicated = {text(at(mount, "name")) for mount in sequence(component.as_written.get("volumeMounts"))}
    cache = text(at(component.as_v1beta1, "compilationCache", "pvcName"))
    return frozenset({*dedicated, cache, SHARED_MEMORY_VOLUME})


def check_ports(graph: GraphManifest) -> Iterator[Problem]:
    """Check container ports and the ports that probes use."""
    yield from pod_templates.check_ports(_all_containers(graph))
    if graph.is_v1alpha1:
        dedicated = ("livenessProbe", "readinessProbe")
        for component in graph.components():
            probes: Object = {field: component.as_written.get(field) for field in dedicated}
            yield from pod_templates.check_ports([(component.path, probes)])


@webhook_rule(SINCE_1_7)
def check_probe_handlers(graph: GraphManifest) -> Iterator[Problem]:
    """Check that every probe has a handler. Several are refused by `check_pods_can_be_created`."""
    services = [(part.path, part.as_written) for part in graph.components() if graph.is_v1alpha1]
    for path, container in (*_all_containers(graph), *services):
        for field in _PROBES:
            probe = container.get(field)
            if isinstance(probe, dict) and all(probe.get(handler) is None for handler in _PROBE_HANDLERS):
                message = (
                    f"write one of {', '.join(_PROBE_HANDLERS)}, or remove the probe to get the operator's"
                )
                yield problem(f"{path}.{field}", "REQUIRED", message)


def check_labels(graph: GraphManifest) -> Iterator[Problem]:
    """Check that labels which reach pods are valid and do not use the reserved gitops-rollout prefix."""
    for path, pod_labels in _written_labels(graph):
        yield from pod_templates.check_pod_labels(path, pod_labels)


def warn_overwritten_labels(graph: GraphManifest) -> Iterator[Problem]:
    """Warn about labels that the operator overwrites on every pod."""
    for path, pod_labels in _written_labels(graph):
        for key in sorted(OPERATOR_LABELS & mapping(pod_labels).keys()):
            yield problem(f"{path}[{key}]", "NO_EFFECT", f"the operator sets {key} itself; remove it")


def _written_labels(graph: GraphManifest) -> Iterator[tuple[str, Json]]:
    yield "spec.labels", graph.spec.get("labels")
    for component in graph.components():
        yield from written_pod_metadata(graph, component, "labels")


def check_alpha_quantities(graph: GraphManifest) -> Iterator[Problem]:
    """Check v1alpha1 resources.

    They are plain strings, and the operator silently drops invalid quantities.
    """
    for component in graph.components() if graph.is_v1alpha1 else ():
        for field in ("requests", "limits"):
            item = mapping(at(component.as_written, "resources", field))
            named = {name: part for name, part in item.items() if name in ("cpu", "memory", "gpu")}
            path = f"{component.path}.resources.{field}"
            named |= {f"custom[{name}]": part for name, part in mapping(item.get("custom")).items()}
            for name, amount in named.items():
                if isinstance(amount, str) and amount and not _is_quantity(amount):
                    yield problem(
                        f"{path}.{name}", "TYPE", f'"{amount}" is not a quantity such as 500m or 1Gi'
                    )


def _is_quantity(amount: str) -> bool:
    try:
        quantity_to_nano(amount)
    except ValueError:
        return False
    return True


def warn_duplicate_env(graph: GraphManifest) -> Iterator[Problem]:
    """Warn about a variable that is set twice in one list."""
    yield from pod_templates.warn_duplicate_env([("spec", graph.spec)], graph.env_field)
    for component in graph.components():
        for path, container in containers_of(graph, component):
            yield from pod_templates.warn_duplicate_env([(path, container)])
            yield from pod_templates.warn_duplicate_env([(path, container)], "envs")
        if graph.is_v1alpha1:
            yield from pod_templates.warn_duplicate_env([(component.path, component.as_written)], "envs")


def warn_service_account_conflict(graph: GraphManifest) -> Iterator[Problem]:
    """Warn if a pod's `serviceAccount` and `serviceAccountName` differ."""
    for pod in _all_pods(graph):
        for conflict in alias_conflict({"spec": pod.spec}):
            yield replace(conflict, path=f"{pod.path}.serviceAccount")
