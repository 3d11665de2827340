"""Validation rules for the experimental features of a Dynamo component.

These are the GPU memory service, failover and checkpoints. The rules reject the combinations that the CRD or
the operator's webhook would reject when the graph is applied.
"""

from collections.abc import Iterator

from gitops_rollout.api.json_values import Object, at, sequence, text
from gitops_rollout.api.problems import Problem
from gitops_rollout.workloads.dynamograph.constants import (
    ALPHA_MODES,
    DEFAULT_GPU,
    FRAMEWORKS,
    INTER_POD,
    INTRA_POD,
    WORKER_TYPES,
)
from gitops_rollout.workloads.dynamograph.manifest import Component, GraphManifest
from gitops_rollout.workloads.dynamograph.validation.components import quantity_in_nanos
from gitops_rollout.workloads.dynamograph.validation.versions import SINCE_1_5
from gitops_rollout.workloads.validation.names import dns_1123_error
from gitops_rollout.workloads.validation.upstream import (
    check_enum,
    schema_problem,
    webhook_problem,
    webhook_rule,
)
from gitops_rollout.workloads.values import problem, read_count

_GPU_MEMORY_SERVICE, _FAILOVER, _CHECKPOINT = "gpuMemoryService", "failover", "checkpoint"


@webhook_rule()
def check_gpu_memory_service(graph: GraphManifest) -> Iterator[Problem]:
    """Check that the GPU memory service is used only by workers with a GPU, with a valid mode and clients."""
    for component in graph.components():
        service, path = component.feature(_GPU_MEMORY_SERVICE), component.feature_path(_GPU_MEMORY_SERVICE)
        if service is None or component.uses_role_templates:  # `role_rules` refuses that combination.
            continue
        if component.type not in WORKER_TYPES:
            yield problem(path, "STRATEGY", f"only {', '.join(WORKER_TYPES)} components can have it")
        if _main_container_gpus(component) < 1:
            yield problem(path, "REQUIRED", f'the container "main" needs a limit of {DEFAULT_GPU}')
        yield from _check_mode(graph, component, _GPU_MEMORY_SERVICE)
        if service.get("mode") == INTER_POD and graph.spec.get("backendFramework") != "vllm":
            yield problem(f"{path}.mode", "STRATEGY", "only vllm supports the inter-pod layout")
        if service.get("extraClientPods"):
            yield problem(f"{path}.extraClientPods", "STRATEGY", "reserved: no operator supports it yet")
        yield from _check_client_containers(component, service, path)


def _check_client_containers(component: Component, service: Object, path: str) -> Iterator[Problem]:
    clients = sequence(service.get("extraClientContainers"))
    if clients and service.get("mode") == INTER_POD:
        yield problem(f"{path}.extraClientContainers", "STRATEGY", f"only with mode {INTRA_POD}")
    names = [
        text(at(container, "name")) for container in sequence(at(component.template, "spec", "containers"))
    ]
    for index, client in enumerate(clients):
        if text(client) not in names:
            message = f'"{text(client)}" is not one of the containers {", ".join(names)}'
            yield problem(f"{path}.extraClientContainers[{index}]", "REQUIRED", message)
        elif clients.index(client) < index:
            yield problem(
                f"{path}.extraClientContainers[{index}]", "DUPLICATE_NAME", f"{client} stands twice"
            )


def _main_container_gpus(component: Component) -> int:
    resources = component.main_container.get("resources")
    quantities = (at(resources, field, DEFAULT_GPU) for field in ("limits", "requests"))
    return max(quantity_in_nanos(quantity) // 10**9 for quantity in quantities)


def _check_mode(graph: GraphManifest, component: Component, name: str) -> Iterator[Problem]:
    """Check a feature's mode. Each API version accepts only its own spelling: `intraPod` or `IntraPod`."""
    written = component.as_written if graph.is_v1alpha1 else at(component.as_written, "experimental")
    allowed = ALPHA_MODES if graph.is_v1alpha1 else ALPHA_MODES.values()
    return check_enum(f"{component.feature_path(name)}.mode", at(written, name, "mode"), allowed)


@webhook_rule()
def check_failover(graph: GraphManifest) -> Iterator[Problem]:
    """Check that failover has a GPU memory service in the same mode, and valid shadows (standby engines)."""
    for component in graph.components():
        config, path = component.feature(_FAILOVER), component.feature_path(_FAILOVER)
        if config is None:
            continue
        yield from _check_mode(graph, component, _FAILOVER)
        service = component.feature(_GPU_MEMORY_SERVICE)
        if service is None:
            yield problem(path, "REQUIRED", f"failover needs {_GPU_MEMORY_SERVICE}")
        elif _mode_of(service) != _mode_of(config):
            message = (
                f"{_mode_of(config)} differs from {_mode_of(service)}, the mode of {_GPU_MEMORY_SERVICE}"
            )
            yield problem(f"{path}.mode", "STRATEGY", message)
        shadows = read_count(config.get("numShadows"), 1)
        allows_several = graph.is_v1alpha1 and _mode_of(config) == INTER_POD
        if shadows < 1 or (shadows > 1 and not allows_several):
            mark = webhook_problem if graph.is_v1alpha1 else schema_problem
            yield mark(f"{path}.numShadows", "RANGE", f"{shadows}: only one shadow is supported")


def _mode_of(feature: Object) -> str:
    return text(feature.get("mode")) or INTRA_POD


@webhook_rule()
def check_checkpoint(graph: GraphManifest) -> Iterator[Problem]:
    """Check the checkpoint settings. A checkpoint is either created by a job or referenced, not both."""
    for component in graph.components():
        config, path = component.feature(_CHECKPOINT), component.feature_path(_CHECKPOINT)
        if config is None:
            continue
        if config.get("job") is not None and text(config.get("checkpointRef")):
            yield problem(f"{path}.job", "STRATEGY", "a referenced checkpoint needs no job")
        if not graph.is_v1alpha1 and config.get("enabled") is None:
            yield schema_problem(f"{path}.enabled", "REQUIRED", "write true or false")
        target = text(config.get("targetContainerName"))
        if target and (why := dns_1123_error(target)):
            yield schema_problem(f"{path}.targetContainerName", "NAME", why)
        identity = config.get("identity")
        if isinstance(identity, dict) and text(identity.get("backendFramework")) not in FRAMEWORKS:
            message = f"write one of {', '.join(FRAMEWORKS)}"
            yield schema_problem(f"{path}.identity.backendFramework", "ENUM", message)
        if (
            sequence(at(config, "job", "gmsClientContainers"))
            and component.feature(_GPU_MEMORY_SERVICE) is None
        ):
            yield problem(f"{path}.job.gmsClientContainers", "REQUIRED", f"it needs {_GPU_MEMORY_SERVICE}")


@webhook_rule(SINCE_1_5)
def check_checkpoint_owner(graph: GraphManifest) -> Iterator[Problem]:
    """Check that only workers have a checkpoint, and none whose GPU memory is in another pod."""
    for component in graph.components():
        path = component.feature_path(_CHECKPOINT)
        if component.uses_checkpoint and not component.is_worker:
            yield problem(path, "STRATEGY", f"only {', '.join(WORKER_TYPES)} components can have it")
        has_clients = at(component.feature(_CHECKPOINT), "job", "gmsClientContainers")
        is_inter_pod = at(component.feature(_GPU_MEMORY_SERVICE), "mode") == INTER_POD
        if is_inter_pod and (component.uses_checkpoint or has_clients):
            yield problem(path, "STRATEGY", f"it needs {_GPU_MEMORY_SERVICE} in mode {INTRA_POD}")
